/**
 * One attempt to repair every committed record that is known to be damaged on this disk.
 *
 * Log entries are rebuilt from other local records. Blocks are fetched from the latest to the
 * oldest, because each block records the hash of the one before it. Each step handles one small
 * batch, so a gap of any size is repaired in bounded memory. Invariants:
 *
 * - The source is not trusted. The block's transactions and signature must be valid, and its hash
 *   must match the next block, the stored hash, or the stored root of its 256-block subtree.
 * - Nothing beyond the commit index is changed, because no other member can know which uncommitted
 *   entries this orderer has acknowledged.
 */
import {
  type Block,
  blockLeaves,
  decodeBlock,
  equalBytes,
  type Hash,
  hashesInEntryTile,
  LedgerError,
  merkleRoot,
  TILE_WIDTH,
  tilePath,
} from '@cairn/ledger';
import { toIndex } from '@cairn/raft';
import { decodeStored, toStored, unlessDamaged } from '../blocks/damage.ts';
import { describeBlocks } from '../blocks/known-damage.ts';
import type { NumberRange } from '../blocks/number-ranges.ts';
import type { Task } from '../resources/task.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import { type BlockSource, type Copies, sourcesOf } from './block-sources.ts';

const BATCH_BLOCKS_MAX = 64;
/** The number of blocks in a batch adapts to this size. */
const BATCH_BYTES = 2 * 1024 * 1024;
const BATCH_ENTRIES = 1_000;

const descending = ({ first, last }: NumberRange, countMax: number): number[] =>
  Array.from({ length: Math.min(last - first + 1, countMax) }, (_, at) => last - at);

export class RepairPass {
  hasRepaired = false;
  readonly #channel;
  /** The latest useful source comes first. A source that does not respond is not tried again. */
  #sources: readonly BlockSource[];
  /** The blocks from this number on have had their turn. */
  #end: number;
  #batchBlocks = 1;
  /** The subtree that was requested last. It has no hashes if no member supplied them. */
  #tile = { index: -1, hashes: [] as readonly Uint8Array[] };

  constructor(
    channel: Pick<
      ChannelRecord,
      | 'channelId'
      | 'crypto'
      | 'store'
      | 'log'
      | 'damage'
      | 'link'
      | 'blocks'
      | 'orderer'
      | 'host'
      | 'counters'
    >,
  ) {
    this.#channel = channel;
    this.#sources = sourcesOf(channel);
    this.#end = channel.store.committed + 1;
  }

  /** Handles the next batch. Returns false if the pass is over. */
  *step(): Task<boolean> {
    const { damage, store, host } = this.#channel;
    if (host.diskReserve.isSpent) return false;
    const entries = damage.entries.below(store.load().hard.commit + 1);
    const blocks = this.#sources.length === 0 ? null : damage.blocks.below(this.#end);
    if (entries !== null) yield* this.#repairEntries(descending(entries, BATCH_ENTRIES));
    else if (blocks !== null) yield* this.#repairBlocks(blocks);
    // A large gap must not consume the disk reserve, so a pass then ends with its first repair.
    return (entries ?? blocks) !== null && !(this.hasRepaired && host.diskReserve.isLow);
  }

  *#repairEntries(indexes: number[]): Task {
    const { damage, store } = this.#channel;
    yield (resume) => store.repairEntries(indexes.map(toIndex), resume);
    for (const index of indexes) damage.entries.delete(index);
    this.hasRepaired = true;
  }

  *#repairBlocks(range: NumberRange): Task {
    // A batch stays within one subtree, which is also one file in an archive.
    const batch = descending(range, Math.min(this.#batchBlocks, (range.last % TILE_WIDTH) + 1));
    this.#end = batch.at(-1)!;
    this.#batchBlocks = Math.min(2 * this.#batchBlocks, BATCH_BLOCKS_MAX);
    if (this.#hashOf(range.last) === null) yield* this.#fetchHashes(range.last);
    let wanted = yield* this.#wantedAmong(batch);
    for (const source of this.#sources) {
      if (wanted.length === 0) return;
      const copies = yield* source.fetch(wanted);
      const others = this.#sources.filter((each) => each !== source);
      if (copies === null) this.#sources = others;
      else if (yield* this.#write(yield* this.#verify(wanted, copies), source)) {
        this.#sources = [source, ...others];
        wanted = yield* this.#wantedAmong(batch);
      }
    }
  }

  /** Returns the blocks to request: those that are still damaged and can be verified. */
  *#wantedAmong(batch: readonly number[]): Task<number[]> {
    const { damage, store } = this.#channel;
    const damaged: number[] = [];
    for (const number of batch) {
      yield;
      if (this.#isIntact(number)) damage.blocks.delete(number);
      else damaged.push(number);
    }
    // A pruned successor is not on this disk, so it is fetched too.
    const next = (damaged[0] ?? -1) + 1;
    if (next > 0 && store.isPruned(next)) damaged.unshift(next);
    const at = damaged.findIndex((number) => this.#hashOf(number) !== null);
    return at < 0 ? [] : damaged.slice(at);
  }

  #isIntact(number: number): boolean {
    const { crypto, store } = this.#channel;
    const check = (): true => {
      store.checkBlock(number);
      if (!store.isPruned(number)) decodeStored(crypto, store, number, store.block(number)!);
      return true;
    };
    return unlessDamaged(check) ?? false;
  }

  /** Returns the hash that a block must have, or null if it is unknown. */
  #hashOf(number: number): Hash | null {
    const { log, damage, blocks, store } = this.#channel;
    if (number === log.base.state.number) return log.base.state.hash;
    const hash = unlessDamaged(() => blocks.recordedHashOf(number), damage);
    if (hash !== null) return hash;
    const [stored] = store.tree.hashes(number, number + 1);
    const fetched = this.#tile.hashes[number - this.#tile.index * TILE_WIDTH];
    return (stored ?? fetched ?? null) as Hash | null;
  }

  /** Fetches the hashes of a block's subtree. This is all that a pruned block needs. */
  *#fetchHashes(number: number): Task {
    const { crypto, store } = this.#channel;
    const index = Math.floor(number / TILE_WIDTH);
    const root = store.tree.root(1, index);
    if (root === null || index === this.#tile.index) return;
    this.#tile = { index, hashes: [] };
    const path = tilePath({ level: 'entries', index, width: TILE_WIDTH }) as `tile/${string}`;
    for (const { fetchTile } of this.#sources) {
      const tile = fetchTile && (yield* fetchTile(path));
      const found = tile && hashesInEntryTile(tile, TILE_WIDTH);
      if (!found || !equalBytes(root, merkleRoot(crypto, blockLeaves(crypto, found), TILE_WIDTH)))
        continue;
      this.#tile = { index, hashes: found };
      if (number >= store.kept) return;
      const hashes = found.map((hash, at) => ({ number: index * TILE_WIDTH + at, hash }));
      return yield (resume) => store.tree.complete({ hashes, roots: [] }, resume);
    }
  }

  *#verify(wanted: readonly number[], copies: Copies): Task<Block[]> {
    const { crypto, blocks } = this.#channel;
    const verified: Block[] = [];
    for (const number of wanted) {
      yield;
      const next = verified.at(-1)?.header;
      const hash = next?.number === number + 1 ? next.previousHash : this.#hashOf(number);
      const bytes = copies.get(number);
      if (hash === null || bytes === undefined) continue;
      const block = decodeBlock(crypto, bytes);
      if (block instanceof LedgerError || !blocks.isIntact(block, hash)) continue;
      verified.push(block);
      this.#batchBlocks = Math.min(this.#batchBlocks, Math.ceil(BATCH_BYTES / bytes.length));
    }
    return verified;
  }

  /** Returns false if none of the blocks needed a repair. */
  *#write(verified: readonly Block[], source: BlockSource): Task<boolean> {
    const { damage, store, counters, host } = this.#channel;
    const blocks = verified.map(toStored).filter(({ number }) => damage.blocks.has(number));
    if (blocks.length === 0) return false;
    yield (resume) => store.repairBlocks(blocks, resume);
    counters.blocksRepaired += blocks.length;
    this.hasRepaired = true;
    const range = describeBlocks({ first: blocks.at(-1)!.number, last: blocks[0]!.number });
    host.logger.info({}, `Repaired the damage in ${range} with data from ${source.name}`);
    return true;
  }
}
