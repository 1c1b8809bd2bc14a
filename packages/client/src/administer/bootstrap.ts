/**
 * Bootstraps a channel in two phases: every member prepares, and then every member starts. The
 * procedure can be interrupted at any point and repeated. It completes an existing channel and
 * never creates it twice.
 */
import {
  type Approval,
  type Crypto,
  decodeGenesis,
  type Genesis,
  orThrow,
  toBase64,
  toHex,
} from '@cairn/ledger';
import { cairnError, type JoinReply, joinReplyShape, jsonIn } from '@cairn/transport';
import { type ChannelWish, genesisIn, type JoinReplies, planBootstrap } from './bootstrap-plan.ts';
import { type AdministrationPorts, administer } from './requests.ts';

export interface FoundingPorts extends AdministrationPorts {
  readonly crypto: Crypto;
  /** The genesis block that an earlier call saved, or null if there is none. */
  readonly kept: Uint8Array | null;
  /** Saves the genesis block durably. Called after all members prepare and before any starts. */
  readonly keep: (genesis: Uint8Array) => void;
  /** If false, a name that a member has used before is rejected with `CHANNEL_REMOVED`. */
  readonly mayReuseName?: boolean;
  /**
   * Lists the orderers to query if no original member has the saved ledger, which may have moved.
   */
  readonly listOrderers?: () => Promise<readonly string[]>;
}

export interface FoundingReport {
  readonly genesis: Genesis;
  /** `existed` means that there was nothing to do. */
  readonly outcome: 'founded' | 'finished' | 'existed';
  readonly lost: readonly string[];
  /** Members that did not respond. A prepared member starts when another member contacts it. */
  readonly silent: readonly string[];
}

/** Returns the channel's state on one orderer, or null if the orderer does not respond. */
export const askOrderer = (
  orderer: string,
  channel: string,
  ports: AdministrationPorts,
): Promise<JoinReply | null> => request(orderer, 'join', { step: 'ask', channel }, ports);

/**
 * Tells an orderer that is about to be added to accept the leader's invitation to the channel.
 * Returns null if the orderer does not respond.
 */
export const announceChannel = (
  orderer: string,
  { channel, channelId }: { readonly channel: string; readonly channelId: string },
  ports: AdministrationPorts,
): Promise<JoinReply | null> =>
  request(orderer, 'join', { step: 'expect', channel, channelId }, ports);

/** Creates a channel. After a `CairnError`, either nothing was created or a retry completes it. */
export async function foundChannel(
  spec: ChannelWish,
  ports: FoundingPorts,
): Promise<FoundingReport> {
  const { crypto, clock, mayReuseName } = ports;
  const saved = ports.kept === null ? null : orThrow(decodeGenesis(crypto, ports.kept));
  const replies = await queryAll(spec, saved, ports);
  const plan = planBootstrap({ spec, replies, crypto, nowMs: clock.wallMs(), saved, mayReuseName });
  const { genesis, isNew, waiting, lost } = plan;
  if (isNew) await prepareAll(genesis, replies, ports);
  if (isNew || saved === null) ports.keep(genesis.block.bytes);
  const { channel } = genesis.config;
  const begin = { step: 'begin', channel, channelId: toHex(genesis.block.hash) };
  const begun = waiting.map(async (name) => {
    const reply = await request(name, 'join', begin, ports);
    return reply?.state === 'active' ? [] : [name];
  });
  const silent = [...plan.silent, ...(await Promise.all(begun)).flat()];
  const outcome = isNew ? 'founded' : waiting.length > 0 ? 'finished' : 'existed';
  return { genesis, outcome, lost, silent };
}

/** Queries the requested members, and the members of every genesis block found in a reply. */
async function queryAll(
  { channel, members }: ChannelWish,
  saved: Genesis | null,
  ports: FoundingPorts,
): Promise<JoinReplies> {
  const replies = new Map<string, JoinReply | null>();
  let next = new Set([...members, ...(saved?.config.members ?? [])].map(({ name }) => `${name}`));
  while (next.size > 0) {
    const requests = [...next].map(async (name) => {
      const reply = await askOrderer(name, channel, ports);
      replies.set(name, reply);
      return genesisIn(reply, ports.crypto)?.config.members ?? [];
    });
    const known = (await Promise.all(requests)).flat().map(({ name }) => `${name}`);
    next = new Set(known.filter((name) => !replies.has(name)));
  }
  if (saved === null) return replies;
  const savedId = toHex(saved.block.hash);
  if ([...replies.values()].some((reply) => reply?.channelId === savedId)) return replies;
  const others = ((await ports.listOrderers?.()) ?? []).filter((name) => !replies.has(name));
  for (const reply of await Promise.all(others.map((name) => askOrderer(name, channel, ports))))
    if (reply?.channelId === savedId) replies.set(reply.orderer, reply);
  return replies;
}

async function prepareAll({ block, config }: Genesis, replies: JoinReplies, ports: FoundingPorts) {
  const genesis = toBase64(block.bytes);
  const channelId = toHex(block.hash);
  const steps = config.members.map(async ({ name }) => {
    const instead = replies.get(name)?.channelId ?? null;
    const reply = await request(name, 'join', { step: 'prepare', genesis, instead }, ports);
    if (reply?.channelId === channelId) return;
    throw cairnError('NO_ANSWER', {
      message: `${name} did not answer, so channel ${config.channel} has not started on any member: run the command again.`,
    });
  });
  await Promise.all(steps);
}

/**
 * Identifies a channel that its other members removed, but that this orderer still has because it
 * missed the removal.
 */
export interface EndedLedger {
  readonly channelId: string;
  /** Approvals for removing the channel, based on the settings that this orderer has. */
  readonly approvals: readonly Approval[];
}

/**
 * Requests that an orderer leave a channel. Rejects if the orderer must keep the channel, and
 * resolves with null if it does not respond.
 */
export const leaveChannel = (
  orderer: string,
  channel: string,
  ports: AdministrationPorts,
  ended?: EndedLedger,
): Promise<JoinReply | null> => request(orderer, 'leave', { channel, ended }, ports);

async function request(
  orderer: string,
  verb: 'join' | 'leave',
  body: object,
  ports: AdministrationPorts,
): Promise<JoinReply | null> {
  const message = await administer(orderer, verb, body, ports);
  if (message === null) return null;
  const value = jsonIn(message);
  if (joinReplyShape.accepts(value) && value.orderer === orderer) return value;
  throw cairnError('BAD_REPLY', {
    message: `The reply for ${orderer} is not from a Cairn orderer.`,
  });
}
