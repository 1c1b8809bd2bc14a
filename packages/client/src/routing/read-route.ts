/**
 * Chooses the member for each read of a channel, and steers reads around a slow one.
 *
 * A client inside an orderer prefers that orderer's copy. While members hang, or there is no leader,
 * reads go to the standby that `roll-call.ts` has found.
 *
 * NATS normally picks any member, which spreads the load and prefers the local site. A slow member
 * then shows as a steady share of slow replies, or as a request that its own retry overtakes. Reads
 * then take a detour: they are addressed to the leader for a while, because the leader is responsive
 * as long as the channel commits. A kind of read leaves the detour if the leader fails it.
 *
 * Load also causes slow replies, and a reply does not identify its sender, so only a comparison can
 * tell the two apart. Reads follow a detour only while the leader halves their average delay, which
 * is the time that a reply takes beyond the baseline of its kind.
 *
 * Sending every read twice would double the load. Lookups use `fetch.<orderer>` on a detour,
 * because existing NATS permissions do not cover a new subject.
 */
import { getOrCreate } from '@cairn/platform';
import type { Clock } from '@cairn/platform/clock';
import type { LeaderWatch } from './leader-watch.ts';
import type { RollCall } from './roll-call.ts';

/** A reply is slow if it takes more than twice the usual time, plus this margin. */
const JITTER_MS = 10;
/** A fast reply subtracts 1, so the score grows if more than one reply in nine is slow. */
const SLOW_REPLY_SCORE = 8;
const SLOWNESS_SCORE_MAX = 20;
/** A detour lasts this many slow replies, so that trying the slow member again costs little. */
const DETOUR_DURATION_FACTOR = 100;
const SLOW_REPLY_MS_MAX = 300;
/** The averages span round trips, not replies, because one pause delays every read in flight. */
const AVERAGED_ROUND_TRIPS = 32;

export type ReadKind =
  'info' | 'transaction' | 'key' | 'history' | 'block' | 'newest' | 'tile' | 'proof';

interface Latency {
  /** The latency of the fastest recent replies. It falls immediately, and rises gradually. */
  usualMs: number;
  /** Like `usualMs`, but rises too slowly to absorb a queue or a distant leader. */
  baselineMs: number;
  score: number;
}

interface Detour {
  readonly untilMs: number;
  /** The average delay of the reads that were addressed to the leader. */
  delayMs: number;
  readonly excluded: Set<ReadKind>;
}

type LeaderView = Pick<LeaderWatch, 'known' | 'isSoleMember' | 'refresh'>;

export interface RouteSources {
  readonly leaders: LeaderView;
  readonly rollCall: Omit<RollCall, 'noteLeader' | 'repeat'>;
  /** Returns the orderer in this process, if its copy is fit to serve the channel. */
  readonly localOrderer: () => string | null;
}

/** The member to which an attempt is addressed by name. */
export interface Target {
  readonly name: string;
  readonly reason: 'local' | 'standby' | 'leader';
}

export class ReadRoute {
  readonly leaders: LeaderView;
  readonly rollCall: RouteSources['rollCall'];
  readonly #localOrderer: () => string | null;
  readonly #clock: Clock;
  readonly #latencies = new Map<ReadKind, Latency>();
  /** The average delay of the reads that took no detour. */
  #spreadDelayMs = 0;
  #detour: Detour | null = null;
  #avoidsLocalUntilMs = 0;

  constructor(clock: Clock, { leaders, rollCall, localOrderer }: RouteSources) {
    this.#clock = clock;
    this.leaders = leaders;
    this.rollCall = rollCall;
    this.#localOrderer = localOrderer;
  }

  /** The orderer to address on a detour, if there is any. */
  get leader(): string | null {
    return this.leaders.isSoleMember ? null : this.leaders.known;
  }

  usualMs(kind: ReadKind): number {
    return this.#latencies.get(kind)?.usualMs ?? 0;
  }

  get local(): Target | null {
    const name = this.#localOrderer();
    if (name === null || this.#clock.monotonicMs() < this.#avoidsLocalUntilMs) return null;
    return { name, reason: 'local' };
  }

  /** The member for a retry, after the member that NATS chose was silent or lagged. */
  get alternative(): Target | null {
    return targetFor('standby', this.rollCall.standby) ?? targetFor('leader', this.leader);
  }

  /**
   * Returns the member for a first attempt, or null to let NATS choose. A read without a kind takes
   * no detour to the leader.
   */
  targetOf(kind: ReadKind | null): Target | null {
    const standby = targetFor('standby', this.rollCall.use());
    const detour = kind === null ? null : this.#detourOf(kind);
    const isFaster = detour !== null && detour.delayMs <= this.#spreadDelayMs / 2;
    if (!isFaster) return this.local ?? standby;
    return standby ?? targetFor('leader', this.leader) ?? this.local;
  }

  /** Lets the next read reach another member, because a reply has failed verification. */
  distrust(kind: ReadKind): void {
    this.leaveDetour(kind);
    this.rollCall.distrustStandby();
    this.#avoidsLocalUntilMs =
      this.#clock.monotonicMs() + DETOUR_DURATION_FACTOR * SLOW_REPLY_MS_MAX;
  }

  #detourOf(kind: ReadKind): Detour | null {
    const detour = this.#detour;
    if (detour === null || detour.excluded.has(kind)) return null;
    return this.#clock.monotonicMs() < detour.untilMs ? detour : null;
  }

  /**
   * `target` is where the read was first sent, `tookMs` includes its retries, and `concurrency` is
   * the number of reads that were in flight with it.
   */
  noteReply(kind: ReadKind, target: Target | null, tookMs: number, concurrency: number): void {
    const create = () => ({ usualMs: tookMs, baselineMs: tookMs, score: 0 });
    const latency = getOrCreate(this.#latencies, kind, create);
    latency.usualMs = Math.min(tookMs, latency.usualMs * 1.1 + 0.1);
    // The time for a page of history depends on how many blocks the orderer must read and hash.
    if (kind === 'history' || target?.reason === 'standby') return;
    const isDetour = target?.reason === 'leader';
    const weight = 1 / (AVERAGED_ROUND_TRIPS * concurrency);
    latency.baselineMs = Math.min(tookMs, latency.baselineMs * (1 + weight));
    // One outlier, such as a large block on a slow link, must not decide the comparison.
    const outlierMs = Math.max(SLOW_REPLY_MS_MAX, 4 * this.#spreadDelayMs);
    const delayMs = Math.min(tookMs - latency.baselineMs, outlierMs);
    const detour = this.#detourOf(kind);
    if (!isDetour) this.#spreadDelayMs += weight * (delayMs - this.#spreadDelayMs);
    else if (detour !== null) detour.delayMs += weight * (delayMs - detour.delayMs);
    // Starting again would discard the evidence that the leader is no faster.
    if (isDetour || detour !== null) return;
    const isSlow = tookMs > 2 * latency.usualMs + JITTER_MS;
    latency.score = Math.max(0, latency.score + (isSlow ? SLOW_REPLY_SCORE : -1));
    if (latency.score < SLOWNESS_SCORE_MAX) return;
    latency.score = 0;
    this.startDetour(tookMs, concurrency);
  }

  startDetour(slowReplyMs: number, concurrency: number): void {
    const slowMs = Math.min(slowReplyMs, SLOW_REPLY_MS_MAX);
    const untilMs = this.#clock.monotonicMs() + DETOUR_DURATION_FACTOR * slowMs;
    // A lone caller has too few replies for an average, so assume that one member in three is slow.
    this.#spreadDelayMs = Math.max(this.#spreadDelayMs, slowMs / 3 / concurrency);
    // The leader starts halfway to its limit, which keeps a useless detour short.
    this.#detour = { untilMs, delayMs: this.#spreadDelayMs / 4, excluded: new Set() };
    this.leaders.refresh();
  }

  leaveDetour(kind: ReadKind): void {
    this.#detour?.excluded.add(kind);
  }
}

const targetFor = (reason: Target['reason'], name: string | null): Target | null =>
  name === null ? null : { name, reason };
