/**
 * Admission checks that need only a transaction's bytes and the channel's rules.
 *
 * `submissions.ts` checks whether the transaction is new and fits in the queue.
 */
import {
  type BrokenWriteRule,
  brokenWriteRule,
  checkTransaction,
  type IsAuthentic,
  isReservedId,
  type LedgerError,
  type LedgerErrorCode,
  TRANSACTION_PREFIX_BYTES,
  type WriteRules,
} from '@cairn/ledger';
import type { SubmissionCode } from '@cairn/transport';
import { sentenceOf } from './reply-writer.ts';
import type { SubmitRequest, TransactionRef } from './request.ts';

export interface Problem {
  readonly transaction: TransactionRef;
  readonly code: SubmissionCode;
  readonly details?: { readonly message: string };
}

type TransactionFault = Extract<LedgerErrorCode, 'BAD_TX_ID' | `TX_${string}`>;

const codes: Readonly<Record<TransactionFault, SubmissionCode>> = {
  BAD_TX_ID: 'BAD_ID',
  TX_ID: 'BAD_ID',
  TX_PAYLOAD_EMPTY: 'EMPTY_TRANSACTION',
  TX_TOO_LARGE: 'TRANSACTION_TOO_LARGE',
  TX_TRUNCATED: 'MALFORMED_TRANSACTION',
  TX_PREFIX: 'MALFORMED_TRANSACTION',
  TX_VERSION: 'MALFORMED_TRANSACTION',
  TX_FLAGS: 'MALFORMED_TRANSACTION',
  TX_SIGNATURE: 'MALFORMED_TRANSACTION',
};

/** Converts a transaction decoding error into the rejection that the client receives. */
export const rejectionOf = ({ code, message }: LedgerError) => ({
  code: codes[code as TransactionFault] ?? 'MALFORMED_TRANSACTION',
  message: sentenceOf(message),
});

const RESERVED_ID_FIRST_BYTE = 'c'.charCodeAt(0);

/** Returns the problem with a transaction's encoding or id, or null if it is well-formed. */
export function faultIn(request: SubmitRequest, position: number): Problem | null {
  const start = request.startOf(position) + TRANSACTION_PREFIX_BYTES;
  const end = request.endOf(position);
  const fault = checkTransaction(request.bytes, start, end);
  if (fault !== null) {
    const { code, message } = rejectionOf(fault);
    return { transaction: { request, position }, code, details: { message } };
  }
  if (isReserved(request, position)) {
    return { transaction: request.refTo(position), code: 'RESERVED_ID' };
  }
  return null;
}

/** Checks the first letter before decoding the id. That is cheap and rules out most ids. */
function isReserved(request: SubmitRequest, position: number): boolean {
  if (request.bytes[request.idStartOf(position)] !== RESERVED_ID_FIRST_BYTE) return false;
  return isReservedId(request.idOf(position));
}

/** Returns the channel rule that a transaction violates, or null if the channel accepts it. */
export function brokenRuleIn(
  request: SubmitRequest,
  position: number,
  rules: WriteRules,
  { isAuthentic }: { readonly isAuthentic: IsAuthentic },
): BrokenWriteRule | null {
  const [start, end] = [request.transactionStartOf(position), request.endOf(position)];
  if (rules.policies.writers === undefined)
    return brokenWriteRule(rules, request.bytes, start, end, isAuthentic);
  return brokenWriteRule(rules, request.bytes, start, end, (...signed) => {
    // A transaction admitted before the channel restricted its writers has not been verified yet.
    request.authentic[position] ??= isAuthentic(...signed);
    return request.authentic[position];
  });
}
