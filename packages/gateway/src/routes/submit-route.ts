/** The routes that submit one transaction. The client library handles retries. */
import type { ChannelClient, SubmitOptions } from '@cairn/client';
import { isOutage } from '@cairn/client/internal';
import { json, rejectionResponse } from '@cairn/http';
import { isName, TRANSACTION_BYTES_MAX } from '@cairn/ledger';
import {
  authorshipOf,
  CairnError,
  cairnError,
  contentTypes,
  errorRow,
  headerNames,
  parseTraceparent,
  type Receipt,
  type Rejection,
  submissionCodes,
  traceFields,
  tracestateOf,
  unknownBecauseOf,
} from '@cairn/transport';
import {
  badHeader,
  channelParameters,
  parameter,
  parseChannel,
  parseTimeoutMs,
  timeoutParameter,
} from '../requests/parameters.ts';
import { isQuoted, resolveQuotedId } from '../requests/quoted-ids.ts';
import type { Route, RouteContext, RouteParameter, RouteRequest } from '../route.ts';
import { jsonPayloadSchema, receiptSchema } from '../schemas.ts';

const codes = [...submissionCodes, 'CHANNEL_NOT_FOUND'] as const;
export const submissionStatuses = [...new Set(codes.map((code) => errorRow(code).status))].sort();

/** The headers that `traceOf` reads. */
export const traceHeaders: readonly RouteParameter[] = [
  parameter(
    'header',
    headerNames.traceparent,
    'W3C Trace Context. The trace appears in the orderer logs, unless it is dropped under load. An invalid value is ignored.',
  ),
  parameter('header', headerNames.tracestate, 'Vendor data that accompanies traceparent.'),
];

/** The headers that `optionsOf` reads. */
export const submissionHeaders: readonly RouteParameter[] = [
  timeoutParameter,
  parameter('header', headerNames.author, "The author's public key. Requires Cairn-Signature."),
  parameter(
    'header',
    headerNames.signature,
    "The author's signature in hexadecimal. Requires Cairn-Author.",
  ),
  ...traceHeaders,
];

export const submitRoute: Route = {
  method: 'POST',
  path: '/v1/channels/{channel}/transactions',
  operationId: 'submitTransaction',
  summary: 'Submit one transaction and wait until it is committed.',
  parameters: [
    ...channelParameters,
    parameter(
      'header',
      'Idempotency-Key',
      'The transaction id: 1 to 64 printable ASCII characters without spaces, optionally quoted. `payment-17` and `"payment-17"` are the same id. Inside quotes, write `\\"` for a quote and `\\\\` for a backslash. An id that itself begins with a quote must be written this way. Retrying with the same id is always safe. If omitted, an id is generated.',
    ),
    parameter(
      'query',
      'id',
      'An alternative to the Idempotency-Key header. The header takes precedence.',
    ),
    ...submissionHeaders,
  ],
  body: 'The payload: arbitrary bytes, not empty. It is stored exactly as sent, whatever its Content-Type.',
  bodyContent: { [contentTypes.json]: jsonPayloadSchema },
  returns: 'The receipt: a majority of voters has the transaction on disk.',
  content: { [contentTypes.json]: receiptSchema },
  errorStatuses: submissionStatuses,
  transactionIdOf: idempotencyKeyOf,
  handle: submit,
};

/**
 * Both routes accept any bytes, but each declares one media type. Given two types, generated clients
 * submit an object as `[object Object]`, or a file as `{}`.
 */
export const rawSubmitRoute: Route = {
  ...submitRoute,
  path: '/v1/channels/{channel}/raw-transactions',
  operationId: 'submitRawTransaction',
  summary: 'Submit one transaction from a generated client, without encoding it as JSON.',
  body: `The payload: arbitrary bytes, not empty. It is stored exactly as sent. A file or buffer that the client encoded as JSON, such as \`{}\`, gets 415 unless the Content-Type is \`${contentTypes.bytes}\`.`,
  bodyContent: { [contentTypes.bytes]: null },
  handle: (context, request) => submit(context, request, rejectStringifiedBytes),
};

/** The start of what `JSON.stringify` returns for a `File` or `Blob`, a `Buffer`, and a `Uint8Array`. */
const STRINGIFIED_BYTES = /^\{(\}$|"type":"Buffer","data":\[|"0":\d+(\}$|,"1":\d+[,}]))/;
const STRINGIFIED_START_BYTES = 32;

/**
 * Some generated clients encode every body as JSON, so the caller would get a receipt for other
 * bytes than its file. Those clients do not send the declared media type. Requiring that type for
 * every body would break released callers, which send text under any type.
 */
function rejectStringifiedBytes(payload: Uint8Array, contentType = ''): void {
  if (contentType.split(';')[0]!.trim().toLowerCase() === contentTypes.bytes) return;
  const start = String.fromCharCode(...payload.subarray(0, STRINGIFIED_START_BYTES));
  if (!STRINGIFIED_BYTES.test(start)) return;
  const shown = payload.length > start.length ? `${start}...` : start;
  const message = `The body is ${shown}, which a client sends if it encodes a file or buffer as JSON. Send the bytes unencoded, or as the base64 payload of a batch. To store this body as it is, send Content-Type: ${contentTypes.bytes}.`;
  throw cairnError('UNSUPPORTED_MEDIA_TYPE', { message });
}

/**
 * Returns the id from the `Idempotency-Key` header or the query. The lookup route at the same URL
 * takes the id in the query, so callers may put it there. Ignoring that id would make a retry
 * create a duplicate.
 */
export function idempotencyKeyOf(request: RouteRequest): string | undefined {
  return request.header('Idempotency-Key') ?? request.query('id');
}

export function readPayload(request: RouteRequest): Promise<Uint8Array> {
  // This is the global limit. The leader enforces the channel's own limit.
  return request.body(TRANSACTION_BYTES_MAX).then(requirePayload);
}

function requirePayload(payload: Uint8Array | null): Uint8Array {
  if (payload === null) throw cairnError('TRANSACTION_TOO_LARGE');
  return payload;
}

/** Returns true for an error that says nothing about earlier submissions with the same id. */
export const isInconclusive = (error: CairnError, channel: string): boolean =>
  isName(channel) && isOutage(error);

async function submit(
  context: RouteContext,
  request: RouteRequest,
  checkPayload?: (payload: Uint8Array, contentType?: string) => void,
): Promise<Response> {
  const payload = await readPayload(request);
  checkPayload?.(payload, request.header('Content-Type'));
  const key = idempotencyKeyOf(request);
  // Only the outcome reveals a generated id, so the access log needs it even if the caller leaves.
  const isDetached = key === undefined && context.hasAccessLog;
  const options = isDetached ? { ...optionsOf(request), signal: undefined } : optionsOf(request);
  let id = key;
  const send = (channel: ChannelClient): Promise<Receipt> =>
    channel.submit(payload, { id, ...options }).catch((error: unknown) => {
      // A retry on another ledger reuses a generated id, so that it is idempotent.
      if (error instanceof CairnError) id ??= error.refusal.id;
      throw error;
    });
  if (key === undefined || !isQuoted(key))
    return await submitOnChannel(context, request, options, key, send);
  return await submitOnChannel(context, request, options, key, send, async (channel) => {
    id = (await resolveQuotedId(key, channel, request.reading)) ?? undefined;
    if (id === undefined) throw badHeader(MALFORMED_KEY_MESSAGE);
  });
}

/**
 * Runs `prepare` and then `send` on the request's channel, and responds with the outcome. If the
 * caller chose the id and an outage prevents sending, the outcome is unknown, because an earlier
 * request with that id may have been ordered.
 */
export async function submitOnChannel(
  context: RouteContext,
  request: RouteRequest,
  options: SubmitOptions,
  chosenId: string | undefined,
  send: (channel: ChannelClient) => Promise<Receipt | Receipt[]>,
  prepare?: (channel: ChannelClient) => Promise<void>,
): Promise<Response> {
  const selector = parseChannel(request);
  let isSent = false;
  const run = (channel: ChannelClient) => {
    isSent = true;
    return send(channel);
  };
  try {
    if (prepare !== undefined) await context.channels.use(selector, prepare, options.timeoutMs);
    const result = await context.channels.use(selector, run, options.timeoutMs);
    logTraced(context, options, Array.isArray(result) ? result[0]! : result, 'committed');
    return json(200, Array.isArray(result) ? { status: 200, receipts: result } : result);
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    const rejection = error.refusal;
    const isAccurate = isSent || !chosenId || !isInconclusive(error, selector.name);
    const reported = isAccurate ? rejection : unknownBecauseOf(rejection, selector.name, chosenId);
    logTraced(context, options, reported, `rejected with ${reported.error.code}`);
    return rejectionResponse(reported);
  }
}

export function optionsOf(request: RouteRequest): SubmitOptions {
  const timeoutMs = parseTimeoutMs(request);
  const authorship = authorshipOf(request);
  if (authorship !== null && 'code' in authorship) throw badHeader(authorship.message);
  const { signal } = request;
  return { timeoutMs, signal, authorship: authorship ?? undefined, trace: traceOf(request) };
}

export function traceOf(request: RouteRequest): SubmitOptions['trace'] {
  const trace = parseTraceparent(request.header(headerNames.traceparent));
  if (trace === null) return undefined;
  const tracestate = tracestateOf(request.header(headerNames.tracestate)) ?? undefined;
  return { traceparent: trace.traceparent, tracestate };
}

/** The draft standard requires a value that starts with a quote to be a valid string. */
const MALFORMED_KEY_MESSAGE =
  'Idempotency-Key begins with a quote but is not a valid quoted string: add the closing quote, and escape quotes and backslashes as \\" and \\\\.';

function logTraced(
  { log }: RouteContext,
  { trace }: SubmitOptions,
  { channel, id }: Receipt | Rejection,
  ending: string,
): void {
  const parsed = parseTraceparent(trace?.traceparent);
  if (parsed === null) return;
  const level = parsed.isSampled ? 'info' : 'debug';
  const fields = { channel, id, ...traceFields(parsed) };
  log[level](fields, `REST API: relayed a traced submission, ${ending}`);
}
