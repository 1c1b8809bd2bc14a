/**
 * Rebuilds a channel's damaged id index from its blocks, while the channel keeps running.
 *
 * Blocks are read in order and written in batches, so memory is bounded. The store records the
 * progress with each batch, so the rebuild resumes after a restart. Pruned and damaged blocks are
 * fetched from an archive or another member. No block is ever skipped: the rebuild waits for it.
 *
 * The index needs only a block's transactions, which the block's hash authenticates. The proposer's
 * signature on a pruned block is therefore not verified, and such bytes are never stored or served.
 */
import {
  type Block,
  decodeBlock,
  equalBytes,
  LedgerError,
  leavesOf,
  rootOf,
  TILE_WIDTH,
} from '@cairn/ledger';
import type { IndexBatch, IndexSource } from '@cairn/store';
import { prunedBlockIn } from '../blocks/damage.ts';
import { resultOf, sleep, type Task } from '../resources/task.ts';
import type { ChannelRecord } from '../state/channel-record.ts';

const BATCH_IDS = 5_000;
const BATCH_BYTES = 8 * 1024 * 1024;
const BATCH_BLOCKS = 5_000;
const RETRY_MS = 2_000;
const LOG_EVERY_MS = 30_000;

export class IndexRebuild {
  readonly #channel;
  #isRunning = false;
  #waitingFor: string | null = null;
  /** The hashes of the 256 pruned blocks from `first` on, which are read together. */
  #pruned = { first: -1, hashes: [] as readonly (Uint8Array | null)[] };
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    channel: Pick<
      ChannelRecord,
      'crypto' | 'store' | 'damage' | 'fetcher' | 'clock' | 'blocks' | 'host'
    >,
  ) {
    this.#channel = channel;
  }

  /** Describes the rebuild in progress, or returns null if there is none. */
  get progress(): string | null {
    const { rebuild } = this.#channel.store.index.manifest;
    if (rebuild === null) return null;
    const waiting = this.#waitingFor === null ? '' : `, waiting for ${this.#waitingFor}`;
    return `Rebuilding the id index: ${rebuild.nextBlock} of ${rebuild.lastBlock + 1} blocks done${waiting}`;
  }

  /** Runs until the index has no known damage. Does nothing if it is already running. */
  start(): void {
    if (!this.#isRunning) this.#channel.host.runInBackground(this.#run());
    this.#isRunning = true;
  }

  *#run(): Task {
    const { store, host, damage } = this.#channel;
    while (store.index.needsRebuild) {
      this.#logProgress();
      const { rebuild } = store.index.manifest;
      const isReplaced = rebuild !== null && rebuild.nextBlock > rebuild.lastBlock;
      const batch =
        rebuild === null || isReplaced
          ? null
          : yield* this.#readBatch(rebuild.nextBlock, rebuild.lastBlock);
      // Deleting the replaced index frees space, so that step may use part of the disk reserve.
      while (isReplaced ? host.diskReserve.isSpent : host.diskReserve.isLow) {
        yield* this.#wait('free disk space');
      }
      this.#waitingFor = null;
      yield (resume) => store.rebuildIndex(batch, resume);
    }
    this.#isRunning = false;
    damage.indexRepaired();
    host.logger.info({}, 'The id index has been repaired');
  }

  *#readBatch(first: number, last: number): Task<IndexBatch> {
    const sources: IndexSource[] = [];
    let [ids, bytes] = [0, 0];
    for (let number = first; ; number += 1) {
      const block = this.#read(number) ?? (yield* this.#fetch(number));
      if (block.header.kind === 'data') {
        const leaves = leavesOf(this.#channel.crypto, block);
        sources.push({ block: number, ids: block.body, leaves });
      }
      ids += block.body.count;
      bytes += block.bytes.length;
      yield;
      const isFull = ids >= BATCH_IDS || bytes >= BATCH_BYTES || number + 1 - first >= BATCH_BLOCKS;
      if (isFull || number === last) return { mark: number, sources };
    }
  }

  /** Returns null if the block is pruned or damaged, and must be fetched first. */
  #read(number: number): Block | null {
    const { blocks, damage, store } = this.#channel;
    try {
      return (store.isPruned(number) ? this.#readFetched(number) : null) ?? blocks.blockOf(number);
    } catch (error) {
      if (prunedBlockIn(error) === null && damage.note(error) === null) throw error;
      return null;
    }
  }

  #readFetched(number: number): Block | null {
    const { crypto, fetcher, store } = this.#channel;
    const first = number - (number % TILE_WIDTH);
    if (this.#pruned.first !== first) {
      this.#pruned = { first, hashes: store.tree.hashes(first, first + TILE_WIDTH) };
    }
    const hash = this.#pruned.hashes[number - first];
    if (!hash) return null;
    return fetcher.findWith(number, (bytes) => {
      const block = decodeBlock(crypto, bytes);
      if (block instanceof LedgerError || !equalBytes(block.hash, hash)) return null;
      return equalBytes(rootOf(crypto, block), block.header.transactionsRoot) ? block : null;
    });
  }

  *#fetch(number: number): Task<Block> {
    const { fetcher } = this.#channel;
    for (;;) {
      const isFound = yield* resultOf<boolean>((done) => fetcher.fetch(number, done));
      if (!isFound) yield* this.#wait(`an archive or another member to supply block ${number}`);
      const block = this.#read(number);
      if (block === null) continue;
      this.#waitingFor = null;
      return block;
    }
  }

  *#wait(reason: string): Task {
    this.#waitingFor = reason;
    this.#logProgress();
    yield sleep(this.#channel.clock, RETRY_MS);
  }

  #logProgress(): void {
    const { host, clock } = this.#channel;
    const { progress } = this;
    const nowMs = clock.monotonicMs();
    if (progress === null || nowMs - this.#loggedAtMs < LOG_EVERY_MS) return;
    this.#loggedAtMs = nowMs;
    host.logger.info({}, progress);
  }
}
