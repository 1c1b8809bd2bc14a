/**
 * Tracks *waiters*: submitted transactions whose outcome is decided elsewhere. Either another
 * request has submitted the same id, or this orderer lost leadership after proposing the
 * transaction.
 *
 * Invariant: memory use is bounded. Waiters do not count towards the queue limit, and thousands of
 * requests may use the same id, so all users share a fixed number of waiter slots.
 */
import { type Block, type Crypto, idAt, idsOf, utf8 } from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import type { Index, Term } from '@cairn/raft';
import { SoftQuota } from '@cairn/transport';
import { leafMarkIn } from '../../blocks/leaf-mark.ts';
import { type LookupResult, locationIn } from '../../blocks/transaction-lookup.ts';
import type { Outcomes } from './outcomes.ts';
import type { Proposal } from './proposals.ts';
import type { SubmitRequest, Waiter } from './request.ts';

/** The location of a known id. `batched` means queued as an item of an atomic batch. */
export type IdLocation = LookupResult | { readonly kind: 'queued' } | { readonly kind: 'batched' };

export interface WaitersDependencies {
  readonly crypto: Crypto;
  readonly outcomes: Outcomes;
  /** Looks up an id. Returns null if it is neither queued nor in a block. */
  find(id: Uint8Array): IdLocation | null;
  /** Called when a committed block completes one of the request's waiters. */
  settled(request: SubmitRequest, nowMs: number): void;
}

export class Waiters {
  readonly #countMax: number;
  readonly #deps: WaitersDependencies;
  /** Waiters by id. Completed waiters remain until the next sweep. */
  readonly #byId = new Map<string, Waiter[]>();
  /** Counts the waiters that were open at the last sweep, plus all that were added since. */
  #shares: SoftQuota;

  constructor(countMax: number, deps: WaitersDependencies) {
    this.#countMax = countMax;
    this.#deps = deps;
    this.#shares = new SoftQuota(countMax);
  }

  /** Reserves a waiter slot for the user. Returns false if none is available. */
  tryReserve(user: string): boolean {
    return this.#shares.take(user);
  }

  add(waiter: Waiter): void {
    waiter.request.addWaiter(waiter);
    getOrCreate(this.#byId, waiter.id, (): Waiter[] => []).push(waiter);
  }

  /** Returns the open waiters for an id that this leader has queued or proposed. */
  joined(id: string): readonly Waiter[] {
    if (this.#byId.size === 0) return [];
    return (this.#byId.get(id) ?? []).filter((waiter) => waiter.at === null && isOpen(waiter));
  }

  /**
   * Called for each proposed block when this orderer loses leadership. The block's transactions
   * then wait until its log entry, or another entry at the same index, commits. Atomic batches are
   * settled immediately instead, because items that wait separately could end up with different
   * outcomes.
   */
  takeOver({ index, term, block, runs }: Proposal): void {
    const at = { index, term };
    let inBlock = 0;
    for (const { request, from, to } of runs) {
      if (request.isAtomic && request.open) {
        this.#deps.outcomes.reject(request.refTo(0), 'OUTCOME_UNKNOWN');
      }
      for (let position = from; position < to; position++, inBlock++) {
        const id = idAt(block.body, inBlock);
        for (const waiter of this.joined(id)) waiter.at = at;
        if (!request.isOpen(position)) continue;
        const leafMark = leafMarkIn(this.#deps.crypto, block, inBlock);
        this.add({ request, position, id, leafMark, isDuplicate: false, at });
      }
    }
  }

  /**
   * Completes the waiters whose id is in the committed block, and those whose own log entry was
   * overwritten by that block.
   */
  committed(index: Index, term: Term, block: Block | null, nowMs: number): void {
    if (this.#byId.size === 0) return;
    const { crypto, outcomes, settled } = this.#deps;
    const ids = block === null ? [] : idsOf(block.body);
    for (const [position, id] of ids.entries()) {
      const waiters = this.#byId.get(id);
      if (waiters === undefined) continue;
      this.#byId.delete(id);
      for (const waiter of waiters.filter(isOpen)) {
        const leafMark = leafMarkIn(crypto, block!, position);
        outcomes.endWithLocation(waiter, locationIn(block!, position), leafMark);
        settled(waiter.request, nowMs);
      }
    }
    for (const waiters of this.#byId.values()) {
      for (const waiter of waiters) {
        if (waiter.at?.index === index && waiter.at.term !== term)
          this.#handleReplacedEntry(waiter);
      }
    }
  }

  /** Looks the id up again, because the client may have resubmitted it in the meantime. */
  #handleReplacedEntry(waiter: Waiter): void {
    const { outcomes, find } = this.#deps;
    const found = find(utf8(waiter.id));
    if (found === null) {
      const message = 'Another block replaced the proposed one. Submit again.';
      outcomes.reject(waiter, 'NOT_LEADER', { message });
    } else if (found.kind === 'queued') waiter.at = null;
    else if (found.kind === 'tail') waiter.at = found.at;
    else if (found.kind === 'committed') outcomes.endWithLocation(waiter, found, found.leafMark);
    else outcomes.reject(waiter, 'OUTCOME_UNKNOWN');
  }

  /** Drops completed waiters. */
  sweep(): void {
    this.#shares = new SoftQuota(this.#countMax);
    for (const [id, waiters] of this.#byId) {
      const open = waiters.filter(isOpen);
      if (open.length === 0) this.#byId.delete(id);
      else this.#byId.set(id, open);
      for (const { request } of open) this.#shares.take(request.user);
    }
  }

  clear(): void {
    this.#byId.clear();
  }
}

const isOpen = ({ request, position }: Waiter): boolean => request.isOpen(position);
