/**
 * Implements Fabric's Deliver RPC, which streams blocks to peers and applications. It performs the
 * same checks as Fabric's orderers, in the same order.
 */
import { inOrder, readEnvelope } from '../envelopes.ts';
import { UnsupportedInput } from '../errors.ts';
import {
  channelHeader,
  deliverResponse,
  envelope,
  payload,
  type SeekPosition,
  seekInfo,
} from '../messages.ts';
import type { FollowedChannel } from './followed-channel.ts';
import type { Call } from './grpc.ts';
import type { Log } from './log.ts';
import type { Metrics } from './metrics.ts';
import { type Channels, denialOf, expiryOf, statuses } from './requests.ts';

export interface DeliverOptions {
  readonly channels: Channels;
  /** If true, each request must contain the hash of the client's TLS certificate. */
  readonly needsCertificates: boolean;
  readonly metrics: Metrics;
  readonly log: Log;
}

const TIME_WINDOW_MS = 15 * 60_000;
const FAIL_IF_NOT_READY = 1;
const BEST_EFFORT = 1;

/** The extra labels exist because peers export the same metrics and can send filtered blocks. */
const labelsOf = (channel: string) => ({ channel, filtered: 'false', data_type: 'block' });

/** Serves requests on one stream until a request fails. */
export async function deliver(options: DeliverOptions, call: Call): Promise<void> {
  const { metrics } = options;
  metrics.add('deliver_streams_opened');
  try {
    for await (const message of call.messages) {
      const status = await answer(options, call, message);
      if (call.signal.aborted) return;
      await call.send(deliverResponse.write({ status }));
      if (status !== statuses.success) return;
    }
  } finally {
    metrics.add('deliver_streams_closed');
  }
}

async function answer(options: DeliverOptions, call: Call, message: Buffer): Promise<number> {
  try {
    const request = readEnvelope(inOrder(message));
    requireFresh(options, call, message);
    const channel = options.channels.get(request.channelId);
    if (channel === undefined) return statuses.notFound;
    const labels = labelsOf(request.channelId);
    options.metrics.add('deliver_requests_received', labels);
    const status = await sendBlocks(options, call, channel, request);
    const success = String(status === statuses.success);
    options.metrics.add('deliver_requests_completed', { ...labels, success });
    return status;
  } catch (error) {
    if (!(error instanceof UnsupportedInput)) throw error;
    options.log.warn(
      { address: call.address, reason: error.message },
      'Rejected a request for blocks',
    );
    return statuses.badRequest;
  }
}

function requireFresh(options: DeliverOptions, { certificateHash }: Call, message: Buffer): void {
  const { header } = payload.read(envelope.read(message).payload);
  const { timestamp, tlsCertificateHash } = channelHeader.read(header!.channelHeader);
  const distanceMs = Math.abs(Number(timestamp?.seconds ?? 0n) * 1_000 - Date.now());
  if (distanceMs > TIME_WINDOW_MS)
    throw new UnsupportedInput(
      'The request timestamp differs from the server time by more than 15 minutes.',
    );
  if (!options.needsCertificates || certificateHash?.equals(tlsCertificateHash) === true) return;
  throw new UnsupportedInput(
    'The request does not contain the hash of the TLS client certificate.',
  );
}

/** Returns the block number of a seek position, or null if the position does not exist. */
function numberAt(position: SeekPosition, height: number): number | null {
  if (position.newest !== undefined) return height - 1;
  if (position.oldest !== undefined) return 0;
  if (position.nextCommit !== undefined) return height;
  const number = position.specified?.number;
  return number === undefined || number > BigInt(height) ? null : Number(number);
}

/**
 * Returns the number of the last block to send, or null if a specified end precedes the start.
 * `newest` may precede the start, in which case the stream never ends.
 */
function endOf(start: SeekPosition, stop: SeekPosition, first: number, height: number) {
  const { specified, oldest, newest } = stop;
  if (specified !== undefined) return specified.number < BigInt(first) ? null : specified.number;
  if (oldest !== undefined || (newest !== undefined && start.newest !== undefined)) {
    return BigInt(first);
  }
  // The remaining case is `nextCommit`, which Fabric's orderers treat as block 0.
  return newest === undefined ? 0n : BigInt(height - 1);
}

async function sendBlocks(
  options: DeliverOptions,
  { send, signal, address }: Call,
  channel: FollowedChannel,
  { channelId, data, signed }: ReturnType<typeof readEnvelope>,
): Promise<number> {
  const { start, stop, behaviour, errorResponse } = seekInfo.read(data);
  const labels = labelsOf(channelId);
  const isUnavailable = (): boolean => errorResponse !== BEST_EFFORT && !channel.isServing;
  let allowedBy = channel.configuration;
  if (isUnavailable() || allowedBy === null) return statuses.unavailable;
  const expiry = expiryOf(allowedBy, signed.creator);
  const isExpired = (): boolean => expiry !== null && expiry.getTime() < Date.now();
  const isAllowed = (): boolean => {
    const denial = denialOf(allowedBy!, 'Readers', signed);
    if (denial !== null) {
      options.log.warn({ channel: channelId, address, ...denial }, 'Denied read access');
    }
    return denial === null;
  };
  if (isExpired() || !isAllowed()) return statuses.forbidden;
  if (start === undefined || stop === undefined) return statuses.badRequest;
  const first = numberAt(start, channel.height);
  if (first === null) return statuses.notFound;
  const last = endOf(start, stop, first, channel.height);
  if (last === null) return statuses.badRequest;
  for (let number = first; ; number++) {
    while (number >= channel.height) {
      if (behaviour === FAIL_IF_NOT_READY) return statuses.notFound;
      if (isUnavailable()) return statuses.unavailable;
      await channel.changed(signal);
      if (signal.aborted) return statuses.internalError;
    }
    if (isUnavailable()) return statuses.unavailable;
    if (channel.configuration !== allowedBy) {
      allowedBy = channel.configuration;
      if (!isAllowed()) return statuses.forbidden;
    }
    if (isExpired()) return statuses.forbidden;
    await send(deliverResponse.write({ block: channel.read(number) }));
    if (signal.aborted) return statuses.internalError;
    options.metrics.add('deliver_blocks_sent', labels);
    if (BigInt(number) === last) return statuses.success;
  }
}
