/**
 * The one way in which administration learns the state of a channel.
 *
 * Any orderer that has a copy can reply for a channel, including one that missed its own removal.
 * Code that decides therefore takes a `ConfirmedState`, which only this module creates. Diagnostics,
 * and the commands that must work without a leader, may use a `StaleState`, and say whose view it is.
 * Neither state ever comes from a fenced copy, whose settings a recovery may have abandoned, or
 * from a history that another one disputes. A reply and its settings always belong to one history.
 */
import type { ChannelClient, Configuration } from '@cairn/client';
import { type ChannelAnswers, type InfoAnswer, surveyChannel } from '@cairn/client/administration';
import {
  areRivalLeaders,
  disputeProblems,
  opponentsOf,
  queryCopy,
  representativesAmong,
} from '@cairn/client/internal';
import {
  type Block,
  type ChannelConfig,
  decodeBlock,
  orThrow,
  parseBlockNumber,
  startChain,
  toHex,
  walkConfigs,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { nullOnCairnError, until } from '@cairn/toolkit';
import { CairnError, cairnError, type InfoReply, isFenced, rankOf } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { organizationOf } from '../directory/own-organization.ts';
import { listedOrderers } from './administration.ts';
import { viewCopy } from './histories.ts';
import { adviseOnSavedGenesis, followRecreated } from './recreated.ts';

type VerifiedSettings = Omit<Configuration, 'confirmed'>;

/** One orderer's view. The settings are verified from the genesis block, but `info` is unsigned. */
interface View extends VerifiedSettings {
  readonly channel: string;
  readonly channelId: string;
  readonly orderer: string;
  readonly info: InfoReply;
  /** The members that did not respond: to the leader if there is one, and otherwise to us. */
  readonly silent: readonly string[];
}

/** The view of a leader that has just passed a quorum check. */
export interface ConfirmedState extends View {
  readonly kind: 'confirmed';
}

/** The newest view of any responding orderer. The channel may have changed since. */
export interface StaleState extends View {
  readonly kind: 'stale';
  /** The orderers that responded, but have no copy. */
  readonly without: readonly string[];
}

export interface UnknownState {
  readonly kind: 'unknown';
  readonly channel: string;
  readonly silent: readonly string[];
  /** The orderers that reported having no copy, if no orderer reported one. */
  readonly without: readonly string[];
  readonly error: CairnError;
  /** The newest configuration on a stopped orderer, if only such data shows that the channel exists. */
  readonly stored?: ChannelConfig;
}

export type KnownState = ConfirmedState | StaleState;
export type ChannelState = KnownState | UnknownState;

export interface StateOptions {
  /** The ledger to read, if the caller knows its id. */
  readonly channelId?: string | undefined;
  /** How long to wait for a leader. The default and the maximum is the connection's timeout. */
  readonly waitMs?: number;
}

/** Long enough for an election between distant sites. For callers that can do without a leader. */
export const ELECTION_WAIT_MS = 5_000;
const POLL_MS = 250;
/** Enough to hide a long round trip, and few enough that queueing is not taken for silence. */
export const CHANNELS_IN_FLIGHT = 64;

export async function readChannelState(
  channel: string,
  connection: Connection,
  { channelId, waitMs = Number.POSITIVE_INFINITY }: StateOptions = {},
): Promise<ChannelState> {
  const limitMs = Math.min(waitMs, connection.patient.timeoutMs);
  const deadlineMs = performance.now() + limitMs;
  let { timeoutMs } = connection;
  let latest!: ChannelState;
  const look = async () => {
    latest = await readOnce(channel, channelId, { ...connection, timeoutMs });
    // Slow orderers get more time in each round.
    const remainingMs = Math.ceil(deadlineMs - performance.now());
    timeoutMs = Math.max(connection.timeoutMs, Math.min(2 * timeoutMs, remainingMs));
    const isFinal = latest.kind === 'unknown' ? !latest.error.retryable : latest.kind !== 'stale';
    return isFinal ? latest : null;
  };
  return (await until(limitMs, look, { everyMs: POLL_MS })) ?? latest;
}

export const readConfirmedState = (...args: Parameters<typeof readChannelState>) =>
  readChannelState(...args).then(requireConfirmed);

export function requireConfirmed(state: ChannelState): ConfirmedState {
  if (state.kind === 'confirmed') return state;
  throw unconfirmedError(state);
}

export function requireKnown(state: ChannelState): KnownState {
  if (state.kind === 'unknown') throw state.error;
  return state;
}

export function unconfirmedError(state: StaleState | UnknownState): CairnError {
  if (state.kind === 'unknown') return state.error;
  const message = `${describeStaleView(state)} See "cairn status".`;
  return cairnError('NO_LEADER', { channel: state.channel, message });
}

export const describeStaleView = ({ channel, orderer, block, silent }: StaleState): string =>
  `${channel} has no leader, so the settings of block ${block} may be out of date. They are the view of ${orderer}.${describeSilence(silent)}`;

const describeSilence = (silent: readonly string[]): string =>
  silent.length === 0 ? '' : ` ${silent.join(', ')} did not respond.`;

/** The error for a name under which only ledgers other than the saved one respond. */
export function namesakeError(
  channel: string,
  namesakes: readonly string[],
  silent: readonly string[],
  { clusterDir }: Connection,
): CairnError {
  const message = `Another ledger named ${channel} runs on ${namesakes.join(', ')}.${describeSilence(silent)} ${adviseOnSavedGenesis(clusterDir, channel)}`;
  return cairnError(silent.length > 0 ? 'NO_ANSWER' : 'CHANNEL_MISMATCH', { channel, message });
}

export const adviseOnLostChannel = (channel: string, { clusterDir }: Connection): string =>
  `Mount or restore a member's data directory. If the blocks are permanently lost, delete ${clusterDir.genesis(channel)} and run "cairn channel create" to start an empty ledger, which you can keep or remove.`;

/** Returns the client for the ledger that the state describes, and not for a namesake. */
export const clientOf = (
  { channel, channelId }: Pick<View, 'channel' | 'channelId'>,
  { client }: Connection,
): ChannelClient => client.channel(channel, { channelId });

const isFromLeader = (info: InfoReply): boolean =>
  info.leader !== null && info.state === 'leader' && !isFenced(info);

function returnCairnError(error: unknown): CairnError {
  if (error instanceof CairnError) return error;
  throw error;
}

/** Queries any member first, so that a healthy channel never waits for a member that hangs. */
async function readOnce(
  channel: string,
  channelId: string | undefined,
  connection: Connection,
): Promise<ChannelState> {
  const { client, cluster, timeoutMs } = connection;
  let silent: readonly string[] = [];
  let without: readonly string[] = [];
  try {
    const any = client.channel(channel, { channelId });
    const startMs = performance.now();
    const first = await any.info({ timeoutMs }).catch(returnCairnError);
    if (!(first instanceof CairnError) && isFromLeader(first)) {
      const reply = { orderer: first.leader!, info: first };
      if (!(await hasRival(reply, performance.now() - startMs, connection)))
        return confirmedBy(await readView(reply, connection, [readFromAny, readFromCopy]));
    }
    const known = cluster === null ? [] : listedOrderers(connection);
    const survey = await surveyChannel(
      { ...connection, channelIdOf: () => any.channelId },
      channel,
      first instanceof CairnError ? known : [...known, ...participantsIn(first)],
    );
    const best = bestReply(survey, any.channelId);
    silent = silentIn(survey, best === undefined ? known : participantsIn(best.info));
    if (best === undefined) {
      if (
        channelId === undefined &&
        survey.answers.length === 0 &&
        survey.namesakes !== undefined
      ) {
        if (await followRecreated(channel, connection))
          return await readOnce(channel, connection.channelIdOf(channel)!, connection);
        throw namesakeError(channel, survey.namesakes, silent, connection);
      }
      without = (survey.without ?? []).filter((name) => survey.consent?.get(name) !== 'withdrawn');
      const [dispute] = disputeProblems(survey);
      if (dispute !== undefined) {
        const message = `${dispute.message} See "cairn status -c ${channel}".`;
        throw cairnError('NO_LEADER', { channel, message });
      }
      const fenced = survey.answers.filter(({ info }) => isFenced(info)).map((it) => it.orderer);
      if (fenced.length > 0) {
        const message = `${channel} has no leader, and the copies on ${fenced.join(', ')} have forked or lack a recovery.${describeSilence(silent)} See "cairn status -c ${channel}".`;
        throw cairnError('NO_LEADER', { channel, message });
      }
      const exists =
        any.channelId !== null || survey.answers.length > 0 || cluster?.channels.includes(channel);
      const outageCodes = exists ? ['NO_ANSWER', 'CHANNEL_NOT_FOUND'] : ['NO_ANSWER'];
      const isLost =
        any.channelId !== null &&
        known.length > 0 &&
        survey.answers.length === 0 &&
        survey.consent === undefined &&
        silent.length === 0;
      if (isLost && channelId === undefined && organizationOf(connection.clusterDir) === null) {
        const message = `No orderer of this cluster has a copy of ${channel}. ${adviseOnLostChannel(channel, connection)}`;
        const code =
          first instanceof CairnError && !outageCodes.includes(first.code)
            ? first.code
            : 'NO_ANSWER';
        throw cairnError(code, { channel, message });
      }
      if (first instanceof CairnError && !outageCodes.includes(first.code)) throw first;
      const message = `No orderer responded for ${channel}.${describeSilence(silent)} Run "cairn status" for details.`;
      throw cairnError('NO_ANSWER', { channel, message });
    }
    const view = await readView(best, connection, [readFromCopy, readFromAny]);
    if (isFromLeader(best.info)) return confirmedBy(view);
    return { ...view, kind: 'stale', silent, without: withoutCopy(survey) };
  } catch (error) {
    return { kind: 'unknown', channel, silent, without, error: returnCairnError(error) };
  }
}

/** The least time that a member gets to show that it leads another history. */
const RIVAL_WAIT_MS_MIN = 250;

/**
 * Returns whether another history may be running beside this leader's. Its members would be inactive
 * here. They reply about as fast as this leader did, so a member that hangs costs little time.
 */
async function hasRival(
  leader: InfoAnswer,
  replyMs: number,
  connection: Connection,
): Promise<boolean> {
  const { info } = leader;
  if (opponentsOf(info).length > 0) return true;
  const waitMs = Math.max(RIVAL_WAIT_MS_MIN, Math.ceil(2 * replyMs));
  const { bus, clock, subjects, timeoutMs } = connection;
  const ports = { bus, clock, subjects, timeoutMs: Math.min(timeoutMs, waitMs) };
  const queries = info.members
    .filter(({ active }) => !active)
    .map(async ({ name }) => {
      const copy = await queryCopy(ports, info.channel, name).catch(nullOnCairnError());
      return copy !== null && areRivalLeaders(leader, copy);
    });
  return (await Promise.all(queries)).includes(true);
}

function confirmedBy(view: Omit<View, 'silent'>): ConfirmedState {
  const silent = view.info.members.filter(({ active }) => !active).map(({ name }) => name);
  return { ...view, kind: 'confirmed', silent };
}

/**
 * Prefers the latest recovery, then the leader, and then the newest copy. An orderer with a damaged
 * copy lists no members.
 */
function bestReply({ answers }: ChannelAnswers, channelId: string | null): InfoAnswer | undefined {
  return representativesAmong(answers)
    .filter(
      ({ info }) => info.members.length > 0 && info.channelId === (channelId ?? info.channelId),
    )
    .sort(
      ({ info: one }, { info: other }) =>
        rankOf(other.term) - rankOf(one.term) ||
        Number(isFromLeader(other)) - Number(isFromLeader(one)) ||
        other.configNumber - one.configNumber ||
        other.height - one.height,
    )[0];
}

const participantsIn = ({ members, voters }: InfoReply): string[] => [
  ...new Set([...members, ...voters].map(({ name }) => name)),
];

const withoutCopy = ({ without = [], namesakes = [] }: ChannelAnswers): string[] => [
  ...without,
  ...namesakes,
];

const silentIn = (survey: ChannelAnswers, names: readonly string[]): string[] =>
  names.filter(
    (name) =>
      !withoutCopy(survey).includes(name) && !survey.answers.some((it) => it.orderer === name),
  );

type SettingsSource = (reply: InfoAnswer, connection: Connection) => Promise<VerifiedSettings>;

/**
 * Adds the verified settings to a reply. Neither source is enough: NATS may route every shared
 * request to a stale member, and a single copy may have pruned a block that verification needs.
 */
async function readView(
  reply: InfoAnswer,
  connection: Connection,
  [preferred, fallback]: readonly [SettingsSource, SettingsSource],
): Promise<Omit<View, 'silent'>> {
  const { orderer, info } = reply;
  const { block, settledBy, config } = await preferred(reply, connection).catch((error) => {
    const { code } = returnCairnError(error);
    if (code === 'VERIFICATION_FAILED' || code === 'FORKED') throw error;
    return fallback(reply, connection);
  });
  const { channel, channelId } = info;
  return { channel, channelId, orderer, info, block, settledBy, config };
}

const readFromAny: SettingsSource = async ({ orderer, info }, connection) => {
  const found = await clientOf(info, connection).configuration();
  const isReportedIn = (reply: InfoReply | undefined): boolean =>
    found.block === reply?.configNumber && found.settledBy === reply.settledBy;
  if (isReportedIn(info)) return found;
  // A later block is either a concurrent change, or part of another history that is still running.
  const isLater = found.block > info.configNumber;
  if (isLater && isReportedIn((await viewCopy(orderer, info, connection))?.info)) return found;
  const message = `The orderer that answered for ${info.channel} does not have block ${info.configNumber}. Repeat the command.`;
  throw cairnError('NO_ANSWER', { channel: info.channel, message });
};

/** Verifies an orderer's settings from its own blocks, which no other orderer may have. */
export const readFromCopy: SettingsSource = async ({ orderer, info }, { client }) => {
  const { channel, channelId, configNumber } = info;
  // The reader still checks that block 0 hashes to the channel id.
  const reader = client.channel(channel, { verify: false, channelId });
  const begin = (genesis: Block) => orThrow(startChain(nodeCrypto, genesis));
  const options = { crypto: nodeCrypto, begin, known: () => undefined };
  const walk = walkConfigs(options, parseBlockNumber(configNumber));
  let step = walk.next();
  while (step.done !== true) {
    const { bytes } = await reader.blockOf(orderer, step.value);
    step = walk.next(orThrow(decodeBlock(nodeCrypto, bytes)));
  }
  const found = step.value.ok ? step.value.states.at(-1)!.config : null;
  if (found?.config.channel === channel) {
    return { block: found.number, settledBy: toHex(found.settledBy), config: found.config };
  }
  const why = step.value.ok ? 'they belong to a channel with another name' : step.value.message;
  const message = `The settings of ${channel} on ${orderer} do not verify: ${why}. Compare the members with "cairn verify".`;
  throw cairnError('VERIFICATION_FAILED', { channel, message });
};
