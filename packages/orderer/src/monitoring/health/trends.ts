/**
 * Detects the problems that a leader sees only over time. It samples counters that exist anyway, so
 * ordering a transaction costs nothing extra.
 */
import { getOrCreate } from '@cairn/platform';
import type { MemberId } from '@cairn/raft';
import { errorRow, type ProblemCode, type SubmissionCode, submissionCodes } from '@cairn/transport';
import type { Channel } from '../../channel/channel.ts';

/** A lagging member is slow if its lag has not shrunk within this time. */
const LAG_WINDOW_MS = 5_000;
/** Fewer or briefer rejections are a mistyped command or a burst, and not an incident. */
const STREAK = { countMin: 10, durationMsMin: 3_000, gapMsMax: 5_000 };

const overloadCodes: readonly SubmissionCode[] = ['OVERLOADED', 'THROTTLED'];
/** Invalid and unauthorized transactions. Conflicts and redirects are part of normal operation. */
const invalidCodes = submissionCodes.filter((code) =>
  [400, 401, 403, 413].includes(errorRow(code).status),
);

/** Measures how long a log position has not advanced although work was waiting. */
class Stall {
  #position = -1;
  #sinceMs: number | null = null;
  #forMs = 0;

  sample(position: number, isWaiting: boolean, nowMs: number): void {
    if (!isWaiting || position !== this.#position) this.#sinceMs = null;
    if (isWaiting) this.#sinceMs ??= nowMs;
    this.#position = position;
    this.#forMs = nowMs - (this.#sinceMs ?? nowMs);
  }

  durationMsAt(position: number): number {
    return position === this.#position ? this.#forMs : 0;
  }
}

class LagTrend {
  isSlow = false;
  #earlier: { readonly lag: number; readonly atMs: number } | null = null;

  sample(lag: number, nowMs: number): void {
    const earlier = this.#earlier;
    if (earlier !== null && nowMs - earlier.atMs < LAG_WINDOW_MS) return;
    this.isSlow = earlier !== null && lag >= earlier.lag;
    this.#earlier = { lag, atMs: nowMs };
  }
}

/** Detects sustained rejections. */
class RejectionStreak {
  #total: number | null = null;
  #count = 0;
  #firstAtMs = 0;
  #lastAtMs = 0;

  /** The streak ends if `accepted` transactions outweigh the rejections since the last sample. */
  sample(total: number, accepted: number, nowMs: number): void {
    const added = total - (this.#total ?? total);
    this.#total = total;
    if (added > accepted) {
      if (this.#count === 0) this.#firstAtMs = nowMs;
      this.#count += added;
      this.#lastAtMs = nowMs;
    } else if (accepted > 0 || nowMs - this.#lastAtMs >= STREAK.gapMsMax) this.#count = 0;
  }

  get isSustained(): boolean {
    return (
      this.#count >= STREAK.countMin && this.#lastAtMs - this.#firstAtMs >= STREAK.durationMsMin
    );
  }
}

export class LeaderTrends {
  readonly #channel: Channel;
  readonly #commits = new Stall();
  readonly #lags = new Map<MemberId, LagTrend>();
  readonly #overload = new RejectionStreak();
  readonly #invalid = new RejectionStreak();
  readonly #damaged = new RejectionStreak();
  #accepted = 0;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  sample(nowMs: number): void {
    const { status, submissions, counters, config, peers } = this.#channel;
    const isBlockDue = nowMs - (submissions.queue.oldestAtMs ?? nowMs) > config.batch.timeoutMs;
    this.#commits.sample(status.applied, status.last > status.applied || isBlockDue, nowMs);
    for (const { id, match } of status.progress) {
      if (peers.isCaughtUp(id) || !peers.isActive(id)) this.#lags.delete(id);
      else getOrCreate(this.#lags, id, () => new LagTrend()).sample(status.commit - match, nowMs);
    }
    const accepted = counters.transactions + counters.duplicates - this.#accepted;
    this.#accepted += accepted;
    this.#overload.sample(this.#countRejected(overloadCodes), 0, nowMs);
    this.#invalid.sample(this.#countRejected(invalidCodes), accepted, nowMs);
    // A leader that cannot read its id index rejects transactions before they are queued.
    this.#damaged.sample(this.#countRejected(['DATA_DAMAGED']), accepted > 0 ? Infinity : 0, nowMs);
  }

  #countRejected(codes: readonly SubmissionCode[]): number {
    const { rejected } = this.#channel.counters;
    return rejected.size === 0
      ? 0
      : codes.reduce((sum, code) => sum + (rejected.get(code) ?? 0), 0);
  }

  /** The problems of the whole channel. */
  get codes(): ProblemCode[] {
    const codes: ProblemCode[] = [];
    const { statusSummary, peers } = this.#channel;
    const isStalled = this.#commits.durationMsAt(statusSummary.applied) >= peers.stallMs;
    if (isStalled || this.#damaged.isSustained) codes.push('COMMIT_STALLED');
    if (this.#overload.isSustained) codes.push('OVERLOADED');
    if (this.#invalid.isSustained) codes.push('SUBMISSIONS_REJECTED');
    return codes;
  }

  /** Returns whether a lagging node has failed to reduce its lag. */
  isFallingBehind(id: MemberId): boolean {
    return this.#lags.get(id)?.isSlow ?? false;
  }
}
