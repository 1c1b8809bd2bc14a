/** Schemas for the REST API's JSON, used for /openapi.json and to test responses. */
import { errorCodes, type InfoReply, type RefusalError, raftStates } from '@cairn/transport';
import { z } from 'zod';

const hex = z.string().regex(/^[0-9a-f]+$/);
const hash = z.string().regex(/^[0-9a-f]{64}$/);
const count = z.int().min(0);

/** Makes the compiler reject a schema that omits a field of `Reply`. */
type FieldsOf<Reply> = Readonly<Record<keyof Reply, z.ZodType>>;

const reply = <Fields extends z.ZodRawShape>(fields: Fields) =>
  z.strictObject({ status: z.literal(200), ...fields });

const identity = { channel: z.string(), channelId: hash };

const errorCode = z.enum(errorCodes as [string, ...string[]]);

const receiptTime = count
  .optional()
  .describe('The block timestamp. Omitted if the responding orderer does not know it.');

export const receiptSchema = reply({
  ...identity,
  id: z.string(),
  block: count,
  index: count.describe("The transaction's position in its block."),
  blockHash: hash,
  timestampMs: receiptTime,
  duplicate: z
    .boolean()
    .describe('True if the id was already known; the receipt is the original one.'),
});

const version = z.int().min(1);

/** Lists the JSON types, so that the generated TypeScript type does not accept a `File`. */
export const jsonPayloadSchema = z.looseObject({}).meta({
  additionalProperties: { type: ['string', 'number', 'boolean', 'object', 'array', 'null'] },
});

export const keyEventSchema = z.looseObject({
  eventId: z.string().min(1).describe("Distinguishes a retry from another writer's event."),
});

export const keyReceiptSchema = receiptSchema.extend({ version });

export const refusalSchema = z.strictObject({
  status: z.int().min(400).max(599),
  channel: z.string().optional(),
  channelId: hash.optional(),
  id: z.string().optional(),
  error: z.strictObject({
    code: errorCode,
    message: z.string(),
    retryable: z.boolean().describe('True if retrying with the same id may succeed.'),
    retryAfterMs: count.optional(),
    leader: z.string().nullable().optional(),
    height: count.optional(),
    proposed: z.boolean().optional(),
    cause: errorCode
      .optional()
      .describe(
        'Why this request was not ordered. An earlier request with the same id may still be ordered.',
      ),
  } satisfies FieldsOf<RefusalError>),
});

const outcomeSchema = z.union([receiptSchema, refusalSchema]);

export const batchReplySchema = reply({ outcomes: z.array(outcomeSchema) });

const headerFields = {
  ...identity,
  number: count,
  kind: z.enum(['data', 'config']),
  hash,
  previousHash: hash,
  transactionsRoot: hash,
  transactionCount: count,
  bodyBytes: count,
  timestamp: z.iso.datetime(),
  timestampMs: count,
  term: count,
  proposer: z.string().nullable(),
  proposerId: count,
  configNumber: count,
  signature: hex,
};

const transactionSchema = z.strictObject({
  id: z.string(),
  payload: z.string().describe('Base64.'),
  author: z
    .string()
    .describe('The orderers verify the author only if the channel has a list of writers.')
    .optional(),
  signature: hex.optional(),
});

export const headerSchema = z.strictObject(headerFields);

export const blockSchema = z.strictObject({
  ...headerFields,
  transactions: z.array(transactionSchema),
});

export const blockReplySchema = reply({ block: blockSchema });

export const eventSchema = reply({ block: headerSchema });

export const pageSchema = reply({
  blocks: z.array(blockSchema),
  next: count
    .nullable()
    .describe('The first block number of the next page, or null on the last page.'),
  complete: z
    .boolean()
    .describe(
      'True if this is the last page and the range is final, because block `to` or a block at or after `until` exists. Otherwise, blocks can still be added to the range, even if `until` is in the past.',
    ),
});

const memberSchema = z.strictObject({
  id: count,
  name: z.string(),
  role: z.enum(['voter', 'learner']),
  active: z.boolean(),
  height: count,
});

export const infoSchema = z.object({
  status: z.literal(200),
  ...identity,
  height: count,
  newestHash: hash,
  newestTimestampMs: count.default(0),
  certifiedHeight: count
    .optional()
    .describe('The number of blocks certified by the signatures of a majority of the voters.'),
  kept: count
    .optional()
    .describe('The responding orderer stores all blocks from this number onward on its own disk.'),
  archivedHeight: count
    .optional()
    .describe('The number of blocks stored in every archive that the responding orderer uses.'),
  staying: z.string().optional().describe('Why the responding orderer is not pruning old blocks.'),
  uncertified: z
    .strictObject({ forMs: count, message: z.string() })
    .optional()
    .describe(
      'Present if blocks or a membership change have been waiting several seconds for signatures.',
    ),
  unproved: z
    .array(z.strictObject({ block: count, voters: z.array(z.string()) }))
    .optional()
    .describe('Membership changes that no member can prove.'),
  unread: z
    .array(z.strictObject({ name: z.string(), version: count, message: z.string() }))
    .optional()
    .describe('Members whose frames the replying orderer cannot read.'),
  timeAheadMs: count.default(0),
  leader: z.string().nullable(),
  state: z.enum(raftStates),
  term: count,
  configNumber: count,
  settledBy: hash.describe('The hash of the block that finalized the current configuration.'),
  frozen: z.boolean().describe('True if the channel accepts no transactions.'),
  removed: z
    .boolean()
    .describe('True if the channel was removed and its orderers are deleting it.'),
  members: z.array(memberSchema),
  voters: z
    .array(z.strictObject({ id: count, name: z.string() }))
    .default([])
    .describe('The voting nodes.'),
  node: count.default(0).describe('The node id of the responding orderer, or 0 if it has none.'),
  problem: z
    .strictObject({ code: z.string(), message: z.string() })
    .nullable()
    .default(null)
    .describe('Why the channel has stopped on this orderer, or which data is damaged.'),
} satisfies FieldsOf<InfoReply>);

const entrySchema = transactionSchema.extend({
  version,
  block: count,
  index: count,
  blockHash: hash,
  timestamp: z.iso.datetime(),
  timestampMs: count,
  certified: z.boolean().describe('True if a majority of the voters has certified the block.'),
});

export const historySchema = reply({
  ...identity,
  key: z.string(),
  entries: z.array(entrySchema),
  next: version
    .nullable()
    .describe('The value of `after` for the next page, or null on the last page.'),
});

export const transactionReplySchema = reply({
  // Present only if the request asks for the payload.
  ...entrySchema.omit({ version: true }).partial().shape,
  ...identity,
  id: z.string(),
  state: z.enum(['committed', 'pending', 'unknown']),
  height: count,
  block: count.optional(),
  index: count.optional(),
  blockHash: hash.optional(),
  timestampMs: receiptTime,
});

export const channelsSchema = reply({
  channels: z.array(
    z.strictObject({
      ...identity,
      height: count,
      leader: z.string().nullable(),
      term: count,
    }),
  ),
});

const memberStatusSchema = z.strictObject({
  name: z.string(),
  id: count,
  role: z.enum(['voter', 'learner']),
  state: z.enum([...raftStates, 'lost', 'down']),
  term: count.nullable(),
  height: count.nullable(),
  kept: count.optional(),
  lag: count.nullable(),
});

const ordererStatusSchema = z.strictObject({
  name: z.string(),
  up: z.boolean(),
  drained: z.literal(true).optional(),
  disk: z
    .strictObject({
      roomBytes: count,
      bytesPerDay: count.nullable(),
      daysLeft: count.nullable(),
    })
    .nullable(),
});

export const clusterSchema = z.strictObject({
  nats: z.string(),
  orderers: z.array(ordererStatusSchema),
  channels: z.array(
    z.strictObject({
      channel: z.string(),
      channelId: hash.nullable(),
      leader: z.string().nullable(),
      term: count,
      height: count,
      certifiedHeight: count.optional(),
      archivedHeight: count.optional(),
      voters: count,
      up: count,
      quorum: count,
      frozen: z.literal(true).optional(),
      members: z.array(memberStatusSchema),
      problems: z.array(z.strictObject({ code: z.string(), message: z.string() })),
    }),
  ),
});

/** The schemas that /openapi.json names. Code generators turn these names into types. */
export const namedSchemas = {
  Receipt: receiptSchema,
  Refusal: refusalSchema,
  ErrorCode: errorCode,
  Outcome: outcomeSchema,
  BatchReply: batchReplySchema,
  Transaction: transactionSchema,
  TransactionReply: transactionReplySchema,
  Block: blockSchema,
  BlockReply: blockReplySchema,
  BlockPage: pageSchema,
  BlockHeader: headerSchema,
  BlockEvent: eventSchema,
  KeyEvent: keyEventSchema,
  KeyReceipt: keyReceiptSchema,
  KeyEntry: entrySchema,
  KeyHistory: historySchema,
  Member: memberSchema,
  ChannelInfo: infoSchema,
  ChannelList: channelsSchema,
  MemberStatus: memberStatusSchema,
  OrdererStatus: ordererStatusSchema,
  ClusterStatus: clusterSchema,
};
