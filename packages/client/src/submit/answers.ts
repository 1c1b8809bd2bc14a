/**
 * Splits the reply to a frame into one answer per transaction, in order. These functions are pure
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
  isAbout,
  isCount,
  isReceipt,
  isRefusal,
  parseJson,
  type RangesReply,
  type Receipt,
  type Refusal,
  refusal,
} from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';
import type { Pending } from './pending.ts';
import { type Answer, answerOfRefusal } from './verdict.ts';

export type Answers = readonly Answer[];

/** Returns one answer per submission of a request. An atomic batch is a single submission. */
export function answersFor(
  pin: ChannelPin,
  open: readonly Pending[],
  message: BusMessage,
): Answers {
  const batchIds = open[0]?.batch?.ids;
  const answers = answersIn(pin, batchIds ?? open.map(({ id }) => id), message);
  return batchIds === undefined ? answers : [answerToBatch(pin.channel, batchIds, answers)];
}

function answerToBatch(channel: string, ids: readonly string[], answers: Answers): Answer {
  const first = answers[0]!;
  if (first.kind === 'receipt') {
    const { block, index } = first.receipt;
    const isWhole = answers.every(
      (each, at) =>
        each.kind === 'receipt' &&
        each.receipt.block === block &&
        each.receipt.index === index + at,
    );
    return isWhole ? first : invalidReply(channel, 'it acknowledges only part of an atomic batch');
  }
  const { id, error } = first.refusal;
  // A follower that runs an older release also sends this rejection, so the rejection does not
  // prove that the leader rejected the batch.
  if (error.code === 'MALFORMED_REQUEST') {
    const message = `An orderer of ${channel} runs a release without atomic batches. Upgrade all members of the channel to 0.7 or later.`;
    return { kind: 'silence', refusal: refusal('ORDERER_TOO_OLD', { channel, message }) };
  }
  const { conflicts = [] } = error;
  const isOwn = id === ids[0] && conflicts.every((each) => each.id === ids[each.item]);
  if (error.code !== 'BATCH_CONFLICT' || (isOwn && conflicts.length > 0)) return first;
  return invalidReply(channel, 'received a conflict for another atomic batch');
}

/** Returns one answer per id, validating each separately. */
export function answersIn(pin: ChannelPin, ids: readonly string[], message: BusMessage): Answers {
  const { channel } = pin;
  const lines = utf8Decode(message.payload)?.split('\n');
  if (lines === undefined) return forAll(ids, invalidReply(channel, 'the reply is not UTF-8'));
  if (lines.at(-1) === '') lines.pop();
  const values = lines.map(parseJson);
  if (message.header(headerNames.errorCode) !== undefined && lines.length === 1) {
    return forAll(ids, answerToAll(pin, values[0]));
  }
  if (lines.length === 1 && isRanges(values[0])) return answersInRanges(pin, ids, values[0]);
  if (lines.length !== ids.length) {
    const found = `${lines.length} lines for ${ids.length} transactions`;
    return forAll(ids, invalidReply(channel, `the reply has ${found}`));
  }
  return ids.map((id, index) => answerTo(pin, id, values[index]));
}

function isRanges(value: unknown): value is RangesReply {
  return typeof value === 'object' && value !== null && 'ranges' in value;
}

function answersInRanges(
  pin: ChannelPin,
  ids: readonly string[],
  { channel: named, channelId, ranges }: RangesReply,
): Answers {
  const answers: Answer[] = [];
  const counts = Array.isArray(ranges) ? ranges.map((range) => range?.count) : [];
  if (!counts.every(isCount) || counts.reduce((sum, count) => sum + count, 0) !== ids.length) {
    return forAll(ids, invalidReply(pin.channel, 'its ranges do not match the frame'));
  }
  for (const { count, ...first } of ranges) {
    const value = { status: 200, channel: named, channelId, ...first };
    const at = answers.length;
    const answer = answerTo(pin, ids[at] ?? '', value);
    for (let offset = 0; offset < count; offset++) {
      answers.push(answerAtOffset(answer, offset, ids[at + offset]!));
    }
  }
  return answers;
}

/** Returns the answer for the transaction at `offset` within a range. */
function answerAtOffset(first: Answer, offset: number, id: string): Answer {
  if (first.kind !== 'receipt') return { kind: first.kind, refusal: { ...first.refusal, id } };
  const { receipt } = first;
  return { kind: 'receipt', receipt: { ...receipt, id, index: receipt.index + offset } };
}

export function forAll(transactions: readonly unknown[], answer: Answer): Answers {
  return transactions.map(() => answer);
}

/** Returns the answer for a request that received no reply. */
export function silence(code: 'OUTCOME_UNKNOWN' | 'DISCONNECTED', message: string): Answer {
  return { kind: 'silence', refusal: refusal(code, { message }) };
}

export const isTooLarge = (answer: Answer): boolean =>
  answer.kind !== 'receipt' && answer.refusal.error.code === 'BATCH_TOO_LARGE';

function answerTo(pin: ChannelPin, id: string, value: unknown): Answer {
  const { channel } = pin;
  if (isReceipt(value)) {
    // Check this before the channel id, because the first accepted answer pins the channel id.
    if (!isAbout(value, { channel, channelId: null, id })) {
      const found = `${value.id} of ${value.channel}`;
      return invalidReply(channel, `received a receipt for ${found} instead of ${id}`);
    }
    if (!pin.accepts(value.channelId)) return orderedInOtherLedger(pin, value);
    pin.noteReceipt(value.block);
    return { kind: 'receipt', receipt: value };
  }
  if (!isRefusal(value))
    return invalidReply(channel, 'a line is neither a receipt nor a rejection');
  if (!isAbout(value, { channel, channelId: null, id })) {
    return invalidReply(channel, `received a rejection that is not for ${id}`);
  }
  const answer = checkRefusalChannel(pin, value);
  // A rejection without an id reveals nothing about earlier submissions of this transaction.
  const isOfId = value.id !== undefined || answer.kind !== 'refusal' || answer.refusal !== value;
  return isOfId ? answer : { kind: 'obstacle', refusal: value };
}

function answerToAll(pin: ChannelPin, value: unknown): Answer {
  const { channel } = pin;
  if (!isRefusal(value))
    return invalidReply(channel, 'received a service error without a rejection');
  if (!isAbout(value, { channel, channelId: null })) {
    return invalidReply(channel, `received a rejection for ${value.channel}`);
  }
  const answer = checkRefusalChannel(pin, value);
  const isBelieved = answer.kind !== 'receipt' && answer.refusal === value;
  if (!isBelieved || value.id !== undefined) return answer;
  return { kind: mayBeMisdirected(value) ? 'silence' : 'obstacle', refusal: value };
}

/**
 * Returns whether a rejection may have been meant for another request. `NOT_ALLOWED` is never
 * misdirected, because the NATS server reports that error on this connection.
 */
function mayBeMisdirected({ status, error }: Refusal): boolean {
  return status === 504 || (!error.retryable && error.code !== 'NOT_ALLOWED');
}

function checkRefusalChannel(pin: ChannelPin, value: Refusal): Answer {
  const { status, channelId, error } = value;
  // A rejection has no channel id if it was issued before the channel was looked up.
  if (channelId === undefined || pin.accepts(channelId)) return answerOfRefusal(value);
  const { refusal } = pin.mismatch(channelId);
  const isUnclear = status === 504 && error.proposed !== false;
  if (isUnclear || refusal.error.code === 'BAD_REPLY') return { kind: 'silence', refusal };
  pin.giveUpFor(channelId);
  return { kind: 'refusal', refusal };
}

/**
 * Handles a receipt from a different ledger. Orderers check the channel id before ordering, but a
 * client's first requests carry no id, and release 0.2 and earlier do not check it. In those cases
 * the transaction ends up in a block of the other ledger.
 */
function orderedInOtherLedger(pin: ChannelPin, receipt: Receipt): Answer {
  const { channelId, id, block } = receipt;
  const { refusal } = pin.mismatch(channelId);
  if (refusal.error.code === 'BAD_REPLY') return { kind: 'silence', refusal };
  pin.giveUpFor(channelId);
  if (!pin.isGiven) return { kind: 'receipt', receipt };
  const message = `${refusal.error.message} An orderer of an older release has ordered ${id} there, in block ${block}.`;
  return { kind: 'refusal', refusal: { ...refusal, error: { ...refusal.error, message } } };
}

function invalidReply(channel: string, why: string): Answer {
  const message = `The reply for ${channel} is not from a Cairn orderer: ${why}.`;
  return { kind: 'silence', refusal: refusal('BAD_REPLY', { channel, message }) };
}
