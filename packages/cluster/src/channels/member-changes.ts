/** Adds, removes and replaces the members of one channel, or of every channel. */

import { type ChannelSettings, type Member, sameSettings } from '@cairn/ledger';
import { describeFailure, notFound, nullOnCairnError, rejected, usageError } from '@cairn/toolkit';
import type { Connection } from '../connection.ts';
import { sortedByName } from '../directory/user-lists.ts';
import {
  type Administration,
  forEachConcurrently,
  listedOrderers,
  ordererNames,
} from './administration.ts';
import { type ChangeInput, finishChange, type SentChange, sendChange } from './change.ts';
import { describeKeyMismatches, isForeignOrderer, resolveNewMember } from './member-keys.ts';
import { addedMembers, isInTransition, participantsOf, roleOf } from './plan.ts';
import { createQueries } from './queries.ts';
import { inspectFork, type ReplacedFork } from './rejoin.ts';
import { isForeignOutage, isRemovedLedger } from './roles.ts';
import { type ChannelState, type ConfirmedState, requireConfirmed } from './state.ts';

/** In a replacement, each joining orderer takes the place of the leaving one at its position. */
export interface MemberChange {
  readonly leaving: readonly string[];
  readonly joining: readonly string[];
}

interface MemberInput extends ChangeInput {
  readonly learner?: boolean;
}

const namesIn = ({ leaving, joining }: MemberChange): string[] => [...leaving, ...joining];

/** Narrows a request to the part that a channel's settings do not reflect yet. */
function findUncommitted(
  { config }: ConfirmedState,
  { leaving, joining }: MemberChange,
): MemberChange {
  const isMember = (name: string): boolean => roleOf(config, name) !== undefined;
  const applies = (name: string, at: number) =>
    leaving.length === 0 ? !isMember(name) : isMember(leaving[at]!);
  return { leaving: leaving.filter(isMember), joining: joining.filter(applies) };
}

/** Narrows a request to the part that is uncommitted, or that the orderers have not completed. */
function findIncomplete(
  state: ConfirmedState,
  change: MemberChange,
  forks: readonly ReplacedFork[],
): MemberChange {
  const { config } = state;
  const { joining } = findUncommitted(state, change);
  // A removed channel invites nobody.
  const isJoining = (name: string) =>
    !config.removed && roleOf(config, name) !== undefined && isInTransition(config, name);
  return {
    leaving: change.leaving.filter((name) => participantsOf(config).includes(name)),
    joining: change.joining.filter(
      (name) =>
        joining.includes(name) || isJoining(name) || forks.some(({ orderer }) => orderer === name),
    ),
  };
}

/** Returns the members after the change. A repeated command leaves them unchanged. */
function nextMembers(
  { channel, members }: ChannelSettings,
  mayBeGone: (name: string) => boolean,
  { leaving, joining }: MemberChange,
  added: readonly Member[],
): readonly Member[] {
  const isMember = (name: string) => members.some((member) => member.name === name);
  const isGone = !leaving.some(isMember);
  if (leaving.length > 0 && joining.length > 0) {
    if (isGone && joining.every(isMember)) return members;
    const present = joining.find(isMember);
    if (present !== undefined) {
      throw rejected(
        `${present} is already a member of ${channel}, so it cannot replace another member. Choose a different orderer, or run "cairn member remove ${leaving.join(',')} -c ${channel}".`,
      );
    }
  }
  if (joining.length === 0 && isGone && leaving.every(mayBeGone)) return members;
  const missing = leaving.find((name) => !isMember(name));
  if (missing !== undefined) {
    const known = members.map(({ name }) => name).join(', ');
    throw notFound(`${missing} is not a member of ${channel}; its members are ${known}.`);
  }
  const kept = members.filter(({ name }) => ![...leaving, ...joining].includes(name));
  if (kept.length + added.length === 0)
    throw usageError('A channel must have at least one member.');
  // Replacing a learner with a voter would change the quorum.
  const learners = members.filter(({ role }) => role === 'learner').map(({ name }) => name);
  const joined = added.map(
    (member, at): Member =>
      learners.some((name) => name === leaving[at]) ? { ...member, role: 'learner' } : member,
  );
  return sortedByName([...kept, ...joined]);
}

const NO_HANDOVER_WARNING =
  'The membership change is no longer waiting for its handover proof. If it completes without one, newer transactions cannot be verified from the genesis block alone. Give auditors a trusted state from "cairn channel info --state".';

async function findForks(names: readonly string[], state: ConfirmedState, context: Administration) {
  const forks = await Promise.all(names.map((name) => inspectFork(name, state, context)));
  return forks.filter((fork) => fork !== null);
}

/** The owner runs the command. In quotation marks, it would get the reader's path and --dir. */
const adviseOnForeignFork = ({ orderer }: ReplacedFork, { channel }: ConfirmedState): string =>
  `The copy of ${channel} on ${orderer} has forked, and belongs to another organization. It rejoins once its owner runs: cairn member add ${orderer} -c ${channel}`;

/** Commits `change`, and waits for `awaited`, which can include the work of an earlier run. */
export async function changeMembers(
  state: ConfirmedState,
  change: MemberChange,
  input: MemberInput,
  context: Administration,
  awaited = change,
): Promise<SentChange> {
  const queries = createQueries(context);
  const forks = await findForks(awaited.joining, state, context);
  const foreign = forks.filter(({ orderer }) => isForeignOrderer(context.clusterDir, orderer));
  const member = foreign.find(({ orderer }) => roleOf(state.config, orderer) !== undefined);
  if (member !== undefined) throw rejected(adviseOnForeignFork(member, state));
  // The advice for a forked member does not mention its role, so a learner must not get a vote.
  const staysLearner = (name: string) =>
    forks.some(({ orderer }) => orderer === name) && roleOf(state.config, name) === 'learner';
  const roleFor = (name: string) => (input.learner || staysLearner(name) ? 'learner' : 'voter');
  const added = await Promise.all(
    change.joining.map((name) => resolveNewMember(name, roleFor(name), state.channel, queries)),
  );
  // A removal is repeated to wait for it, or with --force because it is stuck.
  const mayBeGone = (name: string) =>
    input.force === true || participantsOf(state.config).includes(name);
  const edit = (settings: ChannelSettings) => ({
    ...settings,
    members: nextMembers(settings, mayBeGone, change, added),
  });
  const scope = { affected: namesIn(awaited), joining: awaited.joining };
  const sent = await sendChange(state, edit, input, context, scope);
  const { before, settings, receipt } = sent;
  const isNew = ({ name }: Member) => addedMembers(before.config, settings).includes(name);
  const warnings = [
    ...sent.warnings,
    ...describeKeyMismatches(context.clusterDir, added.filter(isNew)),
    ...foreign.map((fork) => adviseOnForeignFork(fork, state)),
  ];
  if (receipt !== null && sameSettings(before.config, settings)) warnings.push(NO_HANDOVER_WARNING);
  const replaced = forks.filter((fork) => !foreign.includes(fork));
  return await finishChange({ ...sent, warnings, replaced }, input, context);
}

/**
 * Changes the entries of these orderers, whose keys the caller knows, and waits for the end state.
 * Returns the plan's warnings, which do not apply to a change that is about to be reversed.
 */
export async function editMembers(
  state: ConfirmedState,
  names: readonly string[],
  next: (members: readonly Member[]) => readonly Member[],
  { signWith, dryRun = false }: Pick<ChangeInput, 'signWith' | 'dryRun'>,
  context: Administration,
): Promise<readonly string[]> {
  const edit = (settings: ChannelSettings) => ({ ...settings, members: next(settings.members) });
  const after = next(state.config.members);
  const joining = names.filter((name) => after.some((member) => member.name === name));
  const input = { signWith, dryRun, out: null };
  const sent = await sendChange(state, edit, input, context, { affected: names, joining });
  await finishChange({ ...sent, warnings: [] }, {}, context);
  return sent.warnings;
}

/**
 * Applies the change to every channel that it concerns, and returns their number. A channel that
 * fails, or whose members cannot be confirmed, fails the command but does not stop the others.
 */
export async function changeMembersEverywhere(
  states: readonly ChannelState[],
  change: MemberChange,
  input: MemberInput,
  context: Administration,
  onChanged: (sent: SentChange) => void,
): Promise<number> {
  const { observer, clusterDir } = context;
  let count = 0;
  const failures = await forEachConcurrently(states, async (state) => {
    if (isRemovedLedger(state, clusterDir) && state.kind !== 'confirmed') return;
    if (isForeignOutage(state, clusterDir)) {
      return observer.onWarning(
        `Skipping ${state.channel}, which has no leader and none of your orderers.`,
      );
    }
    try {
      const confirmed = requireConfirmed(state);
      // The settings do not show a fork, but the leader cannot reach a forked member.
      const silent = change.joining.filter((name) => confirmed.silent.includes(name));
      const forks = confirmed.config.removed ? [] : await findForks(silent, confirmed, context);
      const incomplete = findIncomplete(confirmed, change, forks);
      if (namesIn(incomplete).length === 0) return;
      const part = findUncommitted(confirmed, change);
      onChanged(await changeMembers(confirmed, part, input, context, incomplete));
      count++;
    } catch (error) {
      observer.onWarning(`${state.channel}: ${describeFailure(error).message}`);
      throw error;
    }
  });
  if (failures.length > 0) throw failures[0];
  return count;
}

/** Returns the names that belong to no listed, running or participating orderer, and the known names. */
export async function findUnknownOrderers(
  names: readonly string[],
  states: readonly ChannelState[],
  connection: Connection,
): Promise<{ readonly unknown: string[]; readonly known: string[] }> {
  const known = new Set([
    ...listedOrderers(connection),
    ...states.flatMap((state) => (state.kind === 'unknown' ? [] : participantsOf(state.config))),
  ]);
  const isUnknown = (name: string) => !known.has(name);
  // A login that may not discover orderers can still change members.
  const running = names.some(isUnknown)
    ? await ordererNames(connection).catch(nullOnCairnError())
    : [];
  for (const name of running ?? []) known.add(name);
  return { unknown: names.filter(isUnknown), known: [...known].sort() };
}
