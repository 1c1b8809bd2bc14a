/**
 * Rebuilds a channel's damaged id index from its blocks, while the channel keeps running.
 *
 * Blocks are read in order and written in batches, so memory is bounded. The store records the
 * progress with each batch, so the rebuild resumes after a restart. Pruned and damaged blocks are
 * fetched from an archive or another member. No block is ever skipped: the rebuild waits for it.
 */
import { leavesOf } from '@cairn/ledger';
import type { IndexBatch, IndexSource } from '@cairn/store';
import { prunedBlockIn } from '../blocks/damage.ts';
import { STEP_MS } from '../resources/background-work.ts';
import type { ChannelRecord } from '../state/channel-record.ts';

const BATCH_IDS = 5_000;
const BATCH_BYTES = 8 * 1024 * 1024;
const BATCH_BLOCKS = 5_000;
const RETRY_MS = 2_000;
const LOG_EVERY_MS = 30_000;

const emptyBatch = () => ({ sources: [] as IndexSource[], blocks: 0, ids: 0, bytes: 0 });

export class IndexRebuild {
  readonly #channel: ChannelRecord;
  #batch = emptyBatch();
  #isRunning = false;
  #waitingFor: string | null = null;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(channel: ChannelRecord) {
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
    if (!this.#isRunning) this.#continue();
    this.#isRunning = true;
  }

  readonly #continue = (): void => this.#channel.host.runInBackground(() => this.#step());

  #step(): void {
    const { store, host, clock } = this.#channel;
    if (!store.index.needsRebuild) return this.#finish();
    this.#logProgress();
    const { rebuild } = store.index.manifest;
    const isReplaced = rebuild !== null && rebuild.nextBlock > rebuild.lastBlock;
    // Deleting the replaced index frees space, so that step is allowed to use part of the disk
    // reserve.
    if (isReplaced ? host.diskReserve.isSpent : host.diskReserve.isLow)
      return this.#wait('free disk space');
    if (rebuild === null || isReplaced) return this.#write(null);
    const untilMs = clock.monotonicMs() + STEP_MS;
    do {
      const number = rebuild.nextBlock + this.#batch.blocks;
      if (!this.#read(number)) return this.#fetch(number);
      const { sources, blocks, ids, bytes } = this.#batch;
      const isFull = ids >= BATCH_IDS || bytes >= BATCH_BYTES || blocks >= BATCH_BLOCKS;
      if (isFull || number === rebuild.lastBlock) return this.#write({ mark: number, sources });
    } while (clock.monotonicMs() < untilMs);
    this.#continue();
  }

  /** Adds a block to the batch. Returns false if the block is pruned or damaged. */
  #read(number: number): boolean {
    const { blocks, crypto, damage } = this.#channel;
    try {
      const block = blocks.blockOf(number);
      if (block.header.kind === 'data') {
        const leaves = leavesOf(crypto, block);
        this.#batch.sources.push({ block: number, ids: block.body, leaves });
      }
      this.#batch.blocks += 1;
      this.#batch.ids += block.body.count;
      this.#batch.bytes += block.bytes.length;
      this.#waitingFor = null;
      return true;
    } catch (error) {
      if (prunedBlockIn(error) === null && damage.note(error) === null) throw error;
      return false;
    }
  }

  #fetch(number: number): void {
    this.#channel.fetcher.fetch(number, (isFound) => {
      if (isFound) this.#continue();
      else this.#wait(`an archive or another member to supply block ${number}`);
    });
  }

  #wait(reason: string): void {
    this.#waitingFor = reason;
    this.#channel.clock.after(RETRY_MS, this.#continue);
  }

  #write(batch: IndexBatch | null): void {
    this.#batch = emptyBatch();
    this.#waitingFor = null;
    this.#channel.store.rebuildIndex(batch, this.#continue);
  }

  #logProgress(): void {
    const { host, clock } = this.#channel;
    const { progress } = this;
    const nowMs = clock.monotonicMs();
    if (progress === null || nowMs - this.#loggedAtMs < LOG_EVERY_MS) return;
    this.#loggedAtMs = nowMs;
    host.logger.info({}, progress);
  }

  #finish(): void {
    this.#isRunning = false;
    this.#channel.damage.indexRepaired();
    this.#channel.host.logger.info({}, 'The id index has been repaired');
  }
}
