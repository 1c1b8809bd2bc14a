/**
 * One trial of the page-damage campaign. Two members with real data files are damaged, restarted
 * and written to, and each repairs its copy from the other one only. The members call the store as
 * an orderer does, but without Raft or a network, which keeps a trial cheap.
 */
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { decodeBlock, orThrow } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import type { HardState, Index } from '@cairn/raft';
import {
  type ChannelStore,
  type ChannelToCreate,
  type EntryToWrite,
  type FileDisk,
  openDataDirectory,
  openLmdbDisk,
  Store,
  StoreError,
  verifyStore,
} from '@cairn/store';
import { readDataFile, seededBelow } from '@cairn/test/support/bit-flips';
import { fatal } from '@cairn/test/support/fatal';
import {
  applyDamage,
  chooseDamage,
  type Damage,
  type PageMap,
  pageMapOf,
} from '@cairn/test/support/page-damage';
import { CHANNEL, createDataFile, LOG_BYTES } from './damage-trial.ts';
import { MemoryCluster, subjects } from './memory-cluster.ts';

const BLOCKS = 60;
/** Their long names fill branch pages, which makes the tree deep without slowing down a trial. */
const PREPARED_CHANNELS = 40;
/** A trial appends at most this many blocks. */
const LATER_BLOCKS = 6;
const USED_BYTES_MAX = 1024 * 1024;
const MAP_BYTES = 2 ** 30;
const ALL_KEYS = { from: Uint8Array.of(0), to: new Uint8Array(16).fill(0xff), limit: 100_000 };

export interface Ledger {
  readonly genesis: ChannelToCreate;
  /** The whole log after the genesis entry, including the entries that trials append. */
  readonly entries: readonly EntryToWrite[];
  readonly blocks: readonly Uint8Array[];
  readonly hard: HardState;
  /** The data file that every trial starts from. */
  readonly file: Buffer;
  readonly pages: PageMap;
  readonly acknowledged: Acknowledged;
}

/** The promises that a member has made under one Raft identity. */
interface Acknowledged {
  readonly identity: number;
  readonly last: number;
  readonly hard: HardState;
}

const written = (write: (done: () => void) => void) => new Promise<void>(write);

/** Returns null if the read finds damage. */
function unlessDamaged<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof StoreError && /DAMAGED/.test(error.code)) return null;
    throw error;
  }
}

function check(condition: boolean, failure: string): asserts condition {
  if (!condition) throw new Error(failure);
}

/** Most blocks nearly fill half a leaf, and the others are extents. */
export async function createLedger(directory: string): Promise<Ledger> {
  const cluster = new MemoryCluster({ seed: 6, orderers: 1, batch: { maxTransactions: 1 } });
  const submit = (count: number): void => {
    for (let at = 0; at < count; at++) {
      cluster.call(subjects.submit(CHANNEL), 'x'.repeat(at % 10 === 2 ? 9_000 : 1_500));
    }
    cluster.world.runFor(3_000);
  };
  cluster.start();
  const name = cluster.awaitLeader();
  for (let at = 0; at < PREPARED_CHANNELS; at++) {
    const [channelId, genesis] = [new Uint8Array(32).fill(at), new Uint8Array(1_500)];
    const prepared = { name: `${at}`.padStart(255, 'p'), channelId, genesis };
    cluster.node(name).orderer!.store.prepareChannel(prepared, () => {});
  }
  submit(BLOCKS);
  const content = new Map(cluster.node(name).content);
  const channelId = cluster.blocksOf(name)[0]!.hash;
  const stored = cluster.node(name).orderer!.store.channel(channelId);
  const { last, hard } = stored.load();
  submit(LATER_BLOCKS);
  const chain = cluster.blocksOf(name);
  const entries = stored
    .entries(2 as Index, (stored.load().last + 1) as Index, Number.POSITIVE_INFINITY)
    .map(({ index, term, kind, number }) => {
      if (number === null) return { index, term, kind, block: null };
      const { bytes, hash } = chain[number]!;
      return { index, term, kind, block: { number, bytes, hash } };
    });
  const created = await createDataFile(directory, content);
  mkdirSync(directory);
  writeFileSync(join(directory, 'data.mdb'), created);
  const blocks = chain.map(({ bytes }) => bytes);
  const genesis = { name: CHANNEL, channelId, genesis: blocks[0]! };
  const acknowledged = { identity: stored.directory, last, hard };
  const history = { genesis, entries, blocks, hard };
  // The latest transaction must append a block, so that using the older header forgets one.
  const member = new Member(directory, { ...history, acknowledged });
  await member.start();
  await member.append();
  await member.stop();
  const file = readDataFile(member.path);
  const pages = pageMapOf(file);
  return { ...history, file, pages, acknowledged: member.acknowledged };
}

export type Outcome =
  | 'opened'
  | 'salvaged'
  | 'renumbered'
  | 'emptied'
  | 'rebuilt'
  | 'replaced'
  | 'refused'
  | 'healthy'
  | 'unhealthy';

class Member {
  readonly path: string;
  readonly outcomes: Outcome[] = [];
  acknowledged: Acknowledged;
  readonly #directory: string;
  readonly #ledger: Omit<Ledger, 'file' | 'pages'>;
  /** The blocks that the store has saved outside the data file. */
  readonly #saved: Uint8Array[] = [];
  /** The blocks that were intact here after the latest damage, or were written since. */
  #held: Set<number>;
  #drawn = 1_000_000;
  #disk!: FileDisk;
  #store!: Store;

  constructor(directory: string, ledger: Omit<Ledger, 'file' | 'pages'>) {
    this.path = join(directory, 'data.mdb');
    this.acknowledged = ledger.acknowledged;
    this.#directory = directory;
    this.#ledger = ledger;
    this.#held = new Set([0, ...numbersIn(ledger.entries.slice(0, ledger.acknowledged.last - 1))]);
  }

  /** Damages the stopped member. Only a block whose own bytes are hit stops being intact. */
  damage(damages: readonly Damage[], before: Buffer, pages: PageMap): void {
    applyDamage(this.path, damages);
    for (const { name, start, length } of [...pages.regions.leaf, ...pages.regions.extent]) {
      const isHit = ({ bit, pageStart, pageBytes }: Damage): boolean =>
        bit === null
          ? start < pageStart + pageBytes && pageStart < start + length
          : start <= bit / 8 && bit / 8 < start + length;
      if (name !== 'value of B' || !damages.some(isHit)) continue;
      const bytes = before.subarray(start, start + length);
      this.#held.delete(this.#ledger.blocks.findIndex((block) => bytes.equals(block)));
    }
  }

  async start(): Promise<void> {
    let outcome: Outcome = 'opened';
    const draw = () => ++this.#drawn;
    this.#disk = await openDataDirectory(
      { directory: this.#directory, fatal, mapBytes: MAP_BYTES, logBytes: LOG_BYTES },
      {
        wallMs: draw,
        setAside: ({ isSalvaged, isRenumbered }) => {
          outcome = isRenumbered ? 'renumbered' : isSalvaged ? 'salvaged' : 'emptied';
        },
        numbers: () => ({ known: 1, fresh: draw() }),
        migrated: () => {},
      },
    );
    this.outcomes.push(outcome);
    this.#store = Store.open(this.#disk, { directory: draw });
    const { channelId } = this.#ledger.genesis;
    this.#store.repairChannelRecords((genesis) => {
      return { name: CHANNEL, channelId: orThrow(decodeBlock(crypto, genesis)).hash };
    });
    this.#store.resumeDeletions();
    if (this.#store.channels().length > 0 && this.channel === null) {
      await written((done) => {
        const isRebuilt = this.#store.rebuildState(channelId, crypto, done);
        if (isRebuilt) this.outcomes.push('rebuilt');
        else done();
      });
    }
    const { channel } = this;
    if (channel === null) return;
    check(outcome === 'opened' || channel.unverified !== null, 'A salvage counts as verified.');
    this.#checkPromises(channel);
  }

  /** Null if the channel is missing, or if the records that Raft needs to start are damaged. */
  get channel(): ChannelStore | null {
    if (this.#store.channels().length === 0) return null;
    return unlessDamaged(() => {
      const channel = this.#store.channel(this.#ledger.genesis.channelId);
      const { hard, last } = channel.load();
      if (hard.commit < last) channel.entries((hard.commit + 1) as Index, (last + 1) as Index, 1e9);
      return channel;
    });
  }

  #checkPromises(channel: ChannelStore): void {
    const { last, hard } = channel.load();
    const promised = this.acknowledged;
    if (channel.directory === promised.identity) {
      check(last === promised.last, `The log ends at ${last} instead of ${promised.last}.`);
      const isSame = hard.term === promised.hard.term && hard.vote === promised.hard.vote;
      check(isSame, 'The term or the vote has changed.');
    }
    this.acknowledged = { identity: channel.directory, last, hard };
  }

  /** Returns the numbers of the blocks that can be read, and checks their bytes. */
  served(): Set<number> {
    const { channel } = this;
    const numbers = new Set<number>();
    for (let number = 0; channel && number <= channel.load().newestNumber; number++) {
      const isRead = unlessDamaged(() => {
        const bytes = channel.block(number);
        check(bytes !== null, `Block ${number} is reported as absent.`);
        check(
          Buffer.compare(bytes, this.#ledger.blocks[number]!) === 0,
          `Block ${number} differs.`,
        );
        return true;
      });
      if (isRead) numbers.add(number);
    }
    return numbers;
  }

  /** Acknowledges the next entries. As on a follower, the last one is not known to be committed. */
  async append(count = 1): Promise<void> {
    const { channel } = this;
    if (channel === null || count <= 0) return;
    const { last, hard: before } = channel.load();
    const entries = this.#ledger.entries.slice(last - 1, last - 1 + count);
    const hard = {
      ...this.#ledger.hard,
      commit: Math.max(before.commit, last + count - 1) as Index,
    };
    const write = { channel, hard, truncateFrom: 0 as Index, entries, index: null };
    await written((done) => this.#store.commit([write], done));
    for (const number of numbersIn(entries)) this.#held.add(number);
    this.acknowledged = { identity: channel.directory, last: last + count, hard };
  }

  /** Repairs whatever the peer's blocks allow, and rejoins the channel if the copy is unusable. */
  async repairFrom(peer: ReadonlySet<number>): Promise<void> {
    if (this.channel === null && peer.has(0)) await this.#rejoin();
    const { channel } = this;
    if (channel === null) return;
    const repairs: Promise<void>[] = [];
    for (const { damage } of channel.scrub()) {
      const { record, number } = damage?.details ?? {};
      if (record === 'entry')
        repairs.push(written((it) => channel.repairEntries([number as Index], it)));
      if (record !== 'block' || !peer.has(number!)) continue;
      const entry = this.#ledger.entries.find(({ block }) => block?.number === number);
      const block = entry?.block ?? { number: 0, bytes: this.#ledger.blocks[0]! };
      repairs.push(written((done) => channel.repairBlocks([block], done)));
      this.#held.add(number!);
    }
    // The scrub makes some repairs itself, and a second scrub must not overtake those writes.
    await Promise.all([...repairs, written((done) => this.#disk.commit([], done))]);
    const missing = this.#ledger.entries.slice(channel.load().last - 1);
    await this.append(missing.findIndex(({ block }) => block !== null && !peer.has(block.number)));
    const keep = (_: string, __: number, blocks: readonly Uint8Array[]) =>
      void this.#saved.push(...blocks);
    this.#store.clearReplaced(keep, (_, error) => fatal(error as Error));
    if (channel.unverified === null || !this.#isScrubClean(channel)) return;
    await written((done) => channel.markUnverified(null, done));
  }

  async #rejoin(): Promise<void> {
    const { genesis } = this.#ledger;
    if (this.#store.channels().length > 0) {
      await written((done) => this.#store.replaceChannel(genesis.channelId, done));
      this.outcomes.push('replaced');
    }
    const created = await new Promise<ChannelStore>((it) => this.#store.createChannel(genesis, it));
    this.#checkPromises(created);
  }

  #isScrubClean(channel: ChannelStore): boolean {
    for (const { damage } of channel.scrub()) if (damage !== null) return false;
    return !channel.index.needsRebuild;
  }

  /** The health that the store reports after a complete scrub. */
  get isHealthy(): boolean {
    const { channel } = this;
    if (channel === null || this.#store.unreadable.length > 0) return false;
    return channel.unverified === null && this.#isScrubClean(channel);
  }

  /** Every block that the damage spared must be in a record, a kept file or a saved block. */
  checkBlocksAreKept(): void {
    const served = this.served();
    const hidden = [...this.#held].filter((number) => !served.has(number));
    if (hidden.length === 0) return;
    const copies = [...this.#saved, ...this.#disk.range(ALL_KEYS).map(({ value }) => value)];
    const files = readdirSync(this.#directory)
      .filter((name) => name.startsWith('damaged-'))
      .map((name) => usedPartOf(join(this.#directory, name)));
    const lost = hidden.filter((number) => {
      const block = this.#ledger.blocks[number]!;
      if (copies.some((copy) => Buffer.compare(copy, block) === 0)) return false;
      return !files.some((file) => contains(file, block));
    });
    check(lost.length === 0, `No file has the intact blocks ${lost}.`);
  }

  async stop(): Promise<void> {
    this.#store?.close();
    await this.#disk?.close();
  }

  /** Returns the first problem that `cairn verify --data` finds in the stopped member, or null. */
  async verify(): Promise<string | null> {
    const options = { directory: this.#directory, fatal, readOnly: true, mapBytes: MAP_BYTES };
    let disk: FileDisk | undefined;
    try {
      disk = await openLmdbDisk(options);
      let hasChannel = false;
      for (const finding of verifyStore(disk)) {
        if (finding.type === 'damage') return finding.error.message;
        hasChannel ||= finding.type === 'channel';
        if (finding.type !== 'block') continue;
        const isSame = Buffer.compare(finding.bytes, this.#ledger.blocks[finding.number]!) === 0;
        check(isSame, `The verification accepts a changed block ${finding.number}.`);
      }
      return hasChannel ? null : 'The channel is missing.';
    } catch (error) {
      if (error instanceof StoreError) return error.message;
      throw error;
    } finally {
      await disk?.close();
    }
  }
}

const numbersIn = (entries: readonly EntryToWrite[]): number[] =>
  entries.flatMap(({ block }) => block?.number ?? []);

/** The headers may be damaged, so they cannot tell where the sparse extension begins. */
function usedPartOf(path: string): Buffer {
  const [file, bytes] = [openSync(path, 'r'), Buffer.alloc(USED_BYTES_MAX)];
  readSync(file, bytes);
  closeSync(file);
  return bytes;
}

/** Searches for a short part first, because a search for a whole block is slow. */
function contains(file: Buffer, block: Uint8Array): boolean {
  const start = block.subarray(0, 128);
  for (let at = file.indexOf(start); at >= 0; at = file.indexOf(start, at + 1)) {
    if (file.subarray(at, at + block.length).equals(block)) return true;
  }
  return false;
}

export interface TrialReport {
  readonly damages: readonly Damage[];
  readonly outcomes: readonly Outcome[];
  readonly failure: string | null;
}

/** Odd seeds damage both members at once, and every third seed damages them again after a restart. */
export async function runTrial(root: string, ledger: Ledger, seed: number): Promise<TrialReport> {
  const below = seededBelow(seed);
  const [damages, steps]: [Damage[], string[]] = [[], []];
  const members = Array.from({ length: 1 + (seed % 2) }, (_, at) => {
    const directory = join(root, `member${at}`);
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(directory);
    writeFileSync(join(directory, 'data.mdb'), ledger.file);
    return new Member(directory, ledger);
  });
  let failure: string | null = null;
  try {
    for (let round = 0; round < (seed % 3 === 0 ? 2 : 1); round++) {
      for (const [at, member] of members.entries()) {
        const file = round === 0 ? ledger.file : readDataFile(member.path);
        const pages = round === 0 ? ledger.pages : pageMapOf(file);
        const chosen = Array.from({ length: 1 + below(2) }, () => chooseAny(pages, below));
        member.damage(chosen, file, pages);
        damages.push(...chosen);
        steps.push(`round ${round}, member ${at}: ${chosen.map(({ name }) => name).join(' and ')}`);
      }
      await restartAndRepair(members, ledger);
    }
  } catch (error) {
    // A file whose two headers both look like another format is left untouched.
    const isRejected = error instanceof StoreError && error.code === 'DATA_FILE_UNUSABLE';
    const headers = damages.filter(({ target }) => target.endsWith('header'));
    if (isRejected && headers.length >= 2) members[0]!.outcomes.push('refused');
    else failure = `seed ${seed}: ${(error as Error).message} (${steps.join('; ')})`;
    for (const member of members) await member.stop();
  }
  return { damages, outcomes: members.flatMap(({ outcomes }) => outcomes), failure };
}

/** The few records that a channel needs to start would rarely be hit among the leaves of blocks. */
const chooseAny = (pages: PageMap, below: (limit: number) => number): Damage =>
  chooseDamage(pages, below, below(4) === 0 ? { region: / of ([CHSTm]|store|channel)$/ } : {});

async function restartAndRepair(members: readonly Member[], ledger: Ledger): Promise<void> {
  for (const member of members) await member.start();
  const intact = new Set(ledger.blocks.slice(0, -LATER_BLOCKS + 1).keys());
  const served = members.map((member) => member.served());
  for (const [at, member] of members.entries()) {
    await member.repairFrom(served[1 - at] ?? intact);
    await member.append();
    member.checkBlocksAreKept();
    const { isHealthy } = member;
    await member.stop();
    const problem = await member.verify();
    member.outcomes.push(isHealthy ? 'healthy' : 'unhealthy');
    check(!isHealthy || problem === null, `The store is healthy, but does not verify: ${problem}`);
    check(isHealthy || problem !== null, 'The store is unhealthy, but verifies.');
  }
}
