/**
 * Reads the other members' histories, so that this orderer learns of a recovery that it lacks.
 * `recovery-fence.ts` acts on the results, and `peers/unknown-peer-keys.ts` takes keys from them.
 *
 * The histories come from ordinary `fetch` requests. Raft cannot deliver them, because two histories
 * can give one node id to different orderers, and each side then drops the other's frames.
 *
 * A member is checked when the channel starts, when its frames look foreign (`suspect`), before a
 * copy that was cut off answers (`endpoints/held-requests.ts`), and periodically unless Raft shows
 * that it is in step with this orderer (`peers/history-polls.ts`).
 */
import { type Block, type ConfigAt, equalBytes, type Hash } from '@cairn/ledger';
import { type Cancellable, getOrCreate } from '@cairn/platform';
import type { MemberId } from '@cairn/raft';
import { unlessDamaged } from '../blocks/damage.ts';
import {
  fetchWalkedBlock,
  type HistoryResult,
  type HistorySource,
  type MemberHistory,
  readHistory,
} from '../blocks/member-history.ts';
import { assert } from '../errors.ts';
import { type ChannelRecord, ownNodeIn } from '../state/channel-record.ts';

/** The minimum interval between two checks of a member, unless it claims a higher rank. */
const CHECK_INTERVAL_MS = 500;
/** Forged blocks can make a walk very long, so `checkAll` waits no longer than this for one. */
const WALK_ELECTIONS_MAX = 10;
/** This limit exceeds the number of members. It bounds memory if frames arrive under many names. */
const CHECKED_NAMES_MAX = 64;

interface Check {
  stage: 'idle' | 'requested' | 'walking';
  startedAtMs: number;
  /** The highest rank among the terms in the member's messages. */
  claimedRank: number;
  /** The latest history that was read, and the hash of its latest config block. */
  cached: { readonly hash: Hash; readonly history: MemberHistory } | null;
  /** Counts the requests, so that the failure of an earlier one does not end a later one. */
  requests: number;
  /** Set while `checkAll` waits for this member. */
  isAwaited: boolean;
  hasReportedInvalid: boolean;
}

interface Reader {
  readonly name: string;
  readonly done: (history: MemberHistory | null) => void;
}

export interface CheckedMember {
  readonly name: string;
  readonly history: MemberHistory;
  /** The highest rank that the member had claimed when it was queried. */
  readonly claimedRank: number;
  readonly source: HistorySource;
}

export type HistoryRecord = Pick<
  ChannelRecord,
  | 'channelId'
  | 'crypto'
  | 'configs'
  | 'log'
  | 'blocks'
  | 'damage'
  | 'clock'
  | 'link'
  | 'host'
  | 'orderer'
  | 'raft'
  | 'nodes'
  | 'leader'
  | 'peers'
>;

export class HistoryChecks {
  readonly #channel;
  readonly #onChecked: (member: CheckedMember) => void;
  readonly #checks = new Map<string, Check>();
  /** The committed configurations, oldest first. */
  readonly #configs: ConfigAt[];
  #readers: readonly Reader[] = [];
  #onAllChecked: ((hasTimedOut: boolean) => void) | null = null;
  #timer: Cancellable | null = null;
  #isClosed = false;

  constructor(channel: HistoryRecord, onChecked: (member: CheckedMember) => void) {
    this.#channel = channel;
    this.#onChecked = onChecked;
    this.#configs = [...channel.configs];
  }

  addConfig(config: ConfigAt): void {
    this.#configs.push(config);
  }

  /** Returns the number of the first committed config block after `number`, if there is one. */
  configAfter(number: number): number | undefined {
    return this.#configs.find((config) => config.number > number)?.number;
  }

  /** Like `checkAll`, for the start of the channel. */
  start(done: (hasTimedOut: boolean) => void): void {
    const { log, orderer } = this.#channel;
    // A new channel must not wait for its members, which may still be storing block 0. An invited
    // copy also has only that block, but is not listed in it.
    const isNew = !log.hasBegun && ownNodeIn(log.config, orderer) !== null;
    if (isNew || this.#otherNames.length === 0) return done(false);
    // An orderer opens all of its channels in one pass, which must not count against the timeouts.
    this.#timer = this.#after(0, () => this.checkAll(done));
  }

  /**
   * Checks every member, and then calls `done`, which is told whether it had to give up on one.
   */
  checkAll(done: (hasTimedOut: boolean) => void): void {
    assert(this.#onAllChecked === null, 'only one caller may wait for the checks');
    const names = this.#otherNames;
    if (names.length === 0) return done(false);
    this.#onAllChecked = done;
    // The wait begins only once the requests have left, at the end of this pass.
    this.#timer = this.#after(0, () => this.#waitForMembers(0));
    for (const name of names) {
      const check = this.#checkOf(name);
      check.isAwaited = true;
      // A request that is already under way may have been lost while the network was down.
      if (check.stage === 'requested') check.stage = 'idle';
    }
    for (const name of names) this.check(name);
  }

  /**
   * Gives up on the members whose time is over. A member's limit changes when it falls silent or shows
   * a sign of life, so this runs at least once per tick.
   */
  #waitForMembers(waitedMs: number): void {
    const { clock, log } = this.#channel;
    let delayMs = log.config.raft.tickMs;
    for (const [name, check] of this.#checks) {
      if (!check.isAwaited) continue;
      const leftMs = this.#waitMsMaxFor(name, check) - waitedMs;
      if (leftMs > 0) delayMs = Math.min(delayMs, leftMs);
      else check.isAwaited = false;
    }
    // After a stall, timers fire before the socket is read, although a reply may be waiting there.
    const timer = this.#after(delayMs, () =>
      clock.soon(() => {
        if (this.#timer === timer) this.#run(() => this.#waitForMembers(waitedMs + delayMs));
      }),
    );
    this.#timer = timer;
    this.#endWaitIfDue(true);
  }

  /**
   * A member that can take part in the channel replies within an election timeout. A silent member
   * replies only if it has just returned, and then a round trip is enough.
   */
  #waitMsMaxFor(name: string, { stage }: Check): number {
    const { peers, link } = this.#channel;
    const { electionTimeoutMs } = peers;
    if (stage === 'walking') return WALK_ELECTIONS_MAX * electionTimeoutMs;
    return Math.min(electionTimeoutMs, link.silentReplyMsOf(name) ?? electionTimeoutMs);
  }

  #after(delayMs: number, work: () => void): Cancellable {
    return this.#channel.clock.after(delayMs, () => this.#run(work));
  }

  #run(work: () => void): void {
    if (!this.#isClosed) this.#channel.host.runOrFail(work);
  }

  #endWaitIfDue(hasTimedOut = false): void {
    const done = this.#onAllChecked;
    if (done === null || [...this.#checks.values()].some(({ isAwaited }) => isAwaited)) return;
    this.#onAllChecked = null;
    this.#timer?.cancel();
    this.#timer = null;
    done(hasTimedOut);
  }

  /** Ignores all replies from now on, because the channel's store is about to be closed. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const { name } of this.#readers) this.#notifyReaders(name, null);
  }

  /** The members that may have a different history, because Raft hears nothing from them. */
  get membersOutOfStep(): readonly string[] {
    const { log, peers } = this.#channel;
    if (this.#followedName !== null) return [];
    const { nodes } = log.config;
    return this.#otherNames.filter(
      (name) => !nodes.some((node) => node.name === name && peers.isReachable(node.id as MemberId)),
    );
  }

  /** The members that a follower knows nothing about, because it hears only from its leader. */
  get otherFollowers(): readonly string[] {
    const followed = this.#followedName;
    return followed === null ? [] : this.#otherNames.filter((name) => name !== followed);
  }

  /** The latest leader counts while it is reachable, so that a failover causes no checks. */
  get #followedName(): string | null {
    const { leader, peers, raft, nodes } = this.#channel;
    const { latest } = leader;
    const isFollowing = latest !== null && latest !== raft.id && peers.isReachable(latest);
    return isFollowing ? nodes.nameOf(latest) : null;
  }

  get #otherNames(): string[] {
    const { log, orderer } = this.#channel;
    const names = log.config.members.map(({ name }) => name as string);
    return names.filter((name) => name !== orderer.ordererName);
  }

  /** Called for a frame that may come from a different history. `rank` is that of its term. */
  suspect(name: string, rank = 0): void {
    const check = this.#checkOf(name);
    const isDue = this.#channel.clock.monotonicMs() - check.startedAtMs >= CHECK_INTERVAL_MS;
    const isHigher = rank > check.claimedRank;
    if (check.stage !== 'idle' || !(isDue || isHigher)) return;
    check.claimedRank = Math.max(check.claimedRank, rank);
    this.check(name);
  }

  /** Checks a member, or joins the check that is under way. Passes null if that yields no history. */
  read(name: string, done: Reader['done']): void {
    if (this.#isClosed) return done(null);
    this.#readers = [...this.#readers, { name, done }];
    this.check(name);
  }

  #notifyReaders(name: string, history: MemberHistory | null): void {
    const readers = this.#readers.filter((reader) => reader.name === name);
    this.#readers = this.#readers.filter((reader) => reader.name !== name);
    for (const { done } of readers) done(history);
  }

  /** Reads a member's history, unless that is under way. */
  check(name: string): void {
    const { clock } = this.#channel;
    const check = this.#checkOf(name);
    if (check.stage !== 'idle' || this.#isClosed) return;
    const request = ++check.requests;
    check.stage = 'requested';
    check.startedAtMs = clock.monotonicMs();
    const source = this.#sourceOf(name);
    const end = (result: HistoryResult): void => {
      check.stage = 'idle';
      check.isAwaited = false;
      if (result === 'invalid') this.#reportInvalid(name, check);
      const { claimedRank } = check;
      const history = typeof result === 'string' ? null : this.#withoutApplied(result);
      this.#notifyReaders(name, history);
      if (history !== null) this.#onChecked({ name, history, claimedRank, source });
      this.#endWaitIfDue();
    };
    fetchWalkedBlock(source, 'config', (latest) => {
      if (check.stage !== 'requested') return;
      // A reply to any of the open requests will do, but only the latest can show that there is none.
      // Readers do not wait for that, because held requests can keep replacing the latest one.
      if (latest === null)
        return request === check.requests ? end('unavailable') : this.#notifyReaders(name, null);
      const { cached } = check;
      if (cached !== null && equalBytes(cached.hash, latest.hash)) return end(cached.history);
      check.stage = 'walking';
      readHistory(source, latest, (history) => {
        // A forged signature does not change a block's hash, so an invalid history is not cached.
        if (typeof history !== 'string') check.cached = { hash: latest.hash, history };
        end(history);
      });
    });
  }

  #reportInvalid(name: string, check: Check): void {
    if (check.hasReportedInvalid) return;
    check.hasReportedInvalid = true;
    const text = `The config blocks of ${name} cannot be verified, so this orderer ignores any recovery that they contain. Compare the members with "cairn verify"`;
    this.#channel.host.logger.warn({}, text);
  }

  /**
   * Accounts for the config blocks that this copy has applied since the history was read, which would
   * otherwise look like a fork. Returns null if a local block is unreadable.
   */
  #withoutApplied({ common, later }: MemberHistory): MemberHistory | null {
    const local = later.map(({ block }) => this.#localConfigOf(block));
    if (local.includes('unreadable')) return null;
    const applied = local.filter((config) => typeof config === 'object');
    return { common: applied.at(-1) ?? common, later: later.slice(applied.length) };
  }

  #checkOf(name: string): Check {
    return getOrCreate(this.#checks, name, newCheck, CHECKED_NAMES_MAX);
  }

  #sourceOf(name: string): HistorySource {
    const { crypto, channelId, link } = this.#channel;
    return {
      crypto,
      channelId,
      fetch: (block, done) => link.fetchBlock(name, block, (reply) => this.#run(() => done(reply))),
      localConfigOf: (block) => this.#localConfigOf(block),
    };
  }

  #localConfigOf({ header, hash }: Block): ConfigAt | 'unreadable' | undefined {
    if (header.number > this.#channel.log.configAt.number) return undefined;
    const config = this.#configs.findLast(({ number }) => number === header.number);
    if (config === undefined) return undefined;
    const own = this.hashOf(config.number);
    if (own === null) return 'unreadable';
    return equalBytes(own, hash) ? config : undefined;
  }

  /** Returns the hash of a committed block, or null if it is damaged or the store is closed. */
  hashOf(number: number): Hash | null {
    const { blocks, damage } = this.#channel;
    return this.#isClosed ? null : unlessDamaged(() => blocks.hashOf(number), damage);
  }
}

const newCheck = (): Check => ({
  stage: 'idle',
  startedAtMs: Number.NEGATIVE_INFINITY,
  claimedRank: 0,
  cached: null,
  requests: 0,
  isAwaited: false,
  hasReportedInvalid: false,
});
