/**
 * The four roles and the transitions between them.
 *
 *   follower -> preCandidate -> candidate -> leader, and from any role back to follower.
 *
 * Invariants: A leader never becomes a candidate, and only a candidate becomes leader. The vote is
 * cleared only when the term increases, so a candidate that steps down in its own term keeps its
 * vote.
 */

import { assert, indexAfter, NO_MEMBER } from './assert.ts';
import { emit, trace, traceRecurring } from './outbox.ts';
import { appendOwnEntry } from './replication.ts';
import {
  isStillCandidate,
  nextTerm,
  type RaftState,
  setLeader,
  setVote,
  TIMEOUT_NOT_DRAWN,
} from './state.ts';
import type { MemberId, Role, Term } from './types.ts';

const noData = new Uint8Array(0);
const roleNames: Readonly<Record<Role, string>> = {
  follower: 'follower',
  preCandidate: 'pre-candidate',
  candidate: 'candidate',
  leader: 'leader',
};

export function becomeFollower(state: RaftState, term: Term, leader: MemberId): void {
  const { transferee } = state;
  const hasNewTerm = term > state.term;
  state.transferee = NO_MEMBER;
  reset(state, term);
  enter(state, 'follower', leader);
  if (transferee !== NO_MEMBER) {
    const what = hasNewTerm ? 'handed leadership over' : 'gave up transferring leadership';
    trace(state, 'info', `${state.id} ${what} to ${transferee}`);
  }
}

/** Changes neither term nor vote, so a failed pre-vote has no lasting effect (thesis, 9.6). */
export function becomePreCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'a leader cannot become pre-candidate');
  for (const member of state.tracker.members) member.preBallot = null;
  enter(state, 'preCandidate', NO_MEMBER);
}

export function becomeCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'a leader cannot become candidate');
  reset(state, nextTerm(state));
  setVote(state, state.term, state.id);
  enter(state, 'candidate', NO_MEMBER);
}

/**
 * Becomes leader and appends the no-op that commits entries of earlier terms (paper, section 8).
 */
export function becomeLeader(state: RaftState): void {
  assert(
    state.role === 'candidate' || isStillCandidate(state),
    `a ${state.role} cannot become leader`,
  );
  reset(state, state.term);
  enter(state, 'leader', state.id);
  const self = state.tracker.self;
  assert(self !== null && !self.learner, 'only a voter can lead');
  self.acknowledge(state.log.disk.durable);
  self.becomeReplicate();
  self.active = true;
  appendOwnEntry(state, 'noop', noData);
}

function enter(state: RaftState, role: Role, leader: MemberId): void {
  state.role = role;
  traceRecurring(state, 'info', `${state.id} became ${roleNames[role]} at term ${state.term}`);
  emit(state, { type: 'role', role, term: state.term });
  setLeader(state, leader);
}

function reset(state: RaftState, term: Term): void {
  assert(term >= state.term, `the term cannot decrease from ${state.term} to ${term}`);
  if (term !== state.term) setVote(state, term, NO_MEMBER);
  state.electionElapsed = 0;
  state.heartbeatElapsed = 0;
  state.idleHeartbeats = 0;
  state.heartbeatEvery = state.options.heartbeatTicks;
  state.electionTimeout = TIMEOUT_NOT_DRAWN;
  for (const member of state.tracker.members) member.reset(indexAfter(state.log.last));
}
