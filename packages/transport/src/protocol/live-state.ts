/**
 * The live state of a channel. Orderers publish it as JSON on `cairn.<channel>.state.<orderer>` for
 * as long as a viewer publishes on `cairn.<channel>.watch` every few seconds.
 */
import type { RaftState } from './replies.ts';

/** One step of an election, as one orderer saw it. Times are Unix time in milliseconds. */
export type LiveStep = { readonly atMs: number; readonly term: number } & (
  | { readonly what: 'role'; readonly role: RaftState }
  /** The orderer lost its leader. `name` is the former leader. */
  | { readonly what: 'leaderLost'; readonly name: string | null }
  | { readonly what: 'asked'; readonly to: string; readonly isPreVote: boolean }
  | { readonly what: 'granted' | 'refused'; readonly to: string; readonly isPreVote: boolean }
);

/** The transactions waiting for the next block, and the limits at which that block is cut. */
export interface BlockFill {
  readonly transactions: number;
  readonly transactionsMax: number;
  readonly bytes: number;
  readonly bytesMax: number;
  readonly waitedMs: number;
  readonly timeoutMs: number;
}

export interface LiveState {
  readonly atMs: number;
  readonly role: RaftState;
  readonly term: number;
  readonly leader: string | null;
  readonly height: number;
  readonly fill: BlockFill | null;
  /** The election steps since the previous message, in order. */
  readonly steps: readonly LiveStep[];
}

/** How long orderers keep publishing after each message from a viewer. */
export const WATCH_LEASE_MS = 10_000;
/** While a channel is watched, each of its orderers publishes at least this often. */
export const LIVE_STATE_EVERY_MS = 500;
