/**
 * Tracks the blocks that this leader has proposed, and the requests in them, until they commit or
 * leadership is lost.
 */
import type { Block } from '@cairn/ledger';
import type { Index, Term } from '@cairn/raft';
import type { Run } from './queue.ts';

export interface Proposal {
  readonly index: Index;
  readonly term: Term;
  readonly block: Block;
  /**
   * The block's transactions, as ranges of consecutive transactions from one request, in block
   * order.
   */
  readonly runs: readonly Run[];
}

export class Proposals {
  readonly #byIndex = new Map<Index, Proposal>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get transactions(): number {
    let count = 0;
    for (const { block } of this.#byIndex.values()) count += block.body.count;
    return count;
  }

  add(proposal: Proposal): void {
    this.#byIndex.set(proposal.index, proposal);
    this.#bytes += proposal.block.bytes.length;
  }

  take(index: Index): Proposal | undefined {
    const proposal = this.#byIndex.get(index);
    if (proposal === undefined) return undefined;
    this.#byIndex.delete(index);
    this.#bytes -= proposal.block.bytes.length;
    return proposal;
  }

  takeAll(): readonly Proposal[] {
    return Array.from(this.#byIndex.keys(), (index) => this.take(index)!);
  }
}
