/**
 * The write-behind of the transaction index: blocks that are applied and not yet in the index, oldest first.
 *
 * The index decides the throughput, so it is written in big sorted batches. Invariants: the mark,
 * which is the newest block in the index, never passes the commit index written in the same transaction; a block leaves the backlog, and
 * its ids leave memory, only when its batch is on disk. Config blocks are not indexed: their ids
 * contain their block numbers, clients may not use such ids, and one in the index would be greater
 * than every time-ordered id.
 */
import { type Block, type BlockNumber, type Crypto, leavesOf } from '@cairn/ledger';
import type { IndexBatch, IndexSource } from '@cairn/store';
import { assert } from '../errors.ts';

/** A batch is written once so many transactions or bytes wait, or the oldest has waited so long. */
const backlogLimits = {
  batchTransactions: 5_000,
  batchBytes: 16 * 1024 * 1024,
  batchDelayMs: 1_000,
};

export class IndexBacklog {
  readonly #limits: typeof backlogLimits;
  #blocks: Block[] = [];
  #transactions = 0;
  #bytes = 0;
  #oldestAtMs = 0;
  /** Blocks whose batch was handed to the disk: the front of `#blocks`. */
  #stagedBlocks = 0;

  constructor(limits = backlogLimits) {
    this.#limits = limits;
  }

  get blocks(): number {
    return this.#blocks.length;
  }

  add(block: Block, nowMs: number): void {
    const newest = this.#blocks.at(-1);
    assert(
      newest === undefined || newest.header.number + 1 === block.header.number,
      'blocks enter the index backlog without gaps',
    );
    if (this.#blocks.length === 0) this.#oldestAtMs = nowMs;
    this.#blocks.push(block);
    this.#transactions += block.body.count;
    this.#bytes += block.bytes.length;
  }

  find(number: BlockNumber): Block | undefined {
    const first = this.#blocks[0];
    return first === undefined ? undefined : this.#blocks[number - first.header.number];
  }

  isDue(nowMs: number): boolean {
    if (this.#stagedBlocks > 0 || this.#blocks.length === 0) return false;
    return (
      this.#transactions >= this.#limits.batchTransactions ||
      this.#bytes >= this.#limits.batchBytes ||
      nowMs - this.#oldestAtMs >= this.#limits.batchDelayMs
    );
  }

  /**
   * Takes the next batch, so large that fewer bytes than one batch stay behind: while a member
   * catches up, more blocks arrive during a write than one batch holds. The write of the batch must
   * also carry a commit index that covers its mark.
   */
  stage(crypto: Crypto): IndexBatch {
    assert(this.#stagedBlocks === 0, 'one index batch is under way at a time');
    const { batchTransactions, batchBytes } = this.#limits;
    const sources: IndexSource[] = [];
    let transactions = 0;
    let count = 0;
    let bytesLeft = this.#bytes;
    for (const block of this.#blocks) {
      if (block.header.kind === 'data') {
        // Refers to the bytes of the block, which stays here until they are written.
        const leaves = leavesOf(crypto, block);
        sources.push({ block: block.header.number, ids: block.body, leaves });
        transactions += block.body.count;
      }
      count += 1;
      bytesLeft -= block.bytes.length;
      if (transactions >= batchTransactions && bytesLeft < batchBytes) break;
    }
    this.#stagedBlocks = count;
    return { mark: this.#blocks[count - 1]!.header.number, sources };
  }

  /** The staged batch is on disk: returns its blocks, whose ids the index now answers for. */
  staged(nowMs: number): readonly Block[] {
    const written = this.#blocks.slice(0, this.#stagedBlocks);
    this.#blocks = this.#blocks.slice(this.#stagedBlocks);
    this.#stagedBlocks = 0;
    for (const block of written) {
      this.#transactions -= block.body.count;
      this.#bytes -= block.bytes.length;
    }
    this.#oldestAtMs = nowMs;
    return written;
  }
}
