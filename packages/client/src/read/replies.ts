/**
 * Parses and validates replies, field by field, before other code relies on them. Performs no I/O.
 */
import { type HeaderJson, isName, LedgerError, parseUpdate, utf8Decode } from '@cairn/ledger';
import {
  type BusMessage,
  type CairnError,
  cairnError,
  type InfoReply,
  isCount,
  jsonIn,
  parseJson,
  raftStates,
  type TransactionReply,
} from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';

type Fields = Readonly<Record<string, unknown>>;
type Is = (value: unknown) => boolean;

export const isString: Is = (value) => typeof value === 'string';
export const isBoolean: Is = (value) => typeof value === 'boolean';
const isOrderer: Is = (value) => typeof value === 'string' && isName(value);
export const isOneOf =
  (...values: readonly unknown[]): Is =>
  (value) =>
    values.includes(value);
const isList =
  (isItem: Is): Is =>
  (value) =>
    Array.isArray(value) && value.every(isItem);
const isOptional =
  (is: Is): Is =>
  (value) =>
    value === undefined || is(value);
/** Matches an object with at least these fields. Later releases may add more. */
export const has =
  (fields: Readonly<Record<string, Is>>): Is =>
  (value) =>
    Object.entries(fields).every(([name, is]) => is((Object(value) as Fields)[name]));

const isInfo = has({
  height: isCount,
  term: isCount,
  configNumber: isCount,
  newestHash: isString,
  settledBy: isString,
  frozen: isBoolean,
  removed: isBoolean,
  leader: (value) => value === null || isOrderer(value),
  state: isOneOf(...raftStates),
  members: isList(
    has({
      id: isCount,
      name: isOrderer,
      role: isOneOf('voter', 'learner'),
      active: isBoolean,
      height: isCount,
    }),
  ),
  problem: (value) => (value ?? null) === null || has({ code: isString, message: isString })(value),
  newestTimestampMs: isOptional(isCount),
  timeAheadMs: isOptional(isCount),
  voters: isOptional(isList(has({ id: isCount, name: isOrderer }))),
  node: isOptional(isCount),
  certifiedHeight: isOptional(isCount),
  unread: isOptional(isList(has({ name: isOrderer, message: isString }))),
  kept: isOptional(isCount),
  archivedHeight: isOptional(isCount),
  staying: isOptional(isString),
  uncertified: isOptional(has({ forMs: isCount, message: isString })),
  unproved: isOptional(isList(has({ block: isCount, voters: isList(isOrderer) }))),
});

/** Parses an `info` reply. Throws `BAD_REPLY` or `CHANNEL_MISMATCH`. */
export function infoIn(message: BusMessage, pin: ChannelPin): InfoReply {
  const fields = fieldsIn(message, pin);
  if (!isInfo(fields)) throw badReply('a field of the info reply is missing or malformed');
  const earlier = { newestTimestampMs: 0, timeAheadMs: 0, voters: [], node: 0, problem: null };
  const info = { ...earlier, ...fields } as unknown as InfoReply;
  pin.hasBlock(info.height - 1);
  return info;
}

/**
 * Returns `info`. Throws `NO_ANSWER` if the orderer has fewer than `height` blocks, because this
 * client holds receipts for blocks up to that height.
 */
export function presentInfo(info: InfoReply, pin: ChannelPin, height: number): InfoReply {
  // A recovery may have discarded some of those blocks since the request was sent.
  if (info.height >= Math.min(height, pin.receiptHeight)) return info;
  throw laggingError(pin, info.height, 'does not have the newest blocks');
}

/** Returns a retryable error: the orderer will catch up shortly, or another orderer will reply. */
function laggingError(pin: ChannelPin, height: number, what: string, id?: string): CairnError {
  const missing = pin.height - height;
  const message = `The orderer that answered ${what}: it is ${missing} blocks behind. Retry the request.`;
  return cairnError('NO_ANSWER', { channel: pin.channel, id, message });
}

/**
 * Records the size of a new checkpoint, so that an orderer with fewer blocks is treated as lagging.
 */
export function noteUpdate(text: Uint8Array, pin: ChannelPin): void {
  const update = parseUpdate(utf8Decode(text) ?? '');
  if (!(update instanceof LedgerError)) pin.hasBlock(update.checkpoint.size - 1);
}

/** Returns the header in a block event, or null if it is invalid. Throws `CHANNEL_MISMATCH`. */
export function headerIn(payload: Uint8Array, pin: ChannelPin): HeaderJson | null {
  const event = parseJson(utf8Decode(payload) ?? '') as { readonly block?: unknown } | null;
  const header = event?.block;
  if (typeof header !== 'object' || header === null) return null;
  const { channel, channelId } = header as Fields;
  const isComplete = has({ number: isCount, hash: isString, previousHash: isString })(header);
  if (!isComplete || channel !== pin.channel) return null;
  if (!pin.accepts(channelId)) throw pin.mismatch(channelId);
  return header as HeaderJson;
}

/**
 * Parses a `transaction` reply. Throws `BAD_REPLY`, `CHANNEL_MISMATCH`, or `NO_ANSWER` if the
 * orderer is lagging.
 */
export function transactionReplyIn(
  message: BusMessage,
  pin: ChannelPin,
  id: string,
): TransactionReply {
  const fields = fieldsIn(message, pin);
  const { state, height, block, index, timestampMs } = fields;
  const isComplete =
    fields.id === id &&
    isCount(height) &&
    isOneOf('committed', 'pending', 'unknown')(state) &&
    isOptional(isCount)(timestampMs) &&
    (state !== 'committed' || (isCount(block) && isCount(index)));
  if (!isComplete) throw badReply('a field of the transaction reply is missing or malformed');
  if (state === 'unknown' && height < pin.height) {
    throw laggingError(pin, height, `does not have transaction ${id}`, id);
  }
  pin.hasBlock(height - 1);
  return fields as unknown as TransactionReply;
}

/** Returns the fields of a successful JSON reply. Throws `BAD_REPLY` or `CHANNEL_MISMATCH`. */
export function fieldsIn(message: BusMessage, pin: ChannelPin): Fields {
  const value = jsonIn(message);
  if (typeof value !== 'object' || value === null) throw badReply('the reply is not a JSON object');
  const fields = value as Fields;
  if (fields.status !== 200) throw badReply('the reply has no status 200');
  // Check the name first, because the first accepted reply pins the channel id.
  if (fields.channel !== pin.channel) throw badReply(`the reply is not about ${pin.channel}`);
  if (!pin.accepts(fields.channelId)) throw pin.mismatch(fields.channelId);
  return fields;
}

export function badReply(why: string) {
  return cairnError('BAD_REPLY', {
    message: `The reply is not from a Cairn orderer: ${why}. Check the subject prefix and the versions.`,
  });
}
