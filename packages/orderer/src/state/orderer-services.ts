/** The interfaces through which a channel uses its orderer and reaches the other members. */

import type { Crypto, Signer } from '@cairn/ledger';
import type { Index, MemberId, Message, RaftEvent } from '@cairn/raft';
import type { ChannelWrite } from '@cairn/store';
import type { Archives } from '../blocks/archive/archives.ts';
import type { BlockCache } from '../blocks/archive/block-cache.ts';
import type { FetchCallback } from '../fetch-result.ts';
import type { CommitNotice, Head } from '../frames/index.ts';
import type { Signatures } from '../ports.ts';
import type { PeerCompatibility } from '../release.ts';
import type { BatchPause } from '../resources/batch-pause.ts';
import type { DiskGrowth } from '../resources/disk-growth.ts';
import type { DiskReserve } from '../resources/disk-reserve.ts';
import type { DiskWatch } from '../resources/disk-watch.ts';
import type { LeaderSpread } from '../resources/leader-spread.ts';
import type { Prefetcher } from '../resources/prefetcher.ts';
import type { RequestSlices } from '../resources/request-slices.ts';
import type { SigningPaces } from '../resources/signing-pace.ts';
import type { Task } from '../resources/task.ts';
import type { ChannelObserver, Logger } from '../telemetry.ts';

export interface QueueLimits {
  readonly transactionsMax: number;
  readonly bytesMax: number;
}

export interface PipelineLimits {
  readonly blocksInFlightMax: number;
  readonly bytesInFlightMax: number;
}

export interface ChannelLimits {
  readonly queue: QueueLimits;
  readonly pipeline: PipelineLimits;
  /**
   * New blocks whose timestamp differs from this orderer's clock by more than this are counted as
   * skewed.
   */
  readonly clockSkewMsMax: number;
}

/** The services that all channels of an orderer share. */
export interface OrdererServices {
  readonly limits: ChannelLimits;
  readonly crypto: Crypto;
  readonly signer: Signer;
  readonly paces: SigningPaces;
  readonly batchPause: BatchPause;
  readonly diskReserve: DiskReserve;
  readonly diskWatch: DiskWatch;
  readonly spread: LeaderSpread;
  readonly diskGrowth: DiskGrowth;
  readonly slices: RequestSlices;
  readonly prefetcher: Prefetcher;
  readonly cache: BlockCache;
  readonly archives: Archives;
  /** Durably saves a block that may have a receipt, before it is deleted. Throws on failure. */
  keepAbandoned(channel: string, number: number, block: Uint8Array): void;
}

/** One channel's connection to its other members. */
export interface ChannelLink {
  readonly versions: PeerCompatibility;
  /**
   * Returns the id of a node's orderer in the tables that all channels share (`diskReserve`,
   * `spread`). A name is not enough, because channels can list the same name with different keys.
   */
  peerIdOf(node: MemberId): string;
  /** What a node's orderer reports about its recent writes, or `unknown` if it is not heard. */
  diskSpeedOf(node: MemberId): 'fast' | 'slow' | 'unknown';
  wallMsOf(orderer: string): number | null;
  /** Whether `wallMsOf` may be wrong, because this machine's wall clock has jumped. */
  isClockUnconfirmed(orderer: string): boolean;
  /** How long a silent orderer needs to reply if it has just returned. Null for any other orderer. */
  silentReplyMsOf(orderer: string): number | null;
  send(message: Message): void;
  /**
   * Equivalent to calling `send` with a heartbeat that has the channel's current term and is not
   * part of a quorum check.
   */
  sendHeartbeat(to: MemberId, commit: Index): void;
  sendCommitNotice(to: MemberId, notice: CommitNotice): void;
  /** Sends this orderer's signed tree head. Heads for the same orderer share a frame. */
  sendHead(to: string, head: Head): void;
  /** Requests a tile of hashes, or up to `blocksMax` consecutive blocks (by default, one). */
  fetchBlock(
    from: string,
    number: number | 'config' | `tile/${string}`,
    done: FetchCallback,
    blocksMax?: number,
  ): void;
  /**
   * Returns the limit on committed bytes in flight to one member. The limit shrinks as the number
   * of channels grows, because they share connections.
   */
  catchUpBytesMax(): number;
}

/** The shared services, plus the operations that the orderer performs for one channel. */
export interface ChannelHost extends OrdererServices {
  readonly logger: Logger;
  readonly observer: ChannelObserver;
  /** Runs `work`. If it throws, the channel fails on this orderer and this returns false. */
  runOrFail(work: () => void): boolean;
  /** Passes a task to the `Pacer`. The task is abandoned if it throws, or if the channel ends. */
  runInBackground(task: Task, ended?: (isComplete: boolean) => void): void;
  /**
   * Requests a processing pass for the channel. The pass runs after all pending input has been
   * handled.
   */
  markDirty(): void;
  /** Verifies signatures, and requests a processing pass once the results have been delivered. */
  readonly verifySignatures: Signatures['verify'];
  /** Queues a write; `persisted(seq)` follows once it is on disk. */
  write(seq: number, write: ChannelWrite): void;
  /** Returns the highest known commit index, which is the leader's during a catch-up. */
  knownCommit(): number;
  publishEvent(payload: Uint8Array): void;
  /** Forwards a Raft event to clients that are watching the channel's state. */
  noticed(event: RaftEvent): void;
  leadershipChanged(leads: boolean): void;
  /**
   * Stops serving the subjects that all members share, because the channel has failed on this
   * orderer.
   */
  leaveSharedEndpoints(): void;
  /** Called when this orderer's eligibility to serve the shared subjects may have changed. */
  eligibilityChanged(): void;
  /** Closes the channel, and opens its data again as a new node. */
  rejoin(): void;
  /** The hashes of the unapproved recoveries that earlier copies on this orderer have given up. */
  readonly givenUpRecoveries: Set<string>;
  ticksChanged(tickMs: number): void;
  keepEvidence(reason: string, block: Uint8Array): void;
  /** Saves evidence that voters have signed conflicting blocks. */
  keepContradiction(evidence: string): void;
}
