/** The state of one channel in one archive, as observed since this orderer started. */
import type { NetworkFailure } from '@cairn/platform';

/**
 * A block that the archive failed to return. Pruning is suspended until the archive returns that
 * block.
 */
export interface MissingBlock {
  readonly block: number;
  /** The cause, or null after a restart until the block has been checked again. */
  readonly why: NetworkFailure | null;
  /** Whether the block is also missing from every other archive and member. */
  readonly isLost: boolean;
}

export class ArchivedCopy {
  readonly address: string;
  /** Number of blocks that the archive's latest checkpoint covers. */
  height = 0;
  /** Number of blocks that the archive's checkpoints have covered for at least `durableAfterMs`. */
  durable = 0;
  missing: MissingBlock | null = null;
  /** Why the checkpoint cannot be read even though the archive responds. */
  unreadable: NetworkFailure | null = null;
  /** Whether the archive accepts a query string. If it does not, caches cannot be bypassed. */
  acceptsNonce = true;
  /** The earliest time at which a failed read is retried. */
  retryAtMs = Number.NEGATIVE_INFINITY;
  /**
   * A block that a reader could not find in the archive. It is checked the next time that the
   * archive is polled.
   */
  missed: number | null = null;
  /** Whether the archive's checkpoint belongs to a different history. */
  hasDiverged = false;
  /** When the checkpoint and one block are next read. */
  visitAtMs = Number.NEGATIVE_INFINITY;
  /** When the checkpoint was last read. */
  checkedAtMs = Number.NEGATIVE_INFINITY;
  readonly #durableAfterMs: number;
  #seen: { readonly height: number; readonly atMs: number } | null = null;

  /**
   * `durableAfterMs` is how long to wait before treating archived files as durable. A mounted file
   * system can show files that it has not persisted yet and could still lose.
   */
  constructor(address: string, durableAfterMs: number) {
    this.address = address;
    this.#durableAfterMs = durableAfterMs;
  }

  /** Records the height from a checkpoint that was just read. */
  recordHeight(height: number, nowMs: number): void {
    this.height = height;
    this.checkedAtMs = nowMs;
    this.durable = Math.min(this.durable, height);
    if (this.#seen !== null && nowMs - this.#seen.atMs < this.#durableAfterMs) {
      this.#seen = { ...this.#seen, height: Math.min(this.#seen.height, height) };
      return;
    }
    this.durable = Math.min(this.#seen?.height ?? 0, height);
    this.#seen = { height, atMs: nowMs };
  }
}
