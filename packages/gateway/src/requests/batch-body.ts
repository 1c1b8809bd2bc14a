/** Reads and parses the JSON body of the routes that submit several transactions. */
import { type CairnError, cairnError } from '@cairn/transport';
import { z } from 'zod';
import type { RouteRequest } from '../route.ts';
import { registerSchema } from '../schemas.ts';
import { findRepeatedField, type RepeatedField } from './repeated-field.ts';

export const BATCH_ITEMS_MAX = 2_000;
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
export const wrongTypeError = (kind: string, ifMissing = 'is missing') => ({
  error: ({ code, input }: z.core.$ZodRawIssue) => {
    if (code !== 'invalid_type') return undefined;
    const found = Array.isArray(input) ? 'array' : input === null ? 'null' : typeof input;
    return input === undefined ? ifMissing : `must be a JSON ${kind}, but its type is ${found}`;
  },
});

const base64Schema = z
  .string(wrongTypeError('string'))
  // Many encoders wrap lines. Spaces are not removed, because plain text could then pass as base64.
  .overwrite((text) => text.replace(/[\r\n]+/g, ''))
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
export const payloadFields = {
  text: z
    .string(wrongTypeError('string'))
    .refine(
      (text) => !/\p{Surrogate}/u.test(text),
      'has a lone surrogate, which cannot be encoded as UTF-8',
    )
    .nullish(),
  payload: base64Schema.nullish().describe('Binary data in base64. For text, use `text`.'),
};

type PayloadFields = z.output<z.ZodObject<typeof payloadFields>>;

export const withOnePayload = <Schema extends z.ZodType<PayloadFields>>(schema: Schema): Schema =>
  schema
    .refine(({ text, payload }) => text != null || payload != null, {
      error: 'needs "text", or "payload" in base64',
    })
    .refine(({ text, payload }) => text == null || payload == null, {
      error: 'has both "text" and "payload": omit one, or set it to null',
    });

export const batchSchemaOf = <Item extends z.ZodType>(name: string, item: Item) => {
  const transactions = z.array(item, wrongTypeError('array')).min(1, 'is empty');
  return registerSchema(name, z.strictObject({ transactions }, wrongTypeError('object')));
};

export const payloadOf = ({ text, payload }: PayloadFields): string | Uint8Array =>
  text ?? Buffer.from(payload ?? '', 'base64');

export async function readBody(request: RouteRequest): Promise<Uint8Array> {
  const body = await request.body(BODY_BYTES_MAX, MEMORY_FACTOR);
  if (body === null) {
    const message = `The body is larger than ${BODY_BYTES_MAX} bytes: split the batch.`;
    throw cairnError('BATCH_TOO_LARGE', { message });
  }
  return body;
}

/** Without repeated names, a valid batch has at most 8 values per transaction. */
const JSON_VALUES_MAX = 10 * BATCH_ITEMS_MAX;
/** zod describes every fault, which is slow, so validation stops after the first faulty chunk. */
const CHUNK_ITEMS = 50;

function describeRepeatedField({ name, item }: RepeatedField, source: string): string {
  const fault = `repeats the field ${JSON.stringify(name.slice(0, FAULT_LENGTH_MAX))}`;
  return item === null
    ? `${source} ${fault}. Put all transactions in one array.`
    : `transactions.${item}: ${fault}. Specify each field once, and give each transaction its own braces.`;
}

/**
 * Counts the values in JSON text. If the text has only one field, also counts that array's items.
 * Parsing takes time for each value, so this much cheaper scan bounds the parser's work.
 */
function measureJson(body: Uint8Array): { readonly values: number; readonly items: number } {
  let [values, items, depth, isOneArray] = [0, 1, 0, true];
  for (let at = 0; at < body.length; at++) {
    const byte = body[at];
    if (byte === QUOTE) {
      while (++at < body.length && body[at] !== QUOTE) if (body[at] === BACKSLASH) at++;
    } else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      values++;
      if (++depth === 2 && byte === OPEN_OBJECT) isOneArray = false;
    } else if (byte === COMMA) {
      values++;
      if (depth === 1) isOneArray = false;
      if (depth === 2) items++;
    } else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) depth--;
  }
  return { values, items: isOneArray ? items : 0 };
}

const [QUOTE, BACKSLASH, COMMA, OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] =
  Buffer.from('"\\,[]{}');

function checkCount(count: number): void {
  if (count <= BATCH_ITEMS_MAX) return;
  const message = `The request has ${count} transactions; at most ${BATCH_ITEMS_MAX} are allowed.`;
  throw cairnError('BATCH_TOO_LARGE', { message });
}

/** Error messages show `example`, which is a valid body, and call the input `source`. */
export function parseBody<Item>(
  body: Uint8Array,
  schema: z.ZodType<{ transactions: Item[] }>,
  example: string,
  source = 'The body',
): { readonly transactions: Item[] } {
  const malformed = (message: string): CairnError =>
    cairnError('MALFORMED_REQUEST', { message: `${message} Example body: ${example}.` });
  const { values, items } = measureJson(body);
  if (values > JSON_VALUES_MAX) {
    checkCount(items);
    throw malformed(
      `${source} repeats field names or has over ${JSON_VALUES_MAX} values. Specify each field once.`,
    );
  }
  let text: string;
  let value: unknown;
  try {
    // TextDecoder also strips a byte order mark.
    text = new TextDecoder('utf-8', { fatal: true }).decode(body);
    value = JSON.parse(text);
  } catch (error) {
    const fault = error instanceof SyntaxError ? `JSON: ${error.message}` : 'UTF-8';
    throw malformed(`${source} is not valid ${fault}.`);
  }
  const { transactions } = Object(value) as { readonly transactions?: unknown };
  const length = Array.isArray(transactions) ? transactions.length : 0;
  checkCount(length);
  const valid: Item[] = [];
  do {
    const first = valid.length;
    const chunk =
      length > CHUNK_ITEMS && (transactions as unknown[]).slice(first, first + CHUNK_ITEMS);
    const read = schema.safeParse(chunk ? { ...(value as object), transactions: chunk } : value);
    if (!read.success) {
      const { message, path } = read.error.issues[0]!;
      const location = path
        .map((step) => (typeof step === 'number' ? first + step : step))
        .join('.');
      throw malformed(`${location || source}: ${message.slice(0, FAULT_LENGTH_MAX)}.`);
    }
    valid.push(...read.data.transactions);
  } while (valid.length < length);
  const repeated = findRepeatedField(text);
  if (repeated !== null) throw malformed(describeRepeatedField(repeated, source));
  return { transactions: valid };
}
