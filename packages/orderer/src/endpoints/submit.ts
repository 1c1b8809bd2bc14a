/**
 * The `submit` and `batch` endpoints, which accept one raw payload or a frame of transactions in
 * block body encoding, and reply with their receipts or rejections.
 */
import { attempt, encodeBodyTransaction, LedgerError, parseTxId, utf8 } from '@cairn/ledger';
import {
  accepts,
  authorshipOf,
  contentTypes,
  decodeBatch,
  headerNames,
  type RejectionDetails,
  type RequestProblem,
  reservationOf,
  resultsMax,
  type ServiceRequest,
  type SubmissionCode,
  sentWithinMsOf,
  timeoutMsOf,
} from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { rejectionOf } from '../order/submissions/admission.ts';
import { linesOf, type Part, rangesOf } from '../order/submissions/reply-writer.ts';
import type { SubmittedFrame } from '../order/submissions/request.ts';
import { type ChannelServices, senderOf } from '../requests/context.ts';
import { respondRejection } from '../requests/replies.ts';
import type { ReplyTracer } from '../requests/traces.ts';
import { countReason } from '../telemetry.ts';

/**
 * A function that enqueues the validated transactions, or null if the request was already rejected.
 */
export type Admission = (() => void) | null;

export function readSubmit(context: ChannelServices, request: ServiceRequest): Admission {
  const { channel, traces } = context;
  const traceReply = traces.follow(channel, request);
  const timeoutMs = timeoutMsOf(request);
  const encoded = timeoutMs === null ? badTimeout : encodeRawPayload(channel, request);
  if (!(encoded instanceof Uint8Array)) {
    // Echo the id as sent, so that the client can match the reply to its request.
    const id = request.header(headerNames.transactionId) || undefined;
    return reject(channel, request, traceReply, encoded.code, { message: encoded.message, id });
  }
  const id = request.header(headerNames.transactionId) ? 'chosen' : 'made';
  const bounds = Uint32Array.of(0, encoded.length);
  const sentWithinMs = sentWithinMsOf(request);
  const frame: SubmittedFrame = { bytes: encoded, bounds, id, sentWithinMs };
  const user = senderOf(request);
  request.release();
  const reply = (outcome: readonly Part[]): void => {
    respondOutcome(channel, request, outcome);
    traceReply(outcome);
  };
  return () => channel.submit(frame, timeoutMs!, reply, user);
}

/** Rejects the whole request with one reply, without examining any of its `count` transactions. */
function reject(
  { counters, identity }: Channel,
  request: ServiceRequest,
  traceReply: ReplyTracer,
  code: SubmissionCode,
  details: RejectionDetails,
  count = 1,
): null {
  countReason(counters.rejected, code, count);
  respondRejection(request, identity, code, details);
  traceReply(code);
  return null;
}

/** Responds with one transaction's receipt or rejection. A rejection also appears in the headers. */
function respondOutcome(channel: Channel, request: ServiceRequest, parts: readonly Part[]): void {
  const line = utf8(linesOf(channel.identity, parts));
  const { result } = parts[0]!;
  if ('location' in result) request.respond(line);
  else request.respondError(result.rejected.status, result.rejected.message, line);
}

const badTimeout: RequestProblem = {
  code: 'BAD_HEADER',
  message: `${headerNames.timeoutMs} must be a whole number of milliseconds`,
};

function encodeRawPayload(channel: Channel, request: ServiceRequest): Uint8Array | RequestProblem {
  const authorship = authorshipOf(request);
  if (authorship !== null && 'code' in authorship) return authorship;
  const idText = request.header(headerNames.transactionId) ?? '';
  const encoded = attempt(() => {
    const id = parseTxId(idText === '' ? channel.submissions.newTransactionId() : idText);
    return encodeBodyTransaction({ id, payload: request.payload, ...authorship });
  });
  return encoded instanceof LedgerError ? rejectionOf(encoded) : encoded;
}

/** Parses a batch. The NATS message size limit also applies to the reply. */
export function readBatch(context: ChannelServices, request: ServiceRequest): Admission {
  const { channel, traces, bus } = context;
  const traceReply = traces.follow(channel, request);
  const timeoutMs = timeoutMsOf(request);
  const form = accepts(request.header(headerNames.accept), contentTypes.ranges) ? 'range' : 'line';
  const countMax = resultsMax(bus.payloadBytesMax, form);
  const frame = timeoutMs === null ? badTimeout : frameIn(request.payload, countMax);
  if ('code' in frame) {
    return reject(channel, request, traceReply, frame.code, { message: frame.message });
  }
  const user = senderOf(request);
  const sentWithinMs = sentWithinMsOf(request);
  const mayLinger = request.header(headerNames.linger) === 'true';
  const reservation = frame.requiredIds === undefined ? undefined : reservationOf(request);
  const rejection =
    channel.currentRejection() ?? channel.submissions.queue.rejectionOfFrame(user, frame);
  if (rejection !== null) {
    const count = frame.bounds.length - 1;
    return reject(channel, request, traceReply, rejection, { leader: channel.leaderName }, count);
  }
  request.release();
  const reply = (outcome: readonly Part[]): void => {
    const [first] = outcome;
    // An atomic batch has a single rejection, which names its first id.
    if (frame.requiredIds !== undefined && first !== undefined && 'rejected' in first.result) {
      respondOutcome(channel, request, [{ ...first, count: 1 }]);
    } else if (form === 'range') respondAll(channel, request, rangesOf(channel.identity, outcome));
    // Omit timestamps from the JSON lines. The 0.1 client library passes each line to the
    // application unchanged, and applications might depend on the exact set of fields.
    else respondAll(channel, request, linesOf(channel.identity, outcome, false));
    traceReply(outcome);
  };
  return () =>
    channel.submit({ sentWithinMs, mayLinger, reservation, ...frame }, timeoutMs!, reply, user);
}

/**
 * Sends a batch's reply. The reply might not fit if the server's `max_payload` was lowered after
 * the request.
 */
function respondAll({ identity }: Channel, request: ServiceRequest, text: string): void {
  if (request.respond(utf8(text))) return;
  const message =
    'The reply exceeds the max_payload of this NATS server: submit fewer transactions per request.';
  respondRejection(request, identity, 'OUTCOME_UNKNOWN', { message });
}

/**
 * Decodes a frame. If the reply would not fit, the frame is rejected before anything in it is
 * ordered.
 */
function frameIn(payload: Uint8Array, countMax: number): SubmittedFrame | RequestProblem {
  const frame = decodeBatch(payload);
  if ('code' in frame) return frame;
  const count = frame.bounds.length - 1;
  if (count <= countMax) return frame;
  const message = `The frame has ${count} transactions; a reply has room for ${countMax}. Submit fewer per request, or accept ranges (${contentTypes.ranges}).`;
  return { code: 'BATCH_TOO_LARGE', message };
}
