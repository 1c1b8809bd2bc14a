/**
 * Parses and validates replies, field by field, before other code relies on them. Performs no I/O.
 */
import { type HeaderJson, LedgerError, parseUpdate, utf8Decode } from '@cairn/ledger';
import {
  type BusMessage,
  type CairnError,
  cairnError,
  type InfoReply,
  infoReplyShape,
  isCount,
  jsonIn,
  parseJson,
  type TransactionReply,
  transactionReplyShape,
  withDefaults,
} from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Parses an `info` reply. Throws `BAD_REPLY` or `CHANNEL_MISMATCH`. */
export function infoIn(message: BusMessage, pin: ChannelPin): InfoReply {
  const fields = fieldsIn(message, pin);
  if (!infoReplyShape.accepts(fields))
    throw badReply('a field of the info reply is missing or malformed');
  const info = withDefaults<InfoReply>(infoReplyShape, fields);
  pin.noteBlock(info.height - 1);
  return info;
}

/**
 * Returns `info`. Throws `NO_ANSWER` if the orderer has fewer than `height` blocks, because this
 * client holds receipts for blocks up to that height.
 */
export function requireCurrentInfo(info: InfoReply, pin: ChannelPin, height: number): InfoReply {
  // A recovery may have discarded some of those blocks since the request was sent.
  if (info.height >= Math.min(height, pin.receiptHeight)) return info;
  throw laggingError(pin, info.height, 'does not have the newest blocks');
}

/** Returns a retryable error: the orderer will catch up shortly, or another orderer will reply. */
export function laggingError(
  pin: ChannelPin,
  height: number,
  what: string,
  id?: string,
): CairnError {
  const missing = pin.height - height;
  const message = `The orderer that answered ${what}: it is ${missing} blocks behind. Retry the request.`;
  return cairnError('NO_ANSWER', { channel: pin.channel, id, message });
}

/**
 * Records the size of a new checkpoint, so that an orderer with fewer blocks is treated as lagging.
 */
export function noteCheckpointSize(text: Uint8Array, pin: ChannelPin): void {
  const update = parseUpdate(utf8Decode(text) ?? '');
  if (!(update instanceof LedgerError)) pin.noteBlock(update.checkpoint.size - 1);
}

/** Returns the header in a block event, or null if it is invalid. Throws `CHANNEL_MISMATCH`. */
export function headerIn(payload: Uint8Array, pin: ChannelPin): HeaderJson | null {
  const event = parseJson(utf8Decode(payload) ?? '') as { readonly block?: unknown } | null;
  const header = event?.block;
  const { channel, channelId, number, hash, previousHash }: Fields = Object(header);
  const isComplete =
    isCount(number) && typeof hash === 'string' && typeof previousHash === 'string';
  if (!isComplete || channel !== pin.channel) return null;
  if (!pin.accepts(channelId)) throw pin.mismatch(channelId);
  return header as HeaderJson;
}

/**
 * Parses a `transaction` reply. Throws `BAD_REPLY`, `CHANNEL_MISMATCH`, or `NO_ANSWER` if the
 * orderer lacks blocks that were known when the call began.
 */
export function transactionReplyIn(
  message: BusMessage,
  pin: ChannelPin,
  id: string,
  knownHeight: number,
): TransactionReply {
  const reply = fieldsIn(message, pin);
  const isComplete =
    transactionReplyShape.accepts(reply) &&
    reply.id === id &&
    (reply.state !== 'committed' || (isCount(reply.block) && isCount(reply.index)));
  if (!isComplete) throw badReply('a field of the transaction reply is missing or malformed');
  const { state, height } = reply;
  if (state === 'unknown' && height < Math.min(knownHeight, pin.height)) {
    throw laggingError(pin, height, `does not have transaction ${id}`, id);
  }
  pin.noteBlock(height - 1);
  return reply;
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
