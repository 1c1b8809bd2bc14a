/** `cairn channel create`. Completes an interrupted creation, but never changes a channel. */
import {
  type ChannelPlan,
  type Connection,
  type CreationReport,
  type CreationRequest,
  createPlannedChannels,
  describeCreation,
  governanceWarnings,
  planChannels,
  proposeChannel,
  rejectNameConflict,
  requireLeaders,
  reviewCreation,
  type SkippedChannel,
} from '@cairn/cluster';
import { type ChannelConfig, toHex } from '@cairn/ledger';
import { writeFile } from '@cairn/platform/files';
import { usageError } from '@cairn/toolkit';
import { printResult, type Result, type Session } from '../../../framework/command.ts';
import { type ConnectionInput, withAdministration } from '../../../framework/connection.ts';
import { factTable, tick } from '../../../terminal/present.ts';
import { progressBar } from '../../../terminal/progress.ts';
import { warningLine } from '../../../terminal/terminal.ts';
import { KeyOwners } from './key-owners.ts';

export interface CreateInput extends ConnectionInput, CreationRequest {
  readonly out?: string | undefined;
  readonly skipRemoved?: boolean | undefined;
  readonly json: boolean;
}

function unreachedWarnings(channel: string, unasked: readonly string[]): string[] {
  const warning = `${unasked.join(', ')} did not respond, and may already have a channel named ${channel}. Check "cairn status" once all orderers are back, before applications use this name.`;
  return unasked.length === 0 ? [] : [warningLine(warning)];
}

const accessWarnings = (owners: KeyOwners, config: ChannelConfig): string[] => [
  ...owners.writerWarnings(null, config),
  ...owners.readerWarnings(config),
];

const proposalWarnings = (owners: KeyOwners, config: ChannelConfig): string[] => [
  ...governanceWarnings(owners.organizations, config),
  ...accessWarnings(owners, config),
];

function resultOf(report: CreationReport, owners: KeyOwners): Result {
  const { genesis, outcome, silent, unasked } = report;
  const { channel, members, policies } = genesis.config;
  const channelId = toHex(genesis.block.hash);
  // Do not list unresponsive members for a channel that already existed, because its members may
  // have changed since its creation. `cairn status` reports members that are down.
  const notes = (outcome === 'existed' ? [] : silent).map(
    (name) =>
      `${name} did not respond. If it was prepared for the channel, it will start when another member contacts it.`,
  );
  if (outcome !== 'existed' && members.filter(({ role }) => role === 'voter').length === 1) {
    notes.push(
      'With a single voter, that one key can forge proofs for anyone who trusts only the genesis block. Once the channel has three voters, give auditors a trusted state.',
    );
  }
  if (outcome !== 'existed' && policies.admins === undefined) {
    const warning = `${channel} has no administrators, because neither its definition nor the cluster directory has their keys. The administrator's NATS login alone can therefore change, remove or recover it. To require signatures, run "cairn admin add KEY -c ${channel}" from the directory that has the administrators' keys.`;
    notes.push(warningLine(warning));
  }
  const warnings = outcome === 'existed' ? [] : accessWarnings(owners, genesis.config);
  notes.push(...warnings.map(warningLine));
  return {
    json: {
      channel,
      channelId,
      outcome,
      members: members.map(({ name }) => name),
      silent,
      unasked,
      ...(warnings.length > 0 && { warnings }),
    },
    text: `${tick} ${describeCreation(report)} (${channelId})`,
    notes: [...notes, ...(outcome === 'founded' ? unreachedWarnings(channel, unasked) : [])],
  };
}

/** For a channel that already existed, `reviewCreation` has waited for a leader. */
function firstElectionOf(report: CreationReport | SkippedChannel) {
  if (report.outcome === 'skipped' || report.outcome === 'existed') return [];
  const { config, block } = report.genesis;
  return [{ channel: config.channel, channelId: toHex(block.hash), isFirst: true }];
}

/** Shows everything that an organization agrees to by joining, and the owner of each key. */
export function describeProposal(
  owners: KeyOwners,
  channelId: string,
  config: ChannelConfig,
): string {
  const { channel, members, batch, raft, policies } = config;
  const { admins, writers } = policies;
  const keyRows = (label: string, keys: readonly string[] = []) =>
    keys.map((key) => [label, owners.describe(key)]);
  const numbers = (section: object) =>
    Object.entries(section)
      .map((pair) => pair.join('='))
      .join(' ');
  const rows = [
    ['channel', `${channel}${config.frozen ? ' (frozen)' : ''}`],
    ['channel id', channelId],
    ...members.flatMap(({ name, role, key }) => keyRows(`${role} ${name}`, [key])),
    ...keyRows('administrator', admins?.keys),
    ...(admins ? [['signatures', `${admins.required} of ${admins.keys.length} for a change`]] : []),
    ...keyRows('writer', writers?.keys),
    ['batch', numbers(batch)],
    ['raft', numbers(raft)],
  ];
  const warnings = proposalWarnings(owners, config).map(warningLine);
  return [factTable(rows), ...warnings].join('\n');
}

/** Writes the genesis block to a file for `cairn channel join`, and changes no orderer. */
async function propose(
  wishes: readonly ChannelPlan[],
  out: string,
  connection: Connection,
): Promise<Result> {
  if (wishes.length > 1) throw usageError('--out requires the definition of a single channel.');
  const unasked = await rejectNameConflict(wishes[0]!, connection);
  const { block, config } = await proposeChannel(wishes[0]!, connection);
  const [owners, channelId] = [new KeyOwners(connection.clusterDir), toHex(block.hash)];
  writeFile(out, block.bytes);
  const warnings = proposalWarnings(owners, config);
  const json = { channel: config.channel, channelId, file: out, config, warnings, unasked };
  const done = `${tick} Wrote ${out}. To create the channel, every member's owner, including you, runs "cairn channel join -f ${out}".`;
  return {
    json,
    text: [describeProposal(owners, channelId, config), done],
    notes: unreachedWarnings(config.channel, unasked),
  };
}

export const createChannels = (input: CreateInput, session: Session): Promise<Result> =>
  withAdministration(input, session, async (connection) => {
    const { terminal } = session;
    if (input.skipRemoved && input.out !== undefined) {
      throw usageError('--skip-removed cannot be combined with --out.');
    }
    const wishes = await planChannels(input, connection, connection.observer);
    if (input.out !== undefined) return await propose(wishes, input.out, connection);
    const owners = new KeyOwners(connection.clusterDir);
    const bar = wishes.length > 1 ? progressBar(terminal, 'channels', wishes.length) : null;
    const creating = createPlannedChannels(wishes, input, connection, (count) =>
      bar?.update(count),
    );
    const { reports, failure } = await creating.finally(() => bar?.stop());
    for (const wish of wishes) {
      const report = reports.get(wish);
      if (report === undefined) continue;
      if (report.outcome === 'skipped') {
        const text = `Skipped ${wish.channel}. ${report.reason}`;
        printResult(terminal, { json: { channel: wish.channel, ...report }, text }, input.json);
        continue;
      }
      printResult(terminal, resultOf(report, owners), input.json);
      await reviewCreation(report, wish, connection);
    }
    if (failure !== undefined) throw failure;
    const elections = [...reports.values()].flatMap(firstElectionOf);
    await requireLeaders(elections, connection, session.signal);
    return {};
  });
