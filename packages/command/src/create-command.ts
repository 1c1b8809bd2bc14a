/** `cairn channel create`. Completes an interrupted creation, but never changes a channel. */
import type { FoundingReport } from '@cairn/client';
import {
  assessChannel,
  type ChannelPlan,
  type Connection,
  type CreationRequest,
  createChannel,
  createUnlessRemoved,
  describeCreation,
  describeKey,
  differencesFrom,
  ELECTION_WAIT_MS,
  forEachConcurrently,
  governanceWarnings,
  knownOrganizations,
  type Organization,
  planChannels,
  proposeChannel,
  readChannelState,
  rejectNameConflict,
  requireOwnMembers,
  type SkippedChannel,
  setChannelListed,
  unconfirmedError,
} from '@cairn/cluster';
import { type ChannelConfig, toHex } from '@cairn/ledger';
import { writeFile } from '@cairn/platform/files';
import { usageError } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import { observerOf, type Result, type Session, show } from './command.ts';
import { type ConnectedSession, type ConnectionInput, withAdministration } from './connection.ts';
import { factTable, tick } from './present.ts';
import { progressBar } from './progress.ts';
import { warningLine } from './terminal.ts';

export interface CreateInput extends ConnectionInput, CreationRequest {
  readonly out?: string | undefined;
  readonly skipRemoved?: boolean | undefined;
  readonly json: boolean;
}

function unaskedNotes(channel: string, unasked: readonly string[]): string[] {
  const warning = `${unasked.join(', ')} did not respond, and may already have a channel named ${channel}. Check "cairn status" once all orderers are back, before applications use this name.`;
  return unasked.length === 0 ? [] : [warningLine(warning)];
}

type CreationReport = FoundingReport & { readonly unasked: readonly string[] };

function resultOf(report: CreationReport): Result {
  const { genesis, outcome, silent, unasked } = report;
  const { channel, members } = genesis.config;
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
  return {
    json: {
      channel,
      channelId,
      outcome,
      members: members.map(({ name }) => name),
      silent,
      unasked,
    },
    text: `${tick} ${describeCreation(report)} (${channelId})`,
    notes: [...notes, ...(outcome === 'founded' ? unaskedNotes(channel, unasked) : [])],
  };
}

/** How many channels to create concurrently. This lets orderers batch their initial writes. */
const CONCURRENCY = 16;

async function warnAboutState(
  report: FoundingReport,
  wish: ChannelPlan,
  session: ConnectedSession,
): Promise<void> {
  const { terminal } = session;
  const { channel } = wish;
  const { isAble, losses } = await assessChannel(report, session);
  if (losses.length > 0 && !isAble) {
    throw cairnError('DATA_LOST', { channel, message: losses.join(' ') });
  }
  for (const loss of losses) terminal.note(loss);
  if (report.outcome === 'founded') return;
  const options = { channelId: toHex(report.genesis.block.hash), waitMs: ELECTION_WAIT_MS };
  const state = await readChannelState(channel, session, options);
  if (state.kind !== 'confirmed') {
    const why = unconfirmedError(state).message;
    return terminal.note(warningLine(`${channel} was not compared with its definition. ${why}`));
  }
  const lines = differencesFrom(state, wish);
  if (lines.length === 0) return;
  terminal.note(warningLine(`The settings of ${channel} differ from its definition:`));
  for (const line of lines) terminal.note(`  ${line}`);
  terminal.note(
    `  A definition applies only at creation. Use "cairn channel config edit -c ${channel}" to change settings and "cairn member" to change members.`,
  );
}

/** Shows everything that an organization agrees to by joining, and the owner of each key. */
export function describeProposal(
  organizations: readonly Organization[],
  channelId: string,
  config: ChannelConfig,
): string {
  const { channel, members, batch, raft, policies } = config;
  const { admins, writers } = policies;
  const keyRows = (label: string, keys: readonly string[] = []) =>
    keys.map((key) => [label, describeKey(organizations, key)]);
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
    ...(writers?.keys ?? []).map((key) => ['writer', key]),
    ['batch', numbers(batch)],
    ['raft', numbers(raft)],
  ];
  const warnings = governanceWarnings(organizations, config).map(warningLine);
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
  const [organizations, channelId] = [knownOrganizations(connection.clusterDir), toHex(block.hash)];
  writeFile(out, block.bytes);
  const warnings = governanceWarnings(organizations, config);
  const json = { channel: config.channel, channelId, file: out, config, warnings, unasked };
  const done = `${tick} Wrote ${out}. To create the channel, every member's owner, including you, runs "cairn channel join -f ${out}".`;
  return {
    json,
    text: [describeProposal(organizations, channelId, config), done],
    notes: unaskedNotes(config.channel, unasked),
  };
}

export const createChannels = (input: CreateInput, session: Session): Promise<Result> =>
  withAdministration(input, session, async (connection) => {
    const { terminal } = session;
    if (input.skipRemoved && input.out !== undefined) {
      throw usageError('--skip-removed cannot be combined with --out.');
    }
    const createOne = input.skipRemoved ? createUnlessRemoved : createChannel;
    const wishes = await planChannels(input, connection, observerOf(session));
    if (input.out !== undefined) return await propose(wishes, input.out, connection);
    requireOwnMembers(wishes, connection);
    const bar = wishes.length > 1 ? progressBar(terminal, 'channels', wishes.length) : null;
    const reports = new Map<ChannelPlan, CreationReport | SkippedChannel>();
    let hasFailed = false;
    const create = async (wish: ChannelPlan): Promise<void> => {
      // After a failure, do not start creating any more channels.
      if (hasFailed) return;
      try {
        const unasked = await rejectNameConflict(wish, connection);
        const report = await createOne(wish, connection);
        reports.set(wish, report.outcome === 'skipped' ? report : { ...report, unasked });
        bar?.update(reports.size);
      } catch (error) {
        hasFailed = true;
        throw error;
      }
    };
    const [failure] = await forEachConcurrently(wishes, create, CONCURRENCY);
    bar?.stop();
    for (const wish of wishes) {
      const report = reports.get(wish);
      if (report === undefined) continue;
      if (report.outcome === 'skipped') {
        const text = `Skipped ${wish.channel}. ${report.reason}`;
        show(terminal, { json: { channel: wish.channel, ...report }, text }, input.json);
        continue;
      }
      show(terminal, resultOf(report), input.json);
      await setChannelListed(connection.clusterDir, wish.channel, true);
      await warnAboutState(report, wish, connection);
    }
    if (failure !== undefined) throw failure;
    return {};
  });
