/**
 * Handles the leader's messages on a follower (paper 5.3 and the rules for AppendEntries).
 *
 * Invariants:
 * F1 An append is accepted only if (prevIndex, prevTerm) matches. The logs are then identical up to
 *    prevIndex.
 * F2 The log is truncated only at a conflicting entry, which is always above the commit index.
 * F3 The commit index advances at most to the last entry that the message confirms, not to the end
 *    of the log.
 * F4 Every member stops reporting a leader that has been silent for two election timeouts.
 * F5 Every append gets a response, except one that only advances the commit index: it has no
 *    entries, and its position was already acknowledged in this term. A retransmission does get a
 *    response.
 * F6 A heartbeat's commit index never exceeds the index that this member has acknowledged. If the
 *    log is shorter, the member has lost data, and its rejection alerts the leader's host.
 */

import { lowerIndex, NO_INDEX, NO_MEMBER, toIndex } from './assert.ts';
import { queueMessage, trace, withdrawAcknowledgements } from './outbox.ts';
import { type RaftState, setLeader } from './state.ts';
import type { Entry, Index, MemberId, MessageOf, Term } from './types.ts';

export function handleAppend(state: RaftState, message: MessageOf<'append'>): void {
  const { log } = state;
  // These entries are committed here, so the leader can continue from the commit index.
  if (message.prevIndex < log.commit) {
    acknowledge(state, message.from, log.commit);
    return;
  }
  if (!log.matches(message.prevIndex, message.prevTerm)) {
    reject(state, message);
    return;
  }
  appendNewEntries(state, message.entries);
  const proven = toIndex(message.prevIndex + message.entries.length);
  const before = log.commit;
  log.commitTo(lowerIndex(message.commit, proven));
  if (!isCommitOnly(state, message, before)) acknowledge(state, message.from, proven);
}

/**
 * Returns whether an append only advances the commit index, and so needs no response (F5). A
 * response would tell the leader nothing new unless the previous acknowledgement was lost, and in
 * that case the leader retries after the next heartbeat.
 */
function isCommitOnly(state: RaftState, message: MessageOf<'append'>, before: Index): boolean {
  if (message.entries.length > 0) return false;
  const { index, term } = state.acknowledged;
  return state.log.commit > before && term === message.term && index >= message.prevIndex;
}

/** Enforces F4 on members that cannot campaign. Other members clear the leader by campaigning. */
export function forgetSilentLeader(state: RaftState): void {
  if (state.electionElapsed >= 2 * state.options.electionTicks) setLeader(state, NO_MEMBER);
}

/** Appends new entries. Entries already in the log are skipped rather than rewritten (F2). */
function appendNewEntries(state: RaftState, entries: readonly Entry[]): void {
  const from = state.log.firstNew(entries);
  if (from === 0) return;
  const cut = state.log.append(entries.filter((entry) => entry.index >= from));
  if (cut === 0) return;
  withdrawAcknowledgements(state.outbox, cut);
  trace(state, 'info', `${state.id} truncated its log from index ${cut}`);
}

function acknowledge(state: RaftState, to: MemberId, index: Index): void {
  const { id: from, term } = state;
  state.acknowledged = { index, term };
  queueMessage(state, { type: 'appendResponse', from, to, term, reject: false, index });
}

function reject(state: RaftState, message: MessageOf<'append'>): void {
  const { from: to, prevIndex: index, prevTerm } = message;
  const own = state.log.termAt(index) ?? 0;
  const request = `[logterm: ${prevTerm}, index: ${index}] from ${to}`;
  trace(
    state,
    'debug',
    `${state.id} [logterm: ${own}, index: ${index}] rejected MsgApp ${request}`,
  );
  sendRejection(state, to, index, prevTerm);
}

/**
 * Sends a rejection of the entry at `index`. `atMost` is the term of the leader's entry at that
 * index, or an upper bound for that term.
 */
function sendRejection(state: RaftState, to: MemberId, index: Index, atMost: Term): void {
  const { id: from, term, log } = state;
  const hint = log.lastAtMost(lowerIndex(index, log.last), atMost);
  const { index: hintIndex, term: hintTerm } = hint;
  queueMessage(state, {
    type: 'appendResponse',
    from,
    to,
    term,
    reject: true,
    index,
    hintIndex,
    hintTerm,
  });
}

/**
 * Tells a stale leader the new term. With CheckQuorum or PreVote it would not otherwise find out.
 */
export function respondToStaleLeader(state: RaftState, to: MemberId): void {
  const { id: from, term } = state;
  queueMessage(state, { type: 'appendResponse', from, to, term, reject: false, index: NO_INDEX });
}

export function handleHeartbeat(state: RaftState, message: MessageOf<'heartbeat'>): void {
  const { from: to, commit, probe } = message;
  if (commit <= state.log.last) state.log.commitTo(commit);
  // A commit index beyond the log is not an error if this node is not in the configuration yet. The
  // heartbeat might be meant for the previous node of the same orderer, whose data was lost.
  else if (state.tracker.self !== null) {
    trace(state, 'error', `${state.id} ignored commit ${commit} from ${to}: beyond its log`);
    // The rejection reports the data loss to the leader (F6).
    sendRejection(state, to, commit, state.term);
  }
  queueMessage(state, { type: 'heartbeatResponse', from: state.id, to, term: state.term, probe });
}
