/**
 * The state of one member of one group, and helpers shared by all the rules.
 *
 * The rules (election, replication, follower, membership, transfer) are functions over this state,
 * called from `raft.ts`.
 *
 * Invariants:
 * S1 The term never decreases, and a vote never changes within a term (paper, figure 2).
 * S2 `leader` is this node if and only if `role` is leader.
 */

import { NO_MEMBER, toTerm } from './assert.ts';
import type { RaftLog } from './log.ts';
import { emit, type Outbox, trace } from './outbox.ts';
import type { Tracker } from './tracker.ts';
import type { Index, MemberId, RaftOptions, RaftPorts, Role, Term } from './types.ts';

export const TIMEOUT_NOT_DRAWN = 0;
/** With heartbeats every 200 ms, a group is idle after five seconds without a new entry. */
const IDLE_HEARTBEATS = 25;

export interface RaftState {
  /** The id can change only while the active configuration excludes it. See `RaftCore.takeId`. */
  id: MemberId;
  /** Only the tick counts can change. See `RaftCore.setTicks`. */
  options: RaftOptions;
  readonly ports: RaftPorts;
  readonly log: RaftLog;
  readonly outbox: Outbox;
  tracker: Tracker;
  role: Role;
  term: Term;
  vote: MemberId;
  leader: MemberId;
  /**
   * Ticks since the last message from the leader. On a leader, ticks since the last quorum check.
   */
  electionElapsed: number;
  heartbeatElapsed: number;
  /** The number of heartbeats that this leader has sent since it last appended an entry. */
  idleHeartbeats: number;
  /**
   * The heartbeat interval in ticks. It is changed only when a heartbeat is sent, because the host
   * might still have to apply ticks that it skipped.
   */
  heartbeatEvery: number;
  /** The last term in which the leader's lease was canceled. See `RaftCore.leaderExited`. */
  endedTerm: Term;
  /** A random value in [electionTicks, 2 * electionTicks - 1], chosen on first use in each role. */
  electionTimeout: number;
  /** The sequence number of the write that has the term and vote, or 0 if they are on disk. */
  voteSeq: number;
  /** The last acknowledgement that this follower sent. */
  acknowledged: { readonly index: Index; readonly term: Term };
  transferee: MemberId;
  /** The election timeouts that the current step of a leadership transfer may take, and has taken. */
  transferTimeouts: { readonly max: number; elapsed: number };
  /** The number of the latest quorum check. See `RaftCore.startQuorumCheck`. */
  checkRound: number;
  /** Set while a write hangs or the node is drained. The node still votes and replicates. */
  isHeldBack: boolean;
}

export const nextTerm = (state: RaftState): Term => toTerm(state.term + 1);

export function setVote(state: RaftState, term: Term, vote: MemberId): void {
  if (term === state.term && vote === state.vote) return;
  state.term = term;
  state.vote = vote;
  state.voteSeq = state.log.disk.seq + 1;
}

/**
 * Whether this pre-candidate can still win the election of its current term. Becoming leader or
 * follower clears the ballots, as does a restart, so no member leads twice in one term.
 */
export const isStillCandidate = ({ role, tracker }: RaftState): boolean =>
  role === 'preCandidate' && tracker.self?.ballot === true;

export function setLeader(state: RaftState, leader: MemberId): void {
  const { id, leader: from, term } = state;
  if (from === leader) return;
  const found =
    from === 0 ? `elected leader ${leader}` : `changed leader from ${from} to ${leader}`;
  const what = leader === 0 ? `lost leader ${from}` : found;
  trace(state, 'info', `raft.node: ${id} ${what} at term ${term}`);
  trace(state, 'info', `Raft leader changed: ${from} -> ${leader}`);
  emit(state, { type: 'leader', from, to: leader, term });
  state.leader = leader;
}

/** A voter may campaign, unless the host has disabled that or its last vote is not on disk yet. */
export function isPromotable(state: RaftState): boolean {
  const self = state.tracker.self;
  return self !== null && !self.learner && !state.isHeldBack && state.voteSeq === 0;
}

/**
 * Schedules the next heartbeat. An idle leader sends only two heartbeats per election timeout. That
 * is enough for a follower to miss one without campaigning, and for the leader to hear from every
 * member before each quorum check.
 */
export function beginHeartbeat(state: RaftState): void {
  const { options, ports } = state;
  const { electionTicks, heartbeatTicks } = options;
  state.heartbeatElapsed = 0;
  state.idleHeartbeats += 1;
  const hasBecomeIdle = state.idleHeartbeats >= IDLE_HEARTBEATS;
  const idleTicks = Math.max(heartbeatTicks, Math.floor((electionTicks * 2) / 5));
  state.heartbeatEvery = hasBecomeIdle ? ports.idleHeartbeatIn(idleTicks) : heartbeatTicks;
}

/** Whether the leader has switched to the longer heartbeat interval of an idle group. */
export const isIdle = ({ options, heartbeatEvery }: RaftState): boolean =>
  heartbeatEvery > options.heartbeatTicks;

/**
 * Whether this node ignores vote requests. A follower ignores them for one election timeout after a
 * message from the leader (thesis 4.2.3). The leader ignores them until its next quorum check,
 * which comes slightly later in an idle group.
 */
export const inLease = (state: RaftState): boolean =>
  state.options.checkQuorum &&
  state.leader !== NO_MEMBER &&
  (state.role === 'leader' || state.electionElapsed < state.options.electionTicks);
