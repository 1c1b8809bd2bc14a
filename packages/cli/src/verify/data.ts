/**
 * Audits the data directory of a stopped orderer: every record's checksum, every channel's chain,
 * and the Merkle tree with its stored roots and handovers.
 *
 * The store checks the records, and this module checks hashes, signatures, the chain and the tree.
 * The audit continues after finding damage, but verifies each chain only up to its first bad block.
 */

import { checkHandover, parseHandover } from '@cairn/archiver';
import { readDisk } from '@cairn/cluster';
import {
  ChainAuditor,
  type Crypto,
  equalBytes,
  Frontier,
  type Hash,
  type Node,
  type Recovery,
  recoveryIn,
  TILE_WIDTH,
  toHex,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { type Disk, type StoreFinding, TreeStore, verifyStore } from '@cairn/store';
import type { Fault } from './faults.ts';
import { type SignatureLookahead, withSignatureLookahead } from './signature-lookahead.ts';

export interface ChannelAudit {
  readonly channel: string;
  readonly channelId: string;
  /** The number of blocks in the log, committed or not. */
  readonly height: number;
  readonly verified: number;
  /** How many of the verified blocks were pruned. Only their hashes were checked. */
  readonly elsewhere: number;
  /** Omitted if the channel was never recovered. */
  readonly recoveries?: readonly Recovery[];
}

export interface DataFinding extends Fault {
  /** Null if the finding is not specific to one channel. */
  readonly channel: string | null;
}

type StoreFindingOf<Type extends StoreFinding['type']> = Extract<
  StoreFinding,
  { readonly type: Type }
>;

/** The verification state of one channel. Nothing after the first bad block is checked. */
class StoredChannelAuditor {
  readonly height: number;
  verified = 0;
  pruned = 0;
  readonly chain = new ChainAuditor(null);
  readonly #channel: StoreFindingOf<'channel'>['channel'];
  readonly #frontier = new Frontier();
  readonly #recoveries: Recovery[] = [];
  readonly #tree: TreeStore;
  /** Each root is compared when it completes, so that memory does not grow with the chain. */
  readonly #wrongRoots = new Set<string>();
  /** The config blocks that change the set of voters, by number. */
  readonly #voterChanges = new Map<number, { hash: Hash; before: readonly Node[] }>();

  constructor(disk: Disk, { channel, view }: StoreFindingOf<'channel'>) {
    this.#channel = channel;
    // Only roots are read, and they do not depend on which blocks are committed or pruned.
    this.#tree = new TreeStore(disk, { ...channel, committed: 0, kept: 0 });
    this.height = view.newestNumber + 1;
  }

  get audit(): ChannelAudit {
    const { name: channel, channelId } = this.#channel;
    const { height, verified, pruned } = this;
    const recovered = this.#recoveries.length > 0 && { recoveries: this.#recoveries };
    return {
      channel,
      channelId: toHex(channelId),
      height,
      verified,
      elsewhere: pruned,
      ...recovered,
    };
  }

  /** Checks the next block. Returns null if it is valid or the chain is already broken. */
  checkBlock({ bytes, hash }: StoreFindingOf<'block'>, verifying: Crypto): string | null {
    const fault = this.chain.append(verifying, bytes);
    if (!this.chain.isIntact) return fault;
    this.#recordNewest();
    const { number, config } = this.chain.state!;
    const recovery = config.number === number ? recoveryIn(bytes) : null;
    if (recovery !== null) this.#recoveries.push(recovery);
    if (this.verified === 1 && !equalBytes(this.chain.state!.hash, this.#channel.channelId)) {
      return 'its hash is not the channel id';
    }
    if (hash === null || equalBytes(hash, this.chain.state!.hash)) return null;
    return 'its hash in the Merkle tree is wrong';
  }

  /**
   * Skips a pruned block. The next stored block must link to its hash. Config blocks are never
   * pruned, so the configuration stays known.
   */
  skipPruned({ number, hash }: StoreFindingOf<'elsewhere'>): void {
    if (this.chain.state === null || !this.chain.isIntact) return;
    this.chain.skipTo(number, hash);
    this.#recordNewest();
    this.pruned += 1;
  }

  /** Adds the newest block to the Merkle tree, and remembers it if it changes the voters. */
  #recordNewest(): void {
    const { hash, number, config } = this.chain.state!;
    this.verified = number + 1;
    for (const { level, index, root } of this.#frontier.append(crypto, hash)) {
      const stored = this.#tree.root(level, index);
      if (stored !== null && !equalBytes(stored, root)) this.#wrongRoots.add(`${level}/${index}`);
    }
    const { nodes, outgoing } = config.config;
    if (config.number !== number || outgoing.length === 0) return;
    const before = nodes.filter(({ id }) => outgoing.includes(id));
    this.#voterChanges.set(number, { hash, before });
  }

  checkRoot({ level, index }: StoreFindingOf<'subtree'>): string | null {
    if (!this.#wrongRoots.has(`${level}/${index}`)) return null;
    const width = TILE_WIDTH ** level;
    return `the stored root of blocks ${index * width} to ${(index + 1) * width - 1} is wrong`;
  }

  checkHandover({ number, text }: StoreFindingOf<'handover'>): string | null {
    if (number >= this.verified) return null;
    const change = this.#voterChanges.get(number);
    const fault =
      change === undefined
        ? 'that block does not change the voters'
        : checkHandover(parseHandover(text), change.hash, change.before);
    return fault && `the handover of block ${number} is wrong: ${fault}`;
  }
}

const blockIn = (finding: StoreFinding): Uint8Array | undefined =>
  finding.type === 'block' ? finding.bytes : undefined;

const BATCH_FINDINGS = 128;
const BATCH_BYTES = 1024 * 1024;

function* inBatches(findings: Iterable<StoreFinding>): Generator<StoreFinding[]> {
  let batch: StoreFinding[] = [];
  let bytes = 0;
  for (const finding of findings) {
    bytes += blockIn(finding)?.length ?? 0;
    if (batch.push(finding) < BATCH_FINDINGS && bytes < BATCH_BYTES) continue;
    yield batch;
    [batch, bytes] = [[], 0];
  }
  yield batch;
}

type Auditors = Map<string, StoredChannelAuditor>;

function checkFinding(
  auditors: Auditors,
  finding: StoreFinding,
  verifying: Crypto,
): DataFinding | null {
  if (finding.type === 'damage') {
    const { channel = null, number = null, record } = finding.error.details;
    auditors.get(channel ?? '')?.chain.markDamaged();
    return { channel, number: record === 'block' ? number : null, message: finding.error.message };
  }
  if (!('channel' in finding)) return null;
  const { name: channel } = finding.channel;
  const auditor = auditors.get(channel)!;
  const found = (number: number | null, message: string | null): DataFinding | null =>
    message === null ? null : { channel, number, message };
  if (finding.type === 'block')
    return found(finding.number, auditor.checkBlock(finding, verifying));
  if (finding.type === 'subtree') return found(null, auditor.checkRoot(finding));
  if (finding.type === 'handover') return found(null, auditor.checkHandover(finding));
  if (finding.type === 'elsewhere') auditor.skipPruned(finding);
  else finding.type satisfies 'channel' | 'log' | 'index';
  return null;
}

export interface DataAudit {
  readonly channels: readonly ChannelAudit[];
  readonly findings: readonly DataFinding[];
}

/**
 * Throws a `StoreError` if a running orderer holds the directory, if it contains no store, or if it
 * is too damaged to read at all.
 */
export function auditData(
  directory: string,
  progress: (checked: number, height: number) => void,
  onCheckProgress: (doneBytes: number, totalBytes: number) => void = () => {},
): Promise<DataAudit> {
  const findings: DataFinding[] = [];
  const acceptLostLog = ({ message }: Error) =>
    findings.push({ channel: null, number: null, message });
  const auditDisk = async (disk: Disk, lookahead: SignatureLookahead): Promise<DataAudit> => {
    const auditors: Auditors = new Map();
    for await (const batch of lookahead.readAhead(inBatches(verifyStore(disk)), blockIn)) {
      for (const finding of batch) {
        if (finding.type === 'channel') {
          auditors.set(finding.channel.name, new StoredChannelAuditor(disk, finding));
        }
        const fault = checkFinding(auditors, finding, lookahead.crypto);
        if (fault !== null) findings.push(fault);
      }
      const last = batch.findLast((each) => each.type === 'block' || each.type === 'elsewhere');
      if (last !== undefined) progress(last.number + 1, auditors.get(last.channel.name)!.height);
    }
    return { channels: [...auditors.values()].map(({ audit }) => audit), findings };
  };
  return withSignatureLookahead((lookahead) =>
    readDisk(directory, (disk) => auditDisk(disk, lookahead), { onCheckProgress, acceptLostLog }),
  );
}
