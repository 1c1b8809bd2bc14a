/** The results that client processes report, and that the final checks compare with the chain. */

export const KEY_PREFIX = 'account-';
/** Every update increments the counter in this key. */
export const BUSY_KEY = `${KEY_PREFIX}merchant`;
export const UPDATE_ID_PREFIX = 'update-';

export interface Position {
  readonly id: string;
  readonly block: number;
  readonly index: number;
  readonly blockHash: string;
}

export type StreamContent = 'blocks' | 'transactions';

export interface Failure {
  /** The client and its load or stream. */
  readonly source: string;
  readonly code: string;
  readonly message: string;
  readonly isRetryable: boolean;
  /** Unix times. For a stream, the start is the time of its last progress. */
  readonly startMs: number;
  readonly endMs: number;
}

export interface StreamLog {
  readonly name: string;
  readonly channel: string;
  readonly content: StreamContent;
  /** The result of `blockItem` or `transactionItem` for each delivery, in order. */
  readonly items: string[];
}

export interface Observations {
  readonly receipts: (Position & { readonly channel: string })[];
  readonly failures: Failure[];
  readonly streams: StreamLog[];
  /** The number of successful calls of each load. */
  readonly calls: Record<string, number>;
}

export const blockItem = ({ number, hash }: { number: number; hash: string }): string =>
  `block ${number} (${hash})`;

export const transactionItem = ({ id, block, index, blockHash }: Position): string =>
  `${id} at index ${index} of ${blockItem({ number: block, hash: blockHash })}`;
