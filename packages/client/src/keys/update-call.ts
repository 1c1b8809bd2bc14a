/** The state of one `update` call, which it keeps when it moves to another batch. */
import type { Signer } from '@cairn/ledger';
import type { CairnError } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import type { QueueEntry } from '../flow-control/call-queue.ts';
import type { Decide, KeyVersion, UpdateReceipt } from './decision.ts';

/** A read of a key's newest version. The calls of a batch share it. */
export interface KeyRead {
  /** A read with a higher number was started later. */
  readonly sequence: number;
  /** Null for a new key, and until the read has finished. */
  newest: KeyVersion | null;
}

export interface UpdateCall {
  readonly id: string;
  readonly keys: readonly string[];
  /** The names of the id and the keys, which only one batch may hold at a time. */
  readonly locks: readonly string[];
  readonly startMs: number;
  readonly decide: Decide;
  readonly author: Signer | undefined;
  readonly deadline: Deadline;
  readonly resolve: (receipt: UpdateReceipt) => void;
  readonly reject: (error: unknown) => void;
  /** Invariant: each of these reads was started after the call began. */
  readonly reads: Map<string, KeyRead>;
  /** When the call joined its first batch. */
  batchedAtMs: number | null;
  /** How long the call's reads took if it was detached, and otherwise 0. */
  detachedReadMs: number;
  /** The rejection of the last attempt that another client overtook. */
  lastConflict: CairnError | null;
  /** Set while the call waits for a batch. */
  entry: QueueEntry<UpdateCall> | null;
  /** Set if this call, or an earlier one that gave up, has submitted the id. */
  wasSent: boolean;
  hasFailed: boolean;
}

/** Returns the time until the last of the calls gives up. */
export const remainingMsOf = (calls: Iterable<UpdateCall>): number =>
  Math.max(1, ...Array.from(calls, ({ deadline }) => deadline.remainingMs()));
