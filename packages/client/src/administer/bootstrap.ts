/**
 * Bootstraps a channel in two phases: every member prepares, and then every member starts. The
 * procedure can be interrupted at any point and repeated. It completes an existing channel and
 * never creates it twice. `bootstrap-plan.ts` explains how concurrent creations are decided.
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
import { hasCode } from '../verify/fork-error.ts';
import {
  type BootstrapPlan,
  type ChannelWish,
  genesisIn,
  hasMajorityWithout,
  type JoinReplies,
  noReplyError,
  planBootstrap,
} from './bootstrap-plan.ts';
import { type AdministrationPorts, administer } from './requests.ts';

/** The dependencies of `foundChannel`. */
export interface FoundingPorts extends AdministrationPorts {
  readonly crypto: Crypto;
  /** The genesis block that an earlier call saved, or null if there is none. */
  readonly kept: Uint8Array | null;
  /**
   * Saves the genesis block durably. Called after all members prepare and before any starts. A
   * returned promise is awaited.
   */
  readonly keep: (genesis: Uint8Array) => void;
  /** If false, a name that a member has used before is rejected with `CHANNEL_REMOVED`. */
  readonly mayReuseName?: boolean;
  /**
   * Lists the orderers to query if no original member has the saved ledger, which may have moved.
   */
  readonly listOrderers?: () => Promise<readonly string[]>;
}

/** The result of `foundChannel`. */
export interface FoundingReport {
  readonly genesis: Genesis;
  /** `existed` means that there was nothing to do. */
  readonly outcome: 'founded' | 'finished' | 'existed';
  /** Members that respond, but no longer have the channel's data. */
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

/** Each conflict means that a concurrent creation has made progress, so few rounds are needed. */
const ROUNDS_MAX = 10;

/** Creates a channel. After a `CairnError`, either nothing was created or a retry completes it. */
export function foundChannel(spec: ChannelWish, ports: FoundingPorts): Promise<FoundingReport> {
  return bootstrapChannel(spec, ports, async () => {});
}

/** `beforeStart` runs once all members of a new channel are prepared, and rejects to prevent it. */
export async function bootstrapChannel(
  spec: ChannelWish,
  ports: FoundingPorts,
  beforeStart: () => Promise<void>,
): Promise<FoundingReport> {
  const { crypto, clock, mayReuseName } = ports;
  const saved = ports.kept === null ? null : orThrow(decodeGenesis(crypto, ports.kept));
  let isContended = false;
  for (let round = 1; round <= ROUNDS_MAX; round++) {
    const replies = await queryAll(spec, saved, ports);
    const nowMs = clock.wallMs();
    const plan = planBootstrap({ spec, replies, crypto, nowMs, saved, mayReuseName, isContended });
    // A member that seems to have lost its data may have replied before a concurrent creation.
    if (round === 1 && saved === null && plan.lost.length > 0) continue;
    if (!plan.isNew || (await prepareAll(plan.genesis, replies, ports))) {
      if (plan.isNew) await beforeStart();
      if (saved === null) await ports.keep(plan.genesis.block.bytes);
      const report = await startAll(plan, ports);
      if (report !== null) return report;
    }
    isContended = true;
  }
  const message = `Other administrators are also creating a channel named ${spec.channel}. Try again.`;
  throw cairnError('NO_ANSWER', { channel: spec.channel, message });
}

/** Returns null if a concurrent creation has replaced the genesis block. */
async function startAll(plan: BootstrapPlan, ports: FoundingPorts): Promise<FoundingReport | null> {
  const { genesis, isNew, arbiter, waiting, lost } = plan;
  const [{ channel }, channelId] = [genesis.config, toHex(genesis.block.hash)];
  const begin = (name: string) =>
    request(name, 'join', { step: 'begin', channel, channelId }, ports);
  const isActive = (reply: JoinReply | null) =>
    reply?.state === 'active' && reply.channelId === channelId;
  if (arbiter !== null) {
    const reply = await begin(arbiter);
    if (reply === null) throw noReplyError(channel, [arbiter]);
    if (!isActive(reply)) return null;
  }
  const others = waiting.filter((name) => name !== arbiter);
  const replies = await Promise.all(others.map(begin));
  const silent = [...plan.silent, ...others.filter((_, at) => !isActive(replies[at]!))];
  if (arbiter !== null && !hasMajorityWithout(genesis, silent)) throw noReplyError(channel, silent);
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

/** Prepares the members in name order. Returns false if one has changed since its reply. */
async function prepareAll({ block, config }: Genesis, replies: JoinReplies, ports: FoundingPorts) {
  const genesis = toBase64(block.bytes);
  const channelId = toHex(block.hash);
  for (const { name } of config.members) {
    const instead = replies.get(name)?.channelId ?? null;
    try {
      const reply = await request(name, 'join', { step: 'prepare', genesis, instead }, ports);
      if (reply?.channelId === channelId) continue;
    } catch (error) {
      if (hasCode(error, 'CHANNEL_EXISTS')) return false;
      throw error;
    }
    throw cairnError('NO_ANSWER', {
      message: `${name} did not answer, so channel ${config.channel} has not started on any member: run the command again.`,
    });
  }
  return true;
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
