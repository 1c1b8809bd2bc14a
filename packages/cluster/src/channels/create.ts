/** Plans the creation of channels: chooses their members, and checks that their names are free. */
import { existsSync, statSync } from 'node:fs';
import { type ChannelWish, channelStatus, surveyChannel } from '@cairn/client/administration';
import { placeChannel, siteRisk } from '@cairn/client/internal';
import {
  decodeGenesis,
  defaultBatch,
  defaultRaft,
  fromBase64,
  type Member,
  orThrow,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { usageError } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { type ChannelFile, readChannelFile, readChannelFiles } from '../directory/channel-file.ts';
import { readGenesisConfig, resolveDefinition } from '../directory/genesis.ts';
import { knownOrganizations } from '../directory/organizations.ts';
import type { Observer } from '../observer.ts';
import { listedOrderers, ordererNames, queryOrderers } from './administration.ts';
import { differencesOf } from './differences.ts';
import type { ConfirmedState } from './state.ts';

export interface CreationRequest {
  /** A channel definition, or a directory of them. */
  readonly file: string;
  readonly members?: readonly string[] | undefined;
  readonly replicas?: number | undefined;
}

export interface ChannelPlan extends ChannelWish {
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

export async function planChannels(
  { file: path, replicas, members }: CreationRequest,
  connection: Connection,
  observer: Observer,
): Promise<ChannelPlan[]> {
  const { clusterDir } = connection;
  const files = readDefinitions(path);
  if (replicas !== undefined) {
    if (members !== undefined) throw usageError('--members cannot be combined with --replicas.');
    const placed = await assignMembers(files, replicas, connection, observer);
    const wishes = placed.map((file) => resolveDefinition(clusterDir, file, []));
    return wishes.map((wish) => ({ ...wish, acceptsAnyMembers: true }));
  }
  const all = listedOrderers(connection);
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
  connection: Connection,
  observer: Observer,
): Promise<ChannelFile[]> {
  const orderers = await ordererNames(connection);
  const open = files.filter(({ members }) => members === 'all');
  const first =
    open.length === 0 ? [] : await queryOrderers(orderers, open[0]!.channel, connection);
  const held = new Map(first.map(({ orderer, channels }) => [orderer, channels]));
  const sites = new Map(first.map(({ orderer, site }) => [orderer, site]));
  const names = [...held.keys()];
  /** Returns null if the channel does not exist. */
  const presentMembers = async (channel: string) => {
    const kept = connection.clusterDir.genesis(channel);
    if (existsSync(kept)) return readGenesisConfig(kept).members;
    const replies = await queryOrderers(names, channel, connection);
    const found = replies.find(({ genesis }) => genesis !== null);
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
      if (risk !== null) observer.onWarning(risk);
      return { ...file, members: voters };
    }
    const who = names.length === 0 ? 'No orderer responded' : `Only ${names.join(', ')} responded`;
    const message = `${who}, but --replicas requires ${replicas}. Start more orderers or lower --replicas.`;
    throw cairnError('NO_ANSWER', { message });
  });
}

/**
 * Rejects a name that another channel uses, because the two would share NATS subjects. Returns the
 * known orderers that could not be queried, any of which may have a channel with this name.
 */
export async function rejectNameConflict(
  { channel, members }: ChannelPlan,
  connection: Connection,
): Promise<readonly string[]> {
  const isMember = (name: string) => members.some((member) => member.name === name);
  // The members are queried when they are prepared, and all of them must respond then.
  const isNew = connection.channelIdOf(channel) === null;
  const others = isNew ? listedOrderers(connection).filter((name) => !isMember(name)) : [];
  const survey = await surveyChannel(connection, channel, others);
  const { answers, without = [], consent } = survey;
  const keeper = others.find((name) => consent?.get(name) === 'withdrawn');
  if (keeper !== undefined) {
    const message = `${keeper} keeps a channel named ${channel} that it can resume. Choose another name.`;
    throw cairnError('CHANNEL_EXISTS', { channel, message });
  }
  const voters = channelStatus(survey)
    .members.filter(({ role }) => role === 'voter')
    .map(({ name }) => name);
  if (voters.length === 0 || voters.some(isMember)) {
    const responded = [...without, ...answers.map(({ orderer }) => orderer)];
    return others.filter((name) => !responded.includes(name));
  }
  const wanted = members.map(({ name }) => name).join(', ');
  const message = `A different channel named ${channel} already exists: its voters are ${voters.join(', ')}, which include none of ${wanted}. Choose another name.`;
  throw cairnError('CHANNEL_EXISTS', { channel, message });
}

export function differencesFrom({ config }: ConfirmedState, wish: ChannelPlan): string[] {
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

/**
 * Another organization's orderer would reject the request, after this one's orderers were already
 * prepared.
 */
export function requireOwnMembers(
  wishes: readonly ChannelPlan[],
  { clusterDir }: Connection,
): void {
  const [own] = knownOrganizations(clusterDir);
  for (const { channel, members } of wishes) {
    const foreign = own && members.find(({ name }) => !Object.hasOwn(own.orderers, name));
    if (foreign === undefined) continue;
    throw usageError(
      `${foreign.name} is not one of your orderers, so its owner must consent to ${channel}. Add --out ${channel}.genesis, and send that file to every organization.`,
    );
  }
}
