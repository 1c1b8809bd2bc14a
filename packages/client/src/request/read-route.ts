/**
 * Steers the reads of a channel around a slow member.
 *
 * NATS normally picks any member, which spreads the load and prefers the local site. A slow member
 * then shows as a steady share of slow replies, or as a request that its own retry overtakes. Reads
 * then take a detour: they are addressed to the leader for a while, because the leader is responsive
 * as long as the channel commits. A kind of read leaves the detour if the leader fails it, or is no
 * faster.
 */
import { getOrCreate } from '@cairn/platform';
import type { Clock } from '@cairn/platform/clock';
import type { LeaderWatch } from './leader-watch.ts';

/** A reply is slow if it takes more than twice the usual time, plus this margin. */
const JITTER_MS = 10;
/** A fast reply subtracts 1, so the score grows if more than one reply in nine is slow. */
const SLOW_REPLY_SCORE = 8;
const SLOWNESS_SCORE_MAX = 20;
/** A detour lasts this many slow replies, so that trying the slow member again costs little. */
const DETOUR_DURATION_FACTOR = 100;
const SLOW_REPLY_MS_MAX = 300;

export type ReadKind =
  | 'info'
  | 'transaction'
  | 'key'
  | 'history'
  | 'block'
  | 'newest'
  | 'tile'
  | 'proof';

interface Latency {
  /** The latency of the fastest recent replies. It falls immediately, and rises gradually. */
  usualMs: number;
  score: number;
}

interface Detour {
  readonly untilMs: number;
  /** The average delay that the slow member caused. The leader must add less than this. */
  readonly savedMs: number;
  readonly excluded: Set<ReadKind>;
}

type LeaderView = Pick<LeaderWatch, 'known' | 'isSoleMember' | 'refresh'>;

export class ReadRoute {
  readonly leaders: LeaderView;
  readonly #clock: Clock;
  readonly #latencies = new Map<ReadKind, Latency>();
  #detour: Detour | null = null;

  constructor(clock: Clock, leaders: LeaderView) {
    this.#clock = clock;
    this.leaders = leaders;
  }

  /** The orderer to address on a detour, if there is any. */
  get leader(): string | null {
    return this.leaders.isSoleMember ? null : this.leaders.known;
  }

  usualMs(kind: ReadKind): number {
    return this.#latencies.get(kind)?.usualMs ?? 0;
  }

  /** Returns the orderer for a first attempt, or null to let NATS choose. */
  targetOf(kind: ReadKind): string | null {
    const detour = this.#detour;
    if (detour === null || detour.excluded.has(kind)) return null;
    return this.#clock.monotonicMs() < detour.untilMs ? this.leader : null;
  }

  /** `target` is where the read was first sent, and `tookMs` includes its retries. */
  noteReply(kind: ReadKind, target: string | null, tookMs: number): void {
    const latency = getOrCreate(this.#latencies, kind, () => ({ usualMs: tookMs, score: 0 }));
    latency.usualMs = Math.min(tookMs, latency.usualMs * 1.1 + 0.1);
    // The time for a page of history depends on how many blocks the orderer must read and hash.
    if (kind === 'history' || target !== this.targetOf(kind)) return;
    const toleratedMs = target === null ? 0 : this.#detour!.savedMs;
    const isSlow = tookMs > 2 * latency.usualMs + JITTER_MS + toleratedMs;
    latency.score = Math.max(0, latency.score + (isSlow ? SLOW_REPLY_SCORE : -1));
    if (latency.score < SLOWNESS_SCORE_MAX) return;
    latency.score = 0;
    if (target === null) this.startDetour(tookMs);
    else this.leaveDetour(kind);
  }

  startDetour(slowReplyMs: number): void {
    const slowMs = Math.min(slowReplyMs, SLOW_REPLY_MS_MAX);
    const untilMs = this.#clock.monotonicMs() + DETOUR_DURATION_FACTOR * slowMs;
    this.#detour = { untilMs, savedMs: slowMs / 3, excluded: new Set() };
    this.leaders.refresh();
  }

  leaveDetour(kind: ReadKind): void {
    this.#detour?.excluded.add(kind);
  }
}
