/**
 * Notices that a follower keeps rejecting the same block. If the leader's stored copy is invalid but
 * passes its checksum, the leader resends it forever, and the follower would only seem to be slow.
 */
import type { VerifyReason } from '../telemetry.ts';

/** A single rejection can come from a corrupted message, which the leader's next attempt replaces. */
const REJECTIONS_MIN = 3;
/** A leader resends a block much sooner, so after this time the sender has stopped. */
const EXPIRY_MS = 30_000;

export interface BlockRejection {
  readonly number: number;
  readonly reason: VerifyReason;
}

export class RejectedBlock {
  #latest: (BlockRejection & { readonly count: number; readonly atMs: number }) | null = null;

  /** Returns true for the rejection that makes the problem a lasting one. */
  rejected({ number, reason }: BlockRejection, nowMs: number): boolean {
    const latest = this.#latest;
    const isRepeated = latest?.number === number && nowMs - latest.atMs < EXPIRY_MS;
    const count = isRepeated ? latest.count + 1 : 1;
    this.#latest = { number, reason, count, atMs: nowMs };
    return count === REJECTIONS_MIN;
  }

  /** Called with the newest block of the log, after it has grown. */
  appended(number: number): void {
    if (this.#latest !== null && number >= this.#latest.number) this.#latest = null;
  }

  lasting(nowMs: number): BlockRejection | null {
    const latest = this.#latest;
    const isLasting = latest !== null && latest.count >= REJECTIONS_MIN;
    return isLasting && nowMs - latest.atMs < EXPIRY_MS ? latest : null;
  }
}

export const describeRejection = ({ number, reason }: BlockRejection): string =>
  `This orderer keeps rejecting block ${number} from the leader (${reason}), and cannot catch up. Find the member with the invalid copy by running "cairn verify".`;
