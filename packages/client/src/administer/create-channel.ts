/**
 * Implements `Client.createChannel`: repeats the bootstrap protocol until a channel with the caller's
 * definition is active on a majority of its voters.
 */
import {
  type ChannelConfig,
  type Crypto,
  encodeKey,
  type Genesis,
  isName,
  LedgerError,
  type Signer,
  toHex,
} from '@cairn/ledger';
import {
  cairnError,
  infoReplyShape,
  type JoinReply,
  jsonIn,
  type Subjects,
} from '@cairn/transport';
import { Deadline } from '../call/deadline.ts';
import {
  boolean,
  type Checks,
  channelChecks,
  checkOptions,
  createCheck,
  describeType,
  malformed,
  readChecks,
} from '../checks.ts';
import type { Author, ReadOptions } from '../options.ts';
import type { RequestPorts } from '../retry/retry.ts';
import { STALE_READ_HEADERS } from '../routing/discovery.ts';
import { signerOf } from '../submit/signing.ts';
import { type AttemptPorts, retryAttempts } from './attempts.ts';
import { askOrderer, bootstrapChannel } from './bootstrap.ts';
import {
  type ChannelWish,
  differencesFrom,
  genesisIn,
  hasMajorityWithout,
  noReplyError,
  rejectUnfinishedRemoval,
  requireDefinition,
  rivalError,
} from './bootstrap-plan.ts';
import { requestOnce } from './requests.ts';
import type { Configuration } from './settings.ts';
import { canFormQuorum } from './status/guards.ts';
import { discoverOrderers, surveyChannel } from './survey.ts';

/**
 * The options of `Client.createChannel`. `batch`, `raft` and `policies` have the form that
 * `cairn channel config show --json` prints, and omitted fields get their defaults.
 */
export interface CreateChannelOptions
  extends ReadOptions,
    Pick<ChannelWish, 'batch' | 'raft' | 'policies'> {
  /**
   * The orderers that serve the channel. A name alone stands for a voter. Write a learner as
   * `{ name, role: 'learner' }`.
   */
  readonly members: readonly (string | ChannelWish['members'][number])[];
  /**
   * The administrators' signing seeds or signers. Any one of them may change the channel, unless
   * `policies.admins` is set. They also sign for orderers that have the `operators` setting.
   * Defaults to the signing seed next to the login seed, such as `admin.signing.nk`. To include the
   * cluster's spare key, set `policies.admins` to the keys in `keys/administrators.pub`.
   */
  readonly signers?: readonly Author[] | undefined;
  /** Allows the name of a removed channel. In the new ledger, all transaction ids are unused. */
  readonly reuseName?: boolean | undefined;
  /** How long to retry, because a new channel needs all its members. Defaults to 30,000. */
  readonly timeoutMs?: number | undefined;
}

/** The result of `Client.createChannel`. Pass it to `Client.channel` to pin the ledger. */
export interface CreatedChannel {
  /** The hex hash of the genesis block. */
  readonly channelId: string;
  /** The bytes of block 0, which auditors need to verify proofs. */
  readonly genesis: Uint8Array;
}

interface CreationPorts extends RequestPorts {
  readonly subjects: Subjects;
  readonly crypto: Crypto;
  readonly administrator?: Author | undefined;
  /** Reads and verifies the current settings of the ledger with this id. */
  readonly readConfiguration: (channelId: string, deadline: Deadline) => Promise<Configuration>;
}

/** Every member must respond, so the default allows for the restart of an orderer. */
const CREATE_TIMEOUT_MS_DEFAULT = 30_000;

const isListOf = (value: unknown, holds: (item: unknown) => boolean): boolean =>
  Array.isArray(value) && value.length > 0 && [...value].every(holds);

function isMember(value: unknown): boolean {
  if (typeof value === 'string') return isName(value);
  const { name, role, key = '', ...rest } = Object(value);
  const isNamed = typeof name === 'string' && isName(name) && typeof key === 'string';
  return isNamed && ['voter', 'learner'].includes(role) && Object.keys(rest).length === 0;
}

/** The ledger validates the fields. */
const section = createCheck((value) => describeType(value) === 'an object', 'an object');

export const createChannelChecks: Checks<CreateChannelOptions> = {
  ...readChecks,
  members: createCheck(
    (value) => isListOf(value, isMember),
    'a non-empty list of orderer names, or of { name, role } with the role voter or learner',
  ),
  batch: section,
  raft: section,
  policies: section,
  signers: createCheck(
    (value) => isListOf(value, (signer) => channelChecks.author(signer) === null),
    'a non-empty list of signers, or of paths to signing seeds',
  ),
  reuseName: boolean,
};

export async function createChannel(
  ports: CreationPorts,
  channel: string,
  options: CreateChannelOptions,
): Promise<CreatedChannel> {
  checkOptions('createChannel', options, createChannelChecks);
  if (options.members === undefined) throw malformed('createChannel requires the option members.');
  const { administrator, crypto, random } = ports;
  const { timeoutMs = CREATE_TIMEOUT_MS_DEFAULT, signal, reuseName = false } = options;
  const authors = options.signers ?? (administrator === undefined ? [] : [administrator]);
  const signers = authors.map((author) => signerOf(author, crypto));
  const spec = specOf(channel, options, signers);
  const operator = { signers: () => signers, random };
  try {
    const deadline = Deadline.perCall(ports, { timeoutMs, signal });
    const readCurrent = (channelId: string) => ports.readConfiguration(channelId, deadline);
    const { block } = await retryAttempts(ports, deadline, (attempt) =>
      createOnce(spec, reuseName, { ...attempt, crypto, operator, readCurrent }),
    );
    return { channelId: toHex(block.hash), genesis: block.bytes };
  } catch (error) {
    if (!(error instanceof LedgerError)) throw error;
    throw malformed(`The definition of ${channel} is invalid: ${error.message}.`);
  }
}

/** Sorts the members, so that their order does not change the genesis block. */
function specOf(
  channel: string,
  options: CreateChannelOptions,
  signers: readonly Signer[],
): ChannelWish {
  const { batch = {}, raft = {}, policies } = options;
  const members = options.members
    .map((each) => (typeof each === 'string' ? { name: each, role: 'voter' as const } : each))
    .sort((left, right) => (left.name < right.name ? -1 : 1));
  const keys = [...new Set(signers.map(({ publicKey }) => encodeKey(publicKey)))];
  const admins = policies?.admins ?? (keys.length > 0 ? { keys, required: 1 } : undefined);
  return { channel, members, batch, raft, policies: { ...policies, ...(admins && { admins }) } };
}

interface CreationAttemptPorts extends AttemptPorts, Pick<CreationPorts, 'crypto'> {
  readonly readCurrent: (channelId: string) => Promise<Configuration>;
}

async function createOnce(
  requested: ChannelWish,
  reuseName: boolean,
  ports: CreationAttemptPorts,
): Promise<Genesis> {
  const { channel } = requested;
  const replies = await queryPossibleHolders(requested, ports);
  // An ordinary user lacks both the permission and a signing seed. The permission is the real
  // cause, so this check comes after the first request, which reports it.
  if (requested.policies?.admins === undefined) {
    throw malformed(
      `${channel} would have no administrator keys, because the login has no signing seed next to it. Pass signers or policies.admins.`,
    );
  }
  const existing = findExisting(channel, replies, reuseName, ports.crypto);
  const spec = existing === null ? requested : await asOriginal(requested, existing, ports);
  if (existing !== null) requireDefinition(spec, existing);
  const holders = replies.filter(({ state }) => state === 'active').map(({ orderer }) => orderer);
  if (existing === null) rejectDisjointRival(spec, replies, ports.crypto);
  const bootstrapPorts = {
    ...ports,
    bus: ports.guardedBus,
    kept: existing?.block.bytes ?? null,
    keep: () => {},
    mayReuseName: reuseName,
    listOrderers: async () => holders,
  };
  const others = replies.map(({ orderer }) => orderer).filter((name) => !hasMember(spec, name));
  const { genesis, lost, silent } = await bootstrapChannel(spec, bootstrapPorts, async () =>
    rejectDisjointRival(spec, await queryOrderers(channel, others, [], ports), ports.crypto),
  );
  requireDefinition(spec, genesis);
  const missing = [...lost, ...silent];
  if (hasMajorityWithout(genesis, missing)) return genesis;
  // The initial members may have been replaced since the channel was created.
  const channelIdOf = () => toHex(genesis.block.hash);
  if (canFormQuorum(await surveyChannel({ ...ports, channelIdOf }, channel, holders)))
    return genesis;
  const message = `Channel ${channel} exists, but a majority of its voters is not running it. See \`cairn status\`.`;
  throw cairnError('NO_ANSWER', { channel, message });
}

function withAdminsOf<Definition extends ChannelWish>(
  definition: Definition,
  { policies: { admins } }: ChannelConfig,
): Definition {
  const { admins: _, ...others } = definition.policies ?? {};
  return { ...definition, policies: { ...others, ...(admins && { admins }) } };
}

/**
 * Returns the original definition if `spec` differs from it only in having the channel's current
 * administrators, as it does after a key rotation. Otherwise returns `spec`.
 */
async function asOriginal(
  spec: ChannelWish,
  { block, config }: Genesis,
  { readCurrent }: CreationAttemptPorts,
): Promise<ChannelWish> {
  const original = withAdminsOf(spec, config);
  const matches = (wanted: ChannelWish, found: ChannelConfig) =>
    differencesFrom(wanted, found).length === 0;
  if (matches(spec, config) || !matches(original, config)) return spec;
  const current = await readCurrent(toHex(block.hash));
  if (matches(spec, withAdminsOf(config, current.config))) return original;
  if (current.confirmed) return spec;
  const { channel } = spec;
  const message = `Channel ${channel} was created with other administrators, and has no leader to confirm its current ones. See \`cairn status\`.`;
  throw cairnError('NO_LEADER', { channel, leader: null, message });
}

const hasMember = ({ members }: ChannelWish, orderer: string): boolean =>
  members.some(({ name }) => name === orderer);

/**
 * If two concurrent creations of a channel have no member in common, no orderer sees both. Each
 * creation therefore looks for the other after it has prepared, so that at least one of them stops.
 */
function rejectDisjointRival(
  spec: ChannelWish,
  replies: readonly JoinReply[],
  crypto: Crypto,
): void {
  for (const reply of replies) {
    const rival = genesisIn(reply, crypto);
    if (rival?.config.members.every(({ name }) => !hasMember(spec, name))) throw rivalError(rival);
  }
}

/** A channel with this name on any orderer, member or not, would share the new channel's subjects. */
async function queryPossibleHolders(spec: ChannelWish, ports: AttemptPorts): Promise<JoinReply[]> {
  const { channel } = spec;
  const members = spec.members.map(({ name }) => name);
  const isHolder = ({ state }: JoinReply): boolean => state === 'active';
  const running = await discoverOrderers(ports, members);
  const nearby = await queryOrderers(channel, running, members, ports);
  if (nearby.some(isHolder)) return nearby;
  // Discovery misses slow orderers, whereas "no responders" does not depend on their distance.
  const subject = ports.subjects.info(channel);
  const outcome = await requestOnce(subject, new Uint8Array(0), ports, STALE_READ_HEADERS);
  if (outcome.kind === 'noResponders') return nearby;
  const info = outcome.kind === 'reply' ? jsonIn(outcome.message) : null;
  const serving = infoReplyShape.accepts(info) ? info.members.map(({ name }) => name) : [];
  const replies = await queryOrderers(channel, running, [...members, ...serving], ports);
  if (replies.some(isHolder)) return replies;
  const message = `A channel named ${channel} may already exist, because a subscriber of ${subject} did not describe it in time. Retry; if it persists, see \`cairn status\`.`;
  throw cairnError('NO_ANSWER', { channel, message });
}

async function queryOrderers(
  channel: string,
  required: readonly string[],
  optional: readonly string[],
  ports: AttemptPorts,
): Promise<JoinReply[]> {
  const names = [...new Set([...required, ...optional])];
  const replies = await Promise.all(names.map((name) => askOrderer(name, channel, ports)));
  const silent = names.filter((name, at) => replies[at] === null && required.includes(name));
  if (silent.length > 0) throw noReplyError(channel, silent);
  return replies.filter((reply) => reply !== null);
}

/** Returns the genesis block of the channel with this name, or null if the name is free. */
function findExisting(
  channel: string,
  replies: readonly JoinReply[],
  reuseName: boolean,
  crypto: Crypto,
): Genesis | null {
  rejectUnfinishedRemoval(channel, replies);
  const [existing = null] = replies.flatMap((reply) =>
    reply.state === 'active' ? (genesisIn(reply, crypto) ?? []) : [],
  );
  const former = replies.find(({ left }) => left.length > 0);
  if (existing !== null || reuseName || former === undefined) return existing;
  // An orderer also leaves a channel that continues on other members, which may all be down now.
  // Only `wasRemoved` therefore proves that the channel has ended.
  if (replies.some(({ wasRemoved }) => wasRemoved)) {
    const message = `Channel ${channel} was removed. To start a new, empty ledger with that name, pass reuseName: true.`;
    throw cairnError('CHANNEL_REMOVED', { channel, message });
  }
  const message = `${former.orderer} has deleted its copy of a channel named ${channel}, which may still exist on orderers that are down. If that channel was removed, pass reuseName: true.`;
  throw cairnError('CHANNEL_EXISTS', { channel, message });
}
