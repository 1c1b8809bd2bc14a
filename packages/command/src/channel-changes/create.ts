/**
 * `cairn channel create`. Completes an interrupted creation, but never changes an existing channel.
 */
import { existsSync, statSync } from 'node:fs';
import {
  type ChannelWish,
  channelStatus,
  type FoundingReport,
  placeChannel,
  siteRisk,
  surveyChannel,
} from '@cairn/client';
import {
  askOrderers,
  assessChannel,
  type ChannelFile,
  type Connection,
  createChannel,
  describeCreation,
  describeKey,
  forEachConcurrently,
  governanceWarnings,
  knownOrganizations,
  type Organization,
  ordererNames,
  proposeChannel,
  readChannelFile,
  readChannelFiles,
  readClusterFile,
  readGenesisConfig,
  resolveDefinition,
  setChannelListed,
} from '@cairn/cluster';
import {
  type ChannelConfig,
  decodeGenesis,
  defaultBatch,
  defaultRaft,
  fromBase64,
  type Member,
  orThrow,
  toHex,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { writeFile } from '@cairn/platform/files';
import { usageError } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import { type Result, type Session, show } from '../command.ts';
import { type ConnectedSession, type ConnectionInput, withAdministration } from '../connection.ts';
import { factTable, tick } from '../present.ts';
import { progressBar } from '../progress.ts';
import { warningLine } from '../terminal.ts';
import { differencesOf } from './differences.ts';

export interface CreateInput extends ConnectionInput {
  readonly file: string;
  readonly members?: readonly string[] | undefined;
  readonly replicas?: number | undefined;
  readonly out?: string | undefined;
  readonly json: boolean;
}

interface ChannelPlan extends ChannelWish {
  /**
   * True if the channel definition lists no members. Any members of an existing channel then match
   * the definition.
   */
  readonly acceptsAnyMembers: boolean;
}

/** Reads one channel definition, or a directory of them. */
export function readDefinitions(path: string): readonly ChannelFile[] {
  const isDirectory = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  return isDirectory ? readChannelFiles(path) : [readChannelFile(path)];
}

async function planChannels(session: ConnectedSession<CreateInput>): Promise<ChannelPlan[]> {
  const { clusterDir } = session;
  const { file: path, replicas, members } = session.input;
  const files = readDefinitions(path);
  if (replicas !== undefined) {
    if (members !== undefined) throw usageError('--members cannot be combined with --replicas.');
    const placed = await assignMembers(files, replicas, session);
    const wishes = placed.map((file) => resolveDefinition(clusterDir, file, []));
    return wishes.map((wish) => ({ ...wish, acceptsAnyMembers: true }));
  }
  const own = readClusterFile(clusterDir)?.orderers.map(({ name }) => name) ?? [];
  const shared = knownOrganizations(clusterDir).flatMap(({ orderers }) => Object.keys(orderers));
  const all = [...new Set([...own, ...shared])];
  return files.map((file) => {
    const wish = resolveDefinition(clusterDir, file, members ?? all);
    const acceptsAnyMembers = file.members === 'all' && members === undefined;
    if (wish.members.length > 0) return { ...wish, acceptsAnyMembers };
    const how = 'list them in its definition or with --members, or set a count with --replicas';
    throw usageError(`Cannot determine the members of ${file.channel}: ${how}.`);
  });
}

/**
 * Assigns members to channels whose definitions list none, spreading them over sites and
 * orderers. An existing channel keeps its members, so the command is idempotent.
 */
async function assignMembers(
  files: readonly ChannelFile[],
  replicas: number,
  session: ConnectedSession,
): Promise<ChannelFile[]> {
  const orderers = await ordererNames(session);
  const open = files.filter(({ members }) => members === 'all');
  const first = open.length === 0 ? [] : await askOrderers(orderers, open[0]!.channel, session);
  const held = new Map(first.map(({ orderer, channels }) => [orderer, channels]));
  const sites = new Map(first.map(({ orderer, site }) => [orderer, site]));
  const names = [...held.keys()];
  /** Returns null if the channel does not exist. */
  const presentMembers = async (channel: string) => {
    const kept = session.clusterDir.genesis(channel);
    if (existsSync(kept)) return readGenesisConfig(kept).members;
    const answers = await askOrderers(names, channel, session);
    const found = answers.find(({ genesis }) => genesis !== null);
    if (found === undefined) return null;
    return orThrow(decodeGenesis(nodeCrypto, fromBase64(found.genesis!))).config.members;
  };
  const present = await Promise.all(open.map(({ channel }) => presentMembers(channel)));
  return files.map((file) => {
    if (file.members !== 'all') return file;
    const members = present[open.indexOf(file)];
    if (members != null) {
      return { ...file, members: members.map(({ name, role, key }) => ({ name, role, key })) };
    }
    if (names.length >= replicas) {
      const voters = placeChannel(held, replicas, sites);
      const risk = siteRisk(file.channel, voters, sites);
      if (risk !== null) session.terminal.note(warningLine(risk));
      return { ...file, members: voters };
    }
    const who = names.length === 0 ? 'No orderer responded' : `Only ${names.join(', ')} responded`;
    const message = `${who}, but --replicas requires ${replicas}. Start more orderers or lower --replicas.`;
    throw cairnError('NO_ANSWER', { message });
  });
}

/** Rejects a name that another channel uses, because the two would share NATS subjects. */
async function rejectNameConflict(
  { channel, members }: ChannelPlan,
  connection: Connection,
): Promise<void> {
  const status = channelStatus(await surveyChannel(connection, channel, []));
  const voters = status.members.filter(({ role }) => role === 'voter').map(({ name }) => name);
  if (voters.length === 0 || members.some(({ name }) => voters.includes(name))) return;
  const wanted = members.map(({ name }) => name).join(', ');
  const message = `A different channel named ${channel} already exists: its voters are ${voters.join(', ')}, which include none of ${wanted}. Choose another name.`;
  throw cairnError('CHANNEL_EXISTS', { channel, message });
}

function differencesFrom(config: ChannelConfig, wish: ChannelPlan): string[] {
  const keyOf = (name: string) => config.members.find((member) => member.name === name)?.key;
  const members = wish.members.map((each) => ({
    ...each,
    key: each.key ?? keyOf(each.name) ?? '',
  }));
  return differencesOf(config, {
    ...config,
    batch: { ...defaultBatch, ...wish.batch },
    raft: { ...defaultRaft, ...wish.raft },
    policies: { ...config.policies, ...wish.policies },
    members: wish.acceptsAnyMembers ? config.members : (members as Member[]),
  });
}

function resultOf(report: FoundingReport): Result {
  const { genesis, outcome, silent } = report;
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
    json: { channel, channelId, outcome, members: members.map(({ name }) => name), silent },
    text: `${tick} ${describeCreation(report)} (${channelId})`,
    notes,
  };
}

/** How many channels to create concurrently. This lets orderers batch their initial writes. */
const CONCURRENCY = 16;

async function warnAboutState(
  report: FoundingReport,
  wish: ChannelPlan,
  session: ConnectedSession,
): Promise<void> {
  const { client, terminal } = session;
  const { channel } = wish;
  const { isAble, losses } = await assessChannel(report, session);
  if (losses.length > 0 && !isAble) {
    throw cairnError('DATA_LOST', { channel, message: losses.join(' ') });
  }
  for (const loss of losses) terminal.note(loss);
  if (report.outcome === 'founded') return;
  const { config } = await client.channel(channel).configuration();
  const lines = differencesFrom(config, wish);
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
  await rejectNameConflict(wishes[0]!, connection);
  const { block, config } = await proposeChannel(wishes[0]!, connection);
  const [organizations, channelId] = [knownOrganizations(connection.clusterDir), toHex(block.hash)];
  writeFile(out, block.bytes);
  const warnings = governanceWarnings(organizations, config);
  const json = { channel: config.channel, channelId, file: out, config, warnings };
  const done = `${tick} Wrote ${out}. To create the channel, every member's owner, including you, runs "cairn channel join -f ${out}".`;
  return { json, text: [describeProposal(organizations, channelId, config), done] };
}

/** Another organization's orderer would refuse, after this one's orderers were already prepared. */
function requireOwnMembers(wishes: readonly ChannelPlan[], { clusterDir }: Connection): void {
  const [own] = knownOrganizations(clusterDir);
  for (const { channel, members } of wishes) {
    const foreign = own && members.find(({ name }) => !Object.hasOwn(own.orderers, name));
    if (foreign === undefined) continue;
    throw usageError(
      `${foreign.name} is not one of your orderers, so its owner must consent to ${channel}. Add --out ${channel}.genesis, and send that file to every organization.`,
    );
  }
}

export const createChannels = (input: CreateInput, session: Session): Promise<Result> =>
  withAdministration(input, session, async (connection) => {
    const { terminal } = session;
    const wishes = await planChannels(connection);
    if (input.out !== undefined) return await propose(wishes, input.out, connection);
    requireOwnMembers(wishes, connection);
    const bar = wishes.length > 1 ? progressBar(terminal, 'channels', wishes.length) : null;
    const reports = new Map<ChannelPlan, FoundingReport>();
    let hasFailed = false;
    const create = async (wish: ChannelPlan): Promise<void> => {
      // After a failure, do not start creating any more channels.
      if (hasFailed) return;
      try {
        await rejectNameConflict(wish, connection);
        reports.set(wish, await createChannel(wish, connection));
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
      show(terminal, resultOf(report), input.json);
      await setChannelListed(connection.clusterDir, wish.channel, true);
      await warnAboutState(report, wish, connection);
    }
    if (failure !== undefined) throw failure;
    return {};
  });
