/** Decides which proposals a leader accepts. Enforces guards G1 and G2 of `membership.ts`. */

import { indexAfter, NO_MEMBER } from './assert.ts';
import { applyConfChange } from './confchange.ts';
import { appendOwnEntry, broadcastAppend } from './replication.ts';
import type { RaftState } from './state.ts';
import type { Entry, EntryKind, ProposalRejection, ProposeResult } from './types.ts';

export function propose(state: RaftState, kind: EntryKind, data: Uint8Array): ProposeResult {
  const reason = checkProposal(state, kind, data);
  if (reason !== null) return { ok: false, reason, leader: state.leader };
  const entry = appendOwnEntry(state, kind, data);
  broadcastAppend(state);
  return { ok: true, term: entry.term, index: entry.index };
}

function checkProposal(
  state: RaftState,
  kind: EntryKind,
  data: Uint8Array,
): ProposalRejection | null {
  if (state.role !== 'leader' || state.tracker.self === null) return 'notLeader';
  if (state.transferee !== NO_MEMBER) return 'transferring';
  if (kind !== 'config' || !state.options.validateConfChange) return null;
  const { log, term } = state;
  const hasAppliedOwn = log.termAt(log.applied) === term;
  if (log.nextConfig !== null || !hasAppliedOwn) return 'configPending';
  return isApplicable(state, data) ? null : 'invalid';
}

function isApplicable(state: RaftState, data: Uint8Array): boolean {
  const { conf } = state.tracker;
  const candidate: Entry = {
    index: indexAfter(state.log.last),
    term: state.term,
    kind: 'config',
    data,
  };
  return applyConfChange(conf, state.ports.confChangeOf(candidate, conf)).ok;
}
