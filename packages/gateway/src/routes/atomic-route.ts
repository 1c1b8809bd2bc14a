/**
 * The route that commits several transactions together or not at all. It has a path of its own, so
 * that an older gateway returns 404 instead of ordering the transactions independently.
 */
import type { AtomicItem, ChannelClient } from '@cairn/client';
import { versionId } from '@cairn/ledger';
import { authorshipOf, contentTypes, headerNames } from '@cairn/transport';
import { z } from 'zod';
import {
  batchSchemaOf,
  parseBody,
  payloadFields,
  payloadOf,
  readBody,
  withOnePayload,
  wrongTypeError,
} from '../requests/batch-body.ts';
import { badHeader, channelParameters, malformed } from '../requests/parameters.ts';
import type { Route, RouteContext, RouteRequest } from '../route.ts';
import { receiptSchema, registerSchema, reply } from '../schemas.ts';
import {
  idempotencyKeyOf,
  optionsOf,
  submissionHeaders,
  submissionStatuses,
  submitOnChannel,
} from './submit-route.ts';

const EXAMPLE =
  '{"transactions":[{"id":"payment-17","text":"pay 5"},{"key":"account-7","after":11,"text":"-5"}]}';

const optionalText = (description: string) =>
  z.string(wrongTypeError('string')).nullish().describe(description);

const itemFields = {
  id: optionalText('The transaction id. Specify either id, or key and after.'),
  key: optionalText('The key to append to.'),
  after: z
    .int(wrongTypeError('integer'))
    .min(0)
    .nullish()
    .describe('The newest version of the key, or 0.'),
  ...payloadFields,
  author: optionalText("The author's public key. Requires signature."),
  signature: optionalText("The author's signature of this transaction, in hexadecimal."),
};

const itemSchema = registerSchema(
  'AtomicItem',
  withOnePayload(z.strictObject(itemFields, wrongTypeError('object'))).refine(
    // The library checks this too, but its message shows its own item format.
    ({ id, key, after }) => (id == null ? key != null && after != null : (key ?? after) == null),
    { error: 'needs either "id", or "key" and "after"' },
  ),
);

const atomicBatchSchema = batchSchemaOf('AtomicBatch', itemSchema);

const atomicReceiptSchema = registerSchema(
  'AtomicReceipt',
  receiptSchema.extend({ version: z.int().min(1).optional() }),
);

export const atomicReplySchema = registerSchema(
  'AtomicReply',
  reply({ receipts: z.array(atomicReceiptSchema) }),
);

/** Parses the route's body, which is also the input of `cairn submit --atomic`. */
export function parseAtomicBatch(body: Uint8Array, source?: string): AtomicItem[] {
  return parseBody(body, atomicBatchSchema, EXAMPLE, source).transactions.map((item, at) => {
    const header = (name: string) =>
      (name === headerNames.author ? item.author : item.signature) ?? undefined;
    const authorship = authorshipOf({ header }) ?? undefined;
    if (authorship !== undefined && 'code' in authorship) {
      throw malformed(
        `transactions.${at}: needs both "author" (a public key) and "signature" (64 bytes in hexadecimal), or neither.`,
      );
    }
    const [id, key, after] = [item.id, item.key, item.after].map((value) => value ?? undefined);
    return { id, key, after, payload: payloadOf(item), authorship } as AtomicItem;
  });
}

async function submitAtomic(context: RouteContext, request: RouteRequest): Promise<Response> {
  const items = parseAtomicBatch(await readBody(request));
  const ids = items.map(({ id, key, after = 0 }) => id ?? versionId(key!, after + 1));
  request.ids = ids;
  if (idempotencyKeyOf(request) !== undefined) {
    throw badHeader(
      'An atomic batch takes no Idempotency-Key. Add a transaction with that id to the batch.',
    );
  }
  const options = optionsOf(request);
  const send = (channel: ChannelClient) => channel.submitAtomic(items, options);
  return await submitOnChannel(context, request, options, ids[0], send);
}

/** Each item has its own signature. */
const signatureHeaders: readonly string[] = [headerNames.author, headerNames.signature];

export const atomicRoute: Route = {
  method: 'POST',
  path: '/v1/channels/{channel}/atomic-batches',
  operationId: 'submitAtomicBatch',
  summary: 'Commit several transactions consecutively in one block, or none of them.',
  parameters: [
    ...channelParameters,
    ...submissionHeaders.filter(({ name }) => !signatureHeaders.includes(name)),
  ],
  body: `\`${EXAMPLE}\`, at most 1 MiB. Each transaction has either an \`id\`, or a \`key\` and \`after\`. For binary data, send \`payload\` in base64 instead of \`text\`. A signed transaction also has \`author\` and \`signature\`. Repeating the same request is always safe.`,
  bodyContent: { [contentTypes.json]: atomicBatchSchema },
  returns:
    'One receipt per transaction, in request order. If an id or key version is already taken, the response is 409 `BATCH_CONFLICT`, and `error.conflicts` lists those transactions.',
  content: { [contentTypes.json]: atomicReplySchema },
  errorStatuses: submissionStatuses,
  handle: submitAtomic,
};
