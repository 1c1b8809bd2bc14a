/** `cairn channel list` and `cairn channel info`. */

import type { ChannelStatus } from '@cairn/client/administration';
import { type ChannelConfig, formatPolicy, type Node, nodeOf } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { formatCount } from '@cairn/toolkit';
import { CairnError } from '@cairn/transport/errors';
import type { CommandSession, Result, Session } from '../../../framework/command.ts';
import { withConnection } from '../../../framework/connection.ts';
import { withTypedCommands } from '../../../framework/typed-commands.ts';
import { showChannelState } from '../../../show-state.ts';
import { columns, describeNoChannels, factTable } from '../../../terminal/present.ts';
import { paint } from '../../../terminal/terminal.ts';
import { certificateOf } from '../../../verify/channel.ts';
import { statusOf } from '../../monitoring/status.ts';
import { type ChannelInput, channelIn } from './config.ts';
import { KeyOwners } from './key-owners.ts';
import { findCurrentState, keyComparisonAdvice } from './state.ts';

const namesOf = (members: readonly { readonly name: string }[]): string[] =>
  members.map(({ name }) => name);

export const listChannels = (input: ChannelInput, session: Session): Promise<Result> =>
  withConnection(input, session, async (connection) => {
    const { channels, orderers } = await statusOf(connection);
    const summaries = channels.map(({ channel, channelId, leader, height, members }) => {
      return { channel, channelId, leader, height, members: namesOf(members) };
    });
    const text = channels.length === 0 ? describeNoChannels(orderers) : columns(rowsOf(channels));
    return { json: { channels: summaries }, text };
  });

const rowsOf = (channels: readonly ChannelStatus[]): string[][] => [
  ['channel', 'leader', 'height', 'members'].map((word) => paint('dim', word)),
  ...channels.map(({ channel, leader, height, members }) => [
    paint('bold', channel),
    leader ?? paint('red', 'none'),
    String(height),
    namesOf(members).join(', '),
  ]),
];

export async function showChannel(input: ChannelInput, session: CommandSession): Promise<Result> {
  const name = channelIn(input);
  return await withConnection(input, session, async (connection) => {
    const channel = connection.client.channel(name);
    return await showChannelState(name, connection, async ({ channelId, block, config }) => {
      const { height: certified, problem } = await certificateOf(await channel.light());
      const blocks = certified === null ? 'unknown' : formatCount(certified, 'block');
      const certificate =
        problem === null
          ? `${blocks}, by a majority of the voters`
          : paint('yellow', `${blocks}. ${problem}`);
      const owners = KeyOwners.readable(session.clusterDir);
      const isShared = owners.organizations.length > 0;
      const showKey = (key: string) => paint('dim', isShared ? owners.describe(key) : key);
      const members = config.members.map((member) => [
        `  ${member.name}`,
        member.role,
        describeNode(nodeOf(config, member.name)),
        showKey(member.key),
      ]);
      // A node that was removed or has lost its disk votes until its replacement is ready.
      const leaving = config.nodes
        .filter((node) => node.votes || config.outgoing.includes(node.id))
        .filter((node) => !config.members.some(({ name }) => nodeOf(config, name) === node))
        .map(({ name, id, key }) => [
          `  ${name}`,
          'leaving',
          `still votes as node ${id}`,
          showKey(key),
        ]);
      const facts = factTable([
        ['channel id', channelId],
        ['configuration', `block ${block}`],
        ['certified', certificate],
        ...factsOf(config),
        ...(isShared ? policyRows(config, owners) : []),
      ]);
      const view = `${paint('bold', name)}\n${facts}\n\n${columns([...members, ...leaving])}`;
      return {
        json: { channel: name, channelId, block, config, certified, problem },
        text: withTypedCommands(session.terminal, view),
      };
    });
  });
}

const SHOWN_WRITERS_MAX = 10;

function policyRows({ policies }: ChannelConfig, owners: KeyOwners): string[][] {
  const writers = policies.writers?.keys ?? [];
  const more = writers.length - SHOWN_WRITERS_MAX;
  return [
    ...(policies.admins?.keys ?? []).map((key) => ['administrator', owners.describe(key)]),
    ...writers.slice(0, SHOWN_WRITERS_MAX).map((key) => ['writer', owners.describe(key)]),
    ...(more > 0 ? [['', `and ${more} more`]] : []),
  ];
}

function factsOf({ channel, createdMs, batch, raft, policies, ...config }: ChannelConfig) {
  const { admins, writers } = policies;
  const closed = config.removed
    ? 'rejected: the channel was removed; repeat "cairn channel remove"'
    : 'rejected: the channel is frozen';
  const signatures = `${admins?.required} of ${admins?.keys.length} administrators' signatures`;
  return Object.entries({
    created: new Date(createdMs).toISOString(),
    transactions: config.removed || config.frozen ? paint('yellow', closed) : 'accepted',
    block: `up to ${batch.maxTransactions} transactions or ${batch.preferredBytes} bytes, after ${batch.timeoutMs} ms`,
    transaction: `up to ${batch.maxTransactionBytes} bytes`,
    election: `after ${raft.tickMs * raft.electionTicks} ms without a leader`,
    'changed by': admins ? signatures : 'every administrator of the cluster',
    'written by': writers ? `authors: "cairn writer list -c ${channel}"` : 'every client',
  });
}

/** Prints the current voters' keys, verified from the genesis block, for third-party verifiers. */
export async function showPolicy(input: ChannelInput, session: Session): Promise<Result> {
  const channel = channelIn(input);
  return await withConnection(input, session, async (connection) => {
    const votersSince = async (options: { readonly state?: string }) => {
      const light = await connection.client.channel(channel).light(options);
      await light.update();
      return light.trust;
    };
    const trust = await votersSince({}).catch(async (error: unknown) => {
      if (!(error instanceof CairnError && error.code === 'PIN_NEEDED')) throw error;
      // After a recovery, no handovers lead to the voters, so find them as `--state` does.
      const { found } = await findCurrentState(connection, channel);
      if (!found.isProved)
        session.terminal.note(keyComparisonAdvice(found, 'policy', null).join('\n'));
      return await votersSince({ state: found.state });
    });
    const policy = formatPolicy(nodeCrypto, trust);
    return { json: { channel, policy }, text: policy.trimEnd() };
  });
}

function describeNode(node: Node | undefined): string {
  if (node === undefined) return 'has not joined yet';
  return node.votes ? `votes as node ${node.id}` : `node ${node.id}`;
}
