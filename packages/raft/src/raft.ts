/**
 * The consensus core for one member of one Raft group.
 *
 * The core is synchronous and deterministic: `tick` advances time, randomness is injected, and
 * `take` returns disk writes and messages as data. `step` never throws because of another member's
 * message. The core throws only on an invariant violation, after which the group must stop.
 *
 * Invariants:
 * I1 Every message's term is compared first (paper 5.1), in step.ts or in the two fast paths below.
 * I2 The term, vote, commit index, truncation and entries that accumulate between two calls to
 *    `take` form a single write.
 * I3 Messages that depend on durable state are sent only after that write (outbox.ts).
 * I4 A call that has no effect costs a few comparisons and allocates nothing.
 */

import { assert, indexAfter, NO_INDEX, NO_MEMBER, NO_TERM, toMemberId, toTerm } from './assert.ts';
import { startElection, votePersisted } from './election.ts';
import { RaftLog } from './log.ts';
import { appliedTo } from './membership.ts';
import { isEmpty } from './outbox.ts';
import { propose } from './proposals.ts';
import {
  broadcastAppend,
  broadcastHeartbeat,
  countOwnDisk,
  memberUnreachable,
  prepareHeartbeatCommit,
  startTransfer,
} from './replication.ts';
import { becomeFollower } from './roles.ts';
import {
  beginHeartbeat,
  isIdle,
  isPromotable,
  type RaftState,
  TIMEOUT_NOT_DRAWN,
} from './state.ts';
import { stepMessage } from './step.ts';
import { tickOnce } from './ticks.ts';
import { find, isQuorumConfirmed, trackerOf } from './tracker.ts';
import type {
  ConfState,
  Effects,
  HardState,
  Index,
  MemberId,
  Message,
  ProposeResult,
  RaftInit,
  RaftOptions,
  RaftPorts,
  RaftStatus,
  RaftStatusSummary,
  RaftTicks,
  Role,
  Term,
  Write,
} from './types.ts';
import { messageEntriesMax } from './wellformed.ts';

const noEffects: Effects = { send: [], write: null, afterWrite: [], commit: [], events: [] };

export class RaftCore {
  readonly #state: RaftState;
  /** The term, vote and commit index in the most recently issued write. */
  #hardIssued: HardState;
  #commitWanted = false;

  constructor(options: RaftOptions, init: RaftInit, ports: RaftPorts) {
    assertOptions(options);
    const log = new RaftLog(init, ports.reader);
    const term = toTerm(init.hard.term);
    const empty = log.last < log.first;
    assert(empty || log.lastTerm <= term, 'the log contains a term that was never persisted');
    const next = indexAfter(log.last);
    this.#state = {
      id: toMemberId(options.id),
      options,
      ports,
      log,
      outbox: { send: [], afterWrite: [], events: [] },
      tracker: trackerOf(options.id, init.conf, next, options),
      role: 'follower',
      term,
      vote: toMemberId(init.hard.vote),
      leader: NO_MEMBER,
      electionElapsed: 0,
      heartbeatElapsed: 0,
      idleHeartbeats: 0,
      heartbeatEvery: options.heartbeatTicks,
      electionTimeout: TIMEOUT_NOT_DRAWN,
      endedTerm: NO_TERM,
      voteSeq: 0,
      acknowledged: { index: NO_INDEX, term: NO_TERM },
      transferee: NO_MEMBER,
      transferTimeouts: { max: 1, elapsed: 0 },
      checkRound: 0,
      isHeldBack: false,
    };
    this.#hardIssued = init.hard;
    becomeFollower(this.#state, term, NO_MEMBER);
  }

  tick(): void {
    tickOnce(this.#state);
  }

  // Fast paths for idle groups, of which a process may have thousands. Each one either has the
  // effect of `tick` or `step`, or returns false and changes nothing. The one exception is that
  // `tickQuietly` skips `adaptCatchUp`.

  /** The number of upcoming ticks that will have no effect unless other input arrives. */
  get quietTicks(): number {
    const state = this.#state;
    const { electionTicks } = state.options;
    const { role, electionElapsed, heartbeatElapsed, heartbeatEvery, electionTimeout } = state;
    if (role !== 'leader') {
      const untilElection = electionTimeout === TIMEOUT_NOT_DRAWN ? electionTicks : electionTimeout;
      return Math.max(0, untilElection - electionElapsed - 1);
    }
    const untilHeartbeat = heartbeatEvery - heartbeatElapsed;
    const untilCheck = electionTicks - electionElapsed;
    const untilDue = isIdle(state) ? untilHeartbeat : Math.min(untilHeartbeat, untilCheck);
    return Math.max(0, untilDue - 1);
  }

  /** Equivalent to calling `tick` `count` times. */
  passQuietTicks(count: number): void {
    assert(count <= this.quietTicks, 'cannot skip a tick that has an effect');
    this.#state.electionElapsed += count;
    if (this.isLeader) this.#state.heartbeatElapsed += count;
  }

  /**
   * Performs a `tick` if its only effect is to send heartbeats. In that case it calls `send` for
   * each heartbeat (current term, probe 0) and returns true. Returns false if other messages are
   * queued, because the heartbeats would overtake them.
   */
  tickQuietly(send: (to: MemberId, commit: Index) => void): boolean {
    const state = this.#state;
    const isDue = state.role === 'leader' && state.heartbeatElapsed + 1 >= state.heartbeatEvery;
    const mustCheck = state.electionElapsed + 1 >= state.options.electionTicks;
    if (!isDue || mustCheck || !isEmpty(state.outbox)) return false;
    state.electionElapsed += 1;
    beginHeartbeat(state);
    for (const member of state.tracker.members) {
      if (member.id !== state.id) send(member.id, prepareHeartbeatCommit(state, member));
    }
    return true;
  }

  /**
   * A fast path for `step`, for a heartbeat that changes nothing. If it returns true, the caller
   * must send the heartbeat response.
   */
  hearQuietHeartbeat(from: MemberId, term: Term, commit: Index): boolean {
    const state = this.#state;
    const isKnown = state.role === 'follower' && state.leader === from && state.term === term;
    if (!isKnown || from === NO_MEMBER || commit > state.log.commit) return false;
    state.electionElapsed = 0;
    return true;
  }

  /** Performs `step` for a heartbeat response from a member that has this leader's entire log. */
  hearQuietResponse(from: MemberId, term: Term): boolean {
    const { role, term: own, id, tracker, log } = this.#state;
    if (role !== 'leader' || own !== term || from === id) return false;
    const member = find(tracker.members, from);
    if (member === undefined || member.state === 'probe' || member.match < log.last) return false;
    member.active = true;
    member.resume();
    return true;
  }

  /** Handles a message from another member. Never throws for a well-typed message. */
  step(message: Message): void {
    stepMessage(this.#state, message);
  }

  /**
   * Proposes data on the leader. The proposal has succeeded if an entry with the returned index and
   * term is later applied.
   */
  propose(data: Uint8Array): ProposeResult {
    return propose(this.#state, 'data', data);
  }

  /** Proposes a configuration change on the leader, in the encoding that `confChangeOf` reads. */
  proposeConfig(data: Uint8Array): ProposeResult {
    return propose(this.#state, 'config', data);
  }

  /** Reports that all writes up to sequence number `seq` are on disk. */
  persisted(seq: number): void {
    const state = this.#state;
    state.log.persisted(seq);
    votePersisted(state, seq);
    if (state.role === 'leader') countOwnDisk(state);
  }

  /** Reports that the entries returned by `take` have been applied up to `index`. */
  applied(index: Index): void {
    appliedTo(this.#state, index);
  }

  /** Reports that previously unreadable entries are available, so that replication can resume. */
  readable(): void {
    if (this.#state.role === 'leader') broadcastAppend(this.#state, false);
  }

  unreachable(id: MemberId): void {
    memberUnreachable(this.#state, id);
  }

  /** Starts a leadership transfer. A successor with a slow disk needs several election `timeouts`. */
  transferTo(id: MemberId, timeouts = 1): void {
    startTransfer(this.#state, id, timeouts);
  }

  /**
   * Starts a quorum check for a linearizable read (thesis 6.4) and returns its number. A leader
   * that was paused or partitioned may have been replaced without knowing it. The leader therefore
   * sends the number in a heartbeat, and each member that still follows it echoes the number.
   */
  startQuorumCheck(): number {
    const state = this.#state;
    assert(state.role === 'leader', 'only a leader can start a quorum check');
    state.checkRound += 1;
    broadcastHeartbeat(state, state.checkRound);
    return state.checkRound;
  }

  /**
   * Returns true if this node was the only leader when it started the given quorum check. The
   * result does not depend on clocks. A leader is not confirmed until it has committed an entry of
   * its own term, because until then it does not know which entries in its log are committed.
   */
  isConfirmed(checkRound: number): boolean {
    const { role, log, term, tracker, id } = this.#state;
    if (role !== 'leader' || log.termAt(log.commit) !== term) return false;
    return isQuorumConfirmed(tracker, id, checkRound);
  }

  /** While set, the node does not campaign, not even for a leadership transfer. */
  holdBack(isHeldBack: boolean): void {
    this.#state.isHeldBack = isHeldBack;
  }

  /**
   * Reports that the leader's process has exited, which cancels that leader's lease. This takes
   * effect at most once per term, so a false detection costs one election. Returns true if this
   * node is allowed to campaign immediately.
   */
  leaderExited(): boolean {
    const state = this.#state;
    const isFollowing = state.role === 'follower' && state.leader !== NO_MEMBER;
    if (!isFollowing || state.endedTerm === state.term) return false;
    state.endedTerm = state.term;
    state.electionElapsed = Math.max(state.electionElapsed, state.options.electionTicks);
    return isPromotable(state);
  }

  /** Becomes a follower without a leader, and adopts `term` if it is higher than the current term. */
  stepDown(term: Term): void {
    const state = this.#state;
    becomeFollower(state, term > state.term ? term : state.term, NO_MEMBER);
  }

  /** Starts an election immediately. A voter calls this at startup. */
  campaign(): void {
    startElection(this.#state, false);
  }

  /**
   * Changes the node's id. Votes and acknowledgements under the old id no longer count, because no
   * active configuration contains that id.
   */
  takeId(id: MemberId): void {
    const state = this.#state;
    assert(state.tracker.self === null, 'a current member cannot change its id');
    assert(state.role === 'follower', 'only a follower can change its id');
    state.id = toMemberId(id);
  }

  /** Changes the timeouts. A change restarts both timers, so that neither expires immediately. */
  setTicks({ electionTicks, heartbeatTicks }: RaftTicks): void {
    const state = this.#state;
    const { options } = state;
    const isSame =
      options.electionTicks === electionTicks && options.heartbeatTicks === heartbeatTicks;
    if (isSame) return;
    state.options = { ...options, electionTicks, heartbeatTicks };
    assertOptions(state.options);
    state.electionElapsed = 0;
    state.heartbeatElapsed = 0;
    state.heartbeatEvery = heartbeatTicks;
    state.electionTimeout = TIMEOUT_NOT_DRAWN;
  }

  /** Makes the next `take` persist the commit index even if nothing else needs to be written. */
  persistCommit(): void {
    this.#commitWanted = this.#state.log.commit > this.#hardIssued.commit;
  }

  hasEffects(): boolean {
    const { outbox, log, options } = this.#state;
    return !isEmpty(outbox) || this.#mustWrite() || log.canTakeCommitted(options.applyBytesMax);
  }

  /** True if the only effects are messages. */
  get hasOnlyMessages(): boolean {
    const { outbox, log, options } = this.#state;
    const { send, afterWrite, events } = outbox;
    if (send.length === 0 || afterWrite.length > 0 || events.length > 0) return false;
    return !this.#mustWrite() && !log.canTakeCommitted(options.applyBytesMax);
  }

  /** A cheaper `take` for use when `hasOnlyMessages` is true. */
  takeMessages(): readonly Message[] {
    assert(this.hasOnlyMessages, 'takeMessages() was called while other effects are pending');
    const { outbox } = this.#state;
    const { send } = outbox;
    outbox.send = [];
    return send;
  }

  /** Returns and clears all effects. */
  take(): Effects {
    if (!this.hasEffects()) return noEffects;
    const { outbox, log, options } = this.#state;
    this.#assertInvariants();
    const write = this.#mustWrite() ? this.#issueWrite() : null;
    const commit = log.takeCommitted(options.applyBytesMax);
    const { send, afterWrite, events } = outbox;
    outbox.send = [];
    outbox.afterWrite = [];
    outbox.events = [];
    return { send, write, afterWrite, commit, events };
  }

  #mustWrite(): boolean {
    const { term, vote, log } = this.#state;
    const issued = this.#hardIssued;
    if (term !== issued.term || vote !== issued.vote || log.hasUnwritten) return true;
    return this.#commitWanted;
  }

  #issueWrite(): Write {
    const { term, vote, log } = this.#state;
    const issued = this.#hardIssued;
    const hard: HardState = { term, vote, commit: log.commit };
    const moved = term !== issued.term || vote !== issued.vote || log.commit !== issued.commit;
    const { truncateFrom, entries } = log.takeUnwritten();
    this.#hardIssued = hard;
    this.#commitWanted = false;
    const seq = log.disk.issue(log.last);
    return { seq, hard: moved ? hard : null, truncateFrom, entries };
  }

  #assertInvariants(): void {
    const { log, tracker, role, leader, id } = this.#state;
    log.assertInvariants();
    assert((role === 'leader') === (leader === id), 'leader and role disagree');
    if (role === 'leader') for (const member of tracker.members) member.assertInvariants();
  }

  get id(): MemberId {
    return this.#state.id;
  }
  get role(): Role {
    return this.#state.role;
  }
  get isLeader(): boolean {
    return this.#state.role === 'leader';
  }
  /** A leader rejects proposals during a leadership transfer. */
  get isTransferring(): boolean {
    return this.#state.transferee !== NO_MEMBER;
  }
  get leader(): MemberId {
    return this.#state.leader;
  }
  get term(): Term {
    return this.#state.term;
  }
  get commit(): Index {
    return this.#state.log.commit;
  }
  get firstIndex(): Index {
    return this.#state.log.first;
  }
  get lastIndex(): Index {
    return this.#state.log.last;
  }
  /** On the leader, returns the last index that a member is known to have on disk. Otherwise 0. */
  matchOf(id: MemberId): Index {
    return find(this.#state.tracker.members, id)?.match ?? NO_INDEX;
  }
  /** Returns the term at `index`, or null if the index is outside the log. */
  termAt(index: Index): Term | null {
    return this.#state.log.termAt(index);
  }

  /** The part of `status` that is cheap enough to read after every event. */
  get statusSummary(): RaftStatusSummary {
    const { role, term, leader, log } = this.#state;
    return { role, term, leader, commit: log.commit, applied: log.applied, last: log.last };
  }

  /** The configuration in force. Unlike `status`, it allocates nothing. */
  get conf(): ConfState {
    return this.#state.tracker.conf;
  }

  /** A snapshot of the node's state, for tests, metrics and status output. */
  get status(): RaftStatus {
    const { id, role, vote, tracker, transferee } = this.#state;
    const progress = role === 'leader' ? tracker.members.map((member) => member.status) : [];
    const { conf } = tracker;
    // A spread is much slower here, and a scrape reads the status of every channel several times.
    const { term, leader, commit, applied, last } = this.statusSummary;
    return { role, term, leader, commit, applied, last, id, vote, conf, transferee, progress };
  }
}

function assertOptions(options: RaftOptions): void {
  assert(options.id > 0, 'a member id must be greater than 0');
  assert(options.heartbeatTicks > 0, 'heartbeatTicks must be greater than 0');
  assert(
    options.electionTicks > options.heartbeatTicks,
    'electionTicks must be greater than heartbeatTicks',
  );
  assert(options.inflightAppendsMax > 0, 'inflightAppendsMax must be greater than 0');
  assert(
    options.appendEntriesMax > 0 && options.appendEntriesMax <= messageEntriesMax,
    `appendEntriesMax must be between 1 and ${messageEntriesMax}`,
  );
  assert(options.inflightEntriesMax > 0, 'inflightEntriesMax must be greater than 0');
  assert(options.inflightBytesMax > 0, 'inflightBytesMax must be greater than 0');
}
