/** What one archive has of one channel, as this orderer has seen it since it started. */
import type { Trouble } from '@cairn/platform';

/** A block that the archive has not given back. Nothing is deleted until it does. */
export interface Doubt {
  readonly block: number;
  /** Null after a start of this orderer, until it was looked for again. */
  readonly why: Trouble | null;
  /** Whether no other archive and no member has it either. */
  readonly isLost: boolean;
}

export class ArchivedCopy {
  readonly address: string;
  /** Blocks that its newest checkpoint covers. */
  height = 0;
  /** Blocks that its checkpoints have covered for `durableAfterMs`. */
  durable = 0;
  doubt: Doubt | null = null;
  /** Why its checkpoint cannot be read, although the archive answers. */
  unreadable: Trouble | null = null;
  /** Whether it finds files with a query string: otherwise a cache can answer for it. */
  isAskable = true;
  /** Until then, it is not asked again for what it did not give. */
  restsUntilMs = Number.NEGATIVE_INFINITY;
  /** A block that a reader did not find there: it is looked for at the next visit. */
  missed: number | null = null;
  /** Whether its checkpoint is one of another history. */
  isOther = false;
  /** When its checkpoint and one of its blocks are read again. */
  visitAtMs = Number.NEGATIVE_INFINITY;
  /** When its checkpoint was read. */
  lookedAtMs = Number.NEGATIVE_INFINITY;
  readonly #durableAfterMs: number;
  #seen: { readonly height: number; readonly atMs: number } | null = null;

  /** `durableAfterMs`: a mount shows files that it has not stored yet, and can lose them for so long. */
  constructor(address: string, durableAfterMs: number) {
    this.address = address;
    this.#durableAfterMs = durableAfterMs;
  }

  /** Its checkpoint was read. */
  saw(height: number, nowMs: number): void {
    this.height = height;
    this.lookedAtMs = nowMs;
    this.durable = Math.min(this.durable, height);
    if (this.#seen !== null && nowMs - this.#seen.atMs < this.#durableAfterMs) {
      this.#seen = { ...this.#seen, height: Math.min(this.#seen.height, height) };
      return;
    }
    this.durable = Math.min(this.#seen?.height ?? 0, height);
    this.#seen = { height, atMs: nowMs };
  }
}
