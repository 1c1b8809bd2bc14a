/**
 * Finds a member that can serve reads while other members hang, or while there is no leader.
 *
 * NATS keeps choosing a member that hangs until its pings fail, which can take minutes, and a reply
 * does not identify its sender. A read that meets silence or lag therefore starts a roll call, which
 * sends `info` to every member by name.
 *
 *   replies                      | standby, to which reads are then addressed
 *   ---------------------------- | ---------------------------------------------
 *   all members, with the leader | none
 *   the leader, but not everyone | the leader
 *   no leader                    | the member with the most blocks that replied
 *   none                         | none
 *
 * A member that has exited counts as having replied, because NATS no longer chooses it. A late
 * reply corrects the result, so a member that is merely slow is left to `read-route.ts`. Once there
 * is no leader, a roll call only has to notice members that have returned, so it ends sooner.
 */
import type { Cancellable, Clock } from '@cairn/platform/clock';
import {
  type Bus,
  type InfoReply,
  isFenced,
  type RequestOutcome,
  type Subjects,
} from '@cairn/transport';
import { onAbort, untilDoneOrAborted } from '../call/signals.ts';
import type { RetryBudget } from '../flow-control/budget.ts';
import { READ_SILENCE_MS } from '../limits.ts';
import type { Connection } from './connection.ts';
import { probe, STALE_READ_HEADERS } from './discovery.ts';
import { INFO_TIMEOUT_MS, type LeaderWatch } from './leader-watch.ts';

const SPACING_MS_MIN = 200;
/** A result that reads still use is checked again at this age. */
const RECHECK_AFTER_MS = 5_000;
/**
 * A new client needs one reply to learn the names. If four of five members hang, this many requests
 * all miss the fifth once in 70,000 roll calls.
 */
const UNNAMED_REQUESTS_MAX = 50;
const UNNAMED_REQUEST_SPACING_MS = 50;
/** Allows for scheduling delays, which dominate a round trip within one site. */
const REPLY_MARGIN_MS = 10;

interface RollCallPorts {
  readonly bus: Bus;
  readonly clock: Clock;
  readonly budget: RetryBudget;
  readonly connection: Connection;
  readonly closed: AbortSignal;
}

interface Round {
  readonly startMs: number;
  readonly called: Set<string>;
  readonly silent: Set<string>;
  /** The heights of the members that replied by name and may answer for the channel. */
  readonly heights: Map<string, number>;
  hasReply: boolean;
  hasLeader: boolean;
  /** Set while the request that NATS routes to any member is unanswered. */
  isUnnamedOpen: boolean;
  timer: Cancellable | null;
}

type Result =
  | { readonly kind: 'allReplied'; readonly atMs: number }
  | { readonly kind: 'silentMember'; readonly atMs: number }
  | { readonly kind: 'leaderless'; readonly atMs: number; readonly members: string[] };

export class RollCall {
  readonly #ports: RollCallPorts;
  readonly #subjects: Subjects;
  readonly #channel: string;
  readonly #leaders: LeaderWatch;
  readonly #waiting = new Set<() => void>();
  /** The latest round, whose late replies still count. */
  #round: Round | null = null;
  /** Set from when a round is scheduled until it has a result. */
  #closing: Cancellable | null = null;
  #nextAtMs = 0;
  #result: Result | null = null;

  constructor(ports: RollCallPorts, subjects: Subjects, channel: string, leaders: LeaderWatch) {
    this.#ports = ports;
    this.#subjects = subjects;
    this.#channel = channel;
    this.#leaders = leaders;
  }

  /** The member to address, or null if NATS can choose. */
  get standby(): string | null {
    const result = this.#result;
    if (result === null || result.kind === 'allReplied') return null;
    return result.kind === 'leaderless' ? (result.members[0] ?? null) : this.#leaders.known;
  }

  /** Whether the latest roll call found members, but no leader that could give a better answer. */
  get isLeaderless(): boolean {
    return this.#result?.kind === 'leaderless';
  }

  get #resultAgeMs(): number {
    return this.#ports.clock.monotonicMs() - (this.#result?.atMs ?? Number.NEGATIVE_INFINITY);
  }

  /**
   * Returns the standby for a new read, and checks an old result in the background. That check needs
   * no token from the budget, because its cost is bounded by the application's own calls.
   */
  use(): string | null {
    const { standby } = this;
    if (standby !== null && this.#resultAgeMs >= RECHECK_AFTER_MS)
      this.#schedule((start) => this.#ports.clock.after(0, start));
    return standby;
  }

  /**
   * Starts a roll call, unless there is a recent result and it has not just led a request to `failed`.
   * Calls `done` when the next result is known.
   */
  suspect(failed: string | null, done: () => void): Cancellable {
    const { budget, clock } = this.#ports;
    const isRefuted = failed !== null && failed === (this.standby ?? this.#leaders.known);
    if (isRefuted || this.#resultAgeMs >= RECHECK_AFTER_MS) {
      const delayMs = Math.max(0, this.#nextAtMs - clock.monotonicMs());
      this.#schedule((start) => budget.after(this.#channel, delayMs, start));
    }
    this.#waiting.add(done);
    return { cancel: () => this.#waiting.delete(done) };
  }

  /** Resolves after a roll call that starts later than this call. Like `use`, it needs no token. */
  async repeat(): Promise<void> {
    const { clock, closed } = this.#ports;
    const nextResult = () =>
      untilDoneOrAborted([closed], (done) => {
        this.#waiting.add(done);
        return { cancel: () => this.#waiting.delete(done) };
      });
    if (this.#round?.timer != null) await nextResult();
    this.#schedule((start) => clock.after(0, start));
    await nextResult();
  }

  /** Records that a leader has passed a quorum check. */
  noteLeader(): void {
    if (this.#result?.kind !== 'leaderless') return;
    this.#result = null;
    // The late replies of a finished round are older than this news.
    if (this.#round?.timer === null) this.#round = null;
  }

  /** Makes the next read go to another member, if more than one has replied. */
  distrustStandby(): void {
    if (this.#result?.kind !== 'leaderless') this.#result = null;
    else this.#result.members.push(...this.#result.members.splice(0, 1));
  }

  #schedule(delay: (start: () => void) => Cancellable): void {
    const { closed } = this.#ports;
    if (this.#closing !== null || closed.aborted) return;
    const start = delay(() => this.#start());
    this.#closing = onAbort(closed, () => {
      start.cancel();
      this.#round?.timer?.cancel();
    });
  }

  #start(): void {
    const round: Round = {
      startMs: this.#ports.clock.monotonicMs(),
      called: new Set(),
      silent: new Set(),
      heights: new Map(),
      hasReply: false,
      hasLeader: false,
      isUnnamedOpen: true,
      timer: null,
    };
    this.#round = round;
    this.#nextAtMs = round.startMs + SPACING_MS_MIN;
    this.#callAnyMember(round, 1);
  }

  /** The known names may be outdated, so each round also lets NATS choose a member. */
  #callAnyMember(round: Round, count: number): void {
    const { budget, connection } = this.#ports;
    this.#call(round, null);
    round.timer = connection.afterSilence(UNNAMED_REQUEST_SPACING_MS, () => {
      if (count >= UNNAMED_REQUESTS_MAX || this.#waiting.size === 0) return this.#end(round);
      round.timer = budget.after(this.#channel, 0, () => this.#callAnyMember(round, count + 1));
    });
    this.#callMembers(round);
  }

  #callMembers(round: Round): void {
    const names = this.#leaders.members.filter((name) => !round.called.has(name));
    for (const name of names) {
      round.called.add(name);
      round.silent.add(name);
      this.#call(round, name);
    }
    if (names.length === 0) return;
    round.timer?.cancel();
    round.timer = this.#ports.connection.afterSilence(READ_SILENCE_MS, () => this.#end(round));
  }

  #call(round: Round, name: string | null): void {
    const { bus, clock } = this.#ports;
    const subjects = this.#subjects;
    const subject =
      name === null ? subjects.info(this.#channel) : subjects.infoFrom(this.#channel, name);
    const sentAtMs = clock.monotonicMs();
    const done = (outcome: RequestOutcome): void => {
      const info = this.#leaders.learnFrom(outcome, sentAtMs);
      if (round === this.#round && outcome.kind !== 'timeout') this.#received(round, name, info);
    };
    probe(bus, subject, INFO_TIMEOUT_MS, done, STALE_READ_HEADERS);
  }

  #received(round: Round, name: string | null, info: InfoReply | null): void {
    if (name === null) round.isUnnamedOpen = false;
    else round.silent.delete(name);
    if (info !== null && !isFenced(info) && info.state !== 'stopped') {
      round.hasReply = true;
      round.hasLeader ||= info.state === 'leader';
      if (name !== null) round.heights.set(name, info.height);
    }
    if (round.timer === null) {
      // One member's word is not enough to conclude that there is no leader.
      if (round.called.size > 0) this.#result = this.#resultOf(round);
      return;
    }
    this.#callMembers(round);
    if (round.silent.size === 0 && !round.isUnnamedOpen) return this.#end(round);
    if (!this.isLeaderless || name === null || name !== this.standby) return;
    const { clock } = this.#ports;
    const roundTripMs = clock.monotonicMs() - round.startMs;
    round.timer.cancel();
    round.timer = clock.after(roundTripMs + REPLY_MARGIN_MS, () => this.#end(round));
  }

  #end(round: Round): void {
    round.timer?.cancel();
    round.timer = null;
    this.#closing?.cancel();
    this.#closing = null;
    this.#result = this.#resultOf(round);
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const done of waiting) done();
  }

  #resultOf({ hasReply, hasLeader, silent, heights }: Round): Result | null {
    const atMs = this.#ports.clock.monotonicMs();
    if (hasLeader) return { kind: silent.size > 0 ? 'silentMember' : 'allReplied', atMs };
    if (!hasReply) return null;
    const members = [...heights].sort(([, one], [, other]) => other - one).map(([name]) => name);
    return { kind: 'leaderless', atMs, members };
  }
}
