/**
 * The error type for all invalid ledger data.
 *
 * Validating constructors throw a `LedgerError`. Decoders return it instead, because invalid bytes
 * from a peer are an expected outcome. The codes are part of the public API and must never change.
 */

export type LedgerErrorCode =
  // Names, numbers, encodings.
  | 'BAD_CHANNEL_NAME'
  | 'BAD_ORDERER_NAME'
  | 'BAD_TX_ID'
  | 'RESERVED_ID'
  | 'BAD_BLOCK_NUMBER'
  | 'BAD_HASH'
  | 'BAD_HEX'
  | 'BAD_BASE64'
  | 'BAD_KEY'
  | 'BAD_SEED'
  | 'BAD_TIME'
  // Transactions and block bodies.
  | 'TX_TRUNCATED'
  | 'TX_PREFIX'
  | 'TX_VERSION'
  | 'TX_FLAGS'
  | 'TX_ID'
  | 'TX_PAYLOAD_EMPTY'
  | 'TX_TOO_LARGE'
  | 'TX_SIGNATURE'
  | 'BODY_COUNT'
  | 'BODY_TRAILING_BYTES'
  // Headers and blocks.
  | 'HEADER_LENGTH'
  | 'HEADER_VERSION'
  | 'HEADER_KIND'
  | 'HEADER_NUMBER_RANGE'
  | 'HEADER_COUNT'
  | 'HEADER_CONFIG_COUNT'
  | 'BLOCK_TOO_LARGE'
  | 'BLOCK_BODY_BYTES'
  | 'BAD_GENESIS'
  // Channel configuration.
  | 'CONFIG_NOT_JSON'
  | 'CONFIG_NOT_CANONICAL'
  | 'CONFIG_FIELD'
  | 'CONFIG_MEMBERS'
  | 'CONFIG_LIMITS'
  | 'CONFIG_CHANGE'
  | 'CONFIG_APPROVAL'
  // Merkle proofs and their text formats.
  | 'BAD_PROOF_RANGE'
  | 'BAD_TILE'
  | 'BAD_BLOCK_FILE'
  | 'BAD_NOTE'
  | 'BAD_CHECKPOINT'
  | 'BAD_STATE'
  | 'BAD_COSIGNATURE'
  | 'TOO_FEW_SIGNATURES'
  | 'OTHER_HISTORY'
  | 'TWO_HISTORIES'
  | 'OLD_KEYS'
  | 'BAD_HANDOVER'
  | 'BAD_PROOF'
  | 'FALSE_PROOF'
  | 'BAD_EVIDENCE'
  | 'BAD_POLICY'
  | 'POLICY_NOT_MET'
  | 'BAD_WRITER_LIST'
  // An invariant of this package was violated, which indicates a bug.
  | 'ASSERTION';

export class LedgerError extends Error {
  override readonly name = 'LedgerError';
  readonly code: LedgerErrorCode;
  /**
   * For callers that know the user's file names and write their own message. With `BAD_STATE`, the
   * text that follows the state's name. With `OLD_KEYS`, the command that renews the proof, without
   * its file options. With `BAD_POLICY`, the line number and the fault.
   */
  declare readonly detail?: string;

  constructor(code: LedgerErrorCode, message: string, detail?: string) {
    super(message);
    this.code = code;
    if (detail !== undefined) this.detail = detail;
  }
}

/** Returns a factory for errors that share a code and a message prefix. */
export const errorsOf =
  (code: LedgerErrorCode, prefix = '') =>
  (rule: string): LedgerError =>
    new LedgerError(code, prefix + rule);

/** Creates the error for an unusable trusted state. `detail` continues "the given state". */
export const stateError = (detail: string): LedgerError =>
  new LedgerError('BAD_STATE', `the given state ${detail}`, detail);

/** Throws `result` with the caller's stack trace if it is an error, and returns it otherwise. */
export function orThrow<T>(result: T | LedgerError): T {
  if (result instanceof LedgerError)
    throw new LedgerError(result.code, result.message, result.detail);
  return result;
}

/** Calls `read`. If it throws a `LedgerError`, returns the error instead. */
export function attempt<T>(read: () => T): T | LedgerError {
  try {
    return read();
  } catch (error) {
    if (error instanceof LedgerError) return error;
    throw error;
  }
}

/**
 * Stays enabled in production. A failure indicates a bug here or in the caller, never bad input.
 */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new LedgerError('ASSERTION', message);
}
