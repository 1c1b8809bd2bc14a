/** The replies that a survey collects, and the status derived from them. Unknown numbers are null. */
import type {
  ChannelHealth,
  ConsentState,
  DiskOutlook,
  HealthProblem,
  InfoFence,
  InfoReply,
  NetworkView,
  RaftState,
  Rating,
  Severity,
} from '@cairn/transport';

/**
 * A member's Raft role, such as `leader` or `follower`, or the reason why it has none. `lost` means
 * that the orderer is running, but its data directory does not have the channel.
 */
export type MemberState = RaftState | ConsentState | 'lost' | 'down';

/** One member of a channel. A null field is unknown. */
export interface MemberStatus {
  readonly name: string;
  readonly id: number;
  readonly role: 'voter' | 'learner';
  readonly state: MemberState;
  readonly term: number | null;
  readonly height: number | null;
  /** The number of blocks by which the member is behind. Null if its copy has forked. */
  readonly lag: number | null;
  /** The oldest block that is still on the orderer's disk. Omitted if nothing has been pruned. */
  readonly kept?: number;
  /** Present if the orderer was removed, but keeps its vote until its replacement is ready. */
  readonly leaving?: true;
  /**
   * Present if the member's copy lacks a recovery or has forked, so that its `height` is not that of
   * the channel. Release 0.13 reports only the problem `CHANNEL_FORKED`.
   */
  readonly fence?: InfoFence;
  /** The Unix time of the newest block in the member's copy. Present only if the copy is fenced. */
  readonly newestTimestampMs?: number;
}

/** A problem of a channel, with the next step for an operator. */
export interface Problem extends HealthProblem {
  readonly message: string;
  readonly severity: Severity;
  readonly nextStep: string;
}

/** A channel's verdict, problems and members. `docs/reference/health.md` explains the verdicts. */
export interface ChannelStatus extends Rating {
  readonly channel: string;
  readonly channelId: string | null;
  readonly leader: string | null;
  readonly term: number;
  /** The highest number of blocks that any member reported, except for fenced copies. */
  readonly height: number;
  /** The Unix time of the newest block. Omitted if it is unknown. */
  readonly newestTimestampMs?: number;
  /** The number of blocks certified by a majority of voters. Omitted if none are known. */
  readonly certifiedHeight?: number;
  /**
   * The number of blocks that all archiving orderers have archived. Omitted if no orderer uses an
   * archive.
   */
  readonly archivedHeight?: number;
  readonly voters: number;
  /** The number of voters that count toward the quorum. */
  readonly up: number;
  /** The number of voters needed to order a transaction. */
  readonly quorum: number;
  readonly members: readonly MemberStatus[];
  /** Present if the channel is frozen, so that it serves blocks but rejects transactions. */
  readonly frozen?: true;
  readonly problems: readonly Problem[];
}

export interface OrdererStatus {
  readonly name: string;
  readonly up: boolean;
  /**
   * Present if the orderer is drained: it leads only as a last resort, until
   * `cairn orderer undrain` or a restart.
   */
  readonly drained?: true;
  /** Omitted if the orderer declares no site, or does not respond. */
  readonly site?: string;
  /** The name of the orderer's NATS server. Omitted if unknown. */
  readonly natsServer?: string;
  /** Null if the orderer does not respond. */
  readonly disk: DiskStatus | null;
}

export interface DiskStatus {
  /** Free bytes above the reserve. */
  readonly roomBytes: number;
  /** The growth rate, or null if it is not known yet. */
  readonly bytesPerDay: number | null;
  /** Days until only the reserve is left. Null if unknown or if the data is not growing. */
  readonly daysLeft: number | null;
}

/** The status of all orderers and channels. */
export interface ClusterStatus {
  /** The URLs of the NATS servers, separated by commas. */
  readonly nats: string;
  readonly orderers: readonly OrdererStatus[];
  readonly channels: readonly ChannelStatus[];
}

/** One orderer's reply to a survey. */
export interface InfoAnswer {
  readonly orderer: string;
  readonly info: InfoReply;
  readonly clockMs?: number | undefined;
  readonly isDrained?: boolean;
  readonly disk?: DiskOutlook | null;
  readonly network?: NetworkView;
  /** The orderer's own verdict. Releases up to 0.9 report none. */
  readonly health?: ChannelHealth | null;
}

/** The replies that `surveyChannel` collected. */
export interface ChannelAnswers {
  readonly channel: string;
  readonly answers: readonly InfoAnswer[];
  /** The wall clock of the requesting machine. Omitted if an orderer runs on that machine. */
  readonly ownClockMs?: number;
  /** Orderers that respond but have no data for the channel. */
  readonly without?: readonly string[];
  /** The orderers in `without` that are waiting for their owner's consent. */
  readonly consent?: ReadonlyMap<string, ConsentState>;
  /** Orderers that serve a ledger other than the expected one under this name. */
  readonly namesakes?: readonly string[];
  /** Orderers whose request timed out. Unlike those that NATS reports absent, they may be running. */
  readonly overdue?: readonly string[];
  /** Orderer names for which more than one process responds. */
  readonly runningTwice?: readonly string[];
}

export type Summary = Omit<ChannelStatus, 'problems' | keyof Rating>;
