/**
 * The orderer's errors. A violated invariant stops the affected channel, or the whole process if
 * the violation is not specific to a channel. A startup error explains what to fix.
 */

import { LedgerError } from '@cairn/ledger';
import { exitCodes, OperationalError } from '@cairn/platform';

/**
 * Thrown when an invariant that protects data is violated. The work that threw it must not
 * continue.
 */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
  readonly code = 'INVARIANT_BROKEN';
}

export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}

/** Returns a decoder's result, or null if the input is invalid and the reason does not matter. */
export const orNull = <Value>(result: Value | LedgerError): Value | null =>
  result instanceof LedgerError ? null : result;

const exitCodeOf = {
  BAD_CONFIGURATION: exitCodes.usage,
  BAD_GENESIS: exitCodes.usage,
  DATA_DAMAGED: exitCodes.verificationFailed,
  DATA_DIRECTORY_IN_USE: exitCodes.unavailable,
} as const;

export type StartErrorCode = keyof typeof exitCodeOf;

/** Thrown when the orderer cannot start. The message explains what to do. */
export class StartError extends OperationalError {
  override readonly name = 'StartError';
  readonly code: StartErrorCode;
  readonly exitCode: number;

  constructor(code: StartErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    this.exitCode = exitCodeOf[code];
  }
}
