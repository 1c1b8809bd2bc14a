/** Collects the status of all channels from the orderers that service discovery lists. */
import {
  CairnError,
  type ConsentState,
  cairnError,
  clockIn,
  consentStateIn,
  HEALTH_HEADER,
  type HeaderRecord,
  headerNames,
  type InfoReply,
  isDrainedIn,
  parseDiskOutlook,
  parseHealth,
  parseNetworkView,
  rejectionIn,
  type Subjects,
} from '@cairn/transport';
import { infoIn } from '../call/replies.ts';
import { ChannelPin } from '../pin.ts';
import {
  type DiscoveredService,
  type DiscoveryPorts,
  discover,
  isDiscoveryDenied,
} from '../routing/discovery.ts';
import { hasCode } from '../verify/fork-error.ts';
import { requestOnce } from './requests.ts';
import { clusterStatus } from './status/cluster-status.ts';
import { isUnrepresented, recoveredOrderers } from './status/fenced-copies.ts';
import { newestReply } from './status/members.ts';
import { opponentsOf } from './status/two-histories.ts';
import type { ChannelAnswers, ClusterStatus, InfoAnswer } from './status/types.ts';

/** The connection and timeout for status queries. */
export interface SurveyPorts extends DiscoveryPorts {
  readonly subjects: Subjects;
  readonly timeoutMs: number;
  /**
   * True if an orderer runs on this machine, in which case its replies already include the local
   * clock.
   */
  readonly isOrderer?: boolean;
  /** Returns the id of the ledger that a name stands for, or null if it is unknown. */
  readonly channelIdOf?: ((channel: string) => string | null) | undefined;
}

/** Channels and orderers to query even if service discovery does not list them. */
export interface Known {
  readonly channels: readonly string[];
  readonly orderers: readonly string[];
}

/**
 * The number of requests sent to a name that several processes use. NATS routes each request to a
 * random process, so the requests are unlikely to all reach the same process.
 */
const DUPLICATE_NAME_REQUESTS = 10;
/** Ends a survey even if every reply lists further members. */
const SURVEY_ROUNDS_MAX = 4;
/** Enough to hide a long round trip, and few enough that queueing is not taken for silence. */
const CHANNELS_IN_FLIGHT = 64;
const EMPTY_PAYLOAD = new Uint8Array(0);

/** One orderer's reply, `overdue` after a timeout, or null if it is absent. */
type InfoResult = Omit<InfoAnswer, 'orderer'> | 'NOT_FOUNDED' | ConsentState | 'overdue' | null;

/** Ranks replies from processes that share a name, preferring the one active in the channel. */
function rankOf(result: InfoResult): number {
  if (result === null) return -4;
  if (result === 'overdue') return -3;
  if (typeof result === 'string') return -2;
  return result.info.state === 'stopped' ? -1 : result.info.height;
}

/** Returns the status of the entire cluster. Passwords are removed from the `servers` URLs. */
export async function surveyCluster(
  ports: SurveyPorts,
  servers: readonly string[],
  known: Known,
): Promise<ClusterStatus> {
  // With a known channel, the known orderers are addressed by name anyway.
  const found = await discover(ports, known.channels.length === 0 ? known.orderers : []);
  const withChannel = found.filter(({ channel }) => channel !== undefined);
  const twice = findDuplicateNames(found);
  const permitted = await queryPermitted(ports, channelsOf(found, known.channels), (channel) =>
    surveyChannel(ports, channel, [...known.orderers, ...orderersOf(found, channel)], twice),
  );
  // A login that is limited to some channels cannot tell whether other orderers are running.
  const expected = found.length === 0 && (await isDiscoveryDenied(ports)) ? [] : known.orderers;
  const running = (permitted.length > 0 ? withChannel : found).map(({ orderer }) => orderer);
  const status = clusterStatus(servers, [...expected, ...running], permitted);
  if (permitted.length > 0) return status;
  // Without a channel to query, only discovery shows which orderers are running.
  const isUp = (name: string) => running.includes(name);
  return { ...status, orderers: status.orderers.map((it) => ({ ...it, up: isUp(it.name) })) };
}

/**
 * Omits the channels that this login may not read. Rejects with `NOT_ALLOWED` if a missing
 * permission leaves nothing to report, because an empty result would look like an outage.
 */
async function queryPermitted<T>(
  ports: DiscoveryPorts,
  channels: readonly string[],
  query: (channel: string) => Promise<T>,
): Promise<T[]> {
  const queries: Promise<T>[] = [];
  for (const channel of channels) {
    const start = () => query(channel);
    queries.push(queries.at(-CHANNELS_IN_FLIGHT)?.then(start, start) ?? start());
  }
  const permitted: T[] = [];
  let denial: unknown = null;
  for (const result of await Promise.allSettled(queries)) {
    if (result.status === 'fulfilled') permitted.push(result.value);
    else if (hasCode(result.reason, 'NOT_ALLOWED')) denial = result.reason;
    else throw result.reason;
  }
  if (permitted.length === 0 && denial !== null) throw denial;
  if (queries.length === 0) await requireDiscovery(ports);
  return permitted;
}

/** Call this if discovery has found nothing, before concluding that no orderer is running. */
export async function requireDiscovery(ports: DiscoveryPorts): Promise<void> {
  if (!(await isDiscoveryDenied(ports))) return;
  const message =
    'This login has no permission to list channels and orderers. Ask for one channel, as in "cairn status -c NAME", or use a login with access to all channels.';
  throw cairnError('NOT_ALLOWED', { message });
}

/** Queries the channel's members and `orderers`. `twice` lists names used by several processes. */
export async function surveyChannel(
  ports: SurveyPorts,
  channel: string,
  orderers: readonly string[],
  twice: readonly string[] = [],
): Promise<ChannelAnswers> {
  const { clock, subjects, isOrderer = false } = ports;
  const channelId = ports.channelIdOf?.(channel) ?? null;
  // This reply only shows which orderers to query, so it need not wait for a leader.
  const first = await queryAnyOrderer(ports, channel, { [headerNames.waitMs]: '0' });
  const queryOrderer = async (orderer: string): Promise<InfoResult> => {
    const times = twice.includes(orderer) ? DUPLICATE_NAME_REQUESTS : 1;
    const replies = Array.from({ length: times }, () =>
      requestInfo(ports, channel, subjects.infoFrom(channel, orderer), { [HEALTH_HEADER]: 'true' }),
    );
    const best = (await Promise.all(replies)).sort((one, other) => rankOf(other) - rankOf(one));
    return best[0] ?? null;
  };
  const queried = new Set<string>();
  const answers: InfoAnswer[] = [];
  const without: string[] = [];
  const consent = new Map<string, ConsentState>();
  const namesakes: string[] = [];
  const overdue: string[] = [];
  let names = [...new Set([...participantsIn(first), ...orderers])];
  // The first request reaches one random orderer, which may have lost its data or be waiting for an
  // election. That is no evidence about the others.
  const isNamesake = (info: InfoReply) => channelId !== null && info.channelId !== channelId;
  if (names.length === 0 || (first !== null && isNamesake(first))) {
    names = [...new Set([...names, ...orderersOf(await discover(ports), channel)])];
  }
  for (let round = 0; round < SURVEY_ROUNDS_MAX && names.length > 0; round++) {
    for (const [at, result] of (await Promise.all(names.map(queryOrderer))).entries()) {
      const orderer = names[at]!;
      queried.add(orderer);
      if (result === null) continue;
      if (result === 'overdue') overdue.push(orderer);
      else if (typeof result === 'string') {
        without.push(orderer);
        if (result !== 'NOT_FOUNDED') consent.set(orderer, result);
      } else if (isNamesake(result.info)) namesakes.push(orderer);
      else answers.push({ orderer, ...result });
    }
    names = orderersNamedIn(answers).filter((name) => !queried.has(name));
  }
  return {
    channel,
    answers,
    without,
    ...(consent.size > 0 && { consent }),
    ...(namesakes.length > 0 && { namesakes }),
    ...(overdue.length > 0 && { overdue }),
    ...(twice.length > 0 && { runningTwice: twice }),
    ...(!isOrderer && { ownClockMs: clock.wallMs() }),
  };
}

/**
 * A lagging orderer does not list newer members, which would then be reported as down. Fenced copies
 * do not know the members, but any orderer that they name may have the current history. The
 * other side of a dispute need not be a member.
 */
function orderersNamedIn(answers: readonly InfoAnswer[]): string[] {
  const listed = isUnrepresented(answers)
    ? [...recoveredOrderers(answers), ...answers.flatMap(({ info }) => participantsIn(info))]
    : participantsIn(newestReply(answers)?.info);
  return [...new Set([...listed, ...answers.flatMap(({ info }) => opponentsOf(info))])];
}

/** A removed member is still a voter until its replacement is ready. */
const participantsIn = (info: InfoReply | null | undefined): string[] =>
  info == null ? [] : [...new Set([...info.members, ...info.voters].map(({ name }) => name))];

/** Returns one orderer's view of each discovered or `known` channel that responds. */
export async function listChannels(
  ports: SurveyPorts,
  known: readonly string[],
): Promise<readonly InfoReply[]> {
  const channels = channelsOf(await discover(ports), known);
  const infos = await queryPermitted(ports, channels, (channel) => queryAnyOrderer(ports, channel));
  return infos.filter((info) => info !== null);
}

/**
 * Returns the names of the channels that running orderers serve. Waits longer for the `expected`
 * orderers, which may be farther away than the first to reply.
 */
export async function discoverChannels(
  ports: DiscoveryPorts,
  expected: readonly string[] = [],
): Promise<readonly string[]> {
  return (await discoverCluster(ports, expected)).channels;
}

/** Returns the names of all running orderers, including those that serve no channel. */
export async function discoverOrderers(
  ports: DiscoveryPorts,
  expected: readonly string[] = [],
): Promise<readonly string[]> {
  return (await discoverCluster(ports, expected)).orderers;
}

/** Returns both lists from one discovery, so that every listed orderer's channels are included. */
export async function discoverCluster(ports: DiscoveryPorts, expected: readonly string[]) {
  const found = await discover(ports, expected);
  const orderers = [...new Set(found.map(({ orderer }) => orderer))].sort();
  return { orderers, channels: channelsOf(found, []) };
}

const channelsOf = (found: readonly DiscoveredService[], known: readonly string[]): string[] =>
  [...new Set([...known, ...found.flatMap(({ channel }) => channel ?? [])])].sort();

/** Without `channel`, returns the name of each orderer process. */
const orderersOf = (found: readonly DiscoveredService[], channel?: string): string[] =>
  found.filter((each) => each.channel === channel).map(({ orderer }) => orderer);

/**
 * Finds orderer names that several processes use. Each process advertises exactly one service
 * without a channel, so counting those services counts the processes.
 */
function findDuplicateNames(found: readonly DiscoveredService[]): readonly string[] {
  const processes = orderersOf(found);
  return [...new Set(processes.filter((name, at) => processes.indexOf(name) !== at))].sort();
}

/** Sends one request, so that an absent orderer costs no time. Returns null without a copy's reply. */
export async function queryCopy(
  ports: SurveyPorts,
  channel: string,
  orderer: string,
): Promise<InfoAnswer | null> {
  const result = await requestInfo(ports, channel, ports.subjects.infoFrom(channel, orderer));
  return result === null || typeof result === 'string' ? null : { orderer, ...result };
}

async function queryAnyOrderer(
  ports: SurveyPorts,
  channel: string,
  headers?: HeaderRecord,
): Promise<InfoReply | null> {
  const result = await requestInfo(ports, channel, ports.subjects.info(channel), headers);
  return result === null || typeof result === 'string' ? null : result.info;
}

async function requestInfo(
  ports: SurveyPorts,
  channel: string,
  subject: string,
  headers?: HeaderRecord,
): Promise<InfoResult> {
  const outcome = await requestOnce(subject, EMPTY_PAYLOAD, ports, headers);
  if (outcome.kind === 'timeout') return 'overdue';
  if (outcome.kind !== 'reply') return null;
  const { message } = outcome;
  const rejection = rejectionIn(message);
  if (rejection?.error.code === 'NOT_ALLOWED') throw new CairnError(rejection);
  if (rejection?.error.code === 'NOT_FOUNDED') return consentStateIn(message) ?? 'NOT_FOUNDED';
  if (rejection !== null) return null;
  try {
    // Orderers may serve different ledgers under the same name, so do not pin a channel id.
    return {
      info: infoIn(message, new ChannelPin(channel, null)),
      clockMs: clockIn(message),
      isDrained: isDrainedIn(message),
      disk: parseDiskOutlook(message),
      network: parseNetworkView(message),
      health: parseHealth(message.header(HEALTH_HEADER)),
    };
  } catch {
    return null;
  }
}
