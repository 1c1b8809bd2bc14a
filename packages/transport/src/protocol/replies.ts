/**
 * The JSON replies, which are the same on NATS and HTTP. `ledger` defines the JSON of blocks.
 *
 * An interface documents a reply for TypeScript, and the shape below it describes the reply at run
 * time (`shape.ts`). The compiler checks that both have the same fields and types.
 */
import { type ErrorCode, errorCodes } from './error-table.ts';
import { boolean, count, hash, integer, list, object, oneOf, ordererName, text } from './shape.ts';

/** The fields that begin every successful reply about a channel. */
export interface ChannelReply {
  readonly status: 200;
  readonly channel: string;
  /** The hex hash of the channel's genesis block. */
  readonly channelId: string;
}

export const channelReplyFields = { status: oneOf([200]), channel: text, channelId: hash };

/**
 * The transaction is committed: a majority of the channel's voters has it on disk.
 *
 * In the client library, `timestampMs` is not enumerable. `JSON.stringify` includes it, but
 * `{ ...receipt }` and `structuredClone` do not.
 */
export interface Receipt extends ChannelReply {
  /**
   * The supplied or generated id. Pass it to `transaction(id)` or `prove(id)` at any later time.
   */
  readonly id: string;
  /** The number of the block that contains the transaction. Read it with `block(number)`. */
  readonly block: number;
  /** The transaction's zero-based position in the block. */
  readonly index: number;
  /** The block's hash in hex. */
  readonly blockHash: string;
  /**
   * The block's Unix time, according to the leader that created it. Omitted for config blocks, for
   * blocks that the responding orderer has pruned, and by releases up to 0.4.
   */
  readonly timestampMs?: number;
  /** True if this id was already ordered. The receipt then describes the earlier transaction. */
  readonly duplicate: boolean;
  /** A `.tlog-proof` file. The client library adds it to submissions with `certified: true`. */
  readonly proof?: string;
  /** Why `proof` is missing. The transaction is committed, and `prove` can fetch a proof later. */
  readonly unproved?: RejectionError;
}

const blockTime = count
  .optional()
  .describe('The block timestamp. Omitted if the responding orderer does not know it.');

export const receiptShape = object<Omit<Receipt, 'proof' | 'unproved'>>({
  ...channelReplyFields,
  id: text,
  block: count,
  index: count.describe("The transaction's position in its block."),
  blockHash: hash,
  timestampMs: blockTime,
  duplicate: boolean
    .unchecked()
    .describe('True if the id was already known; the receipt is the original one.'),
});

/** An item of an atomic batch whose id is already committed. */
export interface BatchConflict {
  /** The item's zero-based position in the batch. */
  readonly item: number;
  /** The item's id. For a key, this is the version that the item would have created: `KEY@12`. */
  readonly id: string;
  /** The block of the committed transaction. */
  readonly block: number;
  /** The committed transaction's position in its block. */
  readonly index: number;
  readonly blockHash: string;
  /** Whether the committed transaction has the same payload, author and signature as the item. */
  readonly sameBytes: boolean;
}

export const batchConflictShape = object<BatchConflict>({
  item: count.describe("The item's zero-based position in the batch."),
  id: text,
  block: count,
  index: count,
  blockHash: hash,
  sameBytes: boolean.describe('True if the committed transaction is identical to the item.'),
});

export interface RejectionError {
  /** A stable code that applications can compare. `docs/reference/errors.md` lists all codes. */
  readonly code: ErrorCode;
  /** A human-readable message. Its wording may change between releases. */
  readonly message: string;
  /** Whether retrying the request may succeed. Retry a submission with the same id. */
  readonly retryable: boolean;
  /** The minimum delay before retrying. */
  readonly retryAfterMs?: number;
  /** The name of the channel's leader, or null if none is known. */
  readonly leader?: string | null;
  /** The number of blocks in the channel. */
  readonly height?: number;
  /** With status 504, false means that the transaction was never proposed and never will be. */
  readonly proposed?: boolean;
  /**
   * The code of the underlying error, such as `NO_LEADER` for an `OUTCOME_UNKNOWN`. With that code,
   * the transaction may be in a block, whatever the cause.
   */
  readonly cause?: ErrorCode;
  /** The zero-based position of the item that caused an atomic batch to be rejected. */
  readonly item?: number;
  /** With `BATCH_CONFLICT`, the items whose ids are already committed, in batch order. */
  readonly conflicts?: readonly BatchConflict[];
}

/**
 * A failed request. Unless `error.code` is `OUTCOME_UNKNOWN`, it has committed nothing. A few errors
 * say nothing about earlier submissions of the same id: see `docs/reference/errors.md#earlier-submissions`.
 */
export interface Rejection {
  /** The HTTP status code, from 400 to 599. */
  readonly status: number;
  readonly channel?: string;
  readonly channelId?: string;
  /** The transaction's id, including one that the library generated. */
  readonly id?: string;
  readonly error: RejectionError;
}

/** Accepts any text, because later releases may add codes. */
export const errorCodeShape = oneOf(errorCodes).accepting(text.accepts);

export const rejectionShape = object<Rejection>({
  status: integer(400, 599),
  channel: text.optional().unchecked(),
  channelId: hash.optional().unchecked(),
  id: text.optional().unchecked(),
  error: object<RejectionError>({
    code: errorCodeShape,
    message: text,
    retryable: boolean.describe('True if retrying with the same id may succeed.'),
    retryAfterMs: count.optional().unchecked(),
    leader: text.nullable().optional().unchecked(),
    height: count.optional().unchecked(),
    proposed: boolean.optional().unchecked(),
    cause: errorCodeShape
      .optional()
      .unchecked()
      .describe(
        'The code of the underlying error. With `OUTCOME_UNKNOWN`, the transaction may be in a block, whatever the cause.',
      ),
    item: count
      .optional()
      .unchecked()
      .describe('The zero-based position of the item that made an atomic batch fail.'),
    conflicts: list(batchConflictShape)
      .optional()
      .describe('With `BATCH_CONFLICT`, the items whose ids are already committed.'),
  }),
});

/**
 * A compact reply for senders that accept `contentTypes.ranges`. Each range covers many receipts.
 */
export interface RangesReply extends ChannelReply {
  /** The ranges in frame order. Their counts add up to the frame's transaction count. */
  readonly ranges: readonly OutcomeRange[];
}

/** Consecutive transactions of a frame with the same outcome. */
export type OutcomeRange = {
  readonly count: number;
  /** The id of the first transaction. Omitted if that transaction has no valid id. */
  readonly id?: string;
} & (
  | Pick<Rejection, 'status' | 'error'>
  /** `index` is the position of the first transaction; the others follow. */
  | Pick<Receipt, 'block' | 'index' | 'blockHash' | 'timestampMs' | 'duplicate'>
);

/** The maximum size of one transaction's result, as a JSON line or as a range. */
export const RESULT_BYTES_MAX = { line: 1024, range: 520 } as const;
const REPLY_HEADER_BYTES_MAX = 4 * 1024;

/** Returns how many results fit in one message, given the server's `max_payload`. */
export function resultsMax(payloadBytesMax: number, form: keyof typeof RESULT_BYTES_MAX): number {
  const availableBytes = payloadBytesMax - REPLY_HEADER_BYTES_MAX;
  return Math.max(1, Math.floor(availableBytes / RESULT_BYTES_MAX[form]));
}

/**
 * The state of a transaction:
 * - `committed`: It is permanently in a block.
 * - `pending`: An orderer has it, but a majority does not yet, so it may still be lost. Check again
 *   later.
 * - `unknown`: It is in no block. It may still be ordered if it is in transit or is resubmitted.
 */
export type TransactionState = 'committed' | 'pending' | 'unknown';

/** The result of `ChannelClient.transaction`. */
export interface TransactionReply extends ChannelReply {
  readonly id: string;
  readonly state: TransactionState;
  /** The number of blocks that the orderer had when it replied. */
  readonly height: number;
  /** The block number. This field and those below are present once the state is `committed`. */
  readonly block?: number;
  /** The transaction's zero-based position in the block. */
  readonly index?: number;
  /** The block's hash in hex. */
  readonly blockHash?: string;
  /** The block's Unix time. Omitted in the same cases as in a receipt. */
  readonly timestampMs?: number;
}

export const transactionReplyShape = object<TransactionReply>({
  ...channelReplyFields,
  id: text,
  state: oneOf(['committed', 'pending', 'unknown']),
  height: count,
  // The client checks the position only if the transaction is committed.
  block: count.optional().unchecked(),
  index: count.optional().unchecked(),
  blockHash: hash.optional().unchecked(),
  timestampMs: blockTime,
});

export interface InfoMember extends InfoVoter {
  readonly role: 'voter' | 'learner';
  readonly active: boolean;
  /** The number of blocks on the member's disk. Non-leaders report 0 for other members. */
  readonly height: number;
}

export interface InfoVoter {
  readonly id: number;
  readonly name: string;
}

/** The responding orderer's role. `stopped` means that it is not participating; see `problem`. */
export const raftStates = ['follower', 'pre-candidate', 'candidate', 'leader', 'stopped'] as const;
export type RaftState = (typeof raftStates)[number];

/** One orderer's view of a channel. */
export interface InfoReply extends ChannelReply {
  /** The number of committed blocks. The newest block's number is `height - 1`. */
  readonly height: number;
  /** Hash of the newest block, in hex. */
  readonly newestHash: string;
  /** Unix time of the newest block. */
  readonly newestTimestampMs: number;
  /** The number of certified blocks known to this orderer. Earlier releases omit it. */
  readonly certifiedHeight?: number;
  /** Present if blocks or a membership change have been waiting for signatures for seconds. */
  readonly uncertified?: InfoDelay;
  /** The oldest block that the responding orderer has not pruned. Earlier releases omit it. */
  readonly kept?: number;
  /** The number of blocks present in all of the orderer's archives. Omitted if it has none. */
  readonly archivedHeight?: number;
  /** Why old blocks are not being pruned although pruning is configured. Omitted otherwise. */
  readonly staying?: string;
  /**
   * Membership changes for which no member has the previous voters' signatures. Omitted if there
   * are none.
   */
  readonly unproved?: readonly InfoMembershipChange[];
  /** Timestamp of the newest block minus the median of the voters' clocks, if positive. */
  readonly timeAheadMs: number;
  /** The name of the channel's leader. Null if there is none, in which case nothing is ordered. */
  readonly leader: string | null;
  /** The role of the orderer described, which is the leader unless another one was requested. */
  readonly state: RaftState;
  /** The current Raft term. */
  readonly term: number;
  /** Number of the newest config block. */
  readonly configNumber: number;
  /** The hash of the block that last changed the settings. The next change must include it. */
  readonly settledBy: string;
  /** True if the channel rejects transactions until an administrator unfreezes it. */
  readonly frozen: boolean;
  /** True if the channel was removed and its orderers are deleting it. */
  readonly removed: boolean;
  readonly members: readonly InfoMember[];
  /** The voting nodes. A member's old node keeps its vote until the new one has caught up. */
  readonly voters: readonly InfoVoter[];
  /** The responding orderer's node id, or 0 if its configuration does not include it. */
  readonly node: number;
  /** Why the channel has stopped on this orderer, or which data is damaged. Otherwise null. */
  readonly problem: InfoProblem | null;
  /** Members whose frames the responding orderer cannot decode. Omitted if there are none. */
  readonly unread?: readonly InfoUnread[];
  /** True if the responding orderer knows that it was removed from the channel. Otherwise omitted. */
  readonly formerMember?: boolean;
  /** Present if the responding orderer's copy does not represent the channel. */
  readonly fence?: InfoFence;
  /** The orderers that have an unapproved recovery, which this copy ignores. Omitted if there are none. */
  readonly ignores?: readonly string[];
  /** The orderers whose administrators have not approved this copy's recovery. Omitted if there are none. */
  readonly ignoredBy?: readonly string[];
}

/** Describes a copy that lacks a recovery or has forked. Releases up to 0.13 omit it. */
export interface InfoFence {
  /**
   * The first block that the copy does not share with the channel. It is null while the copy can
   * still catch up. Otherwise, the copy has stopped with `CHANNEL_FORKED`.
   */
  readonly forkedAt: number | null;
  /** The number of committed blocks that only this copy's history has. It can be 0 after a fork. */
  readonly abandonedBlocks: number;
  /**
   * The recovery that the copy lacks. It is null if no recovery caused the fork, and after a restart
   * until a member has supplied the block again.
   */
  readonly recovery: InfoRecovery | null;
}

export interface InfoRecovery {
  /** The number of the config block that `cairn recover` created. */
  readonly block: number;
  /** The orderer that continued alone. */
  readonly orderer: string;
  readonly timestampMs: number;
  /** True if the copy has a recovery of equal rank, so that both histories have stopped. */
  readonly isTied: boolean;
}

export interface InfoDelay {
  readonly forMs: number;
  /** Lists the voters that have not signed, and whether they are responding. */
  readonly message: string;
}

export interface InfoMembershipChange {
  /** The config block that lists the new voters. */
  readonly block: number;
  /** The previous voters. A majority of them can still sign the change with their old keys. */
  readonly voters: readonly string[];
}

export interface InfoUnread {
  readonly name: string;
  readonly version: number;
  /** Describes the problem and which of the two orderers to upgrade. */
  readonly message: string;
}

export interface InfoProblem {
  /** `DATA_DAMAGED`, `DATA_UNVERIFIED`, `DISK_FULL`, or the reason why the channel has stopped. */
  readonly code: string;
  readonly message: string;
}

export const infoMemberShape = object<InfoMember>({
  id: count,
  name: ordererName,
  role: oneOf(['voter', 'learner']),
  active: boolean,
  height: count,
});

export const infoFenceShape = object<InfoFence>({
  forkedAt: count.nullable(),
  abandonedBlocks: count,
  recovery: object<InfoRecovery>({
    block: count,
    orderer: ordererName,
    timestampMs: count,
    isTied: boolean,
  }).nullable(),
});

export const infoReplyShape = object<InfoReply>({
  ...channelReplyFields,
  height: count,
  newestHash: hash,
  newestTimestampMs: count.default(0),
  certifiedHeight: count
    .optional()
    .describe('The number of blocks certified by the signatures of a majority of the voters.'),
  kept: count
    .optional()
    .describe('The responding orderer stores all blocks from this number onward on its own disk.'),
  archivedHeight: count
    .optional()
    .describe('The number of blocks stored in every archive that the responding orderer uses.'),
  staying: text.optional().describe('Why the responding orderer is not pruning old blocks.'),
  uncertified: object<InfoDelay>({ forMs: count, message: text })
    .optional()
    .describe(
      'Present if blocks or a membership change have been waiting several seconds for signatures.',
    ),
  unproved: list(object<InfoMembershipChange>({ block: count, voters: list(ordererName) }))
    .optional()
    .describe('Membership changes that no member can prove.'),
  unread: list(object<InfoUnread>({ name: ordererName, version: count.unchecked(), message: text }))
    .optional()
    .describe('Members whose frames the replying orderer cannot read.'),
  timeAheadMs: count.default(0),
  leader: ordererName.nullable(),
  state: oneOf(raftStates),
  term: count,
  configNumber: count,
  settledBy: hash.describe('The hash of the block that finalized the current configuration.'),
  frozen: boolean.describe('True if the channel accepts no transactions.'),
  removed: boolean.describe('True if the channel was removed and its orderers are deleting it.'),
  members: list(infoMemberShape),
  voters: list(object<InfoVoter>({ id: count, name: ordererName }))
    .default([])
    .describe('The voting nodes.'),
  node: count.default(0).describe('The node id of the responding orderer, or 0 if it has none.'),
  problem: object<InfoProblem>({ code: text, message: text })
    .nullable()
    .default(null)
    .describe('Why the channel has stopped on this orderer, or which data is damaged.'),
  formerMember: boolean
    .optional()
    .describe('True if the responding orderer knows that it was removed from the channel.'),
  fence: infoFenceShape
    .optional()
    .describe('Present if the copy of the responding orderer lacks a recovery, or has forked.'),
  ignores: list(ordererName)
    .optional()
    .describe('The orderers that have an unapproved recovery, which this copy ignores.'),
  ignoredBy: list(ordererName)
    .optional()
    .describe("The orderers whose administrators have not approved this copy's recovery."),
});

/**
 * A member that lags by more than this is considered to be catching up. Normal replication lags
 * less.
 */
export const NORMAL_LAG_MAX = 64;

/** The reply to `backup-progress`. Both sizes are 0 unless a backup is running. */
export interface BackupProgressReply {
  readonly status: 200;
  readonly orderer: string;
  readonly doneBytes: number;
  readonly totalBytes: number;
  /** The number of backups that are running or queued. Releases up to 0.9 omit it. */
  readonly pending?: number;
}

/** An orderer's copy of a channel at the start of a backup. */
export interface BackupChannel {
  readonly channel: string;
  readonly channelId: string;
  /** The backup has at least this many blocks. Null if the channel is not open on the orderer. */
  readonly height: number | null;
  /** The height that the leader confirmed, or null if no leader did. */
  readonly leaderHeight: number | null;
  /** Only a `current` copy is known to have every block that had a receipt before the request. */
  readonly state:
    | 'current'
    | 'behind'
    | 'unconfirmed'
    | 'former'
    | 'removed'
    | 'stopped'
    | 'damaged';
  /**
   * The blocks that only an archive has, except for the config blocks among them. Null if none are
   * pruned. Omitted if that is unknown, and by releases up to 0.13.
   */
  readonly pruned?: { readonly first: number; readonly last: number } | null;
}

/** The reply to `backup`, sent when the copy of the data directory is complete. */
export interface BackupReply {
  readonly status: 200;
  readonly orderer: string;
  /** The path of the copy on the orderer's machine. */
  readonly path: string;
  /** Releases up to 0.9 omit it, as does a reply that would exceed the NATS message size. */
  readonly channels?: readonly BackupChannel[];
  /**
   * The channels that are pinned, prepared or awaiting the replacement of a damaged copy, and are not
   * in `channels`. A pin does not prove membership. Omitted whenever `channels` is.
   */
  readonly expected?: readonly string[];
  /** The number of channels whose names are too damaged to read. Omitted whenever `channels` is. */
  readonly unreadable?: number;
  /** The URLs from which the orderer reads pruned blocks. Releases up to 0.13 omit it. */
  readonly archives?: readonly string[];
  /** Set if the backup is recorded only after `backup-finish`. Releases up to 0.13 omit it. */
  readonly awaitsFinish?: true;
}

/** The reply to `recover`. It describes an orderer's log, including uncommitted entries. */
export interface RecoverReply extends ChannelReply {
  readonly orderer: string;
  /**
   * The term and index of the last log entry. A recovery should continue from the surviving orderer
   * with the highest term and index.
   */
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly blocks: number;
  /**
   * The hex hash of the block that the recovery builds on, which administrators sign. It is the
   * orderer's newest block or, if a membership change must complete first, the block that completes
   * it.
   */
  readonly hash: string;
  /** The administrators' keys, or an empty list without a policy. Earlier releases omit it. */
  readonly administrators?: readonly string[];
  /** False if the request was only a query. */
  readonly recovered: boolean;
  /** The orderer stops its history when it learns of a recovery. Releases up to 0.13 omit it. */
  readonly obeysRecoveries?: true;
  /** Present if this copy lacked a recovery, or had forked, when the request arrived. */
  readonly fence?: InfoFence;
}

export interface DrainReply {
  readonly status: 200;
  readonly orderer: string;
  readonly drained: boolean;
  readonly leads: readonly string[];
  /** The channels in `leads` that no other voter can currently take over. */
  readonly stays: readonly string[];
}

/**
 * A channel's state on one orderer: not known there, prepared (genesis block stored), or running.
 */
export const joinStates = ['none', 'prepared', 'active'] as const;
export type JoinState = (typeof joinStates)[number];

/** The reply to `join`: the state of the channel on the orderer after the step. */
export interface JoinReply {
  readonly status: 200;
  readonly orderer: string;
  readonly key: string;
  readonly directory: number;
  readonly channel: string;
  readonly state: JoinState;
  readonly channels: number;
  /** Whether the orderer has stored the block that removes the channel. */
  readonly removed: boolean;
  /** The ids of channels with this name that the orderer has left. */
  readonly left: readonly string[];
  /** Present and true if the last channel in `left` was removed. Releases up to 0.9 omit it. */
  readonly wasRemoved?: boolean;
  /** The height of the orderer's longest copy, even a damaged one. Releases up to 0.7 omit it. */
  readonly storedHeight?: number;
  readonly site?: string;
  /** Present and true if the orderer has the `operators` setting. */
  readonly hasOperators?: boolean;
  /** Present and true if the orderer keeps its copy, but its owner has withdrawn its consent. */
  readonly withdrawn?: boolean;
  /**
   * `stopped` if the copy has forked, and `saving` while the blocks of a replaced fork are being
   * saved. Omitted otherwise, and by releases up to 0.13.
   */
  readonly fork?: 'stopped' | 'saving';
  /** Present if the copy continues a recovery that the channel's administrators have not approved. */
  readonly unapproved?: boolean;
  readonly height: number | null;
  readonly channelId: string | null;
  /** The genesis block in base64, or null if the orderer has none. */
  readonly genesis: string | null;
}

const anyNumber = count.accepting((value) => typeof value === 'number');

export const joinReplyShape = object<JoinReply>({
  status: channelReplyFields.status.unchecked(),
  orderer: text,
  key: text,
  directory: anyNumber,
  channel: text,
  state: oneOf(joinStates),
  channels: anyNumber,
  removed: boolean,
  left: list(hash.unchecked()),
  wasRemoved: boolean.optional(),
  storedHeight: count.optional(),
  site: text.optional(),
  hasOperators: boolean.optional(),
  withdrawn: boolean.optional(),
  fork: oneOf(['stopped', 'saving'] as const).optional(),
  unapproved: boolean.optional(),
  height: count.nullable().unchecked(),
  channelId: hash.nullable(),
  genesis: text.nullable(),
});
