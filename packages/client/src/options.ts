/**
 * The options of the library's core methods, which `checks.ts` and `connect/connect-checks.ts`
 * validate. A feature with its own file, such as `key.ts`, keeps its options and checks there.
 */
import type { Approval, Authorship, Crypto, Signer } from '@cairn/ledger';
import type { CairnError, NatsTls } from '@cairn/transport';

/**
 * The path of a seed file, as written by `cairn user add`, or of a `.creds` file. To pass
 * credentials without a file, use `nkeySeed` for the seed (`SU...`) or `credsFile` for the contents
 * of a `.creds` file.
 */
export type Credentials = string | { readonly nkeySeed: string } | { readonly credsFile: string };

/**
 * The author that signs transactions: the name of a user of the local cluster, the path of a
 * signing seed file (`NAME.signing.nk`, as written by `cairn user add`), or a `Signer` object.
 */
export type Author = string | Signer;

/** The options of `connect`. */
export interface ConnectOptions {
  /**
   * The NATS server URLs, such as `nats://127.0.0.1:4222`. Use `tls://` to require TLS. Defaults to
   * `CAIRN_NATS_URL`, and then to the local cluster in `CAIRN_DIR` or in the nearest `.cairn` at or
   * above the working directory.
   */
  readonly servers?: string | readonly string[] | undefined;
  /**
   * The NATS login. Defaults to `CAIRN_CREDS` or `CAIRN_NKEY`, and then to the local cluster's
   * client seed.
   */
  readonly credentials?: Credentials | undefined;
  /** The name of a `nats` CLI context, which supplies any setting that other options omit. */
  readonly context?: string | undefined;
  /**
   * The name of this application's NATS user, as passed to `cairn user add`. Orderers share their
   * capacity fairly among users, and count the application's requests under this name. Replies go
   * to this user's inbox. Defaults to the name of the seed file.
   */
  readonly user?: string | undefined;
  /**
   * The prefix of reply subjects. Defaults to `_INBOX.<user>`, or to `_INBOX` if there is no user.
   */
  readonly inboxPrefix?: string | undefined;
  /** The first token of all subjects. Defaults to `cairn`. */
  readonly prefix?: string | undefined;
  /** The connection name that appears in NATS server monitoring. */
  readonly name?: string | undefined;
  /** The implementation of hashes and signatures. Defaults to `node:crypto`. */
  readonly crypto?: Crypto | undefined;
  /** TLS certificates, as paths of PEM files. */
  readonly tls?: NatsTls | undefined;
  /** How long to retry the initial connection while no server responds. Defaults to 5,000. */
  readonly connectTimeoutMs?: number | undefined;
}

/** The options of `Client.channel`. */
export interface ChannelChoice {
  /**
   * The hex hash of the genesis block. Defaults to the hash of `genesis`. If both are omitted, the
   * client trusts the id in the first reply.
   */
  readonly channelId?: string | undefined;
  /**
   * The genesis block (`<channel>.genesis`). Providing it pins the channel id and saves a fetch.
   */
  readonly genesis?: Uint8Array | undefined;
  /** A light client's trusted state. Needed only to verify certification after `cairn recover`. */
  readonly state?: string | undefined;
  /**
   * Set to false to skip signature and hash chain checks. Blocks are still checked for consistency.
   */
  readonly verify?: boolean | undefined;
  /** The default author, which signs every submission that does not specify its own. */
  readonly author?: Author | undefined;
}

/**
 * The values of the W3C Trace Context headers. The library does not read the active OpenTelemetry
 * span, so inject its context into an object with your propagator, and pass that object. An empty
 * object means no trace. `update` takes no trace, because its calls share requests.
 */
export interface TraceHeaders {
  readonly traceparent: string;
  readonly tracestate?: string | undefined;
}

/** The options of `ChannelClient.submit`. */
export interface SubmitOptions {
  /**
   * The idempotency key: 1 to 64 printable ASCII characters without spaces. `transactionIdOf`
   * converts any text to a valid id. Defaults to a new UUIDv7, so a repeated call without an id
   * creates a second transaction.
   */
  readonly id?: string | undefined;
  /**
   * How long to retry before failing with `OUTCOME_UNKNOWN` or the last rejection. Defaults to
   * 10,000.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * If true, retries until a commit or a permanent error, and ignores `timeoutMs`. The call also
   * ends if its `signal` is aborted or the client is closed. It waits even if the client's queue is
   * full, so limit the number of open calls.
   */
  readonly untilCommitted?: boolean | undefined;
  /**
   * Called with false and each new reason why the call is waiting, such as `FROZEN` or `NO_LEADER`,
   * and then with true when the receipt arrives. A reason that lasts under a second may be skipped.
   */
  readonly onConnectionChange?: ConnectionListener | undefined;
  /** Stops waiting and rejects with the signal's reason. The transaction may still be ordered. */
  readonly signal?: AbortSignal | undefined;
  /** The author that signs the transaction. Defaults to the channel's `author` option, if set. */
  readonly author?: Author | undefined;
  /**
   * The author and signature of a transaction that was signed elsewhere for this channel and id.
   * It cannot be combined with `author`.
   */
  readonly authorship?: Authorship | undefined;
  /**
   * If true, waits until a majority of the voters has certified the transaction, and returns the
   * contents of a `.tlog-proof` file in `receipt.proof`. If the proof does not arrive in time,
   * `receipt.unproved` gives the reason.
   */
  readonly certified?: boolean | undefined;
  /** Trace headers for the orderers' logs. Under load, the client drops traces rather than delay calls. */
  readonly trace?: TraceHeaders | undefined;
}

/**
 * The options of `ChannelClient.submitAtomic`. `author` signs each item that has no `authorship`,
 * and `certified` adds a proof to each receipt.
 */
export type AtomicOptions = Omit<SubmitOptions, 'id' | 'authorship'>;

/** The options of `ChannelClient.submitMany`. */
export interface SubmitManyOptions {
  /**
   * The timeout for each transaction, counted from when it is read. Defaults to 10,000. It includes
   * waiting behind up to 16 MiB of earlier transactions, so on a slow link, use `untilCommitted` or
   * lower `concurrency`.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * The maximum number of transactions in flight. By default it adapts between 8,000 and 64,000: it
   * is higher if the orderers are far away, and lower if transactions exceed 1,000 bytes.
   */
  readonly concurrency?: number | undefined;
  /** If true, retries until a commit or a permanent rejection, and ignores `timeoutMs`. */
  readonly untilCommitted?: boolean | undefined;
  /**
   * Called with the reason why the call is waiting, as in `submit`. Each reason is reported once
   * for the call, not for each transaction.
   */
  readonly onConnectionChange?: ConnectionListener | undefined;
  /**
   * If true, commits new transactions in input order, even across retries and leader changes.
   * `timeoutMs` then applies to each request. `submitMany` describes how such a call fails.
   */
  readonly ordered?: boolean | undefined;
  /** Trace headers for the orderers' logs. They are sent with every request of this call. */
  readonly trace?: TraceHeaders | undefined;
}

/**
 * The last block that an application has processed. Pass it as `from` to resume a stream after that
 * block. A `VerifiedBlock` or its JSON can be used.
 *
 * A stream fails with `CHANNEL_MISMATCH` if the channel does not contain this block, because the
 * channel was re-created or `cairn recover` discarded the block.
 */
export interface Place {
  readonly number: number;
  /** The block hash in hex. */
  readonly hash: string;
  /**
   * The id of the block's channel. It shows that the channel exists, so that an outage is not
   * reported as `CHANNEL_NOT_FOUND`. It also identifies the old ledger if the channel was
   * re-created.
   */
  readonly channelId?: string | undefined;
}

/** A `Date`, or a Unix time in milliseconds. A number that looks like another unit is rejected. */
export type Time = Date | number;

/** The options of `ChannelClient.blocks`. */
export interface BlocksOptions {
  /** The first block. `{ number, hash }` starts after that block, which must be in the channel. */
  readonly from?: number | 'oldest' | 'newest' | Place | undefined;
  /** The last block, inclusive. `newest` is the latest block when the iteration starts. */
  readonly to?: number | 'newest' | undefined;
  /** Returns only blocks with a timestamp at or after this time. */
  readonly since?: Time | undefined;
  /**
   * Returns only blocks with a timestamp before this time. An `AbortSignal` instead ends the
   * iteration without throwing, as in `follow`.
   */
  readonly until?: Time | AbortSignal | undefined;
  /** How long to wait for the next block before failing. Defaults to 30,000. */
  readonly stallTimeoutMs?: number | undefined;
  /** Returns only blocks of this kind. Use `data` to skip config blocks. */
  readonly kind?: 'data' | 'config' | undefined;
  /** Ends the iteration by throwing the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * The `onConnectionChange` callback, which receives false and the reason when a stream or a
 * submission is held up, and true and null when it recovers. It is called only while the
 * application is waiting for a block or a receipt. An error that the callback throws synchronously
 * ends a stream. In a submission, or in an async callback, an error causes only a process warning.
 */
export type ConnectionListener = (connected: boolean, reason: CairnError | null) => void;

/** The options of `ChannelClient.follow` and `ChannelClient.followHeaders`. */
export interface FollowOptions {
  /**
   * The first block. Defaults to `next`, the next new block. `{ number, hash }` starts after that
   * block, which must be in the channel.
   */
  readonly from?: number | 'oldest' | 'newest' | 'next' | Place | undefined;
  /** Returns only blocks with a timestamp at or after this time. `from` then defaults to `oldest`. */
  readonly since?: Time | undefined;
  /** Returns only blocks of this kind. Use `data` to skip config blocks. */
  readonly kind?: 'data' | 'config' | undefined;
  /** Ends the iteration normally, without throwing. */
  readonly until?: AbortSignal | undefined;
  /** Ends the iteration by throwing the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called with false and each new reason why the stream is waiting, and then with true when
   * blocks can be received again. `follow` resumes automatically and skips no blocks.
   */
  readonly onConnectionChange?: ConnectionListener | undefined;
  /**
   * If true, waits out an outage at the start of the stream, like any later outage. By default, the
   * stream fails if its first request gets no reply within 10 seconds. With this option,
   * `onConnectionChange` receives that error instead. A permanent error still ends the stream.
   */
  readonly waitForOrderers?: boolean | undefined;
}

/** The options of `Client.drain`. */
export interface DrainOptions {
  /** How long to wait for the open calls before closing the client anyway. Defaults to 10,000. */
  readonly timeoutMs?: number | undefined;
}

/** The options that most reads accept. */
export interface ReadOptions {
  /** The timeout for the entire call, including retries. Defaults to 10,000 for each request. */
  readonly timeoutMs?: number | undefined;
  /** Stops waiting and rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The options of `ChannelClient.firstBlockSince`. */
export interface SearchOptions extends ReadOptions {
  /** The first block to consider. Defaults to 0. */
  readonly from?: number | undefined;
  /** The last block to consider. Defaults to the latest block. */
  readonly to?: number | undefined;
  /** The timeout for each read, not for the entire search. Defaults to 10,000. */
  readonly timeoutMs?: number | undefined;
}

/** The options of `ChannelClient.prove`. */
export interface ProveOptions extends ReadOptions {
  /**
   * The trusted state (the output of `cairn channel info --state`) that the proof's recipient has.
   * The proof can then be verified from that state alone. Defaults to the state that the channel
   * was opened with, or to the genesis block.
   */
  readonly state?: string | undefined;
}

/** The options for reading one block. */
export interface BlockOptions extends ReadOptions {
  /**
   * How long to wait for a block that does not exist yet. Defaults to 1,000. It extends the default
   * timeout, but not a `timeoutMs`. The call fails with `BLOCK_NOT_FOUND` after the wait, or with
   * `NO_ANSWER` if `timeoutMs` expires first. Both errors report the height if a leader confirms it.
   */
  readonly waitMs?: number | undefined;
  /** If true, waits until a majority of the voters has certified the block. */
  readonly certified?: boolean | undefined;
}

export type TreeOptions = Omit<BlockOptions, 'certified'>;

/** The options of `ChannelClient.configure`. */
export interface ConfigureOptions extends ReadOptions {
  /** The `settledBy` value of the `Configuration` on which the change is based. */
  readonly settledBy: string;
  /** The administrators' approvals. Required if the channel has an admins policy. */
  readonly approvals?: readonly Approval[] | undefined;
  /** If true, checks whether the change would be accepted, without applying it. */
  readonly dryRun?: boolean | undefined;
  /** If true, applies the change even if too few voters are up. */
  readonly force?: boolean | undefined;
}
