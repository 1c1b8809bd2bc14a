/**
 * Checks the term of each message from another member, and dispatches the message.
 *
 *   lower term    ignored, but a stale leader or pre-candidate is told the current term
 *   higher term   adopted, except from pre-votes and from vote requests during the leader's lease
 *   equal term    dispatched by message type and role
 *
 * No message causes an exception here. Inconsistent messages are ignored.
 */

import { NO_MEMBER, unreachable } from './assert.ts';
import {
  handleTimeoutNow,
  handleVote,
  handleVoteResponse,
  ignoreVote,
  respondToVote,
} from './election.ts';
import { handleAppend, handleHeartbeat, respondToStaleLeader } from './follower.ts';
import { trace } from './outbox.ts';
import { handleAppendResponse, handleHeartbeatResponse } from './replication.ts';
import { becomeFollower } from './roles.ts';
import { inLease, type RaftState, setLeader } from './state.ts';
import type { Message, MessageOf } from './types.ts';
import { isWellFormed } from './wellformed.ts';

export function stepMessage(state: RaftState, message: Message): void {
  if (message.to !== state.id || !isWellFormed(message)) return;
  if (message.term < state.term) respondToStale(state, message);
  else if (message.term === state.term || enterTerm(state, message)) dispatch(state, message);
}

/** Without a response, a stale leader or pre-candidate would never learn the current term. */
function respondToStale(state: RaftState, message: Message): void {
  const { preVote, checkQuorum } = state.options;
  if (isFromLeader(message) && (preVote || checkQuorum)) respondToStaleLeader(state, message.from);
  else if (message.type === 'vote' && message.pre) respondToVote(state, message, false);
}

/** Handles a message with a higher term. Returns false if it needs no further handling. */
function enterTerm(state: RaftState, message: Message): boolean {
  if (message.type === 'vote' && !message.force && inLease(state)) {
    ignoreVote(state, message);
    return false;
  }
  if (hasFutureTerm(message)) return true;
  const what = `received a ${message.type} with higher term from ${message.from}`;
  trace(state, 'info', `${state.id} [term: ${state.term}] ${what} [term: ${message.term}]`);
  becomeFollower(state, message.term, isFromLeader(message) ? message.from : NO_MEMBER);
  return true;
}

/** Pre-vote requests and grants carry a term that no member has started yet. */
function hasFutureTerm(message: Message): boolean {
  if (message.type === 'vote') return message.pre;
  return message.type === 'voteResponse' && message.pre && message.granted;
}

function isFromLeader(message: Message): message is MessageOf<'append' | 'heartbeat'> {
  return message.type === 'append' || message.type === 'heartbeat';
}

function dispatch(state: RaftState, message: Message): void {
  const { role } = state;
  switch (message.type) {
    case 'append':
      if (follow(state, message)) handleAppend(state, message);
      break;
    case 'heartbeat':
      if (follow(state, message)) handleHeartbeat(state, message);
      break;
    case 'snapshot':
      // Unreachable, because `isWellFormed` rejects every snapshot.
      break;
    case 'vote':
      handleVote(state, message);
      break;
    case 'voteResponse':
      if (role === 'candidate' || role === 'preCandidate') handleVoteResponse(state, message);
      break;
    case 'appendResponse':
      if (role === 'leader') handleAppendResponse(state, message);
      break;
    case 'heartbeatResponse':
      if (role === 'leader') handleHeartbeatResponse(state, message);
      break;
    case 'timeoutNow':
      if (role === 'follower') handleTimeoutNow(state, message);
      break;
    default:
      unreachable(message);
  }
}

/**
 * Accepts the sender as this term's leader, making a candidate step down. Returns false if the term
 * already has a different leader, in which case the message must be dropped.
 */
function follow(state: RaftState, message: MessageOf<'append' | 'heartbeat'>): boolean {
  if (state.role === 'candidate' || state.role === 'preCandidate') {
    becomeFollower(state, state.term, message.from);
  }
  if (state.leader === NO_MEMBER) setLeader(state, message.from);
  if (state.leader !== message.from) {
    const what = `received a message from a second leader ${message.from} in term ${state.term}`;
    trace(state, 'error', `${state.id} ${what}`);
    return false;
  }
  state.electionElapsed = 0;
  return true;
}
