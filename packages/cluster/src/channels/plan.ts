/**
 * Plans a change to a channel's settings. The functions are pure, and a real run, `--dry-run` and
 * `--out` share one plan, so every check here applies to every change.
 */

import { siteRisk } from '@cairn/client/internal';
import { type ChannelConfig, type ChannelSettings, nodeOf, votersOf } from '@cairn/ledger';
import type { ConfirmedState } from './state.ts';

/** The orderers that a change concerns, whether or not an earlier run has committed it. */
export interface ChangeScope {
  /** The orderers that join, leave or change their role. The command waits for no others. */
  readonly affected: readonly string[];
  /** The new members. A plan keeps only those that this party may tell to join. */
  readonly joining: readonly string[];
}

export interface ChangePlan extends ChangeScope {
  readonly before: ConfirmedState;
  readonly settings: ChannelSettings;
  /** Members that need their owner's consent first. No command waits for that. */
  readonly awaitingConsent: readonly string[];
  readonly warnings: readonly string[];
}

/** The facts that a plan needs besides the channel's state. */
export interface PlanContext {
  readonly sites: ReadonlyMap<string, string | undefined>;
  /** The orderers of the directory's organization, or null if the cluster has a single owner. */
  readonly ownOrderers: readonly string[] | null;
}

export function planChange(
  before: ConfirmedState,
  settings: ChannelSettings,
  scope: ChangeScope,
  { sites, ownOrderers }: PlanContext,
): ChangePlan {
  const { channel, config, silent } = before;
  const { affected } = scope;
  // An owner consents to its own orderer by applying the change that adds it.
  const joining = scope.joining.filter((name) => ownOrderers?.includes(name) ?? true);
  const needsConsent = (name: string) =>
    ownOrderers !== null && nodeOf(config, name) === undefined && !joining.includes(name);
  const awaitingConsent =
    affected.length === 0 ? [] : namesOf(settings.members).filter(needsConsent);
  const voters = voterNamesOf(settings);
  const risks = changesVoters(config, settings)
    ? [quorumRisk(channel, voters, silent), siteRisk(channel, voters, sites)]
    : [];
  return {
    before,
    settings,
    affected,
    joining,
    awaitingConsent,
    warnings: risks.filter((risk) => risk !== null),
  };
}

/** Returns the departing voters that keep their votes, one for each voter that awaits consent. */
export function remainingVoters({
  before: { config },
  settings,
  awaitingConsent,
}: ChangePlan): string[] {
  const wanted = voterNamesOf(settings);
  const departing = votersOf(config).filter(({ name }) => !wanted.includes(name));
  // The ledger prefers nodes that still have their data.
  const current = departing.filter((node) => nodeOf(config, node.name) === node);
  const vacancies = wanted.filter((name) => awaitingConsent.includes(name)).length;
  return namesOf([...current, ...departing]).slice(0, vacancies);
}

/** Returns the affected orderers whose progress does not depend on anyone's consent. */
export function orderersToAwait(plan: ChangePlan): string[] {
  const blocked = [...plan.awaitingConsent, ...remainingVoters(plan)];
  return plan.affected.filter((name) => !blocked.includes(name));
}

const namesOf = (items: readonly { readonly name: string }[]): string[] => [
  ...new Set(items.map(({ name }) => name)),
];

/** A removed member is still a node, and may still vote, until its replacement is ready. */
export const participantsOf = ({ members, nodes }: ChannelConfig): string[] =>
  namesOf([...members, ...nodes]);

export const voterNamesOf = ({ members }: ChannelSettings): string[] =>
  namesOf(members.filter(({ role }) => role === 'voter')).sort();

export const changesVoters = (before: ChannelSettings, after: ChannelSettings): boolean =>
  after.removed !== true && `${voterNamesOf(before)}` !== `${voterNamesOf(after)}`;

export const addedMembers = (before: ChannelSettings, after: ChannelSettings): string[] =>
  namesOf(after.members).filter((name) => roleOf(before, name) === undefined);

export const roleOf = ({ members }: ChannelSettings, name: string) =>
  members.find((member) => member.name === name)?.role;

export function compareMembers(before: ChannelSettings, after: ChannelSettings): ChangeScope {
  const names = namesOf([...before.members, ...after.members]);
  const affected = names.filter((name) => roleOf(before, name) !== roleOf(after, name));
  return { affected, joining: addedMembers(before, after) };
}

/** Returns whether the orderer has yet to finish joining, leaving or changing its role. */
export function isInTransition(config: ChannelConfig, name: string): boolean {
  const { nodes, outgoing } = config;
  const changing = nodes.filter(
    ({ id, votes }) => outgoing.length > 0 && votes !== outgoing.includes(id),
  );
  return namesOf(changing).includes(name) || pendingMembershipSteps(config, [name]).length > 0;
}

/**
 * Removes the warning about the quorum from a plan that the leader has checked. The leader's view is
 * newer, and a voter that was silent when the plan was made may have responded since.
 */
export function withoutQuorumWarning(plan: ChangePlan): ChangePlan {
  const { before, settings, warnings } = plan;
  const outdated = quorumRisk(before.channel, voterNamesOf(settings), before.silent);
  return { ...plan, warnings: warnings.filter((warning) => warning !== outdated) };
}

/** The leader rejects such a change, but does not check one that is forced or written to a file. */
function quorumRisk(channel: string, voters: readonly string[], silent: readonly string[]) {
  const down = voters.filter((name) => silent.includes(name));
  const up = voters.length - down.length;
  if (2 * up > voters.length) return null;
  return `With this change, ${channel} has only ${up} of ${voters.length} voters up (not ${down.join(', ')}), which is not a quorum.`;
}

/** Describes what each of these orderers is still waiting for. */
export function pendingMembershipSteps(config: ChannelConfig, names: readonly string[]): string[] {
  return names.flatMap((name) => {
    const [role, node] = [roleOf(config, name), nodeOf(config, name)];
    if (role === undefined)
      return participantsOf(config).includes(name) ? [`${name} is leaving`] : [];
    if (node === undefined) return [`waiting for ${name}`];
    if (node.votes === (role === 'voter')) return [];
    return [node.votes ? `${name} is giving up its vote` : `${name} is catching up`];
  });
}
