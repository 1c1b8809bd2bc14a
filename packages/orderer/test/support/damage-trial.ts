/**
 * One trial of the bit-flip campaign. A real data file is damaged, and then opened, read and
 * written with LMDB as an orderer would. The records that remain are given to an orderer in a
 * simulated cluster, which must recover fully without ever giving a false reply.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { toHex, utf8 } from '@cairn/ledger';
import {
  type Disk,
  type DiskOperation,
  downgradeData,
  openDataDirectory,
  openLmdbDisk,
} from '@cairn/store';
import { flipBits, readDataFile } from '@cairn/test/support/bit-flips';
import { fatal } from '@cairn/test/support/fatal';
import { expect } from 'vitest';
import { type ClusterOptions, MemoryCluster, subjects } from './memory-cluster.ts';

export const CHANNEL = 'mychannel';
export const VICTIM = 'orderer1';
/** Every start fills a new log, so a small log keeps a trial cheap. */
export const LOG_BYTES = 256 * 1024;
const ALL_KEYS = { from: Uint8Array.of(0), to: new Uint8Array(16).fill(0xff), limit: 100_000 };

type Content = Map<string, Uint8Array>;

export interface Scenario {
  readonly options: ClusterOptions;
  /** The stopped cluster whose data every trial starts from. */
  readonly cluster: MemoryCluster;
  /** The hash of every block, and the block of every transaction id. */
  readonly hashes: readonly string[];
  readonly receipts: ReadonlyMap<string, number>;
}

const commit = (disk: Disk, operations: readonly DiskOperation[]): Promise<void> =>
  new Promise((done) => disk.commit(operations, done));
const textOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1');

/** Writes the records in several transactions, so that the file has outdated pages too. */
export async function createDataFile(directory: string, content: Content): Promise<Buffer> {
  const disk = await openLmdbDisk({ directory, fatal });
  const puts = [...content].map(
    ([key, value]): DiskOperation => ({ type: 'put', key: Buffer.from(key, 'latin1'), value }),
  );
  await commit(disk, puts);
  for (const put of puts.slice(0, 6)) await commit(disk, [put]);
  await disk.close();
  const file = readDataFile(join(directory, 'data.mdb'));
  rmSync(directory, { recursive: true });
  return file;
}

/**
 * Rewrites the victim's data as earlier releases leave it: with the id index of release 0.5, and
 * with the copies of records that the migration from release 0.1 saves.
 */
export async function addLegacyRecords({ cluster }: Scenario, directory: string): Promise<void> {
  const node = cluster.node(VICTIM);
  const file = await createDataFile(directory, node.content);
  mkdirSync(directory);
  writeFileSync(join(directory, 'data.mdb'), file);
  await downgradeData(directory, () => {});
  const disk = await openLmdbDisk({ directory, fatal });
  node.content = new Map();
  for (const { key, value } of disk.range(ALL_KEYS)) {
    const text = textOf(key);
    if (!(key[0] === 0x10 && 'efmp'.includes(text[5]!))) node.content.set(text, value);
    if (key[0]! <= 2) node.content.set(`\x06${text}`, value);
  }
  await disk.close();
}

export interface Opened {
  readonly outcome: 'opened' | 'salvaged' | 'emptied';
  readonly content: Content;
}

/** A crash in LMDB ends the test process, which fails the test. */
export async function openDamaged(
  directory: string,
  file: Buffer,
  bits: readonly number[],
): Promise<Opened> {
  mkdirSync(directory, { recursive: true });
  const path = join(directory, 'data.mdb');
  writeFileSync(path, file);
  flipBits(path, bits);
  let outcome: Opened['outcome'] = 'opened';
  const disk = await openDataDirectory(
    { directory, fatal, mapBytes: 2 ** 30, logBytes: LOG_BYTES },
    {
      wallMs: () => 1,
      setAside: ({ isSalvaged }) => {
        outcome = isSalvaged ? 'salvaged' : 'emptied';
      },
      numbers: () => ({ known: 1, fresh: 987_654_321 }),
      migrated: () => {},
    },
  );
  const records = disk.range(ALL_KEYS);
  // These writes touch every page and reuse the free list. The store record, which is first, stays.
  await commit(disk, [
    ...records.slice(1).map(({ key }): DiskOperation => ({ type: 'remove', key })),
    { type: 'put', key: utf8('new'), value: new Uint8Array(20_000) },
  ]);
  expect(disk.range(ALL_KEYS)).toHaveLength(records.length > 0 ? 2 : 1);
  await disk.close();
  return { outcome, content: new Map(records.map(({ key, value }) => [textOf(key), value])) };
}

/**
 * Describes how the records differ from the intact ones. Trials with the same description behave
 * alike, because a record that fails its checksum is never decoded.
 */
export function describeDamage(intact: Content, content: Content): string {
  const hex = (key: string): string => Buffer.from(key, 'latin1').toString('hex');
  const changes = [...intact].flatMap(([key, value]) => {
    const found = content.get(key);
    if (found === undefined) return [`missing ${hex(key)}`];
    return Buffer.compare(found, value) === 0 ? [] : [`changed ${hex(key)}`];
  });
  // A stray key is described by its table, its length and whether its number is a safe integer.
  const strays = [...content.keys()]
    .filter((key) => !intact.has(key))
    .map((key) => {
      const isSafe = key.slice(6, 8) < '\x00\x20';
      const isInChannel = /^100000000[0-3]/.test(hex(key));
      return `stray ${hex(key.slice(0, isInChannel ? 6 : 1))}/${key.length}/${isSafe}`;
    });
  return [...changes, ...strays].join(', ');
}

/** Restarts the scenario's cluster with this content on the victim's disk. */
export function startWith(scenario: Scenario, content: Content): MemoryCluster {
  const cluster = new MemoryCluster(scenario.options);
  cluster.world.runFor(scenario.cluster.world.nowMs);
  for (const [path, bytes] of scenario.cluster.archive.files)
    cluster.archive.files.set(path, bytes);
  for (const { name, directory, founded, content: intact } of scenario.cluster.nodes) {
    const node = cluster.node(name);
    node.content = new Map(name === VICTIM ? content : intact);
    // Data directories that are created from now on must get different identifying numbers from
    // those in the scenario.
    node.directory = directory + 500;
    for (const channel of founded) node.founded.add(channel);
  }
  cluster.start();
  return cluster;
}

/** A recorded fork keeps the channel stopped. If the record is lost, the channel must run again. */
const hasIntactFork = ({ cluster }: Scenario, content: Content): boolean =>
  [...cluster.node(VICTIM).content].some(
    ([key, value]) =>
      key[0] === '\x10' && key[5] === 'F' && Buffer.from(content.get(key) ?? []).equals(value),
  );

export function expectRecovery(scenario: Scenario, content: Content): void {
  const cluster = startWith(scenario, content);
  cluster.world.runFor(300);
  expectNoFalseReply(scenario, cluster);
  if (hasIntactFork(scenario, content)) {
    // Other damage can keep the channel from opening, but its forked blocks must never be discarded.
    cluster.world.runFor(30_000);
    const { orderer, content: kept } = cluster.node(VICTIM);
    const channel = orderer!.channel(CHANNEL);
    if (channel) expect(channel.problem?.code).toBe('CHANNEL_FORKED');
    else expect(orderer!.unopened).toHaveLength(1);
    expect(hasIntactFork(scenario, kept)).toBe(true);
    return;
  }
  const isHealthy = (): boolean => {
    const channel = cluster.node(VICTIM).orderer!.channel(CHANNEL);
    if (channel?.state !== 'active' || channel.leaderName === null) return false;
    if (channel.membership.lacksVote || channel.config.outgoing.length > 0) return false;
    if (channel.height < scenario.hashes.length) return false;
    // Run the scrub now, so that the simulation need not wait for the orderer's scheduled scrub.
    for (const { damage } of channel.scrub()) channel.damage.note(damage);
    return channel.damage.count === 0;
  };
  const waitUntilHealthy = (): void => {
    for (let second = 0; second < 60 && !isHealthy(); second++) cluster.world.runFor(1_000);
    const problems = [...cluster.problemsOf(VICTIM), cluster.channelOf(VICTIM)?.damage.summary];
    expect(isHealthy(), `The orderer has not recovered: ${problems}`).toBe(true);
  };
  waitUntilHealthy();
  expect(expectNoFalseReply(scenario, cluster), 'blocks that were refused').toBe(0);
  // Only the leader looks up ids.
  const transfer = JSON.stringify({ channel: CHANNEL, to: VICTIM });
  const leads = (): boolean => cluster.leader()?.name === VICTIM;
  for (let attempt = 0; attempt < 10 && !leads(); attempt++) {
    cluster.call(subjects.admin(cluster.awaitLeader(), 'transfer'), transfer);
    cluster.world.runUntil(leads, 1_000);
  }
  expect(cluster.awaitLeader()).toBe(VICTIM);
  for (const [id, block] of scenario.receipts) {
    const { json } = cluster.call(subjects.submit(CHANNEL), payloadOf(id), { 'Nats-Msg-Id': id });
    expect(json).toMatchObject({ status: 200, block, duplicate: true });
  }
  expect(cluster.call(subjects.submit(CHANNEL), 'new').status).toBe(200);
  expect(cluster.node(VICTIM).orderer!.unopened).toEqual([]);
}

export const payloadOf = (id: string): string => (id.endsWith('2') ? id.repeat(1_000) : id);

/** Sends the victim every kind of request. Returns the number of blocks that it rejected. */
function expectNoFalseReply({ hashes, receipts }: Scenario, cluster: MemoryCluster): number {
  const admin = (verb: string, body: object) =>
    cluster.request(subjects.admin(VICTIM, verb), JSON.stringify({ channel: CHANNEL, ...body }));
  admin('join', { step: 'ask' });
  admin('recover', { hash: null });
  admin('leave', {});
  cluster.request(subjects.infoFrom(CHANNEL, VICTIM), '');
  const fetch = (request: string) => cluster.request(subjects.fetchFrom(CHANNEL, VICTIM), request);
  for (const request of ['newest', 'config', 'checkpoint', 'tile/entries/000']) fetch(request);
  // A request by name is served from local state. A copy that was discarded has no vote, and lacks
  // blocks until it has caught up.
  const isReplaced = cluster.channelOf(VICTIM)?.membership.lacksVote === true;
  const numbers = [0, ...new Set(receipts.values())];
  const blocks = numbers.map((number) => fetch(`${number}`));
  const submissions = [...receipts].map(([id, block]) => {
    const subject = subjects.submitTo(CHANNEL, VICTIM);
    return { block, reply: cluster.request(subject, payloadOf(id), { 'Nats-Msg-Id': id }) };
  });
  const replies = [...blocks, ...submissions.map(({ reply }) => reply)];
  cluster.world.runUntil(() => replies.every(({ done }) => done), 30_000);
  for (const { block, reply } of submissions) {
    expect(reply.status).not.toBe(409);
    if (reply.status === 200) expect(reply.json).toMatchObject({ block, duplicate: true });
  }
  blocks.forEach(({ status, json }, at) => {
    if (!isReplaced) expect(json?.error?.code).not.toBe('BLOCK_NOT_FOUND');
    if (status === 200) expect(json.block.hash).toBe(hashes[numbers[at]!]);
  });
  return blocks.filter(({ status }) => status !== 200).length;
}

/** Runs a cluster until its disks hold records of every kind that `options` can produce. */
export function createScenario(
  options: ClusterOptions,
  blockCount: number,
  isForked = false,
): Scenario {
  const cluster = new MemoryCluster(options);
  cluster.start();
  cluster.awaitLeader();
  const ids = Array.from({ length: blockCount }, (_, at) => `id-${at}`);
  const replies = ids.map((id, at) => {
    if (at % 50 === 0) cluster.world.runFor(200);
    return cluster.request(subjects.submit(CHANNEL), payloadOf(id), { 'Nats-Msg-Id': id });
  });
  cluster.world.runFor(3_000);
  if (options.orderers > 1 && options.pruning === undefined) {
    // A membership change produces config blocks and the proof of the voter change.
    cluster.kill('orderer3');
    cluster.wipe('orderer3');
    cluster.start('orderer3');
    cluster.world.runFor(10_000);
  }
  const blocks = cluster.blocksOf(VICTIM);
  for (const address of options.archives ?? []) {
    const channelId = toHex(blocks[0]!.hash);
    const { message } = cluster.call(subjects.fetch(CHANNEL), 'checkpoint');
    const bytes = blocks.map((block) => Uint8Array.from(block.bytes));
    cluster.archive.fill(address, channelId, bytes);
    cluster.archive.files.set(`${address}/${channelId}/checkpoint`, message!.payload as Uint8Array);
    const stored = cluster.node(VICTIM).orderer!.store.channel(blocks[0]!.hash);
    expect(cluster.world.runUntil(() => stored.kept > 0, 300_000)).toBe(true);
  }
  const stored = cluster.node(VICTIM).orderer!.store.channel(blocks[0]!.hash);
  if (stored.kept > 0) stored.markMissingInArchive(3, () => {});
  if (isForked) stored.markForked(blockCount, () => {});
  const prepared = { name: 'prepared', channelId: new Uint8Array(32).fill(1), genesis: utf8('x') };
  cluster.node(VICTIM).orderer!.store.prepareChannel(prepared, () => {});
  for (const { name } of cluster.nodes) cluster.stop(name);
  cluster.world.runFor(3_000);
  const receipts = ids.map((id, at): [string, number] => [id, replies[at]!.json.block]);
  return {
    options,
    cluster,
    hashes: blocks.map(({ hash }) => toHex(hash)),
    receipts: new Map(receipts.filter((_, at) => at < 3 || at >= blockCount - 2)),
  };
}
