/**
 * The rules for changing from one configuration to the next, and the leader's choice of the next
 * step.
 *
 * Administrators change the settings, and the leader then adjusts the nodes to match the members:
 * - Changing the settings takes one config block and leaves the nodes unchanged.
 * - Adding a node takes one block. The node starts without a vote.
 * - Changing the voters takes two blocks. The first lists the previous voters in `outgoing`. Voters
 *   of either set may propose blocks until the second block clears `outgoing`.
 * - Dropping a non-voting node whose member was removed takes one block.
 * - Recovering from quorum loss takes two blocks. The first is marked `recovered` and gives the
 *   only vote to a new node of a surviving voter or learner. The second clears `outgoing`.
 * - Removing the channel takes one block. After that, members can only leave.
 *
 * Invariants: An id permanently identifies one orderer and data directory. A node must join without
 * a vote before it can get one. During a membership change, the number of voters never drops below
 * the previous number or the requested number, whichever is smaller.
 */

import { attempt, errorsOf, LedgerError, orThrow } from '../errors.ts';
import type { BlockNumber, Hash, OrdererName } from '../names.ts';
import {
  type ChannelConfig,
  type ChannelSettings,
  encodeConfig,
  type Node,
  sameConfig,
  sameSettings,
} from './config.ts';

const invalidChange = errorsOf('CONFIG_CHANGE');

export interface ConfigAt {
  readonly number: BlockNumber;
  readonly config: ChannelConfig;
  /**
   * The hash of the last block that changed the settings. Approvals of the next change sign this
   * hash.
   */
  readonly settledBy: Hash;
  /**
   * Present if the config block holds a version 1 document. The next config block is then allowed
   * to hold one too.
   */
  readonly isFirstVersion?: true;
}

export const votersOf = ({ nodes }: ChannelConfig): Node[] => nodes.filter((node) => node.votes);

/**
 * Returns the outgoing voters if their keys differ from the new voters' keys, because a reader then
 * needs a handover from the outgoing voters. Otherwise returns an empty list.
 */
export function leavingVoters(config: ChannelConfig): readonly Node[] {
  const before = config.nodes.filter(({ id }) => config.outgoing.includes(id));
  const keysOf = (nodes: readonly Node[]): string[] => nodes.map(({ key }) => key).sort();
  return keysOf(before).join() === keysOf(votersOf(config)).join() ? [] : before;
}

/** Returns the nodes that may sign a block under this configuration, sorted by id. */
export function proposersOf({ nodes, outgoing }: ChannelConfig): Node[] {
  return nodes.filter((node) => node.votes || outgoing.includes(node.id));
}

export function nodeNameOf({ nodes }: ChannelConfig, id: number): OrdererName | null {
  return nodes.find((node) => node.id === id)?.name ?? null;
}

/** Returns the node that serves a member or is about to serve it, or undefined if there is none. */
export function nodeOf({ nodes }: ChannelConfig, name: string): Node | undefined {
  return nodes.findLast((node) => node.name === name);
}

/**
 * Returns whether a node should stay in the channel. A node must leave if its member was removed,
 * or if a newer node of the same member replaces it.
 */
export function shouldKeepNode(config: ChannelConfig, node: Node): boolean {
  const isMember = config.members.some(({ name }) => name === node.name);
  return isMember && nodeOf(config, node.name) === node;
}

/** Returns the Raft configuration, with sorted lists. It is joint while `outgoing` is not empty. */
export function raftConfOf(config: ChannelConfig) {
  const outgoing = [...config.outgoing];
  const others = config.nodes.filter((node) => !node.votes);
  const staying = others.filter(
    (node) => outgoing.includes(node.id) && shouldKeepNode(config, node),
  );
  return {
    voters: idsOf(votersOf(config)),
    outgoing,
    learners: idsOf(others.filter((node) => !outgoing.includes(node.id))),
    /** Outgoing voters that become learners when the membership change completes. */
    learnersNext: idsOf(staying),
  };
}

const idsOf = (nodes: readonly Node[]): number[] => nodes.map((node) => node.id);

type SettingsChange = Partial<
  Pick<ChannelSettings, 'frozen' | 'removed' | 'members' | 'batch' | 'raft' | 'policies'>
>;

/** Applies a change of settings. Throws `CONFIG_CHANGE` or a `parseConfig` error. */
export function changeSettings(config: ChannelConfig, change: SettingsChange): ChannelConfig {
  return requireValidSuccessor(config, { ...config, ...change });
}

/** Adds a non-voting node for a member, with the next id. Throws like `changeSettings`. */
export function addNode(
  config: ChannelConfig,
  { name, directory }: Pick<Node, 'name' | 'directory'>,
): ChannelConfig {
  const member = config.members.find((each) => each.name === name);
  if (member === undefined) throw invalidChange(`${name} is not a member`);
  const node: Node = { id: config.nextNodeId, name, key: member.key, directory, votes: false };
  // If this member already has a non-voting node, the new node replaces it immediately.
  const kept = config.nodes.filter((each) => each.votes || each.name !== name);
  return requireValidSuccessor(config, {
    ...config,
    nodes: [...kept, node],
    nextNodeId: node.id + 1,
  });
}

/**
 * Returns the configuration that the leader should propose next, or null if there is none.
 * `isReady` reports whether a non-voting node has caught up.
 */
export function nextNodes(
  config: ChannelConfig,
  isReady: (node: Node) => boolean,
): ChannelConfig | null {
  if (config.outgoing.length > 0) return leaveJointConfig(config);
  const nodes = config.nodes.filter((node) => node.votes || shouldKeepNode(config, node));
  if (nodes.length < config.nodes.length) return { ...config, nodes };
  const voters = nextVoters(config, isReady);
  const before = votersOf(config);
  if (voters.length === before.length && voters.every((node) => node.votes)) return null;
  return {
    ...config,
    nodes: nodes.map((node) => ({ ...node, votes: voters.includes(node) })),
    outgoing: idsOf(before),
  };
}

/**
 * Returns the configuration in which one surviving orderer continues alone after the quorum is
 * permanently lost. The orderer gets a new node, which voids the votes and acknowledgements of its
 * old node. If the orderer is configured as a learner, its new node still votes until the
 * configured voters are back. Throws `CONFIG_CHANGE`.
 */
export function recoveredConfig(
  config: ChannelConfig,
  { name, directory }: Pick<Node, 'name' | 'directory'>,
): ChannelConfig {
  const before =
    proposersOf(config).find((node) => node.name === name) ??
    config.nodes.find((node) => node.name === name);
  if (before === undefined) throw invalidChange(`its newest configuration has no node of ${name}`);
  if (config.outgoing.length > 0)
    throw invalidChange('the membership change in progress must complete first');
  const node: Node = { ...before, id: config.nextNodeId, directory, votes: true };
  return {
    ...config,
    nodes: [...config.nodes.map((each) => ({ ...each, votes: false })), node],
    nextNodeId: node.id + 1,
    outgoing: idsOf(votersOf(config)),
  };
}

/**
 * Returns null if `next` equals the configuration that `recoveredConfig` produces for the only
 * voter in `next`.
 */
export function checkRecovery(previous: ChannelConfig, next: ChannelConfig): LedgerError | null {
  const [voter] = votersOf(next);
  if (voter === undefined) return invalidChange('a recovery must leave one voter');
  const expected = attempt(() => recoveredConfig(previous, voter));
  if (expected instanceof LedgerError) return expected;
  if (sameConfig(expected, next)) return null;
  return invalidChange('a recovery must change only the voters');
}

/** Completes a membership change by clearing `outgoing` and dropping the nodes that have left. */
function leaveJointConfig(config: ChannelConfig): ChannelConfig {
  const nodes = config.nodes.filter((node) => node.votes || shouldKeepNode(config, node));
  return { ...config, nodes, outgoing: [] };
}

/** Departing nodes keep their votes until their replacements are ready. */
function nextVoters(config: ChannelConfig, isReady: (node: Node) => boolean): Node[] {
  const wanted = voterNamesOf(config);
  const ready = wanted
    .flatMap((name) => nodeOf(config, name) ?? [])
    .filter((node) => node.votes || isReady(node));
  const leaving = votersOf(config).filter((node) => !ready.some(({ name }) => name === node.name));
  // When departing nodes must keep their votes for now, prefer those that no newer node of the same
  // name is replacing. A node that is being replaced has lost its data directory.
  const isReplaced = (node: Node): boolean => nodeOf(config, node.name) !== node;
  const ordered = [...leaving.filter((node) => !isReplaced(node)), ...leaving.filter(isReplaced)];
  return [...ready, ...ordered.slice(0, wanted.length - ready.length)];
}

const voterNamesOf = ({ members }: ChannelSettings): OrdererName[] =>
  members.filter(({ role }) => role === 'voter').map(({ name }) => name);

function requireValidSuccessor(previous: ChannelConfig, next: ChannelConfig): ChannelConfig {
  encodeConfig(next);
  orThrow(checkSuccession(previous, next));
  return next;
}

/** Returns null if `next` may follow `previous`. Each must already be valid on its own. */
export function checkSuccession(previous: ChannelConfig, next: ChannelConfig): LedgerError | null {
  if (next.channel !== previous.channel || next.createdMs !== previous.createdMs) {
    return invalidChange('channel and createdMs cannot be changed');
  }
  if (sameConfig(next, previous)) return invalidChange('the configuration is unchanged');
  if (previous.outgoing.length > 0) {
    const finishes = sameConfig(next, leaveJointConfig(previous));
    return finishes ? null : invalidChange('the membership change in progress must complete first');
  }
  if (!sameSettings(previous, next)) {
    if (previous.removed === true && !hasFewerMembers(previous, next)) {
      return invalidChange(
        'the channel was removed, so the only permitted change is to remove members',
      );
    }
    const { nodes, nextNodeId, outgoing } = previous;
    const isSettingsAlone = sameConfig({ ...next, nodes, nextNodeId, outgoing }, next);
    return isSettingsAlone ? null : invalidChange('a change of settings must not change the nodes');
  }
  return checkIds(previous, next) ?? checkVotes(previous, next);
}

function hasFewerMembers(previous: ChannelSettings, next: ChannelSettings): boolean {
  const names = next.members.map(({ name }) => name);
  const kept = previous.members.filter(({ name }) => names.includes(name));
  return sameSettings({ ...previous, members: kept }, next);
}

/** Checks that new ids are consecutive from `previous.nextNodeId`, and that no id is reassigned. */
function checkIds(previous: ChannelConfig, next: ChannelConfig): LedgerError | null {
  const added = next.nodes.filter(({ id }) => id >= previous.nextNodeId);
  if (next.nextNodeId !== previous.nextNodeId + added.length) {
    return invalidChange('node ids must be assigned consecutively');
  }
  for (const node of next.nodes) {
    const known = previous.nodes.find(({ id }) => id === node.id);
    if (known !== undefined) {
      if (known.name === node.name && known.directory === node.directory) continue;
      const owner = `${known.name} and its data directory`;
      return invalidChange(`node ${node.id} must remain assigned to ${owner}`);
    }
    if (!added.includes(node)) {
      return invalidChange(`node id ${node.id} was used before; ids are never reused`);
    }
    if (node.votes || !shouldKeepNode(next, node)) {
      const rule = 'it must belong to a member and start without a vote';
      return invalidChange(`node ${node.id} is new, so ${rule}`);
    }
  }
  const dropped = previous.nodes.filter(({ id }) => !next.nodes.some((node) => node.id === id));
  if (dropped.every((node) => !node.votes && !shouldKeepNode(next, node))) return null;
  return invalidChange('a node can be dropped only if it has neither a vote nor a member');
}

/**
 * Checks a change to the set of voters. If the set is unchanged, `outgoing` must be empty. If it
 * changes, `outgoing` must list the previous voters, no node may be added or removed, and enough
 * voters must remain.
 */
function checkVotes(previous: ChannelConfig, next: ChannelConfig): LedgerError | null {
  const [before, after] = [idsOf(votersOf(previous)), idsOf(votersOf(next))];
  if (next.outgoing.length === 0) {
    if (sameIds(before, after)) return null;
    return invalidChange('a change of voters must list the previous voters in `outgoing`');
  }
  if (!sameIds(before, next.outgoing))
    return invalidChange('`outgoing` must list exactly the previous voters');
  if (!sameIds(idsOf(previous.nodes), idsOf(next.nodes))) {
    return invalidChange('nodes cannot be added or removed during a change of voters');
  }
  const fewest = Math.min(before.length, voterNamesOf(next).length);
  return after.length >= fewest ? null : invalidChange(`at least ${fewest} nodes must be voters`);
}

const sameIds = (left: readonly number[], right: readonly number[]): boolean =>
  left.length === right.length && left.every((id, at) => id === right[at]);
