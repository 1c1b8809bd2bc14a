/**
 * Validates changes between version 1 configurations (`first-config.ts`), which old chains contain.
 *
 * In version 1, a membership change took two blocks. The first had the new members and listed the
 * previous voters in `outgoing`. The second cleared `outgoing`.
 */
import { type ChannelConfig, type Node, sameSettings } from '../config/config.ts';
import { shouldKeepNode, votersOf } from '../config/membership.ts';
import { errorsOf, type LedgerError } from '../errors.ts';

const invalidChange = errorsOf('CONFIG_CHANGE');

/**
 * Adds nodes for the outgoing voters of a version 1 configuration that are no longer members. As in
 * the current format, these nodes keep their ids and keys until the membership change completes.
 */
export function withOutgoingNodes(before: ChannelConfig, config: ChannelConfig): ChannelConfig {
  const missing = config.outgoing.filter((id) => !config.nodes.some((node) => node.id === id));
  const leaving = before.nodes.filter(({ id }) => missing.includes(id));
  if (leaving.length === 0) return config;
  const added = leaving.map((node) => leavingNode(config, node));
  return { ...config, nodes: [...config.nodes, ...added].sort((one, other) => one.id - other.id) };
}

/**
 * Converts an outgoing voter to a non-voting node. If its orderer has already rejoined, the new
 * node has the same data directory number, so the outgoing node is given a different one.
 */
function leavingNode({ nodes }: ChannelConfig, node: Node): Node {
  const isTaken = nodes.some(({ directory }) => directory === node.directory);
  return { ...node, votes: false, directory: isTaken ? node.directory + node.id : node.directory };
}

export function checkFirstSuccession(
  previous: ChannelConfig,
  next: ChannelConfig,
): LedgerError | null {
  if (next.channel !== previous.channel || next.createdMs !== previous.createdMs) {
    return invalidChange('channel and createdMs cannot be changed');
  }
  if (next.nextNodeId < previous.nextNodeId) return invalidChange('nextMemberId cannot decrease');
  for (const node of next.nodes) {
    const known = previous.nodes.find(({ id }) => id === node.id);
    if (known === undefined && node.id < previous.nextNodeId) {
      return invalidChange(`member id ${node.id} was used before; ids are never reused`);
    }
    if (known !== undefined && known.name !== node.name) {
      return invalidChange(`member ${node.id} is named ${known.name}; a new name needs a new id`);
    }
  }
  if (next.outgoing.length > 0) {
    const voters = votersOf(previous).map(({ id }) => id);
    const isBegun = previous.outgoing.length === 0 && voters.join() === next.outgoing.join();
    return isBegun ? null : invalidChange('`outgoing` must list exactly the previous voters');
  }
  if (previous.outgoing.length > 0 && !sameSettings(previous, next)) {
    return invalidChange(
      'during a membership change, the only permitted change is to clear `outgoing`',
    );
  }
  if (membersText(previous) === membersText(next)) return null;
  return invalidChange('a membership change must list the previous voters in `outgoing`');
}

function membersText(config: ChannelConfig): string {
  const nodes = config.nodes.filter((node) => shouldKeepNode(config, node));
  return JSON.stringify([config.nextNodeId, nodes.map(({ id, key, votes }) => [id, key, votes])]);
}
