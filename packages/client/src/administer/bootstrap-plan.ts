/**
 * Plans the next steps of bootstrapping a channel from its members' replies. These functions are
 * pure.
 *
 * No member starts the channel until all are prepared. Therefore, if any member has started or the
 * genesis block has been saved, a member without data has lost it and must not be prepared again.
 *
 * Concurrent creations are decided on the *arbiter*, which is the first member by name. Members are
 * prepared in name order, and the arbiter starts first. A genesis block that was replaced on its
 * arbiter is never proposed again, so it can never start, and may be replaced on the other members.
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
  initialSettings,
  LedgerError,
  parseChannelName,
  parseOrdererName,
  sameSettings,
  toHex,
} from '@cairn/ledger';
import { cairnError, type JoinReply } from '@cairn/transport';

/** The definition of a channel to create. */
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
  /** Set after a conflict with a concurrent creation, whose definition then takes precedence. */
  readonly isContended?: boolean;
}

export interface BootstrapPlan {
  readonly genesis: Genesis;
  /** True if no member has started the channel, so all members must be prepared first. */
  readonly isNew: boolean;
  /** The member that must start before the others, or null if no member has to wait. */
  readonly arbiter: string | null;
  readonly waiting: readonly string[];
  readonly lost: readonly string[];
  readonly silent: readonly string[];
}

/** Throws a `CairnError` with the reason and the remedy if the channel must not be created. */
export function planBootstrap(facts: BootstrapFacts): BootstrapPlan {
  const { spec, replies } = facts;
  rejectRemoved(facts);
  const existing = existingGenesis(facts);
  if (existing !== null && facts.isContended) requireDefinition(spec, existing);
  if (existing !== null) return planCompletion(existing, replies);
  const silent = namesOf(spec.members).filter((name) => replies.get(name) == null);
  if (silent.length > 0) throw noReplyError(spec.channel, silent);
  if (facts.mayReuseName === false) rejectUsedName(facts);
  rejectRival(facts);
  const genesis = preparedGenesis(facts) ?? newGenesis(facts);
  const waiting = namesOf(genesis.config.members);
  return { genesis, isNew: true, arbiter: arbiterOf(spec), waiting, lost: [], silent };
}

const arbiterOf = ({ members }: Pick<ChannelWish, 'members'>): string =>
  namesOf(members).sort()[0]!;

/** Returns the sections in which a definition differs from a channel's initial configuration. */
export function differencesFrom(spec: ChannelWish, config: ChannelConfig): string[] {
  const keys = new Map<string, string>(config.members.map(({ name, key }) => [name, key]));
  if (!spec.members.every(({ name }) => keys.has(name))) return ['members'];
  const wanted = initialSettings(definitionOf(spec, config.createdMs, (name) => keys.get(name)!));
  const fields = ['members', 'batch', 'raft', 'policies'] as const;
  // Canonical JSON ignores prototypes, which differ if the caller's arrays are from another realm.
  return fields.filter((field) => !sameSettings(wanted, { ...wanted, [field]: config[field] }));
}

/** Throws `CHANNEL_EXISTS` unless the genesis block has the requested members and settings. */
export function requireDefinition(spec: ChannelWish, { block, config }: Genesis): void {
  const differences = differencesFrom(spec, config);
  if (differences.length === 0) return;
  const { channel } = spec;
  const message = `The name ${channel} is taken by a channel whose definition differs in: ${differences.join(', ')}. Choose another name, or use the original definition.`;
  throw cairnError('CHANNEL_EXISTS', { channel, channelId: toHex(block.hash), message });
}

/** Throws if a member has prepared another genesis block that this call must not replace. */
function rejectRival({ spec, replies, crypto, isContended }: BootstrapFacts): void {
  const names = namesOf(spec.members);
  for (const name of names) {
    const rival = genesisIn(replies.get(name) ?? null, crypto);
    if (rival === null) continue;
    if (isContended && name === arbiterOf(spec)) requireDefinition(spec, rival);
    if (!names.includes(arbiterOf(rival.config))) throw rivalError(rival);
  }
}

export function rivalError({ config: { channel, members } }: Genesis): Error {
  const message = `A channel named ${channel} is being created on ${namesOf(members).join(', ')}. Choose another name. If "cairn status" does not list it, cancel that creation with "cairn channel remove -c ${channel}".`;
  return cairnError('CHANNEL_EXISTS', { channel, message });
}

/** Prevents a removed channel from being completed or restored. */
function rejectRemoved({ spec: { channel }, saved, replies }: BootstrapFacts): void {
  const known = [...replies.values()].filter((reply) => reply !== null);
  rejectUnfinishedRemoval(channel, known);
  const savedId = saved === null ? '' : toHex(saved.block.hash);
  const isAnywhere = known.some(({ state }) => state === 'active');
  const hasAll = known.length === replies.size;
  if (!hasAll || isAnywhere || !known.some(({ left }) => left.includes(savedId))) return;
  const isProven = known.some(({ wasRemoved }) => wasRemoved);
  const caveat = isProven ? '' : ', unless it has moved to orderers that are down';
  const message = `Channel ${channel} was removed${caveat}. To reuse the name for a new ledger, delete its saved genesis block (${channel}.genesis) and run "cairn channel create".`;
  throw cairnError('CHANNEL_REMOVED', { channel, message });
}

export function rejectUnfinishedRemoval(channel: string, replies: readonly JoinReply[]): void {
  const still = replies.filter(({ removed }) => removed).map(({ orderer }) => orderer);
  if (still.length === 0) return;
  const message = `The removal of ${channel} is not finished: some of its blocks remain on ${still.join(', ')}. Repeat "cairn channel remove -c ${channel}".`;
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
  if (active.length + waiting.length > 0) {
    const arbiter = active.length > 0 ? null : pendingArbiter(genesis, replies);
    return { genesis, isNew: false, arbiter, waiting, lost, silent };
  }
  if (lost.length === 0) throw noReplyError(channel, silent);
  throw cairnError('DATA_LOST', {
    channel,
    message: `Channel ${channel} already exists, and its data is lost on ${lost.join(', ')}: mount or restore the data directory. A channel is never created twice.`,
  });
}

/** Returns the arbiter of a saved genesis block that has not started, unless it has lost its data. */
function pendingArbiter({ block, config }: Genesis, replies: JoinReplies): string | null {
  const [{ channel }, arbiter] = [config, arbiterOf(config)];
  const reply = replies.get(arbiter);
  if (reply == null) throw noReplyError(channel, [arbiter]);
  if (reply.state === 'none') return null;
  if (reply.channelId === toHex(block.hash)) return arbiter;
  const message = `${arbiter} has prepared another channel named ${channel}, so the saved genesis block cannot start. Delete channels/${channel}.genesis, and run the command again.`;
  throw cairnError('CHANNEL_EXISTS', { channel, message });
}

/** Reuses the genesis block that the arbiter has prepared, if it matches the request. */
function preparedGenesis(facts: BootstrapFacts): Genesis | null {
  const genesis = genesisIn(facts.replies.get(arbiterOf(facts.spec)) ?? null, facts.crypto);
  if (genesis === null) return null;
  const wanted = configOf(facts, genesis.config.createdMs);
  return equalBytes(encodeConfig(wanted), encodeConfig(genesis.config)) ? genesis : null;
}

function newGenesis(facts: BootstrapFacts): Genesis {
  const config = configOf(facts, facts.nowMs);
  return { block: genesisBlock(config, facts.crypto), config };
}

const definitionOf = (spec: ChannelWish, createdMs: number, keyOf: (name: string) => string) => ({
  ...spec,
  channel: parseChannelName(spec.channel),
  createdMs,
  members: spec.members.map(({ name, role, key }) => ({
    name: parseOrdererName(name),
    role,
    key: key ?? keyOf(name),
  })),
});

function configOf({ spec, replies }: BootstrapFacts, createdMs: number): ChannelConfig {
  const definition = definitionOf(spec, createdMs, (name) => replies.get(name)!.key);
  return initialConfig(definition, (name) => replies.get(name)!.directory);
}

/** Returns whether more than half of the initial voters are not among the `missing` members. */
export function hasMajorityWithout({ config }: Genesis, missing: readonly string[]): boolean {
  const voters = config.members.filter(({ role }) => role === 'voter');
  return 2 * voters.filter(({ name }) => !missing.includes(name)).length > voters.length;
}

export const noReplyError = (channel: string, names: readonly string[]): Error =>
  cairnError('NO_ANSWER', {
    channel,
    message: `There is no answer from ${names.join(', ')}: all members of ${channel} must be running when the channel is created.`,
  });
