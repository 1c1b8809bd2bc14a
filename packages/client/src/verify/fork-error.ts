/** The errors that applications receive when a proof or reply fails verification. */
import { type LedgerError, shareClass, TwoHistoriesError } from '@cairn/ledger';
import { CairnError, cairnError, type ErrorCode } from '@cairn/transport/errors';

/**
 * Thrown when a reader is shown two histories of a channel, each signed by a majority of its
 * voters.
 */
export class ForkError extends CairnError {
  /** The input for `cairn verify --evidence`. */
  readonly evidence: string;

  /** Attaches the evidence to a `FORKED` rejection. */
  constructor(rejection: CairnError['refusal'], evidence: string) {
    super(rejection);
    this.evidence = evidence;
  }
}

shareClass(ForkError, 'ForkError');

/** The error may come from a `LightClient` of another copy of the library. */
const isLedgerError = (error: unknown): error is LedgerError =>
  Object(error).name === 'LedgerError';

/**
 * Converts a `LedgerError` to a `CairnError` whose message starts with `what`. Returns other errors
 * unchanged.
 */
export function unverified(what: string, error: unknown, channel?: string): unknown {
  if (!isLedgerError(error)) return error;
  const { code, message: why } = error;
  // These codes indicate a problem with the trusted state or the policy, so the message must not
  // blame the data that was being verified.
  const isOfAnchor = code === 'OLD_KEYS' || code === 'BAD_STATE' || code === 'BAD_POLICY';
  const message = isOfAnchor ? `${why[0]!.toUpperCase()}${why.slice(1)}.` : `${what}: ${why}.`;
  if (!(error instanceof TwoHistoriesError)) {
    return cairnError('VERIFICATION_FAILED', { channel, message }, error);
  }
  return new ForkError(cairnError('FORKED', { channel, message }).refusal, error.evidence);
}

export const hasCode = (error: unknown, ...codes: readonly ErrorCode[]): boolean =>
  error instanceof CairnError && codes.includes(error.code);

/**
 * Returns true for errors that must be reported even to an application that did not request
 * certified blocks.
 */
export const isAlarm = (error: unknown): boolean => hasCode(error, 'FORKED', 'CHANNEL_MISMATCH');

/**
 * Returns true for failures that only leave blocks uncertified, and indicate neither misbehavior
 * nor a bug.
 */
export const isHarmless = (error: unknown): boolean =>
  error instanceof CairnError && !isAlarm(error);
