/**
 * The orderer's errors. A violated invariant stops the affected channel, or the whole process if
 * the violation is not specific to a channel. A startup error explains what to fix.
 */
import { utf8Decode } from '@cairn/ledger';
import { exitCodes, parseJson } from '@cairn/transport';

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

const errorIn = (answer: Uint8Array): { readonly code?: unknown; readonly cause?: unknown } =>
  Object(Object(parseJson(utf8Decode(answer) ?? '')).error);

/** Returns the error code in another orderer's reply, or undefined if the request succeeded. */
export const refusedWith = (answer: Uint8Array): unknown => errorIn(answer).code;

/** Returns the code of the underlying cause in another orderer's error reply, if there is one. */
export const refusedBecause = (answer: Uint8Array): unknown => errorIn(answer).cause;

const exitCodeOf = {
  BAD_CONFIGURATION: exitCodes.usage,
  BAD_GENESIS: exitCodes.usage,
  DATA_DAMAGED: exitCodes.verificationFailed,
  DATA_DIRECTORY_IN_USE: exitCodes.unavailable,
} as const;

export type StartErrorCode = keyof typeof exitCodeOf;

/** Thrown when the orderer cannot start. The message explains what to do. */
export class StartError extends Error {
  override readonly name = 'StartError';
  readonly code: StartErrorCode;
  readonly exitCode: number;

  constructor(code: StartErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    this.exitCode = exitCodeOf[code];
  }
}
