/**
 * Encodes transaction outcomes in one of two reply formats: one JSON line per transaction, or one
 * range per run of consecutive transactions with the same outcome. Plain NATS clients read lines.
 * The client library requests ranges, which are about a hundredth of the size.
 */
import { type ErrorCode, type RejectionDetails, rejection } from '@cairn/transport';
import type { TransactionLocation } from '../../blocks/transaction-lookup.ts';

export interface ChannelIdentity {
  readonly channel: string;
  /** The channel id in hex. */
  readonly channelId: string;
}

export interface EncodedRejection {
  readonly code: ErrorCode;
  readonly status: number;
  readonly message: string;
  /** The reply's `error` field, serialized as JSON. */
  readonly error: string;
}

/** A transaction's position in the chain, or the reason why it was rejected. */
export type SubmissionResult =
  | { readonly location: TransactionLocation; readonly duplicate: boolean }
  | { readonly rejected: EncodedRejection };

/** Consecutive transactions of a request that have the same outcome, starting at position `at`. */
export interface Part {
  readonly at: number;
  readonly count: number;
  /**
   * For committed transactions, this holds the position of the first transaction. The others follow
   * it in the block.
   */
  readonly result: SubmissionResult;
  /** Returns a transaction's id, or undefined if its bytes contain no valid id. */
  readonly idAt: (offset: number) => string | undefined;
}

export function sentenceOf(remark: string): string {
  return `${remark.charAt(0).toUpperCase()}${remark.slice(1)}.`;
}

export function encodeRejection(code: ErrorCode, details: RejectionDetails = {}): EncodedRejection {
  const { status, error } = rejection(code, details);
  return { code, status, message: error.message, error: JSON.stringify(error) };
}

/**
 * Returns one line per transaction, in frame order, with no trailing newline. Block timestamps are
 * included if `isDated` is true.
 */
export function linesOf(
  { channel, channelId }: ChannelIdentity,
  parts: readonly Part[],
  isDated = true,
): string {
  const names = `"channel":"${channel}","channelId":"${channelId}"`;
  const lines: string[] = [];
  for (const { count, result: submissionResult, idAt } of parts) {
    const status = 'rejected' in submissionResult ? submissionResult.rejected.status : 200;
    for (let offset = 0; offset < count; offset++) {
      const result = resultText(submissionResult, offset, isDated);
      lines.push(`{"status":${status},${names}${idText(idAt(offset))},${result}}`);
    }
  }
  return lines.join('\n');
}

const idText = (id: string | undefined): string =>
  id === undefined ? '' : `,"id":${JSON.stringify(id)}`;

function resultText(submissionResult: SubmissionResult, offset: number, isDated: boolean): string {
  if ('rejected' in submissionResult) return `"error":${submissionResult.rejected.error}`;
  const { block, index, blockHash, timestampMs } = submissionResult.location;
  const time = isDated && timestampMs !== 0 ? `,"timestampMs":${timestampMs}` : '';
  return `"block":${block},"index":${index + offset},"blockHash":"${blockHash}"${time},"duplicate":${submissionResult.duplicate}`;
}

/** Returns a serialized `RangesReply`. */
export function rangesOf({ channel, channelId }: ChannelIdentity, parts: readonly Part[]): string {
  const ranges: string[] = [];
  for (let from = 0; from < parts.length;) {
    const first = parts[from]!;
    let { count } = first;
    for (from++; from < parts.length && extendsRange(first, count, parts[from]!); from++) {
      count += parts[from]!.count;
    }
    ranges.push(rangeOf(first, count));
  }
  return `{"status":200,"channel":"${channel}","channelId":"${channelId}","ranges":[${ranges.join()}]}`;
}

/**
 * Returns whether `next` extends the range of `count` transactions that starts with the first
 * argument.
 */
function extendsRange({ result: before, idAt }: Part, count: number, next: Part): boolean {
  const { result: submissionResult } = next;
  if ('rejected' in submissionResult) {
    const isNamed = (idAt(0) === undefined) === (next.idAt(0) === undefined);
    return 'rejected' in before && before.rejected === submissionResult.rejected && isNamed;
  }
  return (
    'location' in before &&
    before.duplicate === submissionResult.duplicate &&
    before.location.block === submissionResult.location.block &&
    before.location.index + count === submissionResult.location.index
  );
}

function rangeOf({ result: submissionResult, idAt }: Part, count: number): string {
  const status =
    'rejected' in submissionResult ? `,"status":${submissionResult.rejected.status}` : '';
  return `{"count":${count}${idText(idAt(0))}${status},${resultText(submissionResult, 0, true)}}`;
}
