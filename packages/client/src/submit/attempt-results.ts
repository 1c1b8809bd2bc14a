/**
 * Splits the reply to a frame into one result per transaction, in order. These functions are pure
 * and accept arbitrary bytes.
 *
 * A reply has one of three forms: ranges of transactions with the same outcome, one JSON line per
 * transaction, or a single rejection of the entire frame, marked as a service error. A line is
 * accepted only if it identifies its transaction and the pinned channel. A range must likewise
 * identify its first transaction. A rejection of the entire frame identifies no transaction, and
 * another client could have redirected it to this inbox, so it never proves that a transaction was
 * not ordered.
 */
import { utf8Decode } from '@cairn/ledger';
import {
  type BusMessage,
  headerNames,
  isCount,
  isReceipt,
  isRejection,
  matchesRequest,
  parseJson,
  type RangesReply,
  type Receipt,
  type Rejection,
  rejection,
} from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';
import type { Pending } from './pending.ts';
import { type AttemptResult, resultOfRejection } from './retry-decision.ts';

export type AttemptResults = readonly AttemptResult[];

/** Returns one result per submission of a request. An atomic batch is a single submission. */
export function resultsFor(
  pin: ChannelPin,
  open: readonly Pending[],
  message: BusMessage,
): AttemptResults {
  const batchIds = open[0]?.batch?.ids;
  const results = resultsIn(pin, batchIds ?? open.map(({ id }) => id), message);
  return batchIds === undefined ? results : [resultOfBatch(pin.channel, batchIds, results)];
}

function resultOfBatch(
  channel: string,
  ids: readonly string[],
  results: AttemptResults,
): AttemptResult {
  const first = results[0]!;
  if (first.kind === 'receipt') {
    const { block, index } = first.receipt;
    const isWhole = results.every(
      (each, at) =>
        each.kind === 'receipt' &&
        each.receipt.block === block &&
        each.receipt.index === index + at,
    );
    return isWhole ? first : invalidReply(channel, 'it acknowledges only part of an atomic batch');
  }
  const { id, error } = first.rejection;
  // A follower that runs an older release also sends this rejection, so the rejection does not
  // prove that the leader rejected the batch.
  if (error.code === 'MALFORMED_REQUEST') {
    const message = `An orderer of ${channel} runs a release without atomic batches. Upgrade all members of the channel to 0.7 or later.`;
    return { kind: 'silence', rejection: rejection('ORDERER_TOO_OLD', { channel, message }) };
  }
  const { conflicts = [] } = error;
  const isOwn = id === ids[0] && conflicts.every((each) => each.id === ids[each.item]);
  if (error.code !== 'BATCH_CONFLICT' || (isOwn && conflicts.length > 0)) return first;
  return invalidReply(channel, 'received a conflict for another atomic batch');
}

/** Returns one result per id, validating each separately. */
export function resultsIn(
  pin: ChannelPin,
  ids: readonly string[],
  message: BusMessage,
): AttemptResults {
  const { channel } = pin;
  const lines = utf8Decode(message.payload)?.split('\n');
  if (lines === undefined)
    return repeatResult(ids, invalidReply(channel, 'the reply is not UTF-8'));
  if (lines.at(-1) === '') lines.pop();
  const values = lines.map(parseJson);
  if (message.header(headerNames.errorCode) !== undefined && lines.length === 1) {
    return repeatResult(ids, resultForAll(pin, values[0]));
  }
  if (lines.length === 1 && isRanges(values[0])) return resultsInRanges(pin, ids, values[0]);
  if (lines.length !== ids.length) {
    const found = `${lines.length} lines for ${ids.length} transactions`;
    return repeatResult(ids, invalidReply(channel, `the reply has ${found}`));
  }
  return ids.map((id, index) => resultFor(pin, id, values[index]));
}

function isRanges(value: unknown): value is RangesReply {
  return typeof value === 'object' && value !== null && 'ranges' in value;
}

function resultsInRanges(
  pin: ChannelPin,
  ids: readonly string[],
  { channel: named, channelId, ranges }: RangesReply,
): AttemptResults {
  const results: AttemptResult[] = [];
  const counts = Array.isArray(ranges) ? ranges.map((range) => range?.count) : [];
  if (!counts.every(isCount) || counts.reduce((sum, count) => sum + count, 0) !== ids.length) {
    return repeatResult(ids, invalidReply(pin.channel, 'its ranges do not match the frame'));
  }
  for (const { count, ...first } of ranges) {
    const value = { status: 200, channel: named, channelId, ...first };
    const at = results.length;
    const result = resultFor(pin, ids[at] ?? '', value);
    for (let offset = 0; offset < count; offset++) {
      results.push(resultAtOffset(result, offset, ids[at + offset]!));
    }
  }
  return results;
}

/** Returns the result for the transaction at `offset` within a range. */
function resultAtOffset(first: AttemptResult, offset: number, id: string): AttemptResult {
  if (first.kind !== 'receipt') return { kind: first.kind, rejection: { ...first.rejection, id } };
  const { receipt } = first;
  return { kind: 'receipt', receipt: { ...receipt, id, index: receipt.index + offset } };
}

export function repeatResult(
  transactions: readonly unknown[],
  result: AttemptResult,
): AttemptResults {
  return transactions.map(() => result);
}

/** Returns the result for a request that received no reply. */
export function noReplyResult(
  code: 'OUTCOME_UNKNOWN' | 'DISCONNECTED',
  message: string,
): AttemptResult {
  return { kind: 'silence', rejection: rejection(code, { message }) };
}

export const isTooLarge = (result: AttemptResult): boolean =>
  result.kind !== 'receipt' && result.rejection.error.code === 'BATCH_TOO_LARGE';

function resultFor(pin: ChannelPin, id: string, value: unknown): AttemptResult {
  const { channel } = pin;
  if (isReceipt(value)) {
    // Check this before the channel id, because the first accepted result pins the channel id.
    if (!matchesRequest(value, { channel, channelId: null, id })) {
      const found = `${value.id} of ${value.channel}`;
      return invalidReply(channel, `received a receipt for ${found} instead of ${id}`);
    }
    if (!pin.accepts(value.channelId)) return orderedInOtherLedger(pin, value);
    pin.noteReceipt(value.block);
    return { kind: 'receipt', receipt: value };
  }
  if (!isRejection(value))
    return invalidReply(channel, 'a line is neither a receipt nor a rejection');
  if (!matchesRequest(value, { channel, channelId: null, id })) {
    return invalidReply(channel, `received a rejection that is not for ${id}`);
  }
  const result = checkRejectionChannel(pin, value);
  // A rejection without an id reveals nothing about earlier submissions of this transaction.
  const isOfId =
    value.id !== undefined || result.kind !== 'rejection' || result.rejection !== value;
  return isOfId ? result : { kind: 'obstacle', rejection: value };
}

function resultForAll(pin: ChannelPin, value: unknown): AttemptResult {
  const { channel } = pin;
  if (!isRejection(value))
    return invalidReply(channel, 'received a service error without a rejection');
  if (!matchesRequest(value, { channel, channelId: null })) {
    return invalidReply(channel, `received a rejection for ${value.channel}`);
  }
  const result = checkRejectionChannel(pin, value);
  const isBelieved = result.kind !== 'receipt' && result.rejection === value;
  if (!isBelieved || value.id !== undefined) return result;
  return { kind: mayBeMisdirected(value) ? 'silence' : 'obstacle', rejection: value };
}

/**
 * Returns whether a rejection may have been meant for another request. `NOT_ALLOWED` is never
 * misdirected, because the NATS server reports that error on this connection.
 */
function mayBeMisdirected({ status, error }: Rejection): boolean {
  return status === 504 || (!error.retryable && error.code !== 'NOT_ALLOWED');
}

function checkRejectionChannel(pin: ChannelPin, value: Rejection): AttemptResult {
  const { status, channelId, error } = value;
  // A rejection has no channel id if it was issued before the channel was looked up.
  if (channelId === undefined || pin.accepts(channelId)) return resultOfRejection(value);
  const rejection = pin.mismatch(channelId).refusal;
  const isUnclear = status === 504 && error.proposed !== false;
  if (isUnclear || rejection.error.code === 'BAD_REPLY') return { kind: 'silence', rejection };
  pin.giveUpFor(channelId);
  return { kind: 'rejection', rejection };
}

/**
 * Handles a receipt from a different ledger. Orderers check the channel id before ordering, but a
 * client's first requests carry no id, and release 0.2 and earlier do not check it. In those cases
 * the transaction ends up in a block of the other ledger.
 */
function orderedInOtherLedger(pin: ChannelPin, receipt: Receipt): AttemptResult {
  const { channelId, id, block } = receipt;
  const rejection = pin.mismatch(channelId).refusal;
  if (rejection.error.code === 'BAD_REPLY') return { kind: 'silence', rejection };
  pin.giveUpFor(channelId);
  if (!pin.isGiven) return { kind: 'receipt', receipt };
  const message = `${rejection.error.message} An orderer of an older release has ordered ${id} there, in block ${block}.`;
  return { kind: 'rejection', rejection: { ...rejection, error: { ...rejection.error, message } } };
}

function invalidReply(channel: string, why: string): AttemptResult {
  const message = `The reply for ${channel} is not from a Cairn orderer: ${why}.`;
  return { kind: 'silence', rejection: rejection('BAD_REPLY', { channel, message }) };
}
