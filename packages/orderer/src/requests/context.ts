/** The context shared by a channel's endpoints. */
import {
  type Bus,
  type ChannelHealth,
  type DiskOutlook,
  EVERY_USER,
  type InfoReply,
  type NetworkView,
  type ServiceEndpoint,
  type ServiceRequest,
  type SoftQuota,
  type Subjects,
  subjectsOf,
  UNNAMED_USER,
  userIn,
} from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import type { Clock } from '../ports.ts';
import type { Prefetcher } from '../resources/prefetcher.ts';
import type { RequestMemory } from '../resources/request-memory.ts';
import type { RequestSlices } from '../resources/request-slices.ts';
import type { ChannelObserver } from '../telemetry.ts';
import type { ReadRequest } from './read-request.ts';
import type { Traces } from './traces.ts';

/** The services that the endpoints of all channels share. */
export interface EndpointServices {
  readonly ordererName: string;
  readonly version: string;
  readonly bus: Bus;
  readonly clock: Clock;
  /** The subjects for requests without a user token. */
  readonly subjects: Subjects;
  readonly slices: RequestSlices;
  readonly prefetcher: Prefetcher;
  readonly traces: Traces;
  /** The limit on open streams across all channels, shared fairly between users. */
  readonly streams: SoftQuota;
  /** Counts each user's unacknowledged messages across all streams. */
  readonly unacknowledged: SoftQuota;
  /** The limit on unfinished pages of key versions across all channels. */
  readonly keyPages: SoftQuota;
  /** The limit on the memory of requests that wait for history checks, across all channels. */
  readonly heldMemory: RequestMemory;
  readonly diskOutlook: () => DiskOutlook;
  readonly healthOf: (channel: Channel) => ChannelHealth | undefined;
  /** Whether the channel's leader seems to receive nothing from this orderer. */
  readonly isUnheard: (channel: Channel) => boolean;
  readonly networkView: (channel: Channel) => NetworkView;
}

/** The services that the orderer provides to one channel's endpoints. */
export interface ChannelServices extends EndpointServices {
  readonly channel: Channel;
  readonly observer: ChannelObserver;
  /** Whether the channel is being deleted from this disk, so that its records must not be read. */
  readonly hasEnded: () => boolean;
  /** Runs `work`. If it throws, the channel fails on this orderer and this returns false. */
  readonly runOrFail: (work: () => void) => boolean;
  /**
   * Reports a read error other than damaged data. Such an error is a bug and fails only that
   * request.
   */
  readonly readFailed: (error: unknown) => void;
  /** Reports which of the channel's blocks are pruned and archived. */
  readonly pruningInfo: () => PruningInfo;
}

export type PruningInfo = Pick<InfoReply, 'kept' | 'archivedHeight' | 'staying'>;

/** The channel's state according to the leader, after a quorum check. */
export interface LeaderState {
  /** Number of committed blocks. */
  readonly height: number;
  /** Number of blocks including those that are proposed but not committed. */
  readonly logHeight: number;
  /** The number of the latest committed config block. */
  readonly configNumber: number;
  /** The leader's `info` reply, or null if this orderer is the leader. */
  readonly info: Uint8Array | null;
}

export type LeaderStateCallback = (leaderState: LeaderState | null) => void;

export interface EndpointContext extends ChannelServices {
  /**
   * Gets the leader's state. `done` receives null if no leader is confirmed (see
   * `linearizable-reads.ts`). Rejects the request if the local blocks contradict that state.
   */
  readonly queryLeader: (request: ServiceRequest, user: string, done: LeaderStateCallback) => void;
}

/** The user who is reading from a block, and how the request was addressed. */
export interface Reader {
  readonly user: string;
  /** True if the request was sent to any orderer, and false if it was addressed to this one. */
  readonly isShared: boolean;
}

/** A `fetch` request, and how long it may wait for its block. */
export interface PendingRead extends Reader {
  readonly context: EndpointContext;
  readonly request: ReadRequest;
  readonly waitMs: number;
  /**
   * Returns why clients must use another orderer for new blocks, or null if this orderer still
   * receives new blocks.
   */
  readonly whyLeft: () => string | null;
}

/**
 * Returns the user from the subject, which the NATS server enforces. The reply subject proves
 * nothing.
 */
export function senderOf({ subject }: ServiceRequest): string {
  return userIn(subject) ?? UNNAMED_USER;
}

/** Lists each endpoint twice: for subjects without a user token, and for per-user subjects. */
export function forAllSenders(
  subjects: Subjects,
  endpointsOn: (subjects: Subjects) => readonly ServiceEndpoint[],
): ServiceEndpoint[] {
  const ofUsers = endpointsOn(subjectsOf(subjects.prefix, EVERY_USER));
  return [
    ...endpointsOn(subjects),
    ...ofUsers.map((each) => ({ ...each, name: `${each.name}-user` })),
  ];
}
