/**
 * Applies configuration entries.
 *
 * A configuration takes effect when its entry is applied. Four guards make that safe:
 * G1 One change at a time: a leader proposes a configuration only after it has applied every entry
 *    that could contain another one.
 * G2 A new leader proposes no configuration until its own no-op entry is applied.
 * G3 A member with a committed but unapplied configuration does not campaign (election.ts, E2).
 * G4 The commit index is persisted in the same write as the entries of the append that carried it
 *    (`take` in raft.ts).
 */

import { assert, higherIndex, NO_MEMBER, toIndex } from './assert.ts';
import { applyConfChange, renderConf, votersOf } from './confchange.ts';
import { trace } from './outbox.ts';
import { abortTransfer, advanceCommit, broadcastAppend } from './replication.ts';
import { becomeFollower } from './roles.ts';
import type { RaftState } from './state.ts';
import { trackerOf } from './tracker.ts';
import type { Entry, Index } from './types.ts';

/** Records that the host has applied entries up to `index`, and activates their configurations. */
export function appliedTo(state: RaftState, index: Index): void {
  const { log } = state;
  let config = log.nextConfig;
  while (config !== null && config.index <= index) {
    log.appliedTo(config.index);
    applyConfig(state, config);
    config = log.nextConfig;
  }
  log.appliedTo(index);
}

/**
 * Applies a config entry. All members ignore an invalid change, which can be committed only if
 * validation is turned off.
 */
function applyConfig(state: RaftState, entry: Entry): void {
  const { conf } = state.tracker;
  // Without this check, a new member with an empty configuration could apply a change that makes it
  // the only voter.
  assert(conf.voters.length > 0, 'a change applies to a configuration that is not known');
  const result = applyConfChange(conf, state.ports.confChangeOf(entry, conf));
  if (!result.ok) {
    trace(state, 'error', `${state.id} ignored config entry ${entry.index}: ${result.problem}`);
    return;
  }
  // Probe a new member at the last entry. Its response shows where replication must start.
  const next = higherIndex(state.log.last, toIndex(1));
  const before = state.tracker;
  state.tracker = trackerOf(state.id, result.conf, next, state.options, before, result.created);
  trace(state, 'info', `${state.id} switched to configuration ${renderConf(result.conf)}`);
  if (state.role === 'leader') leadUnderNewConfig(state);
}

function leadUnderNewConfig(state: RaftState): void {
  const self = state.tracker.self;
  if (self === null || self.learner) {
    if (state.options.stepDownOnRemoval) stepDownRemoved(state);
    return;
  }
  // Send appends now, so that new members do not have to wait for the next heartbeat.
  broadcastAppend(state, advanceCommit(state));
  if (!votersOf(state.tracker.conf).includes(state.transferee)) abortTransfer(state);
}

function stepDownRemoved(state: RaftState): void {
  trace(state, 'warn', `${state.id} stepped down to follower since it is no longer a voter`);
  becomeFollower(state, state.term, NO_MEMBER);
}
