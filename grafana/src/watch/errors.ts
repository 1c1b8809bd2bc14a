/** Errors of `npm run watch`, with the same exit codes as the CLI. */

export const exitCodes = {
  done: 0,
  /** A log line or query result was not the expected one, or Prometheus exited unexpectedly. */
  failed: 1,
  usage: 2,
  notFound: 3,
  /** The cluster, Prometheus or the port is unavailable. */
  unavailable: 4,
  interrupted: 130,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

export class WatchError extends Error {
  readonly exitCode: ExitCode;

  constructor(exitCode: ExitCode, sentence: string) {
    super(sentence);
    this.exitCode = exitCode;
  }
}
