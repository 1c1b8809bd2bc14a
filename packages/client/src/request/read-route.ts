/**
 * Tracks the latency of one kind of read, and steers those reads around a slow member.
 *
 * NATS normally picks any member, which spreads the load and prefers the local site. A slow member
 * then shows as a steady share of slow replies. In that case, reads are addressed to the leader for
 * a while, because the leader is responsive as long as the channel commits. They return to NATS's
 * choice early if the leader fails a read or is no faster.
 */
import type { Clock } from '@cairn/platform/clock';

/** A reply is slow if it takes more than twice the usual time, plus this margin. */
const JITTER_MS = 10;
/** A fast reply subtracts 1, so the score grows if more than one reply in nine is slow. */
const SLOW_REPLY_SCORE = 8;
const SCORE_MAX = 20;
/** A detour lasts this many slow replies, so that trying the slow member again costs little. */
const DETOUR_FACTOR = 100;
const SLOW_REPLY_MS_MAX = 300;
const LOOKUP_INTERVAL_MS = 100;

/** Calls back only if it finds a leader. */
type FindLeader = (found: (leader: string) => void) => void;

interface Detour {
  readonly leader: string;
  readonly untilMs: number;
  /** The average delay that the slow member caused. The leader must be faster than this. */
  readonly savedMs: number;
}

export class ReadRoute {
  readonly #clock: Clock;
  readonly #findLeader: FindLeader;
  #usualMs: number | null = null;
  #score = 0;
  #detour: Detour | null = null;
  #nextLookupAtMs = 0;

  constructor(clock: Clock, findLeader: FindLeader) {
    this.#clock = clock;
    this.#findLeader = findLeader;
  }

  /** The latency of the fastest recent replies. It falls immediately, and rises gradually. */
  get usualMs(): number {
    return this.#usualMs ?? 0;
  }

  /** The orderer to address, or null to let NATS choose. */
  get target(): string | null {
    const detour = this.#detour;
    return detour !== null && this.#clock.monotonicMs() < detour.untilMs ? detour.leader : null;
  }

  /** `target` is where the read was first sent, and `tookMs` includes its retries. */
  noteReply(target: string | null, tookMs: number): void {
    this.#usualMs = Math.min(tookMs, (this.#usualMs ?? tookMs) * 1.1 + 0.1);
    if (target !== this.target) return;
    const toleratedMs = target === null ? 0 : this.#detour!.savedMs;
    const isSlow = tookMs > 2 * this.#usualMs + JITTER_MS + toleratedMs;
    this.#score = Math.max(0, this.#score + (isSlow ? SLOW_REPLY_SCORE : -1));
    if (this.#score < SCORE_MAX) return;
    this.reset();
    if (target === null) this.#startDetour(Math.min(tookMs, SLOW_REPLY_MS_MAX));
  }

  /** Lets NATS choose again. */
  reset(): void {
    this.#detour = null;
    this.#score = 0;
  }

  #startDetour(slowMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#nextLookupAtMs) return;
    this.#nextLookupAtMs = nowMs + LOOKUP_INTERVAL_MS;
    this.#findLeader((leader) => {
      this.#detour = { leader, untilMs: nowMs + DETOUR_FACTOR * slowMs, savedMs: slowMs / 3 };
      this.#score = 0;
    });
  }
}
