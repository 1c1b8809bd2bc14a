/**
 * Handles one tick. A follower that has lost its leader starts an election, and a leader sends
 * heartbeats and checks its quorum.
 *
 * Invariant: A leader steps down if it does not hear from a quorum for one election timeout.
 */

import { assert, NO_MEMBER } from './assert.ts';
import { startElection } from './election.ts';
import { forgetSilentLeader } from './follower.ts';
import { trace } from './outbox.ts';
import { abortTransfer, broadcastHeartbeat } from './replication.ts';
import { becomeFollower } from './roles.ts';
import {
  beginHeartbeat,
  isIdle,
  isPromotable,
  type RaftState,
  TIMEOUT_NOT_DRAWN,
} from './state.ts';
import { find, quorumActive } from './tracker.ts';

export function tickOnce(state: RaftState): void {
  state.electionElapsed++;
  if (state.role === 'leader') tickLeader(state);
  else tickElection(state);
}

function tickElection(state: RaftState): void {
  if (state.electionElapsed < state.options.electionTicks) return;
  if (!isPromotable(state)) return forgetSilentLeader(state);
  if (state.electionTimeout === TIMEOUT_NOT_DRAWN) drawElectionTimeout(state);
  if (state.electionElapsed < state.electionTimeout) return;
  state.electionElapsed = 0;
  startElection(state, false);
}

/** Random timeouts prevent simultaneous campaigns (paper, 5.2). */
function drawElectionTimeout(state: RaftState): void {
  const { electionTicks } = state.options;
  const extra = state.ports.random.below(electionTicks);
  assert(extra >= 0 && extra < electionTicks, 'the random source returned a value out of range');
  state.electionTimeout = electionTicks + extra;
}

function tickLeader(state: RaftState): void {
  state.heartbeatElapsed++;
  const isHeartbeatDue = state.heartbeatElapsed >= state.heartbeatEvery;
  // An idle leader defers its quorum check to the next heartbeat, to avoid waking the host twice.
  const mayCheck = isHeartbeatDue || !isIdle(state);
  if (mayCheck && state.electionElapsed >= state.options.electionTicks) checkLeadership(state);
  if (state.role !== 'leader' || !isHeartbeatDue) return;
  beginHeartbeat(state);
  for (const member of state.tracker.members) member.adaptCatchUp();
  broadcastHeartbeat(state);
}

/** Checks the quorum and aborts an overdue leadership transfer. Runs once per election timeout. */
function checkLeadership(state: RaftState): void {
  state.electionElapsed = 0;
  if (state.options.checkQuorum && !quorumActive(state.tracker)) {
    trace(state, 'warn', `${state.id} stepped down to follower since quorum is not active`);
    becomeFollower(state, state.term, NO_MEMBER);
    return;
  }
  const { tracker, transferee, transferTimeouts, log } = state;
  const successor = find(tracker.members, transferee);
  // A successor that has the whole log is silent while it writes its vote.
  const isGone = successor?.active === false && successor.match < log.last;
  if (isGone || ++transferTimeouts.elapsed >= transferTimeouts.max) abortTransfer(state);
  for (const member of tracker.members) member.active = member.id === state.id;
}
