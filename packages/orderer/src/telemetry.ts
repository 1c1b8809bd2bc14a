/**
 * An orderer's telemetry: plain counters that are read at scrape time, and observers for
 * histograms.
 *
 * The core only increments numbers, so telemetry costs the simulator nothing and production reads
 * the values when Prometheus scrapes them.
 */
import { blockFaults } from '@cairn/ledger';
import { messageFaults, type ProposalRejection } from '@cairn/raft';
import type { SubmissionCode } from '@cairn/transport';
import { frameFaults } from './frames/index.ts';

export interface ChannelObserver {
  /** Time from submission to commit, for `count` transactions of one request. */
  submitted(seconds: number, count: number): void;
  blockCut(transactions: number, bytes: number, fillSeconds: number): void;
  fetched(seconds: number): void;
}

export interface StoreObserver {
  persisted(seconds: number): void;
}

const ignore = (): void => {};

export const silentChannelObserver: ChannelObserver = {
  submitted: ignore,
  blockCut: ignore,
  fetched: ignore,
};
export const silentStoreObserver: StoreObserver = { persisted: ignore };

export type ReasonCounts<Reason extends string> = Map<Reason, number>;

export function countReason<Reason extends string>(
  counts: ReasonCounts<Reason>,
  reason: NoInfer<Reason>,
  by = 1,
): void {
  counts.set(reason, (counts.get(reason) ?? 0) + by);
}

/** Reasons for rejecting an append from another orderer. */
export const verifyReasons = [...blockFaults, 'MALFORMED', 'KIND', 'conflictBelowCommit'] as const;

export type VerifyReason = (typeof verifyReasons)[number];

/** Reasons for dropping a frame between orderers. */
export const linkDropReasons = [
  ...frameFaults,
  ...messageFaults,
  'frameTooLarge',
  'checksum',
  'incompleteFrame',
  'unknownMember',
  'unknownChannel',
  'notMember',
  'otherChannel',
  'otherReceiver',
  'ownName',
  'badSubject',
  'badSeal',
  /** The frame's MAC does not match any of the sender's keys. */
  'badCode',
  /** The frame was already received. */
  'repeated',
  /** The sender has just started, or the frame predates the sender's last start. */
  'unproven',
] as const;

/** `notSent` means that the bus rejected the frame. The bus counts the specific reason itself. */
export type LinkDropReason = (typeof linkDropReasons)[number] | 'notSent';

export const readKinds = ['fetch', 'deliver'] as const;
export type ReadKind = (typeof readKinds)[number];

export const readResults = ['ok', 'not_found', 'rejected', 'failed'] as const;

/** Classifies the status of a reply. A throttled request was valid, so it counts as failed. */
export function readResultOf(status: number): (typeof readResults)[number] {
  if (status < 400) return 'ok';
  if (status === 404) return 'not_found';
  return status === 429 || status >= 500 ? 'failed' : 'rejected';
}

const newReadCounters = () => ({
  requests: { ok: 0, not_found: 0, rejected: 0, failed: 0 },
  blocks: 0,
  bytes: 0,
});

export type ReadCounters = ReturnType<typeof newReadCounters>;

/** Creates one channel's counters, which increase monotonically from process start. */
export const newChannelCounters = () => ({
  leaderChanges: 0,
  /** Number of times this orderer became the leader through a leadership transfer. */
  transfersReceived: 0,
  elections: 0,
  proposalsData: 0,
  proposalsConfig: 0,
  transactions: 0,
  duplicates: 0,
  proposalsFailed: new Map() as ReasonCounts<ProposalRejection>,
  rejected: new Map() as ReasonCounts<SubmissionCode>,
  verifyFailures: new Map() as ReasonCounts<VerifyReason>,
  clockSkewed: 0,
  evidence: 0,
  blocksRepaired: 0,
  reads: { fetch: newReadCounters(), deliver: newReadCounters() },
  streamsOpened: 0,
  streamsClosed: 0,
});

export type ChannelCounters = ReturnType<typeof newChannelCounters>;

type LogMethod = (fields: Readonly<Record<string, unknown>>, message: string) => void;

/**
 * A logger bound to a channel and an orderer. Each line includes the term. A line that recurs during
 * an outage also has a `repeatKey`, by which the logger can recognize its repetitions.
 */
export type Logger = Readonly<Record<'debug' | 'info' | 'warn' | 'error', LogMethod>>;

export const silentLogger: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

export interface OrdererTelemetry {
  readonly logOf?: (channel: string | null) => Logger;
  readonly channelObserver?: (channel: string) => ChannelObserver;
  readonly channelLeft?: (channel: string) => void;
  readonly storeObserver?: StoreObserver;
  /** Reports how late the process's periodic timer fired. */
  readonly ticked?: (lateMs: number) => void;
  readonly keepEvidence?: (channel: string, reason: string, ...blocks: Uint8Array[]) => void;
  readonly keepContradiction?: (channel: string, evidence: string) => void;
}
