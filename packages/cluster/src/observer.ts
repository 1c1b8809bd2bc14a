/** Lets the caller follow and cancel a long-running operation. */
export interface Observer {
  readonly signal: AbortSignal;
  /** Ends a wait that otherwise lasts as long as its work, such as a new member's catch-up. */
  readonly waitLimitMs?: number | undefined;
  onProgress(message: string): void;
  onWarning(message: string): void;
}
