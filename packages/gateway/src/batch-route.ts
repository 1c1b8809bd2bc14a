/**
 * The batch submission route, for applications that do not use the client library. Each transaction
 * has its own id and its own outcome, so the whole request is safe to retry.
 */
import { type ChannelClient, isReceipt, type Outcome, type Submission } from '@cairn/client';
import { json, throttled, withHttpAdvice } from '@cairn/http';
import { CairnError, cairnError, contentTypes, unknownBecauseOf } from '@cairn/transport';
import { z } from 'zod';
import { channelParameters, parseChannel, parseTimeoutMs, timeoutParameter } from './parameters.ts';
import type { Route, RouteContext, RouteRequest } from './route.ts';
import { batchReplySchema, named } from './schemas.ts';
import { isInconclusive } from './submit-route.ts';

const COUNT_MAX = 2_000;
/**
 * Large enough for the largest transaction in base64. The limit is low because parsing a body
 * blocks the orderer that shares this process.
 */
const BODY_BYTES_MAX = 1024 * 1024;
/** A request holds three copies in memory: the raw body, the decoded text and the parsed value. */
const MEMORY_FACTOR = 3;
/** Error messages quote the names of unknown fields, which can be long. */
const FAULT_LENGTH_MAX = 200;

/** Describes a value of the wrong type. zod's own message calls a missing value "undefined". */
const expected = (kind: string, ifMissing = 'is missing') => ({
  error: ({ code, input }: z.core.$ZodRawIssue) => {
    if (code !== 'invalid_type') return undefined;
    const found = Array.isArray(input) ? 'array' : input === null ? 'null' : typeof input;
    return input === undefined ? ifMissing : `must be a JSON ${kind}, but its type is ${found}`;
  },
});

const base64Schema = z
  .string(expected('string'))
  // Many encoders wrap lines. Spaces are not removed, because plain text could then pass as base64.
  .overwrite((text) => text.replace(/[\r\n]/g, ''))
  .regex(
    /^[\w+/=-]*$/,
    'has a space or another character that is not base64; use "text" for plain text',
  )
  .regex(
    /^[^_-]*$/,
    'has "-" or "_": use standard base64 instead of base64url, or "text" for plain text',
  )
  .pipe(z.base64('has the wrong length or "=" padding for base64; use "text" for plain text'));

// Serializers such as Jackson and System.Text.Json write null for the unused field.
const transactionSchema = z
  .strictObject(
    {
      id: z.string(
        expected(
          'string',
          'is missing: each transaction needs an id so that the request can be retried',
        ),
      ),
      text: z
        .string(expected('string'))
        .refine(
          (text) => !/\p{Surrogate}/u.test(text),
          'has a lone surrogate, which cannot be encoded as UTF-8',
        )
        .nullish(),
      payload: base64Schema.nullish(),
    },
    expected('object'),
  )
  .refine(({ text, payload }) => text != null || payload != null, {
    error: 'needs "text", or "payload" in base64',
  })
  .refine(({ text, payload }) => text == null || payload == null, {
    error: 'has both "text" and "payload": omit one, or set it to null',
  });

const batchSchema = named(
  'Batch',
  z.strictObject(
    { transactions: z.array(transactionSchema, expected('array')).min(1, 'is empty') },
    expected('object'),
  ),
);

function malformed(message: string): CairnError {
  return cairnError('MALFORMED_REQUEST', {
    message: `${message} Example body: {"transactions":[{"id":"payment-17","text":"pay 5 to alice"}]}.`,
  });
}

function parseSubmissions(body: Uint8Array): Submission[] {
  let value: unknown;
  try {
    // TextDecoder also strips a byte order mark.
    value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(body));
  } catch (error) {
    const fault = error instanceof SyntaxError ? `JSON: ${error.message}` : 'UTF-8';
    throw malformed(`The body is not valid ${fault}.`);
  }
  // Check the count first, because validating a million entries would take too long.
  const { transactions } = Object(value) as { readonly transactions?: unknown };
  const length = Array.isArray(transactions) ? transactions.length : 0;
  if (length > COUNT_MAX) {
    const message = `The request has ${length} transactions; at most ${COUNT_MAX} are allowed.`;
    throw cairnError('BATCH_TOO_LARGE', { message });
  }
  const read = batchSchema.safeParse(value);
  if (!read.success) {
    const [issue] = read.error.issues;
    const fault = issue?.message.slice(0, FAULT_LENGTH_MAX);
    throw malformed(`${issue?.path.join('.') || 'The body'}: ${fault}.`);
  }
  return read.data.transactions.map(({ id, text, payload }) => ({
    id,
    payload: text ?? Buffer.from(payload ?? '', 'base64'),
  }));
}

async function submitAll(
  channel: ChannelClient,
  submissions: readonly Submission[],
  timeoutMs: number | undefined,
): Promise<Outcome[]> {
  const submitted = await channel.submitMany(submissions, { timeoutMs });
  const outcomes = submitted.map(({ outcome }) =>
    isReceipt(outcome) ? outcome : withHttpAdvice(outcome),
  );
  const [first] = outcomes;
  // The name now belongs to a different ledger, so nothing was ordered.
  const isMismatch = (outcome: Outcome) =>
    !isReceipt(outcome) && outcome.error.code === 'CHANNEL_MISMATCH';
  if (first !== undefined && !isReceipt(first) && outcomes.every(isMismatch)) {
    throw new CairnError(first);
  }
  return outcomes;
}

async function submitBatch({ channels }: RouteContext, request: RouteRequest): Promise<Response> {
  const announced = Number(request.header('Content-Length') ?? BODY_BYTES_MAX);
  if (!request.caller.reserve(MEMORY_FACTOR * Math.min(BODY_BYTES_MAX, announced))) {
    throw new CairnError(throttled());
  }
  const body = await request.body(BODY_BYTES_MAX);
  if (body === null) {
    const message = `The body is larger than ${BODY_BYTES_MAX} bytes: split the batch.`;
    throw cairnError('BATCH_TOO_LARGE', { message });
  }
  const submissions = parseSubmissions(body);
  const selector = parseChannel(request);
  const timeoutMs = parseTimeoutMs(request);
  const work = (channel: ChannelClient) => submitAll(channel, submissions, timeoutMs);
  try {
    return json(200, { status: 200, outcomes: await channels.use(selector, work, timeoutMs) });
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    const { refusal } = error;
    if (!isInconclusive(error, selector.name)) throw error;
    // An earlier request with these ids may have been ordered.
    const outcomes = submissions.map(({ id = '' }) => unknownBecauseOf(refusal, selector.name, id));
    return json(200, { status: 200, outcomes });
  }
}

export const batchRoute: Route = {
  method: 'POST',
  path: '/v1/channels/{channel}/batches',
  operationId: 'submitBatch',
  summary: `Submit up to ${COUNT_MAX} transactions, each with its own outcome.`,
  parameters: [...channelParameters, timeoutParameter],
  body: '`{"transactions":[{"id":"payment-17","text":"pay 5 to alice"}]}`, at most 1 MiB. For binary data, send `payload` in base64 instead of `text`. Each transaction needs an id, which makes the request safe to retry.',
  bodyContent: { [contentTypes.json]: batchSchema },
  answer:
    'One outcome per transaction, in request order: a receipt, or the error that a single submission would return. If the whole request is rejected, an earlier request with the same ids may still have been ordered.',
  content: { [contentTypes.json]: batchReplySchema },
  refusals: [400, 404, 409, 413, 429, 503],
  handle: submitBatch,
};
