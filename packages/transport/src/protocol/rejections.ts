/** Builds rejections, errors and exit codes from the error table. */
import { shareClass } from '@cairn/ledger';
import { exitCodes } from '@cairn/platform/errors';
import { type ErrorCode, errorRow, isErrorCode } from './error-table.ts';
import type { BatchConflict, Rejection, RejectionError } from './replies.ts';

export interface RejectionDetails {
  /** Overrides the table's generic message, for example to include the offending value. */
  readonly message?: string | undefined;
  /** Overrides the table's delay. Ignored if the code is not retryable. */
  readonly retryAfterMs?: number | undefined;
  /** Null if there is no leader or the leader is unknown. */
  readonly leader?: string | null | undefined;
  readonly height?: number | undefined;
  readonly proposed?: boolean | undefined;
  /** The code of the underlying error. */
  readonly cause?: ErrorCode | undefined;
  readonly item?: number | undefined;
  readonly conflicts?: readonly BatchConflict[] | undefined;
  readonly channel?: string | undefined;
  readonly channelId?: string | undefined;
  readonly id?: string | undefined;
}

/** Creates the rejection for an error code. `DEADLINE_PASSED` implies `proposed: false`. */
export function rejection(code: ErrorCode, details: RejectionDetails = {}): Rejection {
  const row = errorRow(code);
  const { channel, channelId, id, leader, height, cause, item, conflicts } = details;
  const retryable = row.retryable && !permanentCauses.has(cause);
  const retryAfterMs = retryable ? (details.retryAfterMs ?? row.retryAfterMs) : undefined;
  const proposed = details.proposed ?? (code === 'DEADLINE_PASSED' ? false : undefined);
  const more = definedFields({ retryAfterMs, leader, height, proposed, cause, item, conflicts });
  const error = { code, message: details.message ?? row.meaning, retryable, ...more };
  return { status: row.status, ...definedFields({ channel, channelId, id }), error };
}

type DefinedFields<T> = { readonly [Name in keyof T]?: Exclude<T[Name], undefined> };

/** Drops undefined fields, so that the result is equal to its JSON round trip. */
const definedFields = <T extends object>(fields: T): DefinedFields<T> =>
  Object.fromEntries(
    Object.entries(fields).filter(([, value]) => value !== undefined),
  ) as DefinedFields<T>;

/** Returns the code that best explains a rejection. An unknown outcome without a cause timed out. */
export const causeOf = ({ error: { code, cause } }: Rejection): ErrorCode =>
  cause ?? (code === 'OUTCOME_UNKNOWN' ? 'NO_ANSWER' : code);

/** Causes that retrying the same request cannot fix. */
const permanentCauses = new Set<ErrorCode | undefined>(['CLIENT_CLOSED', 'CHANNEL_NOT_FOUND']);

/**
 * Converts a rejection to `OUTCOME_UNKNOWN` when an earlier submission may still be ordered. The id is
 * undefined if the call failed before its transactions were read.
 */
export function unknownBecauseOf(
  rejected: Rejection,
  channel: string,
  id: string | undefined,
): Rejection {
  const { error } = rejected;
  const cause = causeOf(rejected);
  if (cause === 'CHANNEL_REMOVED' && !error.retryable) return unknownAfterRemoval(channel, id);
  const submit = permanentCauses.has(cause) ? 'once this is fixed, submit' : 'submit';
  const message =
    `${messageWithoutGuarantee(error)} An earlier submission of ${id ?? 'any transaction'} may still be in a block: ` +
    `${submit} it again under the same id, which is always safe.`;
  return rejection('OUTCOME_UNKNOWN', { channel, id, cause, leader: error.leader, message });
}

/** This is final, whereas a leader that reports the same cause can still look the id up. */
function unknownAfterRemoval(channel: string, id: string | undefined): Rejection {
  const message = `Channel ${channel} was removed, and its blocks were deleted. Only a backup or an archive can show whether ${id ?? 'a transaction'} was ordered before the removal.`;
  const [code, cause] = ['OUTCOME_UNKNOWN', 'CHANNEL_REMOVED'] as const;
  return { ...rejection(code, { channel, id }), error: { code, message, retryable: false, cause } };
}

/** Returns a rejection's message without its guarantee that the transaction is in no block. */
export function messageWithoutGuarantee({
  code,
  message,
}: Pick<RejectionError, 'code' | 'message'>): string {
  if (code === 'DEADLINE_PASSED') return 'The timeout expired.';
  return code === 'CLIENT_CLOSED' ? 'The client was closed.' : message;
}

/**
 * The endings of messages that suit only the library's callers. The gateway replaces them, also
 * where an `OUTCOME_UNKNOWN` message quotes them.
 */
export const libraryAdvice = {
  badId: '`transactionIdOf` derives a valid id from any string.',
  overloaded: 'this client. Wait for receipts before submitting more, or use submitMany.',
  shed: 'this client. Lower the rate of calls, or raise timeoutMs for a burst.',
} as const;

/** Returns the table's advice with a leading space, or '' if the message is a custom one. */
export function adviceFor({ code, message }: Pick<RejectionError, 'code' | 'message'>): string {
  if (!isErrorCode(code)) return '';
  const { meaning, whatToDo } = errorRow(code);
  return message === meaning ? ` ${whatToDo}` : '';
}

/**
 * The error with which the client library's methods reject. `cause` is the underlying error, if
 * any, so `error.cause?.code ?? error.code` tells why a call failed.
 *
 * @example
 * if (error instanceof CairnError && error.retryable) await payments.submit(payload, { id });
 */
export class CairnError extends Error {
  override readonly name = 'CairnError';
  /** A stable code that applications can compare. `docs/reference/errors.md` lists all codes. */
  readonly code: ErrorCode;
  // This field is private because Node.js prints the public fields of an uncaught error, and the
  // rejection would repeat the message.
  readonly #rejection: Rejection;

  /**
   * Creates an error from a rejection. By default, `cause` is the error that the rejection
   * specifies as its cause.
   */
  constructor(body: Rejection, options?: ErrorOptions) {
    super(`${body.error.message}${adviceFor(body.error)}`, causeOptions(body.error, options));
    this.code = body.error.code;
    this.#rejection = body;
  }

  /** The full rejection from the orderer, including the transaction id, leader and retry delay. */
  get refusal(): Rejection {
    return this.#rejection;
  }

  /** The HTTP status code, from 400 to 599. */
  get status(): number {
    return this.refusal.status;
  }

  /** Whether a retry may succeed. Resubmit with the same id, which is ordered at most once. */
  get retryable(): boolean {
    return this.refusal.error.retryable;
  }

  /** With `BATCH_CONFLICT`, the items whose ids are already committed. Otherwise, it is empty. */
  get conflicts(): readonly BatchConflict[] {
    return this.refusal.error.conflicts ?? [];
  }

  /** Returns `name`, `code`, `refusal` and the code of any `cause`, for structured logs. */
  toJSON(): object {
    const { name, code, refusal } = this;
    return { name, code, ...definedFields({ cause: refusal.error.cause }), refusal };
  }
}

shareClass(CairnError, 'CairnError');

/** Keeps an error's `cause` in agreement with its rejection, which is all that JSON and REST carry. */
function causeOptions(
  { code, cause, message }: RejectionError,
  given: ErrorOptions | undefined,
): ErrorOptions | undefined {
  // A newer orderer may report a cause that this release does not know.
  if (cause === undefined || !isErrorCode(cause)) return given;
  if (given?.cause === undefined) {
    // The message of an unknown outcome is about the transaction, and not about the cause.
    return { cause: cairnError(cause, code === 'OUTCOME_UNKNOWN' ? {} : { message }) };
  }
  const inner = given.cause;
  const isWrapper = inner instanceof CairnError && inner.refusal.error.cause === cause;
  return isWrapper ? { cause: inner.cause } : given;
}

export function cairnError(
  code: ErrorCode,
  details: RejectionDetails = {},
  cause?: unknown,
): CairnError {
  const body = rejection(code, details);
  return cause === undefined ? new CairnError(body) : new CairnError(body, { cause });
}

/**
 * Creates the rejection for a request that expected channel id `wanted` but reached channel id
 * `found`.
 */
export function channelMismatch(channel: string, wanted: string, found: string): Rejection {
  const message =
    `Here, the channel ${channel} has the id ${found}, not ${wanted}: the old channel was removed, or another ` +
    'cluster has it, or two ledgers share the name. Check the server address and `cairn status`. If the channel was re-created, use the new id and read from block 0.';
  return rejection('CHANNEL_MISMATCH', { channel, channelId: found, message });
}

/** Maps a status to an exit code: 200 is done, 404 not found, and 429, 503 and 504 unavailable. */
export function exitCodeOf(status: number): number {
  if (status === 200) return exitCodes.done;
  if (status === 404) return exitCodes.notFound;
  if (status === 429 || status === 503 || status === 504) return exitCodes.unavailable;
  return exitCodes.rejected;
}

const isVerificationFailure = (code: ErrorCode): boolean =>
  code === 'VERIFICATION_FAILED' || code === 'FORKED' || code === 'FALSE_RECEIPT';

/** Like `exitCodeOf`, but some error codes have their own exit code. */
export function exitCodeOfError(error: CairnError): number {
  if (isVerificationFailure(error.code)) return exitCodes.verificationFailed;
  return error.code === 'CREDENTIALS_INVALID' ? exitCodes.usage : exitCodeOf(error.status);
}
