/** Implements Fabric's Broadcast RPC, which accepts transactions and config updates. */
import { CairnError } from '@cairn/client';
import { type BlockSigner, sha256 } from '../blocks.ts';
import type { ChannelConfiguration } from '../configuration/channel.ts';
import { requireTransition } from '../configuration/maintenance.ts';
import { applyUpdate, parseUpdatedConfiguration } from '../configuration/update.ts';
import { inOrder, type ReadEnvelope, readEnvelope, signEnvelope } from '../envelopes.ts';
import { Rejected } from '../errors.ts';
import {
  broadcastResponse,
  configEnvelope,
  configUpdateEnvelope,
  envelope,
  headerTypes,
} from '../messages.ts';
import { ContactLost, type FollowedChannel } from './followed-channel.ts';
import type { Call } from './grpc.ts';
import type { Log } from './log.ts';
import type { Metrics } from './metrics.ts';
import {
  type Channels,
  type Denial,
  denialOf,
  expiryOf,
  type Status,
  statuses,
  statusNames,
} from './requests.ts';

export interface BroadcastOptions {
  readonly channels: Channels;
  readonly signer: BlockSigner;
  readonly metrics: Metrics;
  readonly log: Log;
}

/** The most messages of one stream that are ordered concurrently. Responses are sent in order. */
const IN_FLIGHT_MAX = 500;
/** The most attempts to compute a config update when concurrent updates are committed first. */
const ATTEMPTS_MAX = 5;

class Rejection extends Error {
  readonly status: Status;
  readonly denial: Denial | null;

  constructor(status: Status, message: string, denial: Denial | null = null) {
    super(message);
    this.status = status;
    this.denial = denial;
  }
}

interface Answer {
  readonly status: Status;
  readonly info: string;
}

export async function broadcast(
  options: BroadcastOptions,
  { messages, send }: Call,
): Promise<void> {
  const open: Promise<Answer>[] = [];
  /** Sends the oldest pending response. Returns false if the stream must be closed. */
  const answerFirst = async (): Promise<boolean> => {
    const { status, info } = (await open.shift())!;
    await send(broadcastResponse.write({ status, info }));
    return status === statuses.success;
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
    const first = open[0]?.then(() => 'answer' as const);
    const event = await Promise.race([...(isReady ? [next] : []), ...(first ? [first] : [])]);
    if (event === 'answer') {
      if (!(await answerFirst())) return;
    } else if (event.done === true) {
      while (open.length > 0) if (!(await answerFirst())) return;
      return;
    } else {
      open.push(answerTo(options, event.value));
      next = readNext();
    }
  }
}

async function answerTo(options: BroadcastOptions, message: Buffer): Promise<Answer> {
  const { metrics, log } = options;
  const labels = { channel: 'unknown', type: 'unknown' };
  let transaction = '';
  const beganMs = performance.now();
  let checkedMs: number | null = null;
  let answer: Answer = { status: statuses.success, info: '' };
  try {
    const bytes = inOrder(message);
    const read = readEnvelope(bytes);
    if (options.channels.has(read.channelId)) labels.channel = read.channelId;
    labels.type = typeNames.get(read.type) ?? 'unknown';
    transaction = read.transactionId;
    const order = check(options, read, bytes);
    checkedMs = performance.now();
    await order();
  } catch (error) {
    answer = answerFor(error, log);
    const { status, info: reason } = answer;
    const denial = error instanceof Rejection ? error.denial : null;
    log.warn({ ...labels, transaction, status, reason, ...denial }, 'Rejected a transaction');
  }
  const all = { channel: labels.channel, type: labels.type, status: statusNames[answer.status] };
  const endedMs = performance.now();
  metrics.add('broadcast_processed_count', all);
  metrics.add('broadcast_validate_duration', all, ((checkedMs ?? endedMs) - beganMs) / 1_000);
  if (checkedMs !== null) {
    metrics.add('broadcast_enqueue_duration', all, (endedMs - checkedMs) / 1_000);
  }
  return answer;
}

const typeNames = new Map<bigint, string>([
  [headerTypes.config, 'CONFIG'],
  [headerTypes.configUpdate, 'CONFIG_UPDATE'],
  [headerTypes.endorserTransaction, 'ENDORSER_TRANSACTION'],
]);

function answerFor(error: unknown, log: Log): Answer {
  if (error instanceof Rejection) return { status: error.status, info: error.message };
  if (error instanceof Rejected) return { status: statuses.badRequest, info: error.message };
  if (error instanceof CairnError) {
    // BAD_REQUEST is reserved for faults in the transaction, which no retry on any adapter can fix.
    const isClientError = error.status === 400 || error.status === 413;
    const status = isClientError ? statuses.badRequest : statuses.unavailable;
    return { status, info: `${error.code}: ${error.message}` };
  }
  if (error instanceof ContactLost) return { status: statuses.unavailable, info: error.message };
  log.error({ reason: error instanceof Error ? error.stack : String(error) }, 'A request failed');
  return { status: statuses.internalError, info: 'The request failed.' };
}

/** Validates a message, and returns a function that orders it. */
function check(
  options: BroadcastOptions,
  read: ReadEnvelope,
  message: Buffer,
): () => Promise<void> {
  const channel = options.channels.get(read.channelId);
  if (channel === undefined) {
    throw new Rejection(statuses.badRequest, `This orderer has no channel "${read.channelId}".`);
  }
  const { configuration } = channel;
  const reason =
    channel.failure ?? (channel.isFrozen ? 'The Cairn channel is frozen.' : channel.authorProblem);
  if (!channel.isServing || reason !== null || configuration === null) {
    throw new Rejection(statuses.unavailable, reason ?? 'The channel is temporarily unavailable.');
  }
  if (read.type === headerTypes.configUpdate) {
    requireWriteAccess(configuration, read);
    return () => orderUpdate(options, channel, read, message);
  }
  if (read.type !== headerTypes.endorserTransaction) {
    throw new Rejection(
      statuses.badRequest,
      'Only endorsed transactions and config updates can be submitted.',
    );
  }
  if (configuration.isInMaintenance) {
    throw new Rejection(statuses.unavailable, 'The channel is in maintenance mode.');
  }
  requireWriteAccess(configuration, read);
  read.requireEndorsed();
  if (!read.hasOwnId)
    throw new Rejection(
      statuses.badRequest,
      'The transaction id is not the hash of the nonce and the creator.',
    );
  return async () => {
    const outcome = await channel.order(read.transactionId, message, read);
    if (outcome !== null) throw exclusionError(outcome);
  };
}

const exclusionError = (outcome: string): Rejection =>
  new Rejection(
    statuses.badRequest,
    `Ordered by Cairn but excluded from the Fabric chain: ${outcome}`,
  );

function requireWriteAccess(
  configuration: ChannelConfiguration,
  { signed, size }: ReadEnvelope,
): void {
  const { absoluteMaxBytes } = configuration.batchSize;
  if (size > absoluteMaxBytes) {
    const message = `The transaction is ${size} bytes, which exceeds the channel's limit of ${absoluteMaxBytes}.`;
    throw new Rejection(statuses.badRequest, message);
  }
  const expiry = expiryOf(configuration, signed.creator);
  if (expiry !== null && expiry.getTime() <= Date.now()) {
    throw new Rejection(statuses.badRequest, 'The client certificate has expired.');
  }
  const denial = denialOf(configuration, 'Writers', signed);
  if (denial === null) return;
  const message = `${denial.policy}: ${denial.reason} permission denied`;
  throw new Rejection(statuses.forbidden, message, denial);
}

/**
 * Applications send a config update, but the ordered transaction is the resulting configuration,
 * signed by an orderer.
 */
async function orderUpdate(
  { signer }: BroadcastOptions,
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
