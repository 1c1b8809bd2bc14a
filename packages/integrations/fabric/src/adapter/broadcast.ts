/** Implements Fabric's Broadcast RPC, which accepts transactions and config updates. */
import { CairnError } from '@cairn/client';
import { sha256 } from '../blocks.ts';
import type { ChannelConfiguration } from '../configuration/channel.ts';
import { requireTransition } from '../configuration/maintenance.ts';
import { applyUpdate, parseUpdatedConfiguration } from '../configuration/update.ts';
import { type ReadEnvelope, readEnvelope, signEnvelope, withGoFieldOrder } from '../envelopes.ts';
import { Rejected, require } from '../errors.ts';
import {
  broadcastResponse,
  configEnvelope,
  configUpdateEnvelope,
  envelope,
  headerTypes,
} from '../messages.ts';
import { ContactLost, type FollowedChannel } from './followed-channel.ts';
import type { Call } from './grpc.ts';
import { type Log, logFailure } from './log.ts';
import {
  type BroadcastService,
  type Denial,
  denialOf,
  expiryOf,
  type Status,
  statuses,
} from './requests.ts';

/** The most messages of one stream that are ordered concurrently. Responses are sent in order. */
const IN_FLIGHT_MAX = 500;
/** The most attempts to compute a config update when concurrent updates are committed first. */
const ATTEMPTS_MAX = 5;

/** A rejection with a status other than BAD_REQUEST. */
class Rejection extends Error {
  readonly status: Status;
  readonly denial: Denial | null;

  constructor(status: Status, message: string, denial: Denial | null = null) {
    super(message);
    this.status = status;
    this.denial = denial;
  }
}

type BroadcastResponse = { readonly status: Status; readonly info: string };

export async function broadcast(
  options: BroadcastService,
  { messages, send }: Call,
): Promise<void> {
  const open: Promise<BroadcastResponse>[] = [];
  /** Sends the oldest pending response. Returns false if the stream must be closed. */
  const respondToFirst = async (): Promise<boolean> => {
    const { status, info } = (await open.shift())!;
    await send(broadcastResponse.write({ status: statuses[status], info }));
    return status === 'SUCCESS';
  };
  const reader = messages[Symbol.asyncIterator]();
  const readNext = () => {
    const reading = reader.next();
    // The client may disconnect while an earlier response is being sent. Without a handler, the
    // rejection would crash the process.
    reading.catch(() => {});
    return reading;
  };
  let next = readNext();
  for (;;) {
    const isReady = open.length < IN_FLIGHT_MAX;
    const first = open[0]?.then(() => 'response' as const);
    const event = await Promise.race([...(isReady ? [next] : []), ...(first ? [first] : [])]);
    if (event === 'response') {
      if (!(await respondToFirst())) return;
    } else if (event.done === true) {
      while (open.length > 0) if (!(await respondToFirst())) return;
      return;
    } else {
      open.push(handleEnvelope(options, event.value));
      next = readNext();
    }
  }
}

async function handleEnvelope(
  options: BroadcastService,
  message: Buffer,
): Promise<BroadcastResponse> {
  const { metrics, log } = options;
  const labels = { channel: 'unknown', type: 'unknown' };
  let transaction = '';
  const beganMs = performance.now();
  let checkedMs: number | null = null;
  let response: BroadcastResponse = { status: 'SUCCESS', info: '' };
  try {
    const bytes = withGoFieldOrder(message);
    const read = readEnvelope(bytes);
    if (options.channels.has(read.channelId)) labels.channel = read.channelId;
    labels.type = typeNames.get(read.type) ?? 'unknown';
    transaction = read.transactionId;
    const order = check(options, read, bytes);
    checkedMs = performance.now();
    await order();
  } catch (error) {
    response = responseFor(error, log);
    const [status, reason] = [statuses[response.status], response.info];
    const denial = error instanceof Rejection ? error.denial : null;
    log.warn({ ...labels, transaction, status, reason, ...denial }, 'Rejected a transaction');
  }
  const all = { channel: labels.channel, type: labels.type, status: response.status };
  const endedMs = performance.now();
  metrics.add('broadcast_processed_count', all);
  metrics.add('broadcast_validate_duration', all, ((checkedMs ?? endedMs) - beganMs) / 1_000);
  if (checkedMs !== null) {
    metrics.add('broadcast_enqueue_duration', all, (endedMs - checkedMs) / 1_000);
  }
  return response;
}

const typeNames = new Map<bigint, string>([
  [headerTypes.config, 'CONFIG'],
  [headerTypes.configUpdate, 'CONFIG_UPDATE'],
  [headerTypes.endorserTransaction, 'ENDORSER_TRANSACTION'],
]);

function responseFor(error: unknown, log: Log): BroadcastResponse {
  if (error instanceof Rejection) return { status: error.status, info: error.message };
  if (error instanceof Rejected) return { status: 'BAD_REQUEST', info: error.message };
  if (error instanceof CairnError) {
    // BAD_REQUEST is reserved for faults in the transaction, which no retry on any adapter can fix.
    const isClientError = error.status === 400 || error.status === 413;
    const status = isClientError ? 'BAD_REQUEST' : 'SERVICE_UNAVAILABLE';
    return { status, info: `${error.code}: ${error.message}` };
  }
  if (error instanceof ContactLost) return { status: 'SERVICE_UNAVAILABLE', info: error.message };
  logFailure(log, error);
  return { status: 'INTERNAL_SERVER_ERROR', info: 'The request failed.' };
}

/** Validates a message, and returns a function that orders it. */
function check(
  options: BroadcastService,
  read: ReadEnvelope,
  message: Buffer,
): () => Promise<void> {
  if (options.lost.has(read.channelId)) {
    throw new Rejection(
      'SERVICE_UNAVAILABLE',
      'This adapter could not resume the channel. Use another adapter.',
    );
  }
  const channel = options.channels.get(read.channelId);
  if (channel === undefined) throw new Rejected(`This orderer has no channel "${read.channelId}".`);
  const { configuration } = channel;
  const reason =
    channel.failure ?? (channel.isFrozen ? 'The Cairn channel is frozen.' : channel.authorProblem);
  if (!channel.isServing || reason !== null || configuration === null) {
    throw new Rejection('SERVICE_UNAVAILABLE', reason ?? 'The channel is temporarily unavailable.');
  }
  if (read.type === headerTypes.configUpdate) {
    requireWriteAccess(configuration, read);
    return () => orderUpdate(options, channel, read, message);
  }
  const isEndorsed = read.type === headerTypes.endorserTransaction;
  require(isEndorsed, 'Only endorsed transactions and config updates can be submitted.');
  if (configuration.isInMaintenance) {
    throw new Rejection('SERVICE_UNAVAILABLE', 'The channel is in maintenance mode.');
  }
  requireWriteAccess(configuration, read);
  read.requireEndorsed();
  require(read.hasOwnId, 'The transaction id is not the hash of the nonce and the creator.');
  return async () => {
    const outcome = await channel.order(read.transactionId, message, read);
    if (outcome !== null) throw exclusionError(outcome);
  };
}

const exclusionError = (outcome: string): Rejected =>
  new Rejected(`Ordered by Cairn but excluded from the Fabric chain: ${outcome}`);

function requireWriteAccess(
  configuration: ChannelConfiguration,
  { signed, size }: ReadEnvelope,
): void {
  const { absoluteMaxBytes } = configuration.batchSize;
  if (size > absoluteMaxBytes) {
    const message = `The transaction is ${size} bytes, which exceeds the channel's limit of ${absoluteMaxBytes}.`;
    throw new Rejected(message);
  }
  const expiry = expiryOf(configuration, signed.creator);
  const isCurrent = expiry === null || expiry.getTime() > Date.now();
  require(isCurrent, 'The client certificate has expired.');
  const denial = denialOf(configuration, 'Writers', signed);
  if (denial === null) return;
  const message = `${denial.policy}: ${denial.reason} permission denied`;
  throw new Rejection('FORBIDDEN', message, denial);
}

/**
 * Applications send a config update, but the ordered transaction is the resulting configuration,
 * signed by an orderer.
 */
async function orderUpdate(
  { signer }: BroadcastService,
  channel: FollowedChannel,
  { channelId, data }: ReadEnvelope,
  message: Buffer,
): Promise<void> {
  const lastUpdate = envelope.read(message);
  for (let attempt = 1; ; attempt++) {
    const current = channel.configuration!;
    const config = applyUpdate(current, lastUpdate);
    const next = parseUpdatedConfiguration(current, config);
    requireTransition(current, next, configUpdateEnvelope.read(data).update);
    channel.requireRule(next);
    const content = configEnvelope.write({ config, lastUpdate });
    const wrapped = signEnvelope(signer, { type: headerTypes.config, channelId }, content);
    const outcome = await channel.order(sha256(wrapped).toString('hex'), wrapped);
    if (outcome === null) return;
    if (attempt === ATTEMPTS_MAX || channel.configuration === current) {
      throw exclusionError(outcome);
    }
  }
}
