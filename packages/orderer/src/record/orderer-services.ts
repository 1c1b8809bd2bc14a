/**
 * The services that an orderer provides to each channel: clocks, randomness, the disk, and
 * communication with other members.
 */
import type { Crypto, Signer } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform';
import type { Index, MemberId, Message, RaftEvent } from '@cairn/raft';
import type { ChannelWrite } from '@cairn/store';
import type { OldBlocksNeeds } from '../archive/reading/old-blocks.ts';
import type { DiskGrowth } from '../disk-growth.ts';
import type { DiskReserve } from '../disk-reserve.ts';
import type { CommitNotice, Head } from '../frames/index.ts';
import type { LeaderSpread } from '../leader-spread.ts';
import type { Random, Signatures } from '../ports.ts';
import type { OtherReleases } from '../release.ts';
import type { ChannelObserver, Logger } from '../telemetry.ts';
import type { SigningPace } from './signing-pace.ts';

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

export interface ChannelHost {
  readonly limits: ChannelLimits;
  readonly crypto: Crypto;
  readonly signer: Signer;
  readonly pace: SigningPace;
  readonly random: Random;
  readonly diskReserve: DiskReserve;
  readonly spread: LeaderSpread;
  readonly versions: OtherReleases;
  readonly diskGrowth: DiskGrowth;
  /** The sources of blocks that have been pruned from this disk. */
  readonly prunedBlocks: Omit<OldBlocksNeeds, 'store' | 'isBlock' | 'members'>;
  readonly logger: Logger;
  readonly observer: ChannelObserver;
  wallMs(): number;
  /**
   * Returns another orderer's id in the tables that all channels share (`diskReserve`, `spread`). A
   * name is not enough, because channels can list the same name with different keys.
   */
  peerIdOf(orderer: string): string;
  wallMsOf(orderer: string): number | null;
  monotonicMs(): number;
  after(delayMs: number, callback: () => void): Cancellable;
  /** Queues a step of maintenance. It is dropped if the channel or the orderer stops first. */
  runInBackground(step: () => void): void;
  /** Requests a turn for the channel. The turn runs after all pending input has been handled. */
  markDirty(): void;
  /** Verifies signatures, and requests a turn once the results have been delivered. */
  readonly verifySignatures: Signatures['verify'];
  send(message: Message): void;
  /** Equivalent to `send` with a heartbeat that has the channel's current term and no probe. */
  sendHeartbeat(to: MemberId, commit: Index): void;
  sendCommitNotice(to: MemberId, notice: CommitNotice): void;
  /** Sends this orderer's signed tree head. Heads for the same orderer share a frame. */
  sendHead(to: string, head: Head): void;
  /**
   * Returns the limit on committed bytes in flight to one member. The limit shrinks as the number
   * of channels grows, because they share connections.
   */
  catchUpBytesMax(): number;
  /** Queues a write; `persisted(seq)` follows once it is on disk. */
  write(seq: number, write: ChannelWrite): void;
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
  standingChanged(): void;
  ticksChanged(tickMs: number): void;
  keepEvidence(reason: string, block: Uint8Array): void;
  /** Saves evidence that voters have signed conflicting blocks. */
  keepContradiction(evidence: string): void;
}
