/**
 * Implements Fabric's Deliver RPC, which streams blocks to peers and applications. It performs the
 * same checks as Fabric's orderers, in the same order.
 */
import { type ReadEnvelope, readEnvelope, withGoFieldOrder } from '../envelopes.ts';
import { UnsupportedInput } from '../errors.ts';
import { deliverResponse, headerOf, type SeekPosition, seekInfo, seekModes } from '../messages.ts';
import type { FollowedChannel } from './followed-channel.ts';
import type { Call } from './grpc.ts';
import { type DeliverService, denialOf, expiryOf, type Status, statuses } from './requests.ts';

const REQUEST_CLOCK_SKEW_MS_MAX = 15 * 60_000;

/** The extra labels exist because peers export the same metrics and can send filtered blocks. */
const labelsOf = (channel: string) => ({ channel, filtered: 'false', data_type: 'block' });

/** Serves requests on one stream until a request fails. */
export async function deliver(options: DeliverService, call: Call): Promise<void> {
  const { metrics } = options;
  metrics.add('deliver_streams_opened');
  try {
    for await (const message of call.messages) {
      const status = await handle(options, call, message);
      if (call.signal.aborted) return;
      await call.send(deliverResponse.write({ status: statuses[status] }));
      if (status !== 'SUCCESS') return;
    }
  } finally {
    metrics.add('deliver_streams_closed');
  }
}

async function handle(options: DeliverService, call: Call, message: Buffer): Promise<Status> {
  try {
    const request = readEnvelope(withGoFieldOrder(message));
    requireFresh(options, call, message);
    if (options.lost.has(request.channelId)) return 'SERVICE_UNAVAILABLE';
    const channel = options.channels.get(request.channelId);
    if (channel === undefined) return 'NOT_FOUND';
    const labels = labelsOf(request.channelId);
    options.metrics.add('deliver_requests_received', labels);
    const status = await sendBlocks(options, call, channel, request);
    const success = String(status === 'SUCCESS');
    options.metrics.add('deliver_requests_completed', { ...labels, success });
    return status;
  } catch (error) {
    if (!(error instanceof UnsupportedInput)) throw error;
    const fields = { address: call.address, reason: error.message };
    options.log.warn(fields, 'Rejected a request for blocks');
    return 'BAD_REQUEST';
  }
}

function requireFresh(options: DeliverService, { certificateHash }: Call, message: Buffer): void {
  const { timestamp, tlsCertificateHash } = headerOf(message);
  const distanceMs = Math.abs(Number(timestamp?.seconds ?? 0n) * 1_000 - Date.now());
  if (distanceMs > REQUEST_CLOCK_SKEW_MS_MAX)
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
function lastBlockOf(start: SeekPosition, stop: SeekPosition, first: number, height: number) {
  const { specified, oldest, newest } = stop;
  if (specified !== undefined) return specified.number < BigInt(first) ? null : specified.number;
  if (oldest !== undefined || (newest !== undefined && start.newest !== undefined)) {
    return BigInt(first);
  }
  // The remaining case is `nextCommit`, which Fabric's orderers treat as block 0.
  return newest === undefined ? 0n : BigInt(height - 1);
}

async function sendBlocks(
  options: DeliverService,
  { send, signal, address }: Call,
  channel: FollowedChannel,
  { channelId, data, signed }: ReadEnvelope,
): Promise<Status> {
  const { start, stop, behaviour, errorResponse } = seekInfo.read(data);
  const labels = labelsOf(channelId);
  const isUnavailable = (): boolean => errorResponse !== seekModes.bestEffort && !channel.isServing;
  let allowedBy = channel.configuration;
  if (isUnavailable() || allowedBy === null) return 'SERVICE_UNAVAILABLE';
  const expiry = expiryOf(allowedBy, signed.creator);
  const isExpired = (): boolean => expiry !== null && expiry.getTime() < Date.now();
  const isAllowed = (): boolean => {
    const denial = denialOf(allowedBy!, 'Readers', signed);
    if (denial) options.log.warn({ channel: channelId, address, ...denial }, 'Denied read access');
    return denial === null;
  };
  if (isExpired() || !isAllowed()) return 'FORBIDDEN';
  if (start === undefined || stop === undefined) return 'BAD_REQUEST';
  const first = numberAt(start, channel.height);
  if (first === null) return 'NOT_FOUND';
  const last = lastBlockOf(start, stop, first, channel.height);
  if (last === null) return 'BAD_REQUEST';
  for (let number = first; ; number++) {
    while (number >= channel.height) {
      if (behaviour === seekModes.failIfNotReady) return 'NOT_FOUND';
      if (isUnavailable()) return 'SERVICE_UNAVAILABLE';
      await channel.changed(signal);
      if (signal.aborted) return 'INTERNAL_SERVER_ERROR';
    }
    if (isUnavailable()) return 'SERVICE_UNAVAILABLE';
    if (channel.configuration !== allowedBy) {
      allowedBy = channel.configuration;
      if (!isAllowed()) return 'FORBIDDEN';
    }
    if (isExpired()) return 'FORBIDDEN';
    await send(deliverResponse.write({ block: channel.read(number) }));
    if (signal.aborted) return 'INTERNAL_SERVER_ERROR';
    options.metrics.add('deliver_blocks_sent', labels);
    if (BigInt(number) === last) return 'SUCCESS';
  }
}
