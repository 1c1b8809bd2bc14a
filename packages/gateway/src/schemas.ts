/**
 * Schemas for the REST API's JSON, used for /openapi.json and to test responses. The schemas of the
 * replies that orderers send are derived from the shapes in `transport`. A schema that only one
 * group of routes needs can be defined next to those routes.
 */
import {
  type AnyShape,
  batchConflictShape,
  consentStates,
  errorCodeShape,
  infoFenceShape,
  infoMemberShape,
  infoReplyShape,
  raftStates,
  receiptShape,
  rejectionShape,
  type Shape,
  type ShapeType,
  severities,
  transactionReplyShape,
  verdicts,
} from '@cairn/transport';
import { z } from 'zod';

/** The schemas that /openapi.json names. Code generators turn these names into types. */
export const schemaNames = z.registry<{ id: string }>();

export function registerSchema<Schema extends z.ZodType>(id: string, schema: Schema): Schema {
  schemaNames.add(schema, { id });
  return schema;
}

const hex = z.string().regex(/^[0-9a-f]+$/);
const hash = z.string().regex(/^[0-9a-f]{64}$/);
const count = z.int().min(0);

export const reply = <Fields extends z.ZodRawShape>(fields: Fields) =>
  z.strictObject({ status: z.literal(200), ...fields });

export const identity = { channel: z.string(), channelId: hash };

/** Each type is converted only once, so that every use of a named schema becomes a reference. */
const convertedSchemas = new Map<ShapeType, z.ZodType>();

function schemaOf({ type, traits }: AnyShape): z.ZodType {
  let schema = convertedSchemas.get(type) ?? convertType(type);
  convertedSchemas.set(type, schema);
  if (traits.isNullable) schema = schema.nullable();
  if (traits.isOptional) schema = schema.optional();
  if (traits.byDefault !== undefined) schema = schema.default(traits.byDefault);
  return traits.description === undefined ? schema : schema.describe(traits.description);
}

function convertType(type: ShapeType): z.ZodType {
  switch (type.kind) {
    case 'text':
      return z.string();
    case 'hash':
      return hash;
    case 'boolean':
      return z.boolean();
    case 'integer':
      return z.int().min(type.min).max(type.max);
    case 'oneOf':
      return z.literal(type.values);
    case 'list':
      return z.array(schemaOf(type.item));
    case 'object': {
      const fields = Object.entries(type.fields).map(([name, field]) => [name, schemaOf(field)]);
      return z.strictObject(Object.fromEntries(fields));
    }
  }
}

const objectSchemaOf = <T>(shape: Shape<T>) =>
  schemaOf(shape) as z.ZodObject<{ [Key in keyof T]-?: z.ZodType<T[Key]> }>;

registerSchema('ErrorCode', schemaOf(errorCodeShape));
registerSchema('BatchConflict', schemaOf(batchConflictShape));
registerSchema('Member', schemaOf(infoMemberShape));

export const receiptSchema = registerSchema('Receipt', objectSchemaOf(receiptShape));
export const rejectionSchema = registerSchema('Refusal', objectSchemaOf(rejectionShape));
export const infoSchema = registerSchema('ChannelInfo', objectSchemaOf(infoReplyShape));

/** Lists the JSON types, so that the generated TypeScript type does not accept a `File`. */
export const jsonPayloadSchema = z.looseObject({}).meta({
  additionalProperties: { type: ['string', 'number', 'boolean', 'object', 'array', 'null'] },
});

const outcomeSchema = registerSchema('Outcome', z.union([receiptSchema, rejectionSchema]));

export const batchReplySchema = registerSchema(
  'BatchReply',
  reply({ outcomes: z.array(outcomeSchema) }),
);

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

const transactionSchema = registerSchema(
  'Transaction',
  z.strictObject({
    id: z.string(),
    payload: z.string().describe('Base64.'),
    author: z
      .string()
      .describe('The claimed author. Orderers verify it only if the channel has a list of writers.')
      .optional(),
    signature: hex.optional(),
  }),
);

const headerSchema = registerSchema('BlockHeader', z.strictObject(headerFields));

const blockSchema = registerSchema(
  'Block',
  headerSchema.extend({ transactions: z.array(transactionSchema) }),
);

export const blockReplySchema = registerSchema('BlockReply', reply({ block: blockSchema }));

export const eventSchema = registerSchema('BlockEvent', reply({ block: headerSchema }));

export const pageSchema = registerSchema(
  'BlockPage',
  reply({
    blocks: z.array(blockSchema),
    next: count
      .nullable()
      .describe('The first block number of the next page, or null on the last page.'),
    complete: z
      .boolean()
      .describe(
        'True if this is the last page and the range is final, because block `to` or a block at or after `until` exists. Otherwise, blocks can still be added to the range, even if `until` is in the past.',
      ),
  }),
);

/** A transaction with its position and time. */
export const committedSchema = transactionSchema.extend({
  authorVerified: z
    .boolean()
    .describe(
      'True if `signature` is valid. If false, `author` is only a claim. Omitted if there is no author.',
    )
    .optional(),
  block: count,
  index: count,
  blockHash: hash,
  timestamp: z.iso.datetime(),
  timestampMs: count,
  certified: z.boolean().describe('True if a majority of the voters has certified the block.'),
});

const streamedSchema = registerSchema(
  'StreamedTransaction',
  committedSchema.extend({ key: z.string().optional(), version: z.int().min(1).optional() }),
);

export const transactionEventSchema = registerSchema(
  'TransactionEvent',
  reply({
    position: z.strictObject({ number: count, hash, channelId: hash }),
    transactions: z.array(streamedSchema),
  }),
);

export const transactionReplySchema = registerSchema(
  'TransactionReply',
  reply({
    // Present only if the payload was requested.
    ...committedSchema.partial().shape,
    ...objectSchemaOf(transactionReplyShape).shape,
  }),
);

const leadership = { leader: z.string().nullable(), term: count };

const listedSchema = z.strictObject({ ...identity, height: count, ...leadership });

export const channelsSchema = registerSchema(
  'ChannelList',
  reply({ channels: z.array(listedSchema) }),
);

const memberStatusSchema = registerSchema(
  'MemberStatus',
  z.strictObject({
    name: z.string(),
    id: count,
    role: z.enum(['voter', 'learner']),
    state: z.enum([...raftStates, ...consentStates, 'lost', 'down']),
    term: count.nullable(),
    height: count.nullable(),
    kept: count.optional(),
    lag: count.nullable(),
    leaving: z.literal(true).optional(),
    fence: schemaOf(infoFenceShape).optional(),
    newestTimestampMs: count.optional(),
  }),
);

const ordererStatusSchema = registerSchema(
  'OrdererStatus',
  z.strictObject({
    name: z.string(),
    up: z.boolean(),
    drained: z.literal(true).optional(),
    site: z.string().optional(),
    natsServer: z.string().optional(),
    disk: z
      .strictObject({ roomBytes: count, bytesPerDay: count.nullable(), daysLeft: count.nullable() })
      .nullable(),
  }),
);

export const channelStatusSchema = registerSchema(
  'ChannelStatus',
  z.strictObject({
    channel: z.string(),
    channelId: hash.nullable(),
    ...leadership,
    height: count,
    newestTimestampMs: count.optional(),
    certifiedHeight: count.optional(),
    archivedHeight: count.optional(),
    voters: count,
    up: count,
    quorum: count,
    frozen: z.literal(true).optional(),
    members: z.array(memberStatusSchema),
    verdict: z.enum(verdicts),
    cause: z
      .string()
      .nullable()
      .describe('The code of the problem that best explains the verdict.'),
    failuresTolerated: count
      .nullable()
      .describe('How many more voters can fail before ordering stops.'),
    problems: z.array(
      z.strictObject({
        code: z.string(),
        message: z.string(),
        severity: z.enum(severities),
        members: z.array(z.string()),
        nextStep: z.string(),
      }),
    ),
  }),
);

export const clusterSchema = registerSchema(
  'ClusterStatus',
  z.strictObject({
    nats: z.string(),
    orderers: z.array(ordererStatusSchema),
    channels: z.array(channelStatusSchema),
  }),
);
