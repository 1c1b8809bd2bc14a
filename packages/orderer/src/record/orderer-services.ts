/**
 * The services that a channel gets from its orderer: clocks, randomness, disk and the other
 * members.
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
  /** New blocks whose time differs by more than this from the orderer's clock are counted. */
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
  /** Where blocks are read that have left this disk. */
  readonly elsewhere: Omit<OldBlocksNeeds, 'store' | 'isBlock' | 'members'>;
  readonly logger: Logger;
  readonly observer: ChannelObserver;
  wallMs(): number;
  /**
   * Another orderer's name in tables that are common to all channels (`diskReserve`, `spread`), because
   * channels can give one name different keys.
   */
  peerIdOf(orderer: string): string;
  wallMsOf(orderer: string): number | null;
  monotonicMs(): number;
  after(delayMs: number, callback: () => void): Cancellable;
  /** Requests a turn for the channel, which runs once all input that has arrived is handled. */
  markDirty(): void;
  /** Requests a turn after the answers. */
  readonly verifySignatures: Signatures['verify'];
  send(message: Message): void;
  /** As `send` with a heartbeat of the channel's term and without a probe. */
  sendHeartbeat(to: MemberId, commit: Index): void;
  sendCommitNotice(to: MemberId, notice: CommitNotice): void;
  /** Sends what this orderer has applied; heads for one orderer share a frame. */
  sendHead(to: string, head: Head): void;
  /** Committed bytes in flight to one member. Many channels get less, as they share connections. */
  catchUpBytesMax(): number;
  /** Queues a write; `persisted(seq)` follows once it is on disk. */
  write(seq: number, write: ChannelWrite): void;
  publishEvent(payload: Uint8Array): void;
  /** Passes an event of Raft on to clients that watch the state of the channel. */
  noticed(event: RaftEvent): void;
  leadershipChanged(leads: boolean): void;
  /** The channel has stopped here, and other members answer the requests to any orderer. */
  leaveSharedEndpoints(): void;
  /** This orderer may have begun or ceased to answer in the name of all members. */
  standingChanged(): void;
  ticksChanged(tickMs: number): void;
  keepEvidence(reason: string, block: Uint8Array): void;
  /** Keeps a text that proves that voters have signed contradictory blocks. */
  keepContradiction(evidence: string): void;
}
