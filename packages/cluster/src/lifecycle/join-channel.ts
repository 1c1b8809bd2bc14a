/**
 * Creates a channel whose members have different owners. One owner proposes a genesis block, and
 * each owner prepares only its own orderers. The last owner to join starts its orderers, whose Raft
 * messages then start the other members.
 *
 * Unlike in `cairn channel create`, a saved genesis block shows only that this directory's orderers
 * were prepared. They are never prepared again, because they may have voted since.
 */
import { existsSync } from 'node:fs';
import { askOrderer, type ChannelWish } from '@cairn/client/administration';
import {
  type ChannelConfig,
  equalBytes,
  type Genesis,
  genesisBlock,
  initialConfig,
  LedgerError,
  parseChannelName,
  parseOrdererName,
  toBase64,
  toHex,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { writeFile } from '@cairn/platform/files';
import { readFileOrFail, rejected, until } from '@cairn/toolkit';
import { cairnError, type JoinReply } from '@cairn/transport';
import { type Administration, noReplyError, requestFrom } from '../channels/administration.ts';
import { requireLeaders } from '../channels/elections.ts';
import { isForeignOrderer } from '../channels/member-keys.ts';
import {
  describeStaleView,
  ELECTION_WAIT_MS,
  readChannelState,
  unconfirmedError,
} from '../channels/state.ts';
import type { Connection } from '../connection.ts';
import { requireClusterFile, setChannelsListed } from '../directory/cluster-file.ts';
import { forgetConsent, recordConsent } from '../directory/consent.ts';
import { invalidDefinition, readGenesisConfig } from '../directory/genesis.ts';
import { administratorsOf } from '../directory/keys.ts';
import { knownOrganizations, ownerOf } from '../directory/organizations.ts';

type Replies = ReadonlyMap<string, JoinReply | null>;

const namesOf = (items: readonly { readonly name: string }[]): string[] =>
  items.map(({ name }) => name);

async function queryAll(
  names: readonly string[],
  channel: string,
  { patient }: Pick<Connection, 'patient'>,
) {
  const query = async (name: string) => [name, await askOrderer(name, channel, patient)] as const;
  return new Map(await Promise.all([...new Set(names)].map(query)));
}

/** Throws if an orderer serves a channel with this name and an id other than `channelId`. */
function rejectOtherChannel(replies: Replies, channelId: string | null): void {
  const other = [...replies.values()].find(
    (reply) => reply?.state === 'active' && reply.channelId !== channelId,
  );
  if (other == null) return;
  const { orderer, channel } = other;
  const message = `${orderer} already serves a channel named ${channel} (${other.channelId}). Join it with its own genesis block, or choose another name.`;
  throw cairnError('CHANNEL_EXISTS', { channel, message });
}

/**
 * Builds a genesis block without changing any orderer. By default, a change needs a majority of the
 * organizations that run members.
 */
export async function proposeChannel(spec: ChannelWish, connection: Connection): Promise<Genesis> {
  const { channel } = spec;
  const organizations = knownOrganizations(connection.clusterDir);
  const replies = await queryAll(namesOf(spec.members), channel, connection);
  rejectOtherChannel(replies, null);
  const members = spec.members.map(({ name, role, key }) => {
    if (key === undefined) {
      const why = `the key of ${name} is unknown: add its organization's file`;
      throw invalidDefinition(channel, why);
    }
    const reply = replies.get(name);
    if (reply == null) {
      const message = `${name} did not respond. All members must be running, and every organization must have added the files of the others. The log of your NATS server shows failed routes ("cairn logs nats-server" after "cairn up").`;
      throw cairnError('NO_ANSWER', { channel, message });
    }
    if (reply.key === key) return { name: parseOrdererName(name), role, key };
    throw rejected(
      `${name} reports the key ${reply.key}, not ${key}. Ask its owner to export again.`,
    );
  });
  const owners = organizations.filter((each) => members.some(({ key }) => ownerOf([each], key)));
  const keys = owners.map(({ administrator }) => administrator);
  const admins =
    spec.policies?.admins ??
    (keys.length > 0
      ? { keys, required: Math.floor(keys.length / 2) + 1 }
      : administratorsOf(connection.clusterDir));
  const policies = { ...spec.policies, ...(admins && { admins }) };
  const createdMs = connection.clock.wallMs();
  try {
    const config = initialConfig(
      { ...spec, channel: parseChannelName(channel), createdMs, members, policies },
      (name) => replies.get(name)!.directory,
    );
    return { config, block: genesisBlock(config, nodeCrypto) };
  } catch (error) {
    throw error instanceof LedgerError ? invalidDefinition(channel, error.message) : error;
  }
}

/** Explains why a channel that is prepared has not started, from its members' replies. */
function describeWait(replies: Replies, channel: string, channelId: string): string {
  const reasons = [...replies].flatMap(([name, reply]) => {
    if (reply === null) return `${name} did not respond`;
    if (reply.channelId === null) return `${name} has not joined`;
    return reply.channelId === channelId ? [] : `${name} has joined another genesis block`;
  });
  return `${channel} has not started${reasons.length === 0 ? ', although all have joined' : `: ${reasons.join(', ')}`}.`;
}

/** Also queries the channel itself, because its initial members may all be down or replaced. */
async function hasChannelStarted(
  replies: Replies,
  channel: string,
  channelId: string,
  connection: Connection,
): Promise<boolean> {
  if ([...replies.values()].some((reply) => reply?.state === 'active')) return true;
  const state = await readChannelState(channel, connection, { channelId, waitMs: 0 });
  return state.kind !== 'unknown';
}

/** Returns null unless this directory has joined the channel, and no member has started it. */
export async function describePendingChannel(channel: string, connection: Connection) {
  const { members } = readGenesisConfig(connection.clusterDir.genesis(channel));
  const replies = await queryAll(namesOf(members), channel, { patient: connection });
  const own = [...replies.values()].find(
    (it) => it?.state === 'prepared' && !isForeignOrderer(connection.clusterDir, it.orderer),
  );
  if (own == null) return null;
  const isStarted = await hasChannelStarted(replies, channel, own.channelId!, connection);
  return isStarted ? null : describeWait(replies, channel, own.channelId!);
}

interface JoinProposal {
  readonly config: ChannelConfig;
  /** Explains why the settings may be out of date. */
  readonly caveat?: string;
}

export interface JoinReport {
  readonly channel: string;
  readonly channelId: string;
  readonly orderers: readonly string[];
  /** `prepared`: waiting for the other initial members. `invited`: waiting for the leader. */
  readonly state: 'prepared' | 'invited' | 'active';
  /** The members that are not prepared yet. */
  readonly waitingFor: readonly string[];
  /** Why the channel has not started, in the state `prepared`. */
  readonly reason?: string;
}

/**
 * Returns the settings to which the owner consents. A new copy needs confirmed settings. Starting or
 * resuming a copy does not, because the channel may be unable to elect a leader without that copy.
 */
async function readSettings(
  { block, config }: Genesis,
  own: readonly JoinReply[],
  connection: Connection,
): Promise<JoinProposal> {
  const [{ channel }, channelId] = [config, toHex(block.hash)];
  const copies = own.filter((reply) => reply.channelId === channelId);
  const isResuming = copies.some(({ state, withdrawn }) => state === 'prepared' || withdrawn);
  const options = { channelId, ...(isResuming && { waitMs: ELECTION_WAIT_MS }) };
  const state = await readChannelState(channel, connection, options);
  switch (state.kind) {
    case 'confirmed':
      return { config: state.config };
    case 'stale': {
      const members = namesOf(state.config.members);
      const needsCopy = own.some((it) => members.includes(it.orderer) && !copies.includes(it));
      if (!isResuming && (needsCopy || copies.length === 0)) throw unconfirmedError(state);
      return { config: state.config, caveat: describeStaleView(state) };
    }
    case 'unknown': {
      if (!isResuming || !state.error.retryable) throw state.error;
      const caveat = `No member of ${channel} responded, so these are its initial settings.`;
      return { config, caveat };
    }
  }
}

/** Joins this directory's orderers to a channel. `consent` sees the settings before any change. */
export async function joinChannel(
  genesis: Genesis,
  connection: Administration,
  consent: (proposal: JoinProposal, orderers: readonly string[]) => Promise<void>,
): Promise<JoinReport> {
  const { clusterDir, client, patient } = connection;
  const { channel, members, nodes } = genesis.config;
  const { bytes, hash } = genesis.block;
  const [channelId, path] = [toHex(hash), clusterDir.genesis(channel)];
  const own = namesOf(requireClusterFile(clusterDir).orderers);
  const before = await queryAll([...own, ...namesOf(members)], channel, connection);
  rejectOtherChannel(before, channelId);
  const isSaved = existsSync(path) && equalBytes(readFileOrFail(path), bytes);
  // Only a proposal that has not started may be replaced.
  if (existsSync(path) && !isSaved && !own.some((name) => before.get(name)?.state === 'prepared')) {
    const message = `${path} is the genesis block of another channel named ${channel}. If that channel no longer exists, delete the file.`;
    throw cairnError('CHANNEL_EXISTS', { channel, message });
  }
  const founders = nodes.filter(({ name }) => own.includes(name));
  const isStarted = await hasChannelStarted(before, channel, channelId, connection);
  const isLost = founders.some(({ name, directory }) => {
    const reply = before.get(name);
    return reply && (reply.directory !== directory || (isSaved && reply.state === 'none'));
  });
  if (!isStarted && (isLost || founders.length === 0)) {
    const why = isLost
      ? 'one of your orderers no longer has the data directory that the genesis block lists'
      : 'the genesis block lists none of your orderers';
    // These orderers cannot start the channel, so give its current members the full timeout.
    await client.info(channel).catch(() => {
      const message = `No orderer serves ${channel}, and ${why}. If the channel has not started, it needs a new genesis block. Otherwise, check "cairn status".`;
      throw cairnError('NO_ANSWER', { channel, message });
    });
  }
  const isRunning = isStarted || isLost || founders.length === 0;
  const hasCopy = (name: string) => before.get(name)?.channelId === channelId;
  const proposal: JoinProposal = isRunning
    ? await readSettings(
        genesis,
        own.flatMap((name) => before.get(name) ?? []),
        connection,
      )
    : genesis;
  // Without confirmed settings, only the orderers that have already consented once take part.
  const isMember = (name: string) => namesOf(proposal.config.members).includes(name);
  const orderers = own.filter(
    (name) => before.get(name)?.withdrawn || (proposal.caveat ? hasCopy(name) : isMember(name)),
  );
  if (orderers.length === 0) {
    throw rejected(
      `None of your orderers is a member of ${channel}. Its administrators must first add one with "cairn member add".`,
    );
  }
  const silent = orderers.find((name) => before.get(name) === null);
  if (silent !== undefined) throw noReplyError(silent);
  await consent(proposal, orderers);

  // An orderer does not start if it holds one genesis block, and its configuration pins another.
  if (!isSaved) forgetConsent(clusterDir, channel);
  const send = (name: string, step: object) => requestFrom(name, 'join', step, patient);
  for (const name of orderers) {
    const { channelId: instead, withdrawn } = before.get(name)!;
    if (!isRunning) await send(name, { step: 'prepare', genesis: toBase64(bytes), instead });
    else if (instead !== channelId || withdrawn)
      await send(name, { step: 'expect', channel, channelId });
  }
  writeFile(path, bytes);
  recordConsent(clusterDir, channel, bytes, orderers);
  await setChannelsListed(clusterDir, [channel], true);
  const report = { channel, channelId, orderers };
  // Querying after preparing ensures that one of two concurrent joins sees both.
  const after = await queryAll(isRunning ? [] : namesOf(members), channel, connection);
  const waitingFor = [...after.keys()].filter((name) => after.get(name)?.channelId !== channelId);
  if (waitingFor.length > 0) {
    const reason = describeWait(after, channel, channelId);
    return { ...report, state: 'prepared', waitingFor, reason };
  }
  for (const name of orderers) await send(name, { step: 'begin', channel, channelId });
  const isActive = await until(patient.timeoutMs, async () => {
    const replies = [...(await queryAll(orderers, channel, connection)).values()];
    return replies.every((reply) => reply?.state === 'active') ? true : null;
  });
  const election = { channel, channelId, isFirst: !isRunning };
  if (isActive) await requireLeaders([election], connection, connection.observer.signal);
  return { ...report, state: isActive ? 'active' : 'invited', waitingFor };
}
