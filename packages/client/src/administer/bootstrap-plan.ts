/**
 * Plans the next steps of bootstrapping a channel from its members' replies. These functions are
 * pure.
 *
 * No member starts the channel until all are prepared. Therefore, if any member has started or the
 * genesis block has been saved, a member without data has lost it and must not be prepared again.
 */
import {
  type ChannelConfig,
  type Crypto,
  decodeGenesis,
  encodeConfig,
  equalBytes,
  fromBase64,
  type Genesis,
  genesisBlock,
  initialConfig,
  LedgerError,
  parseChannelName,
  parseOrdererName,
  toHex,
} from '@cairn/ledger';
import { cairnError, type JoinReply } from '@cairn/transport';

export interface ChannelWish {
  readonly channel: string;
  readonly members: readonly {
    readonly name: string;
    readonly role: 'voter' | 'learner';
    /** The public signing key. If it is omitted, it is fetched from the orderer. */
    readonly key?: string | undefined;
  }[];
  readonly batch?: Partial<ChannelConfig['batch']>;
  readonly raft?: Partial<ChannelConfig['raft']>;
  readonly policies?: ChannelConfig['policies'];
}

/** Maps each orderer's name to its reply, or to null if it did not respond. */
export type JoinReplies = ReadonlyMap<string, JoinReply | null>;

export interface BootstrapFacts {
  readonly spec: ChannelWish;
  /** The genesis block that an earlier attempt saved after all members had prepared. */
  readonly saved: Genesis | null;
  readonly replies: JoinReplies;
  readonly crypto: Crypto;
  readonly nowMs: number;
  readonly mayReuseName?: boolean | undefined;
}

export interface BootstrapPlan {
  readonly genesis: Genesis;
  /** True if no member has started the channel, so all members must be prepared first. */
  readonly isNew: boolean;
  readonly waiting: readonly string[];
  readonly lost: readonly string[];
  readonly silent: readonly string[];
}

/** Throws a `CairnError` with the reason and the remedy if the channel must not be created. */
export function planBootstrap(facts: BootstrapFacts): BootstrapPlan {
  const { spec, replies } = facts;
  rejectRemoved(facts);
  const existing = existingGenesis(facts);
  if (existing !== null) return planCompletion(existing, replies);
  const silent = namesOf(spec.members).filter((name) => replies.get(name) == null);
  if (silent.length > 0) throw noReplyError(spec.channel, silent);
  if (facts.mayReuseName === false) rejectUsedName(facts);
  const genesis = preparedGenesis(facts) ?? newGenesis(facts);
  return { genesis, isNew: true, waiting: namesOf(genesis.config.members), lost: [], silent };
}

/** Prevents a removed channel from being completed or restored. */
function rejectRemoved({ spec: { channel }, saved, replies }: BootstrapFacts): void {
  const known = [...replies.values()].filter((reply) => reply !== null);
  const still = known.filter(({ removed }) => removed).map(({ orderer }) => orderer);
  if (still.length > 0) {
    const message = `The removal of ${channel} is not finished: some of its blocks remain on ${still.join(', ')}. Repeat "cairn channel remove -c ${channel}".`;
    throw cairnError('CHANNEL_REMOVED', { channel, message });
  }
  const savedId = saved === null ? '' : toHex(saved.block.hash);
  const isAnywhere = known.some(({ state }) => state === 'active');
  const hasAll = known.length === replies.size;
  if (!hasAll || isAnywhere || !known.some(({ left }) => left.includes(savedId))) return;
  const message = `Channel ${channel} was removed. To reuse the name for a new ledger, delete its saved genesis block (${channel}.genesis) and run "cairn channel create".`;
  throw cairnError('CHANNEL_REMOVED', { channel, message });
}

function rejectUsedName({ spec: { channel }, replies }: BootstrapFacts): void {
  if (![...replies.values()].some((reply) => reply !== null && reply.left.length > 0)) return;
  const message = `The orderers have deleted an earlier channel named ${channel}. To reuse the name for a new ledger, run "cairn channel create" with its definition.`;
  throw cairnError('CHANNEL_REMOVED', { channel, message });
}

/** Returns the genesis block in a reply. Throws if it does not match the reply's channel id. */
export function genesisIn(reply: JoinReply | null, crypto: Crypto): Genesis | null {
  const { genesis = null, channelId, orderer } = reply ?? {};
  if (genesis === null) return null;
  const decoded = decodeGenesis(crypto, fromBase64(genesis));
  if (!(decoded instanceof LedgerError) && toHex(decoded.block.hash) === channelId) return decoded;
  throw cairnError('BAD_REPLY', {
    message: `${orderer} returned a genesis block that does not match the channel id it reported.`,
  });
}

const namesOf = (members: readonly { readonly name: string }[]): string[] =>
  members.map(({ name }) => name);

function existingGenesis({ spec, saved, replies, crypto }: BootstrapFacts): Genesis | null {
  const found = [...replies.values()].flatMap((reply) =>
    reply?.state === 'active' ? (genesisIn(reply, crypto) ?? []) : [],
  );
  const [first] = found;
  if (first === undefined) return saved;
  const other = [...found, saved ?? first].find(
    ({ block }) => !equalBytes(block.hash, first.block.hash),
  );
  if (other === undefined) return first;
  const [one, two] = [first, other].map(({ block }) => toHex(block.hash));
  const remedy =
    other === saved
      ? ` If the channel was removed and re-created from another directory, delete its saved genesis block (channels/${spec.channel}.genesis).`
      : '';
  throw cairnError('CHANNEL_EXISTS', {
    message: `There are two channels named ${spec.channel}, with channel ids ${one} and ${two}.${remedy}`,
  });
}

function planCompletion(genesis: Genesis, replies: JoinReplies): BootstrapPlan {
  const channelId = toHex(genesis.block.hash);
  const { channel, members } = genesis.config;
  const holders = (state: JoinReply['state']): string[] =>
    [...replies].flatMap(([name, reply]) =>
      reply?.state === state && reply.channelId === channelId ? [name] : [],
    );
  const [active, prepared] = [holders('active'), holders('prepared')];
  const names = namesOf(members);
  const silent = names.filter((name) => replies.get(name) == null);
  const waiting = names.filter((name) => prepared.includes(name));
  const lost = names.filter((name) => ![...active, ...prepared, ...silent].includes(name));
  // Count active orderers that the genesis block does not list too, because all the original
  // members may have been replaced.
  if (active.length + waiting.length > 0) return { genesis, isNew: false, waiting, lost, silent };
  if (lost.length === 0) throw noReplyError(channel, silent);
  throw cairnError('DATA_LOST', {
    channel,
    message: `Channel ${channel} already exists, and its data is lost on ${lost.join(', ')}: mount or restore the data directory. A channel is never created twice.`,
  });
}

/** Reuses a prepared genesis block that matches the request, choosing deterministically. */
function preparedGenesis(facts: BootstrapFacts): Genesis | null {
  const fits = ({ config }: Genesis): boolean =>
    equalBytes(encodeConfig(configOf(facts, config.createdMs)), encodeConfig(config));
  const fitting = [...facts.replies.values()]
    .flatMap((reply) => genesisIn(reply, facts.crypto) ?? [])
    .filter(fits)
    .sort((one, other) => (toHex(one.block.hash) < toHex(other.block.hash) ? -1 : 1));
  return fitting[0] ?? null;
}

function newGenesis(facts: BootstrapFacts): Genesis {
  const config = configOf(facts, facts.nowMs);
  return { block: genesisBlock(config, facts.crypto), config };
}

function configOf({ spec, replies }: BootstrapFacts, createdMs: number): ChannelConfig {
  const definition = {
    ...spec,
    channel: parseChannelName(spec.channel),
    createdMs,
    members: spec.members.map(({ name, role, key }) => ({
      name: parseOrdererName(name),
      role,
      key: key ?? replies.get(name)!.key,
    })),
  };
  return initialConfig(definition, (name) => replies.get(name)!.directory);
}

const noReplyError = (channel: string, names: readonly string[]): Error =>
  cairnError('NO_ANSWER', {
    channel,
    message: `There is no answer from ${names.join(', ')}: all members of ${channel} must be running when the channel is created.`,
  });
