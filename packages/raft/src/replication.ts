/**
 * Log replication on the leader: sending appends and heartbeats, and handling the responses.
 *
 * Invariants:
 * R1 A leader only appends to its own log (the paper's Leader Append-Only property).
 * R2 The commit index advances only to an entry of the leader's own term that is on a quorum
 *    (paper, figure 8). The leader counts itself only for entries on its own disk.
 * R3 A member never commits beyond the last entry that it has from this leader. The leader caps the
 *    commit index in a heartbeat, and the follower caps it in an append.
 */

import { indexAfter, indexBefore, lowerIndex, NO_MEMBER, toIndex } from './assert.ts';
import { payloadBytes } from './log.ts';
import { queueMessage, trace } from './outbox.ts';
import type { Progress } from './progress.ts';
import type { RaftState } from './state.ts';
import { find, isVoter, quorumIndex } from './tracker.ts';
import type { Entry, EntryKind, Index, MemberId, MessageOf } from './types.ts';

/** Appends one entry to the leader's log. The caller broadcasts it. */
export function appendOwnEntry(state: RaftState, kind: EntryKind, data: Uint8Array): Entry {
  const entry: Entry = { index: indexAfter(state.log.last), term: state.term, kind, data };
  state.log.append([entry]);
  state.idleHeartbeats = 0;
  return entry;
}

/** Sends each member its missing entries. With `evenEmpty`, an append may have no entries. */
export function broadcastAppend(state: RaftState, evenEmpty = true): void {
  for (const member of state.tracker.members) {
    if (member.id !== state.id) sendAppend(state, member, evenEmpty);
  }
}

/** Sends one append. Returns false if it sent nothing, for example if entries are unreadable. */
function sendAppend(state: RaftState, member: Progress, evenEmpty: boolean): boolean {
  const { id: from, log, term } = state;
  if (member.isPaused || (member.next > log.last && !evenEmpty)) return false;
  const { id: to } = member;
  const prevIndex = indexBefore(member.next);
  const prevTerm = log.termAt(prevIndex);
  const entries = prevTerm === null ? null : entriesFor(state, member);
  if (prevTerm === null || entries === null) return false;
  if (entries.length === 0 && !evenEmpty) return false;
  const { commit } = log;
  queueMessage(state, { type: 'append', from, to, term, prevIndex, prevTerm, commit, entries });
  member.sent(entries.length, payloadBytes(entries), commit);
  return true;
}

/**
 * While the in-flight window is full, only empty appends are sent. If all appends in the window
 * were lost, the member rejects the next empty append, and the rejection clears the window.
 */
function entriesFor(state: RaftState, member: Progress): readonly Entry[] | null {
  if (member.next > state.log.last) return [];
  if (member.state === 'replicate' && member.isWindowFull(state.log.commit)) return [];
  const { appendEntriesMax, appendBytesMax } = state.options;
  const isCatchingUp = member.next <= state.log.commit;
  const bytesMax = isCatchingUp ? Math.min(appendBytesMax, member.catchUpBytes) : appendBytesMax;
  return state.log.from(member.next, appendEntriesMax, bytesMax);
}

/** Sends heartbeats. Members echo `probe` in their responses; 0 means no quorum check. */
export function broadcastHeartbeat(state: RaftState, probe = 0): void {
  const { id: from, term } = state;
  for (const member of state.tracker.members) {
    const { id: to } = member;
    if (to === from) continue;
    queueMessage(state, {
      type: 'heartbeat',
      from,
      to,
      term,
      commit: prepareHeartbeatCommit(state, member),
      probe,
    });
  }
}

/** Returns the commit index for a heartbeat, capped at `match` (R3), and records it as sent. */
export function prepareHeartbeatCommit(state: RaftState, member: Progress): Index {
  const commit = lowerIndex(member.match, state.log.commit);
  member.sentHeartbeat(commit);
  return commit;
}

/** Advances the commit index according to R2. Returns false if it did not change. */
export function advanceCommit(state: RaftState): boolean {
  const { log } = state;
  const index = quorumIndex(state.tracker);
  if (index <= log.commit || index > log.last) return false;
  if (!log.matches(toIndex(index), state.term)) return false;
  return log.commitTo(toIndex(index));
}

/** Counts the leader toward the quorum for the entries that have reached its own disk (R2). */
export function countOwnDisk(state: RaftState): void {
  const self = state.tracker.self;
  if (self === null || !self.acknowledge(state.log.disk.durable)) return;
  if (advanceCommit(state)) broadcastAppend(state);
}

export function handleAppendResponse(state: RaftState, message: MessageOf<'appendResponse'>): void {
  const member = find(state.tracker.members, message.from);
  if (member === undefined || member.id === state.id) return;
  member.active = true;
  if (message.reject) handleRejection(state, member, message);
  else if (message.index <= state.log.last) handleAcknowledgement(state, member, message.index);
}

/**
 * Handles a rejected append. The leader and the follower both skip entire terms that cannot match,
 * so finding the match takes at most one probe per term.
 */
function handleRejection(
  state: RaftState,
  member: Progress,
  message: Extract<MessageOf<'appendResponse'>, { reject: true }>,
): void {
  const { index, hintIndex, hintTerm, from } = message;
  const what = `a rejection with hint (index ${hintIndex}, term ${hintTerm})`;
  trace(state, 'debug', `${state.id} received ${what} from ${from} at ${index}`);
  const matchHint = hintTerm > 0 ? state.log.lastAtMost(hintIndex, hintTerm).index : hintIndex;
  if (!member.retreat(index, matchHint)) return;
  if (member.state === 'replicate') member.becomeProbe();
  sendAppend(state, member, true);
}

function handleAcknowledgement(state: RaftState, member: Progress, index: Index): void {
  const hasAdvanced = member.acknowledge(index);
  if (hasAdvanced || isProbeMatch(state, member, index)) {
    if (member.state === 'probe') member.becomeReplicate();
    else member.freeUpTo(index);
    if (advanceCommit(state)) broadcastAppend(state);
    else if (member.needsCommitUpdate(state.log.commit)) sendAppend(state, member, true);
    while (sendAppend(state, member, false)) {
      // The window may now have room for several appends.
    }
  }
  const isReady = hasAdvanced && member.id === state.transferee && member.match === state.log.last;
  if (isReady) sendTimeoutNow(state, member.id);
}

/**
 * Returns true if a probe has found where the logs match, even though `match` is unchanged. A
 * response with index 0 never counts as a match. A member sends one only to tell a stale leader the
 * new term (`respondToStaleLeader`), and it can arrive after that node has become the leader of the
 * new term.
 */
function isProbeMatch({ log }: RaftState, { state, match }: Progress, index: Index): boolean {
  return state === 'probe' && match === index && index >= log.first - 1;
}

/**
 * Tells the successor to campaign immediately (thesis 3.10). The successor ignores the message if
 * its term or log has changed since the message was sent.
 */
function sendTimeoutNow(state: RaftState, to: MemberId): void {
  const { id: from, term, log } = state;
  // A slow or distant successor needs time to campaign, and would lose the election if the leader
  // resumed proposing meanwhile. The transfer's timeout therefore starts again.
  state.electionElapsed = 0;
  state.transferTimeouts.elapsed = 0;
  queueMessage(state, { type: 'timeoutNow', from, to, term, lastIndex: log.last });
}

export function handleHeartbeatResponse(
  state: RaftState,
  message: MessageOf<'heartbeatResponse'>,
): void {
  const member = find(state.tracker.members, message.from);
  if (member === undefined || member.id === state.id) return;
  member.active = true;
  // Ignore the echoed number if this leader never started a quorum check with that number.
  if (message.probe <= state.checkRound)
    member.confirmedRound = Math.max(member.confirmedRound, message.probe);
  member.resume();
  if (member.match < state.log.last || member.state === 'probe') sendAppend(state, member, true);
}

/** The transport failed to deliver a message, so pipelined appends are probably lost. */
export function memberUnreachable(state: RaftState, id: MemberId): void {
  const member = find(state.tracker.members, id);
  if (state.role !== 'leader' || member === undefined || id === state.id) return;
  if (member.state === 'replicate') member.becomeProbe();
}

export function abortTransfer(state: RaftState): void {
  if (state.transferee === NO_MEMBER) return;
  trace(state, 'info', `${state.id} gave up transferring leadership to ${state.transferee}`);
  state.transferee = NO_MEMBER;
}

/**
 * Starts a leadership transfer (thesis 3.10). The leader rejects proposals, brings the successor up
 * to date, and sends it MsgTimeoutNow to trigger an immediate election. Each of the two steps
 * may take `timeouts` election timeouts.
 */
export function startTransfer(state: RaftState, to: MemberId, timeouts: number): void {
  const member = find(state.tracker.members, to);
  if (state.role !== 'leader' || member === undefined || to === state.transferee) return;
  if (!isVoter(state.tracker, member) || member.learner) return;
  abortTransfer(state);
  if (to === state.id) return;
  state.electionElapsed = 0;
  state.transferee = to;
  state.transferTimeouts = { max: timeouts, elapsed: 0 };
  trace(state, 'info', `${state.id} starts to transfer leadership to ${to}`);
  if (member.match === state.log.last) sendTimeoutNow(state, to);
  else sendAppend(state, member, true);
}
