/** An operation is one use of the library, with its expected results and its permitted cost. */
import { CairnError, type ChannelClient, type ErrorCode, type ReadOptions } from '@cairn/client';
import type { Cluster } from '../world/cluster.ts';
import type { Rng } from '../world/random.ts';
import type { Application } from './application.ts';
import type { CallRecord, Expectation, History } from './history.ts';

export interface Operation {
  readonly name: string;
  /** The relative frequency. The default is 1. */
  readonly weight?: number;
  /** The sum over its consecutive requests, without a margin. See `round-trips.ts`. */
  readonly roundTrips: number;
  /** The fields of `Call.limits` that apply to the operation as a whole. */
  readonly obeys: readonly (keyof ReadOptions)[];
  run(call: Call): Promise<void>;
}

/** One execution of an operation. */
export interface Call {
  readonly application: Application;
  readonly channel: ChannelClient;
  readonly rng: Rng;
  readonly limits: ReadOptions;
  readonly history: History;
  readonly cluster: Cluster;
  /** The keys of all applications. */
  readonly keys: readonly string[];
  /** The orderers that a call may address by name. */
  readonly orderers: readonly string[];
  /** An application next to the broker, which competes for keys. */
  readonly rival: Application;
  /** False if the channel has a leader for the whole call. */
  readonly mayBeInterrupted: boolean;
  readonly cost: Cost;
  readonly record: CallRecord;
  /** Returns the time that this many round trips may take, or 0 if the profile has no bounds. */
  boundMsOf(roundTrips: number): number;
  expect(expectation: Expectation): void;
  /** Returns this call for a step that begins now, and must reflect all receipts so far. */
  step(): Call;
}

/** The work that a call cannot avoid, which raises its bounds. */
export interface Cost {
  /** The blocks that it has to download. */
  readonly blocks: number[];
  /** The first block that the call did not consume, but may have received. */
  streamedFrom?: number;
  bytes: number;
  /** The round trips that depend on the amount of data. */
  roundTrips: number;
  /** Time spent waiting for the application, for new blocks or for certification. */
  waitMs: number;
}

export const ALL_LIMITS = ['timeoutMs', 'signal'] as const;
/** The size of a small request and its reply, such as a version of a key with its proof. */
export const EXCHANGE_BYTES = 1_500;
/** Voters sign checkpoints periodically, not for every block. */
export const CERTIFICATION_MS = 1_500;

export const hasCode = (error: unknown, ...codes: ErrorCode[]): error is CairnError =>
  error instanceof CairnError && codes.includes(error.code);

/** Prefers the last few items, because a lagging orderer lacks only the newest blocks. */
export const pickRecent = <T>(rng: Rng, items: readonly T[]): T =>
  rng.pick(rng.happens(0.7) ? items.slice(-3) : items);

/** Like `Promise.all`, but leaves no task running after a failure. */
export async function concurrently(count: number, task: (at: number) => Promise<unknown>) {
  const outcomes = await Promise.allSettled(Array.from({ length: count }, (_, at) => task(at)));
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
}
