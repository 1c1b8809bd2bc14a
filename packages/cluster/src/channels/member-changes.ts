/** Adds, removes and replaces the members of one channel, or of every channel. */

import { type ChannelSettings, type Member, sameSettings } from '@cairn/ledger';
import { describeFailure, notFound, rejected, usageError } from '@cairn/toolkit';
import { sortedByName } from '../directory/user-lists.ts';
import { type Administration, forEachConcurrently } from './administration.ts';
import { type ChangeInput, finishChange, type SentChange, sendChange } from './change.ts';
import { announceToNewMember, describeKeyMismatches } from './members.ts';
import { addedMembers } from './plan.ts';
import { isForeignOutage, isRemovedLedger } from './roles.ts';
import { type ConfirmedState, readAllChannelStates, requireConfirmed } from './state.ts';

/** In a replacement, each joining orderer takes the place of the leaving one at its position. */
export interface MemberChange {
  readonly leaving: readonly string[];
  readonly joining: readonly string[];
}

interface MemberInput extends ChangeInput {
  readonly learner?: boolean;
}

/** Narrows a request to the part that applies to one channel. Returns null if nothing applies. */
function narrowToChannel(
  { config: { members } }: ConfirmedState,
  change: MemberChange,
): MemberChange | null {
  const { leaving, joining } = change;
  const isMember = (name: string): boolean => members.some((member) => member.name === name);
  const applies = (name: string, at: number) =>
    leaving.length === 0 ? !isMember(name) : isMember(leaving[at]!);
  const request = { leaving: leaving.filter(isMember), joining: joining.filter(applies) };
  return request.leaving.length + request.joining.length === 0 ? null : request;
}

/** Returns the members after the change. A repeated command leaves them unchanged. */
function nextMembers(
  { channel, members }: ChannelSettings,
  { force }: ChangeInput,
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
  // Accept members that are already removed from the settings: the user is repeating the command
  // with --force because the membership change is stuck.
  if (joining.length === 0 && force && isGone) return members;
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

export async function changeMembers(
  state: ConfirmedState,
  change: MemberChange,
  input: MemberInput,
  context: Administration,
): Promise<SentChange> {
  const role = input.learner ? 'learner' : 'voter';
  const added = await Promise.all(
    change.joining.map((name) => announceToNewMember(name, role, state, context)),
  );
  const edit = (settings: ChannelSettings) => ({
    ...settings,
    members: nextMembers(settings, input, change, added),
  });
  const sent = await sendChange(state, edit, input, context);
  const { before, settings, receipt } = sent;
  const isNew = ({ name }: Member) => addedMembers(before.config, settings).includes(name);
  const warnings = [
    ...sent.warnings,
    ...describeKeyMismatches(context.clusterDir, added.filter(isNew)),
  ];
  if (receipt !== null && sameSettings(before.config, settings)) warnings.push(NO_HANDOVER_WARNING);
  const result = { ...sent, warnings, affected: [...change.leaving, ...change.joining] };
  await finishChange(result, input, context);
  return result;
}

/**
 * Applies the change to every channel that it concerns, and returns their number. A channel that
 * fails, or whose members cannot be confirmed, fails the command but does not stop the others.
 */
export async function changeMembersEverywhere(
  change: MemberChange,
  input: MemberInput,
  context: Administration,
  onChanged: (sent: SentChange) => void,
): Promise<number> {
  const { observer, clusterDir } = context;
  const states = await readAllChannelStates(context);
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
      const part = narrowToChannel(confirmed, change);
      if (part === null) return;
      onChanged(await changeMembers(confirmed, part, input, context));
      count++;
    } catch (error) {
      observer.onWarning(`${state.channel}: ${describeFailure(error).message}`);
      throw error;
    }
  });
  if (failures.length > 0) throw failures[0];
  return count;
}
