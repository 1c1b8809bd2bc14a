/** `cairn channel create`: an existing channel is finished, but not changed. */
import { existsSync, statSync } from 'node:fs';
import {
  askOrderer,
  type ChannelWish,
  channelStatus,
  discoverOrderers,
  type FoundingReport,
  placeChannel,
  surveyChannel,
} from '@cairn/client';
import {
  assessChannel,
  type ChannelFile,
  type Connection,
  createChannel,
  describeCreation,
  forEachConcurrently,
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
import { usageError } from '@cairn/toolkit';
import { cairnError, type JoinReply } from '@cairn/transport';
import { differencesOf } from '../../channel-changes/differences.ts';
import { type Result, type Session, show } from '../../command.ts';
import { type ConnectionInput, withAdministration } from '../../connection.ts';
import { tick } from '../../present.ts';
import { progressBar } from '../../progress.ts';

import { paint } from '../../terminal.ts';

export interface CreateInput extends ConnectionInput {
  readonly file: string;
  readonly members?: readonly string[] | undefined;
  readonly replicas?: number | undefined;
  readonly json: boolean;
}

interface Wish extends ChannelWish {
  /** The definition leaves the members open: those in force are no difference. */
  readonly isForAny: boolean;
}

async function wishesOf(
  { file: path, replicas, members }: CreateInput,
  connection: Connection,
): Promise<Wish[]> {
  const { clusterDir } = connection;
  const isDirectory = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  const files = isDirectory ? readChannelFiles(path) : [readChannelFile(path)];
  const own = readClusterFile(clusterDir)?.orderers.map(({ name }) => name) ?? [];
  if (replicas !== undefined) {
    if (members !== undefined) throw usageError('--members names them all: leave --replicas out.');
    const orderers = new Set([...own, ...(await discoverOrderers(connection))]);
    const places = await placed(files, [...orderers], replicas, connection);
    return places.map((file) => ({ ...resolveDefinition(clusterDir, file, []), isForAny: true }));
  }
  return files.map((file) => {
    const wish = resolveDefinition(clusterDir, file, members ?? own);
    const isForAny = file.members === 'all' && members === undefined;
    if (wish.members.length > 0) return { ...wish, isForAny };
    const how = 'name them in its definition or with --members, or say how many with --replicas';
    throw usageError(`The members of ${file.channel} are not known here: ${how}.`);
  });
}

/**
 * Members for channels whose definition names none: the orderers that hold the fewest. A channel
 * that exists keeps its members, so repeating a command creates nothing twice.
 */
async function placed(
  files: readonly ChannelFile[],
  orderers: readonly string[],
  replicas: number,
  connection: Connection,
): Promise<ChannelFile[]> {
  const answersFor = async (channel: string, names: readonly string[]): Promise<JoinReply[]> => {
    const answers = names.map((name) => askOrderer(name, channel, connection));
    return (await Promise.all(answers)).filter((answer) => answer !== null);
  };
  const open = files.filter(({ members }) => members === 'all');
  const first = open.length === 0 ? [] : await answersFor(open[0]!.channel, orderers);
  const held = new Map(first.map(({ orderer, channels }) => [orderer, channels]));
  const names = [...held.keys()];
  /** Null for a channel that does not exist. */
  const presentMembers = async (channel: string) => {
    const kept = connection.clusterDir.genesis(channel);
    if (existsSync(kept)) return readGenesisConfig(kept).members;
    const found = (await answersFor(channel, names)).find(({ genesis }) => genesis !== null);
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
    if (names.length >= replicas) return { ...file, members: placeChannel(held, replicas) };
    const who = names.length === 0 ? 'No orderer answers' : `Only ${names.join(', ')} answer`;
    const message = `${who}, and --replicas asks for ${replicas}: start more orderers, or ask for fewer.`;
    throw cairnError('NO_ANSWER', { message });
  });
}

/** Two channels of one name would share their subjects. */
async function refuseOther({ channel, members }: Wish, connection: Connection): Promise<void> {
  const status = channelStatus(await surveyChannel(connection, channel, []));
  const voters = status.members.filter(({ role }) => role === 'voter').map(({ name }) => name);
  if (voters.length === 0 || members.some(({ name }) => voters.includes(name))) return;
  const wanted = members.map(({ name }) => name).join(', ');
  throw cairnError('CHANNEL_EXISTS', {
    channel,
    message: `Another channel is named ${channel}: its voters are ${voters.join(', ')}, and not one of ${wanted}. Choose another name.`,
  });
}

function differencesFrom(config: ChannelConfig, wish: Wish): string[] {
  const keyOf = (name: string) => config.members.find((member) => member.name === name)?.key;
  const members = wish.members.map(({ name, role, key }) => ({
    name,
    role,
    key: key ?? keyOf(name) ?? '',
  }));
  return differencesOf(config, {
    ...config,
    batch: { ...defaultBatch, ...wish.batch },
    raft: { ...defaultRaft, ...wish.raft },
    policies: { ...config.policies, ...wish.policies },
    members: wish.isForAny ? config.members : (members as Member[]),
  });
}

function resultOf(report: FoundingReport): Result {
  const { genesis, outcome, silent } = report;
  const { channel, members } = genesis.config;
  const channelId = toHex(genesis.block.hash);
  // A channel that exists has other members by now, and `cairn status` says which of them are down.
  const notes = (outcome === 'existed' ? [] : silent).map(
    (name) =>
      `${name} does not answer; if it is prepared, it begins when it receives a message from another member.`,
  );
  if (outcome !== 'existed' && members.filter(({ role }) => role === 'voter').length === 1) {
    notes.push(
      'This key can prove anything to a reader who has only block 0. Give auditors a state once there are three voters.',
    );
  }
  return {
    json: { channel, channelId, outcome, members: members.map(({ name }) => name), silent },
    text: `${tick} ${describeCreation(report)} (${channelId})`,
    notes,
  };
}

/** Channels created at once: enough for orderers to write the first steps of several together. */
const AT_ONCE = 16;

async function noteState(
  report: FoundingReport,
  wish: Wish,
  connection: Connection,
  { terminal }: Session,
): Promise<void> {
  const { channel } = wish;
  const { isAble, losses } = await assessChannel(report, connection);
  if (losses.length > 0 && !isAble) {
    throw cairnError('DATA_LOST', { channel, message: losses.join(' ') });
  }
  for (const loss of losses) terminal.note(loss);
  if (report.outcome === 'founded') return;
  const { config } = await connection.client.channel(channel).configuration();
  const lines = differencesFrom(config, wish);
  if (lines.length === 0) return;
  terminal.note(paint('yellow', `! ${channel} runs with other settings than its definition:`));
  for (const line of lines) terminal.note(`  ${line}`);
  terminal.note(
    `  A definition is used only once. "cairn channel config edit -c ${channel}" changes the settings, "cairn member" the members.`,
  );
}

export const createChannels = (input: CreateInput, session: Session): Promise<Result> =>
  withAdministration(input, session, async (connection) => {
    const { terminal } = session;
    const wishes = await wishesOf(input, connection);
    const bar = wishes.length > 1 ? progressBar(terminal, 'channels', wishes.length) : null;
    const reports = new Map<Wish, FoundingReport>();
    let hasFailed = false;
    const create = async (wish: Wish): Promise<void> => {
      // After a failure, no further channel is begun.
      if (hasFailed) return;
      try {
        await refuseOther(wish, connection);
        reports.set(wish, await createChannel(wish, connection));
        bar?.update(reports.size);
      } catch (error) {
        hasFailed = true;
        throw error;
      }
    };
    const [failure] = await forEachConcurrently(wishes, create, AT_ONCE).finally(() => bar?.stop());
    for (const wish of wishes) {
      const report = reports.get(wish);
      if (report === undefined) continue;
      show(terminal, resultOf(report), input.json);
      await setChannelListed(connection.clusterDir, wish.channel, true);
      await noteState(report, wish, connection, session);
    }
    if (failure !== undefined) throw failure;
    return {};
  });
