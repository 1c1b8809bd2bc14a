/**
 * The batch submission route, for applications that do not use the client library. Each transaction
 * has its own id and its own outcome, so the whole request is safe to retry.
 */
import { type ChannelClient, isReceipt, type Outcome, type Submitted } from '@cairn/client';
import { json, withHttpAdvice } from '@cairn/http';
import { CairnError, contentTypes, ONE_DEADLINE, unknownBecauseOf } from '@cairn/transport';
import { z } from 'zod';
import {
  BATCH_ITEMS_MAX,
  batchSchemaOf,
  parseBody,
  payloadFields,
  payloadOf,
  readBody,
  withOnePayload,
  wrongTypeError,
} from '../requests/batch-body.ts';
import {
  channelParameters,
  parseChannel,
  parseTimeoutMs,
  timeoutParameter,
} from '../requests/parameters.ts';
import type { Route, RouteContext, RouteRequest } from '../route.ts';
import { batchReplySchema } from '../schemas.ts';
import { isInconclusive, traceHeaders, traceOf } from './submit-route.ts';

const EXAMPLE = '{"transactions":[{"id":"payment-17","text":"pay 5 to alice"}]}';

const idSchema = z.string(
  wrongTypeError(
    'string',
    'is missing: each transaction needs an id so that the request can be retried',
  ),
);

const transactionSchema = withOnePayload(
  z.strictObject({ id: idSchema, ...payloadFields }, wrongTypeError('object')),
);

const batchSchema = batchSchemaOf('Batch', transactionSchema);

/** Throws if the name now belongs to a different ledger, in which case nothing was ordered. */
function outcomesOf(submitted: readonly Submitted[]): Outcome[] {
  const outcomes = submitted.map(({ outcome }) =>
    isReceipt(outcome) ? outcome : withHttpAdvice(outcome),
  );
  const [first] = outcomes;
  const isMismatch = (outcome: Outcome) =>
    !isReceipt(outcome) && (outcome.error.cause ?? outcome.error.code) === 'CHANNEL_MISMATCH';
  if (first !== undefined && !isReceipt(first) && outcomes.every(isMismatch)) {
    throw new CairnError(first);
  }
  return outcomes;
}

async function submitBatch({ channels }: RouteContext, request: RouteRequest): Promise<Response> {
  const { transactions } = parseBody(await readBody(request), batchSchema, EXAMPLE);
  const submissions = transactions.map((each) => ({ id: each.id, payload: payloadOf(each) }));
  request.ids = submissions.map(({ id }) => id);
  const selector = parseChannel(request);
  const timeoutMs = parseTimeoutMs(request);
  const options = { timeoutMs, trace: traceOf(request), ordered: true, [ONE_DEADLINE]: true };
  const work = async (channel: ChannelClient) =>
    outcomesOf(await channel.submitMany(submissions, options));
  try {
    return json(200, { status: 200, outcomes: await channels.use(selector, work, timeoutMs) });
  } catch (error) {
    if (!(error instanceof CairnError) || !isInconclusive(error, selector.name)) throw error;
    const rejection = error.refusal;
    // An earlier request with these ids may have been ordered.
    const outcomes = submissions.map(({ id }) => unknownBecauseOf(rejection, selector.name, id));
    return json(200, { status: 200, outcomes });
  }
}

export const batchRoute: Route = {
  method: 'POST',
  path: '/v1/channels/{channel}/batches',
  operationId: 'submitBatch',
  summary: `Submit up to ${BATCH_ITEMS_MAX} transactions in order, each with its own outcome.`,
  parameters: [...channelParameters, timeoutParameter, ...traceHeaders],
  body: '`{"transactions":[{"id":"payment-17","text":"pay 5 to alice"}]}`, at most 1 MiB. For binary data, send `payload` in base64 instead of `text`. Each transaction needs an id, which makes the request safe to retry.',
  bodyContent: { [contentTypes.json]: batchSchema },
  returns:
    'One outcome per transaction, in request order: a receipt, or the error that a single submission would return. New transactions are committed in request order. An invalid or conflicting transaction is skipped, and any other error holds back the transactions after it. If the whole request is rejected, an earlier request with the same ids may still have been ordered.',
  content: { [contentTypes.json]: batchReplySchema },
  errorStatuses: [400, 404, 409, 413, 429, 503],
  handle: submitBatch,
};
