/**
 * Elections: campaigning, voting and counting votes (paper 5.2 and 5.4.1, thesis 9.6).
 *
 * Invariants:
 * E1 A member votes once per term, and its vote is on disk before it is sent or counted. This
 *    includes a candidate's vote for itself.
 * E2 A member does not campaign while it has a committed but unapplied configuration.
 * E3 A granted vote counts only in its own round: pre-votes are for term + 1, and votes are for the
 *    current term.
 * E4 Learners also respond to vote requests, because the candidate may have a newer configuration
 *    in which they are voters.
 * E5 A slow disk delays an election, but does not restart it. Until its term and vote are on disk, a
 *    member neither campaigns nor grants a pre-vote. A candidate that has timed out keeps counting
 *    votes while it requests pre-votes for the next term.
 */

import { NO_MEMBER, NO_TERM } from './assert.ts';
import { votersOf } from './confchange.ts';
import { emit, queueMessage, trace, traceRecurring } from './outbox.ts';
import { broadcastAppend } from './replication.ts';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from './roles.ts';
import { isPromotable, isStillCandidate, nextTerm, type RaftState, setVote } from './state.ts';
import { find, tally } from './tracker.ts';
import type { MemberId, MessageOf } from './types.ts';

/** Starts an election if this node is eligible. `transfer` skips the pre-vote (thesis 3.10). */
export function startElection(state: RaftState, transfer: boolean): void {
  if (state.role === 'leader') return;
  if (!isPromotable(state)) {
    traceRecurring(state, 'warn', `${state.id} is unpromotable and can not campaign`);
    return;
  }
  if (state.log.hasUnappliedConfig) {
    const reason = 'there are still pending configuration changes to apply';
    traceRecurring(
      state,
      'warn',
      `${state.id} cannot campaign at term ${state.term} since ${reason}`,
    );
    return;
  }
  traceRecurring(state, 'info', `${state.id} is starting a new election at term ${state.term}`);
  emit(state, { type: 'electionStarted' });
  if (state.options.preVote && !transfer) {
    becomePreCandidate(state);
    broadcastVoteRequest(state, true, false);
    // A pre-vote changes no durable state, so the candidate's own pre-vote counts immediately.
    receiveBallot(state, state.id, true, true);
  } else requestVotes(state, transfer);
}

/** The candidate's own vote counts once it is on disk: see `votePersisted`. */
function requestVotes(state: RaftState, transfer: boolean): void {
  becomeCandidate(state);
  broadcastVoteRequest(state, false, transfer);
}

export function votePersisted(state: RaftState, seq: number): void {
  if (state.voteSeq === 0 || seq < state.voteSeq) return;
  state.voteSeq = 0;
  // The request or the vote is sent only now, so the time for the election starts now.
  if (state.leader === NO_MEMBER) state.electionElapsed = 0;
  if (state.role === 'candidate') receiveBallot(state, state.id, true, false);
}

function broadcastVoteRequest(state: RaftState, pre: boolean, force: boolean): void {
  const { index: lastIndex, term: lastTerm } = state.log.lastId;
  const term = pre ? nextTerm(state) : state.term;
  for (const to of votersOf(state.tracker.conf)) {
    if (to === state.id) continue;
    const request = `[logterm: ${lastTerm}, index: ${lastIndex}] sent ${requestName(pre)} request`;
    traceRecurring(state, 'info', `${state.id} ${request} to ${to} at term ${state.term}`);
    emit(state, { type: 'votesRequested', to, pre });
    queueMessage(state, {
      type: 'vote',
      from: state.id,
      to,
      term,
      lastIndex,
      lastTerm,
      pre,
      force,
    });
  }
}

/** Grants or rejects a vote request. The caller has already checked the term and the lease. */
export function handleVote(state: RaftState, message: MessageOf<'vote'>): void {
  const { lastIndex, lastTerm } = message;
  const granted =
    mayVote(state, message) && state.log.isUpToDate({ index: lastIndex, term: lastTerm });
  // A rejection could end the candidacy that is waiting for this member's vote (E5).
  if (granted && message.pre && state.voteSeq !== 0) return;
  respondToVote(state, message, granted);
  if (granted && shouldWithdraw(state, message)) becomeFollower(state, state.term, NO_MEMBER);
}

/**
 * When a leader exits, all voters campaign at almost the same time. If they are far apart, each
 * would win its pre-vote, and the vote would split. A pre-candidate therefore withdraws in favor of
 * a rival with a newer log, or with the same log and a lower id.
 */
function shouldWithdraw(state: RaftState, rival: MessageOf<'vote'>): boolean {
  const hasLeaderExited = state.term !== NO_TERM && state.endedTerm === state.term;
  if (state.role !== 'preCandidate' || !hasLeaderExited) return false;
  const isSameLog = rival.lastIndex === state.log.last && rival.lastTerm === state.log.lastTerm;
  return !isSameLog || rival.from < state.id;
}

export function respondToVote(
  state: RaftState,
  message: MessageOf<'vote'>,
  granted: boolean,
): void {
  const { from: to, pre } = message;
  traceVote(state, message, granted ? 'cast' : 'rejected');
  emit(state, { type: granted ? 'voteCast' : 'voteRejected', to, pre });
  if (granted && !pre) {
    state.electionElapsed = 0;
    setVote(state, state.term, to);
  }
  // A granted vote carries the term of the request. A rejection carries this node's own term.
  const term = granted ? message.term : state.term;
  queueMessage(state, { type: 'voteResponse', from: state.id, to, term, granted, pre });
}

/** Ignores a vote request because the current leader's lease has not expired. */
export function ignoreVote(state: RaftState, message: MessageOf<'vote'>): void {
  const ticks = state.options.electionTicks - state.electionElapsed;
  traceVote(state, message, 'ignored', `: lease is not expired (remaining ticks: ${ticks})`);
  emit(state, { type: 'voteIgnored', from: message.from, pre: message.pre });
}

const requestName = (pre: boolean): string => (pre ? 'MsgPreVote' : 'MsgVote');

/** Logs a vote: `2 [logterm: 1, index: 2, vote: 0] cast MsgVote for 1 [...] at term 1`. */
function traceVote(
  state: RaftState,
  { from, pre, lastTerm, lastIndex }: MessageOf<'vote'>,
  decision: 'cast' | 'rejected' | 'ignored',
  why = '',
): void {
  const { id, log, vote, term } = state;
  const own = `${id} [logterm: ${log.lastTerm}, index: ${log.last}, vote: ${vote}]`;
  const request = `${requestName(pre)} ${decision === 'cast' ? 'for' : 'from'} ${from}`;
  const candidate = `[logterm: ${lastTerm}, index: ${lastIndex}] at term ${term}`;
  // The positions in the log advance while a leader commits without the candidate.
  const repeatKey = `${decision} ${request} at term ${term}`;
  traceRecurring(state, 'info', `${own} ${decision} ${request} ${candidate}${why}`, repeatKey);
}

function mayVote(state: RaftState, message: MessageOf<'vote'>): boolean {
  if (state.vote === message.from) return true;
  if (state.vote === NO_MEMBER && state.leader === NO_MEMBER) return true;
  return message.pre && message.term > state.term;
}

/** Counts a vote on a candidate or pre-candidate if it belongs to an open round (E3, E5). */
export function handleVoteResponse(state: RaftState, message: MessageOf<'voteResponse'>): void {
  const { from, term, granted, pre } = message;
  const isOpen = pre
    ? state.role === 'preCandidate'
    : state.role === 'candidate' || (granted && isStillCandidate(state));
  const requestedTerm = pre && granted ? nextTerm(state) : state.term;
  if (isOpen && term === requestedTerm) receiveBallot(state, from, granted, pre);
}

function receiveBallot(state: RaftState, from: MemberId, granted: boolean, pre: boolean): void {
  const { id, term } = state;
  const response = `${requestName(pre)}Resp`;
  const ballot = granted ? response : `${response} rejection`;
  traceRecurring(state, 'info', `${id} received ${ballot} from ${from} at term ${term}`);
  const member = find(state.tracker.members, from);
  if (member === undefined) return;
  // Only a member's first response in each round counts.
  const round = pre ? 'preBallot' : 'ballot';
  member[round] ??= granted;
  const { result, quorum, granted: yes, rejected } = tally(state.tracker, round);
  const votes = `${yes} ${response} votes and ${rejected} vote rejections`;
  traceRecurring(state, 'info', `${id} [quorum:${quorum}] has received ${votes}`);
  if (result === 'lost') return becomeFollower(state, term, NO_MEMBER);
  if (result !== 'won') return;
  if (pre) return requestVotes(state, false);
  becomeLeader(state);
  broadcastAppend(state);
}

/** Starts an election on request. The leader's term and last index identify stale requests. */
export function handleTimeoutNow(state: RaftState, message: MessageOf<'timeoutNow'>): void {
  if (message.from !== state.leader || message.lastIndex !== state.log.last) {
    trace(state, 'info', `${state.id} ignored a stale MsgTimeoutNow from ${message.from}`);
    return;
  }
  const what = `received MsgTimeoutNow from ${message.from} and starts an election`;
  trace(state, 'info', `${state.id} [term ${state.term}] ${what} to get leadership.`);
  startElection(state, true);
}
