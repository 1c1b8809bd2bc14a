/**
 * The types of the core's inputs and effects, named as in the Raft paper and etcd. Values are
 * treated as immutable once they are passed in or out. Indexes and terms are u64 when encoded and
 * plain numbers here; they are asserted to be safe integers on entry.
 */

declare const brand: unique symbol;
type Branded<T, Name extends string> = T & { readonly [brand]: Name };

/**
 * Identifies a group member. Ids are allocated in the channel's log, and are never reused. 0 means
 * no member.
 */
export type MemberId = Branded<number, 'MemberId'>;
export type Term = Branded<number, 'Term'>;
export type Index = Branded<number, 'Index'>;

export type EntryKind = 'noop' | 'data' | 'config';

export interface Entry {
  readonly index: Index;
  readonly term: Term;
  readonly kind: EntryKind;
  /** Opaque to the core; empty for `noop`. */
  readonly data: Uint8Array;
}

/** The state persisted alongside the log (paper, figure 2). As in etcd, it includes `commit`. */
export interface HardState {
  readonly term: Term;
  readonly vote: MemberId;
  readonly commit: Index;
}

/** An active configuration. It is joint while `outgoing` is not empty. All lists are sorted. */
export interface ConfState {
  readonly voters: readonly MemberId[];
  readonly outgoing: readonly MemberId[];
  readonly learners: readonly MemberId[];
  readonly learnersNext: readonly MemberId[];
}

export interface ConfChangeOperation {
  readonly kind: 'addVoter' | 'addLearner' | 'remove';
  readonly id: MemberId;
}

export interface ConfChange {
  /** A `simple` change skips joint consensus, so it may change at most one voter. */
  readonly transition: 'simple' | 'joint';
  /** In a change that is not `simple`, an empty list means "exit the joint configuration". */
  readonly operations: readonly ConfChangeOperation[];
}

interface Addressed {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly term: Term;
}

export type Message =
  | (Addressed & {
      readonly type: 'vote';
      readonly lastIndex: Index;
      readonly lastTerm: Term;
      /** Marks a pre-vote, which does not increase any member's term (thesis 9.6). */
      readonly pre: boolean;
      /** Set during a leadership transfer to bypass the lease check (thesis 3.10). */
      readonly force: boolean;
    })
  | (Addressed & {
      readonly type: 'voteResponse';
      readonly granted: boolean;
      readonly pre: boolean;
    })
  | (Addressed & {
      readonly type: 'append';
      readonly prevIndex: Index;
      readonly prevTerm: Term;
      readonly commit: Index;
      readonly entries: readonly Entry[];
    })
  | (Addressed & { readonly type: 'appendResponse'; readonly reject: false; readonly index: Index })
  | (Addressed & {
      readonly type: 'appendResponse';
      readonly reject: true;
      readonly index: Index;
      readonly hintIndex: Index;
      readonly hintTerm: Term;
    })
  | (Addressed & { readonly type: 'heartbeat'; readonly commit: Index; readonly probe: number })
  | (Addressed & { readonly type: 'heartbeatResponse'; readonly probe: number })
  | (Addressed & { readonly type: 'snapshot'; readonly snapshot: SnapshotMeta })
  | (Addressed & { readonly type: 'timeoutNow'; readonly lastIndex: Index });

export type MessageOf<Type extends Message['type']> = Extract<Message, { type: Type }>;

/**
 * Members never send snapshots, because the log is never compacted. The wire format can still
 * encode one, and `faultOf` rejects it.
 */
export interface SnapshotMeta {
  readonly index: Index;
  readonly term: Term;
  readonly conf: ConfState;
  readonly data: Uint8Array;
}

/** One atomic write. Writes are numbered 1, 2, 3, ... and must be applied in that order. */
export interface Write {
  readonly seq: number;
  readonly hard: HardState | null;
  /** Entries at and above this index are deleted first. 0 means no truncation. */
  readonly truncateFrom: Index;
  /** Contiguous entries, starting at `truncateFrom` if that is not 0. */
  readonly entries: readonly Entry[];
}

export interface Effects {
  /** Messages that can be sent immediately. */
  readonly send: readonly Message[];
  readonly write: Write | null;
  /**
   * Messages to send once `write` is on disk. If `write` is null, send them once the last issued
   * write is on disk.
   */
  readonly afterWrite: readonly Message[];
  /** Entries that are committed and on the local disk. Apply them in order, then call `applied`. */
  readonly commit: readonly Entry[];
  readonly events: readonly RaftEvent[];
}

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';

/** Events for metrics and the host. */
export type RaftEvent =
  | { readonly type: 'role'; readonly role: Role; readonly term: Term }
  | { readonly type: 'leader'; readonly from: MemberId; readonly to: MemberId; readonly term: Term }
  | { readonly type: 'electionStarted' }
  | {
      readonly type: 'votesRequested' | 'voteCast' | 'voteRejected';
      readonly to: MemberId;
      readonly pre: boolean;
    }
  | { readonly type: 'voteIgnored'; readonly from: MemberId; readonly pre: boolean }
  /** A log line. It has no other effect. */
  | {
      readonly type: 'trace';
      readonly level: 'debug' | 'info' | 'warn' | 'error';
      readonly text: string;
      /** Set if the line recurs during an outage. Lines with the same key report the same fact. */
      readonly repeatKey?: string | undefined;
    };

export const proposalRejections = [
  'notLeader',
  'transferring',
  'configPending',
  'invalid',
] as const;

export type ProposalRejection = (typeof proposalRejections)[number];

export type ProposeResult =
  | { readonly ok: true; readonly term: Term; readonly index: Index }
  | { readonly ok: false; readonly reason: ProposalRejection; readonly leader: MemberId };

/** The leader's replication state for one member. Invariant: 0 <= match < next. */
export interface ProgressStatus {
  readonly id: MemberId;
  readonly state: 'probe' | 'replicate';
  readonly match: Index;
  readonly next: Index;
  readonly learner: boolean;
  readonly active: boolean;
  readonly inflight: number;
  readonly inflightFull: boolean;
  /** Whether replication is paused until the member responds. */
  readonly paused: boolean;
}

/** The part of the status that changes often. */
export interface RaftStatusSummary {
  readonly role: Role;
  readonly term: Term;
  readonly leader: MemberId;
  readonly commit: Index;
  readonly applied: Index;
  readonly last: Index;
}

export interface RaftStatus extends RaftStatusSummary {
  readonly id: MemberId;
  readonly vote: MemberId;
  readonly conf: ConfState;
  readonly transferee: MemberId;
  /** The progress of every member, including the leader, sorted by id. Empty on other nodes. */
  readonly progress: readonly ProgressStatus[];
}

export interface RaftTicks {
  /** A follower waits between one and two times this many ticks before it campaigns. */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
}

export interface RaftOptions extends RaftTicks {
  readonly id: MemberId;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  readonly stepDownOnRemoval: boolean;
  readonly validateConfChange: boolean;
  /** The limit on entry bytes in one append. At least one entry is always sent. */
  readonly appendBytesMax: number;
  readonly appendEntriesMax: number;
  readonly inflightAppendsMax: number;
  /**
   * The limit on entries in flight to a member, not counting the last append. Small entries cost CPU
   * time by their number, and both sides may have to handle a whole window without a pause.
   */
  readonly inflightEntriesMax: number;
  readonly inflightBytesMax: number;
  /**
   * Returns the limit on bytes in flight to a member that is missing committed entries, not
   * counting the last append. No client is waiting for these entries, and the limit keeps them from
   * filling the network's buffers if the member stops reading. The host may change the limit at any
   * time.
   */
  readonly catchUpBytesMax: () => number;
  /** The limit on bytes of committed entries that the host has taken but not yet applied. */
  readonly applyBytesMax: number;
}

/** Reads entries on disk synchronously. The orderer uses LMDB, tests use an array. */
export interface EntryReader {
  /**
   * Returns entries in [low, high): at least one, and as many more as fit in `bytesMax`. Returns
   * null if the entry at `low` cannot be read. Null is allowed only for entries that `take` has
   * returned as committed, because the core needs those only to replicate them.
   */
  entries(low: Index, high: Index, bytesMax: number): readonly Entry[] | null;
}

/** A run of entries with the same term, starting at index `first`. */
export interface TermRun {
  readonly first: Index;
  readonly term: Term;
}

/**
 * The durable state at startup. `terms` starts with the term at index `first - 1`, unless that
 * index is 0.
 */
export interface RaftInit {
  readonly hard: HardState;
  /** The configuration as of `applied`. */
  readonly conf: ConfState;
  readonly terms: readonly TermRun[];
  readonly first: Index;
  readonly last: Index;
  readonly applied: Index;
}

export interface RaftPorts {
  readonly reader: EntryReader;
  /** The only source of randomness: an integer in [0, limit). */
  readonly random: { below(limit: number): number };
  /** Decodes a config entry as a change to `current`. Must be pure and must not throw. */
  readonly confChangeOf: (entry: Entry, current: ConfState) => ConfChange;
  /**
   * Returns the ticks until an idle group's next heartbeat, from 1 to `ticksMax`. A host with many
   * groups uses this to align their heartbeats.
   */
  readonly idleHeartbeatIn: (ticksMax: number) => number;
}
