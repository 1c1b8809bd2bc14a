/**
 * The `submit` and `batch` endpoints, which accept one raw payload or a frame of transactions in
 * block body encoding.
 */
import { attempt, encodeBodyTransaction, LedgerError, parseTxId, utf8 } from '@cairn/ledger';
import {
  accepts,
  answersMax,
  authorshipOf,
  contentTypes,
  decodeBatch,
  headerNames,
  type RefusalDetails,
  type RequestProblem,
  type ServiceRequest,
  type SubmissionCode,
  sentWithinMsOf,
  timeoutMsOf,
} from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { refusalOf } from '../submissions/admission.ts';
import { linesOf, type Part, rangesOf } from '../submissions/reply-writer.ts';
import type { SubmittedFrame } from '../submissions/request.ts';
import { countReason } from '../telemetry.ts';
import { senderOf } from './context.ts';
import { respondOutcome, respondRefusal } from './replies.ts';
import type { Answered } from './traces.ts';

/**
 * A function that enqueues the validated transactions, or null if the request was already rejected.
 */
export type Admission = (() => void) | null;

export function readSubmit(
  channel: Channel,
  request: ServiceRequest,
  _payloadBytesMax: number,
  answered: Answered,
): Admission {
  const timeoutMs = timeoutMsOf(request);
  const encoded = timeoutMs === null ? badTimeout : encodeBare(channel, request);
  if (!(encoded instanceof Uint8Array)) {
    // Echo the id as sent, so that the client can match the reply to its request.
    const id = request.header(headerNames.transactionId) || undefined;
    return refuse(channel, request, answered, encoded.code, { message: encoded.message, id });
  }
  const id = request.header(headerNames.transactionId) ? 'chosen' : 'made';
  const bounds = Uint32Array.of(0, encoded.length);
  const frame: SubmittedFrame = {
    bytes: encoded,
    bounds,
    id,
    sentWithinMs: sentWithinMsOf(request),
  };
  const user = senderOf(request);
  request.release();
  const reply = (outcome: readonly Part[]): void => {
    respondOutcome(request, channel.identity, outcome);
    answered(outcome);
  };
  return () => channel.submit(frame, timeoutMs!, reply, user);
}

/** Rejects the whole request with one reply, without examining any of its `count` transactions. */
function refuse(
  { counters, identity }: Channel,
  request: ServiceRequest,
  answered: Answered,
  code: SubmissionCode,
  details: RefusalDetails,
  count = 1,
): null {
  countReason(counters.refused, code, count);
  respondRefusal(request, identity, code, details);
  answered(code);
  return null;
}

const badTimeout: RequestProblem = {
  code: 'BAD_HEADER',
  message: `${headerNames.timeoutMs} must be a whole number of milliseconds`,
};

function encodeBare(channel: Channel, request: ServiceRequest): Uint8Array | RequestProblem {
  const authorship = authorshipOf(request);
  if (authorship !== null && 'code' in authorship) return authorship;
  const idText = request.header(headerNames.transactionId) ?? '';
  const encoded = attempt(() => {
    const id = parseTxId(idText === '' ? channel.submissions.newTransactionId() : idText);
    return encodeBodyTransaction({ id, payload: request.payload, ...authorship });
  });
  return encoded instanceof LedgerError ? refusalOf(encoded) : encoded;
}

/**
 * Parses a batch. `payloadBytesMax` is the NATS message size limit, which also applies to the
 * reply.
 */
export function readBatch(
  channel: Channel,
  request: ServiceRequest,
  payloadBytesMax: number,
  answered: Answered,
): Admission {
  const timeoutMs = timeoutMsOf(request);
  const form = accepts(request.header(headerNames.accept), contentTypes.ranges) ? 'range' : 'line';
  const countMax = answersMax(payloadBytesMax, form);
  const frame = timeoutMs === null ? badTimeout : frameIn(request.payload, countMax);
  if ('code' in frame) {
    return refuse(channel, request, answered, frame.code, { message: frame.message });
  }
  const user = senderOf(request);
  const sentWithinMs = sentWithinMsOf(request);
  const mayLinger = request.header(headerNames.linger) === 'true';
  const refusal = channel.refusalNow() ?? channel.submissions.queue.refusalOfFrame(user, frame);
  if (refusal !== null) {
    const count = frame.bounds.length - 1;
    return refuse(channel, request, answered, refusal, { leader: channel.leaderName }, count);
  }
  request.release();
  const reply = (outcome: readonly Part[]): void => {
    const [first] = outcome;
    // An atomic batch has a single rejection, which names its first id.
    if (frame.requiredIds !== undefined && first !== undefined && 'refused' in first.verdict) {
      respondOutcome(request, channel.identity, [{ ...first, count: 1 }]);
    } else respondAll(channel, request, form, outcome);
    answered(outcome);
  };
  return () => channel.submit({ sentWithinMs, mayLinger, ...frame }, timeoutMs!, reply, user);
}

/**
 * Sends a batch's reply. The reply might not fit if the server's `max_payload` was lowered after
 * the request.
 */
function respondAll(
  { identity }: Channel,
  request: ServiceRequest,
  form: 'line' | 'range',
  parts: readonly Part[],
): void {
  // Omit timestamps from the JSON lines. The 0.1 client library passes each line to the application
  // unchanged, and applications might depend on the exact set of fields.
  const text = form === 'line' ? linesOf(identity, parts, false) : rangesOf(identity, parts);
  if (request.respond(utf8(text))) return;
  const message =
    'The reply exceeds the max_payload of this NATS server: submit fewer transactions per request.';
  respondRefusal(request, identity, 'OUTCOME_UNKNOWN', { message });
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
