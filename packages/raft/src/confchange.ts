/**
 * Computes the next configuration from a change. The functions are pure, are defined for every
 * input, and depend on neither the log nor messages.
 *
 * Invariants of every configuration returned:
 * C1 it has at least one incoming voter.
 * C2 without joint consensus at most one voter differs from the configuration before.
 * C3 no member is both a voter and a learner; a demoted outgoing voter waits in `learnersNext`.
 * C4 outside a joint configuration `outgoing` and `learnersNext` are empty.
 *
 * Source: Raft thesis chapter 4; the joint rules are those of etcd's confchange package.
 */

import { assert } from './assert.ts';
import type { ConfChange, ConfChangeOperation, ConfState, MemberId } from './types.ts';

export type ConfChangeResult =
  | { readonly ok: true; readonly conf: ConfState; readonly created: ReadonlySet<MemberId> }
  | { readonly ok: false; readonly problem: string };

interface Draft {
  readonly voters: Set<MemberId>;
  readonly outgoing: Set<MemberId>;
  readonly learners: Set<MemberId>;
  readonly learnersNext: Set<MemberId>;
  /** Members whose progress is reset because they are new, or were removed and added again. */
  readonly created: Set<MemberId>;
}

export const isJoint = (conf: ConfState): boolean => conf.outgoing.length > 0;

/** Returns the incoming and outgoing voters of `conf`, sorted and without duplicates. */
export function votersOf(conf: ConfState): readonly MemberId[] {
  return isJoint(conf) ? sorted(new Set([...conf.voters, ...conf.outgoing])) : conf.voters;
}

/** Returns all members that the leader replicates to, sorted by id. */
export function membersOf(conf: ConfState): readonly MemberId[] {
  return sorted(new Set([...conf.voters, ...conf.outgoing, ...conf.learners]));
}

/** Applies `change` to `conf` with the requested transition. */
export function applyConfChange(conf: ConfState, change: ConfChange): ConfChangeResult {
  if (change.transition === 'simple') return simpleChange(conf, change.operations);
  return change.operations.length === 0 ? leaveJoint(conf) : enterJoint(conf, change.operations);
}

export function simpleChange(
  conf: ConfState,
  operations: readonly ConfChangeOperation[],
): ConfChangeResult {
  if (isJoint(conf)) return reject("can't apply simple config change in joint config");
  const draft = draftOf(conf);
  applyOperations(draft, operations);
  if (draft.voters.size === 0) return reject('removed all voters');
  if (countDifferences(conf.voters, draft.voters) > 1) {
    return reject('more than one voter changed without entering joint config');
  }
  return finish(draft);
}

export function enterJoint(
  conf: ConfState,
  operations: readonly ConfChangeOperation[],
): ConfChangeResult {
  if (isJoint(conf)) return reject('config is already joint');
  if (conf.voters.length === 0) return reject("can't make a zero-voter config joint");
  const draft = { ...draftOf(conf), outgoing: new Set(conf.voters) };
  applyOperations(draft, operations);
  if (draft.voters.size === 0) return reject('removed all voters');
  return finish(draft);
}

export function leaveJoint(conf: ConfState): ConfChangeResult {
  if (!isJoint(conf)) return reject("can't leave a non-joint config");
  const draft = draftOf(conf);
  for (const id of draft.learnersNext) draft.learners.add(id);
  draft.learnersNext.clear();
  draft.outgoing.clear();
  return finish(draft);
}

function applyOperations(draft: Draft, operations: readonly ConfChangeOperation[]): void {
  const { voters, outgoing, learners, learnersNext, created } = draft;
  for (const { kind, id } of operations) {
    if (id === 0 || (kind === 'addLearner' && learners.has(id))) continue;
    const isTracked = voters.has(id) || outgoing.has(id) || learners.has(id);
    if (kind !== 'remove' && !isTracked) created.add(id);
    for (const members of [voters, learners, learnersNext]) members.delete(id);
    if (kind === 'addVoter') voters.add(id);
    else if (kind === 'addLearner') (outgoing.has(id) ? learnersNext : learners).add(id);
  }
}

function draftOf(conf: ConfState): Draft {
  return {
    voters: new Set(conf.voters),
    outgoing: new Set(conf.outgoing),
    learners: new Set(conf.learners),
    learnersNext: new Set(conf.learnersNext),
    created: new Set(),
  };
}

function finish(draft: Draft): ConfChangeResult {
  const conf: ConfState = {
    voters: sorted(draft.voters),
    outgoing: sorted(draft.outgoing),
    learners: sorted(draft.learners),
    learnersNext: sorted(draft.learnersNext),
  };
  assertConf(conf);
  return { ok: true, conf, created: draft.created };
}

/** Asserts C3 and C4. An empty configuration is valid and means "not known yet". */
export function assertConf(conf: ConfState): void {
  const { voters, outgoing, learners, learnersNext } = conf;
  const isVoter = (id: MemberId): boolean => voters.includes(id) || outgoing.includes(id);
  assert(!learners.some(isVoter), 'a learner is also a voter');
  const areLeaving = learnersNext.every((id) => outgoing.includes(id));
  assert(areLeaving, 'a staged learner is not an outgoing voter');
  assert(!isJoint(conf) || voters.length > 0, 'a joint configuration has no voters');
}

function countDifferences(before: readonly MemberId[], after: ReadonlySet<MemberId>): number {
  const kept = before.filter((id) => after.has(id)).length;
  return before.length - kept + (after.size - kept);
}

const sorted = (ids: ReadonlySet<MemberId>): readonly MemberId[] => [...ids].sort((a, b) => a - b);

const reject = (problem: string): ConfChangeResult => ({ ok: false, problem });

/**
 * Formats a configuration as etcd does, with ids in hex: `voters=(2 3 4)&&(1 2 3) learners=(5)`.
 */
export function renderConf(conf: ConfState): string {
  const parts = [`voters=${ids(conf.voters)}${isJoint(conf) ? `&&${ids(conf.outgoing)}` : ''}`];
  if (conf.learners.length > 0) parts.push(`learners=${ids(conf.learners)}`);
  if (conf.learnersNext.length > 0) parts.push(`learners_next=${ids(conf.learnersNext)}`);
  return parts.join(' ');
}

const ids = (members: readonly MemberId[]): string =>
  `(${members.map((id) => id.toString(16)).join(' ')})`;
