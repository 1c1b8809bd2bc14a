/**
 * Describes why a command failed: a message, a stable error code and an exit code. Expected
 * failures are a `CairnError`, an `OperationalError` or an error of the operating system. Any other
 * error is a bug, and is reported as an internal error without a stack trace.
 */

import { exitCodes, OperationalError } from '@cairn/platform';
import { systemReason } from '@cairn/platform/files';
import { adviceFor, CairnError, type ErrorCode, exitCodeOfError } from '@cairn/transport';

export type CommandErrorCode =
  | 'USAGE'
  | 'NOT_FOUND'
  | 'NOT_INITIALISED'
  | 'NOT_RUNNING'
  | 'IN_USE'
  | 'PORT_IN_USE'
  | 'NATS_SERVER_MISSING'
  | 'START_FAILED'
  | 'STOP_FAILED'
  | 'UNREACHABLE'
  | 'DEPLOY_FAILED'
  | 'CHANNEL_FILE_INVALID'
  | 'CLUSTER_MISMATCH'
  | 'FILE_UNREADABLE'
  | 'FILE_UNWRITABLE'
  | 'CREDENTIALS_INVALID'
  | 'NO_LEADER'
  | 'REFUSED'
  | 'VERIFICATION_FAILED'
  | 'INCOMPLETE'
  | 'INTERRUPTED';

export class CommandError extends OperationalError {
  override readonly name = 'CommandError';
  readonly code: string;
  readonly exitCode: number;
  /** A procedure to print below the message, one line each. It must hold no text from a server. */
  readonly steps: readonly string[];

  constructor(code: CommandErrorCode, exitCode: number, message: string, steps: string[] = []) {
    super(message);
    this.code = code;
    this.exitCode = exitCode;
    this.steps = steps;
  }
}

export const usageError = (message: string): CommandError =>
  new CommandError('USAGE', exitCodes.usage, message);

export const unavailable = (code: CommandErrorCode, message: string): CommandError =>
  new CommandError(code, exitCodes.unavailable, message);

export const rejected = (message: string, steps?: string[]): CommandError =>
  new CommandError('REFUSED', exitCodes.rejected, message, steps);

export const notFound = (message: string): CommandError =>
  new CommandError('NOT_FOUND', exitCodes.notFound, message);

/** Reports that the cluster directory is not in the state that the command requires. */
export const clusterMismatch = (message: string): CommandError =>
  new CommandError('CLUSTER_MISMATCH', exitCodes.rejected, message);

export const verificationFailed = (message: string): CommandError =>
  new CommandError('VERIFICATION_FAILED', exitCodes.verificationFailed, message);

export const interrupted = (): CommandError =>
  new CommandError('INTERRUPTED', exitCodes.interrupted, 'Interrupted.');

/**
 * Returns a `catch` handler that turns a `CairnError` into null, and rethrows any other error. With
 * `code`, it also rethrows a `CairnError` that has another code.
 */
export const nullOnCairnError =
  (code?: ErrorCode) =>
  (error: unknown): null => {
    if (error instanceof CairnError && error.code === (code ?? error.code)) return null;
    throw error;
  };

export interface Failure {
  readonly code: string;
  readonly exitCode: number;
  readonly message: string;
}

function withFullStop(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`;
}

/** Capitalizes a leading article, because ledger messages are sentence fragments. */
const capitalizeArticle = (text: string): string =>
  text.replace(/^an? /, (word) => `A${word.slice(1)}`);

export { systemReason };

function sentenceOf({ refusal: { error } }: CairnError): string {
  const known = error.height === undefined ? '' : ` Its height is ${error.height}.`;
  return `${withFullStop(capitalizeArticle(error.message))}${known}${adviceFor(error)}`;
}

export function describeFailure(error: unknown): Failure {
  if (error instanceof CairnError) {
    return { code: error.code, exitCode: exitCodeOfError(error), message: sentenceOf(error) };
  }
  if (error instanceof OperationalError) {
    const { code, exitCode, message } = error;
    return { code, exitCode, message };
  }
  const { code, syscall, path, message = String(error) } = Object(error) as NodeJS.ErrnoException;
  // Reading a key file checks only the format of the seed. The checksum is verified later, when the
  // seed is used.
  if (code === 'BAD_SEED') {
    const sentence =
      'The seed in a key file has a wrong checksum. Check it for a typo, or copy the file again.';
    return { code: 'CREDENTIALS_INVALID', exitCode: exitCodes.usage, message: sentence };
  }
  if (code !== undefined && syscall !== undefined) {
    const sentence = `Cannot use ${path ?? syscall}: ${systemReason(error)}.`;
    return { code, exitCode: exitCodes.rejected, message: sentence };
  }
  const sentence = `internal error, please report it: ${withFullStop(message.split('\n')[0] ?? '')}`;
  return { code: 'INTERNAL', exitCode: exitCodes.rejected, message: sentence };
}
