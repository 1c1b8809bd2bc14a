/** Lets the caller follow and cancel a long-running operation. */
export interface Observer {
  readonly signal: AbortSignal;
  onProgress(message: string): void;
  onWarning(message: string): void;
}
