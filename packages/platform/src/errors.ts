/** The exit codes of the CLI, and the base class of the errors that carry one. */

export const exitCodes = {
  done: 0,
  rejected: 1,
  usage: 2,
  notFound: 3,
  unavailable: 4,
  verificationFailed: 5,
  interrupted: 130,
} as const;

/**
 * An expected failure that ends a command, such as an invalid file or a port in use. The message
 * states what failed and what to do. The CLI prints it unchanged, and exits with `exitCode`.
 */
export abstract class OperationalError extends Error {
  /** A stable identifier, which `--json` prints. */
  abstract readonly code: string;
  abstract readonly exitCode: number;
}
