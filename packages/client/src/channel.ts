/**
 * The API for one channel: submit, fetch, follow, query and audit.
 *
 * Concurrent submissions are batched into frames. Fetched blocks are verified against the channel
 * id before they are returned, unless the application opts out.
 *
 * This class documents the API and selects the ledger for each call. The work is done in `submit/`,
 * `keys/`, `read/`, `stream/` and `administer/`.
 */
import { type ChannelSettings, type HeaderJson, shareClass, type Transaction } from '@cairn/ledger';
import type { InfoReply, Receipt, TransactionReply } from '@cairn/transport';
import { type Configuration, configure, readConfiguration } from './administer/settings.ts';
import { Deadline } from './call/deadline.ts';
import {
  blockChecks,
  type Checks,
  checkOptions,
  configureChecks,
  malformed,
  proveChecks,
  readChecks,
  treeChecks,
} from './checks.ts';
import type { Decide, UpdateOptions, UpdateReceipt } from './keys/decision.ts';
import { ChannelKey } from './keys/key.ts';
import { Updates } from './keys/updates.ts';
import { READ_WAIT_MS } from './limits.ts';
import type {
  AtomicOptions,
  Author,
  BlockOptions,
  BlocksOptions,
  ConfigureOptions,
  FollowOptions,
  ProveOptions,
  ReadOptions,
  SearchOptions,
  SubmitManyOptions,
  SubmitOptions,
  Time,
  TreeOptions,
} from './options.ts';
import type { ChannelPin } from './pin.ts';
import { type CommittedTransaction, createLookup } from './read/lookup.ts';
import { type BlockName, ChannelReader } from './read/reader.ts';
import type { VerifiedBlock } from './read/verified-block.ts';
import { requireTransactionBytes } from './require-bytes.ts';
import { portsForNewCall, type RequestPorts } from './retry/retry.ts';
import { noteSuppliedState } from './routing/known-id.ts';
import { ChannelStreams } from './stream/channel-streams.ts';
import {
  type BlockRange,
  firstBlockSince,
  followBlocks,
  followHeaders,
  readBlocks,
} from './stream/ranges.ts';
import {
  type FollowTransactionsOptions,
  followTransactions,
  type TransactionGroup,
} from './stream/transaction-stream.ts';
import type { AtomicItem, AtomicReceipt } from './submit/atomic.ts';
import type { SubmittedList } from './submit/awaited.ts';
import { ReceiptAudit } from './submit/receipt-audit.ts';
import type { Submissions, Submitted } from './submit/submit-many.ts';
import type { Submission } from './submit/transactions.ts';
import { UnresolvedIds } from './submit/unresolved-ids.ts';
import { ChannelWriter, type WriterOptions } from './submit/writer.ts';
import type { LightOptions } from './verify/certified-blocks.ts';
import type { FoundState } from './verify/find-state.ts';
import type { LightClient } from './verify/light-client.ts';

export interface ChannelOptions extends Omit<WriterOptions, 'unresolvedIds'> {
  readonly administrator: Author | null;
}

/** Per-ledger state, which is replaced if the channel is re-created (`pin.ts`). */
interface Ledger {
  readonly ports: RequestPorts;
  readonly pin: ChannelPin;
  readonly reader: ChannelReader;
  readonly streams: ChannelStreams;
  readonly writer: ChannelWriter;
  readonly audit: ReceiptAudit;
  readonly updates: Updates;
}

/**
 * Submits to and reads from one channel. `Client.channel` returns it. Most applications write with
 * `submit`, find a transaction with `lookup`, and consume the ledger with `followTransactions`.
 *
 * **Timeouts.** A call ends as soon as its `signal` is aborted, and at most 100 ms after its
 * `timeoutMs`. The timeout covers the entire call, except in `history`, `firstBlockSince` and
 * `submitMany`, where it applies to each step. Without a `timeoutMs`, each request of a read has 10
 * seconds. Raise the timeout if a burst needs longer to cross your link.
 *
 * **Missing channels.** A call to a channel that does not exist fails with `CHANNEL_NOT_FOUND`. The
 * client first lists the channels, to check that orderers are running and that none of them has the
 * channel. There are two exceptions:
 *
 * - If the client cannot list the channels, or already knows the channel's id, it reports a
 *   retryable outage instead, unless the channel was removed. The id can come from a reply,
 *   `channelId`, `genesis`, a trusted state or a stream's position.
 * - An existing channel can be reported as missing if its last running member stops during the
 *   check.
 *
 * **Unknown options.** A call fails with `MALFORMED_REQUEST`, before it sends anything, if ignoring
 * an option could submit or return the wrong thing. That applies to a clear typo, such as
 * `timoutMs`, or `idempotencyKey` for `id`. It also applies to an unsupported condition or filter,
 * such as `after` on `submit` or `limit` on `blocks`, and to the fields of a `submitMany` item.
 * `history`, `update`, `submitAtomic` and `followTransactions` reject every unknown option. Most
 * other calls ignore other names, such as `orderId`, with a warning.
 */
export class ChannelClient {
  readonly name: string;
  readonly #options: ChannelOptions;
  readonly #ports: RequestPorts;
  readonly #unresolvedIds = new UnresolvedIds();
  #ledger: Ledger;

  constructor(options: ChannelOptions, ports: RequestPorts) {
    this.name = options.channel;
    this.#options = options;
    this.#ports = ports;
    this.#ledger = this.#open(options.pin);
    noteSuppliedState(options.pin, options.state);
  }

  #open(pin: ChannelPin): Ledger {
    const options = { ...this.#options, pin, unresolvedIds: this.#unresolvedIds };
    const ports = portsForNewCall(this.#ports);
    const reader = new ChannelReader(options, ports);
    const audit = new ReceiptAudit(ports.clock, reader.certified);
    const writer = new ChannelWriter(options, ports, reader, audit);
    const updates = new Updates({ ports, pin, reader, writer });
    const streams = new ChannelStreams(options, ports, reader);
    return { ports, pin, reader, streams, writer, audit, updates };
  }

  /**
   * The ledger for a new call. A call uses the same ledger until it finishes. When the client starts
   * to drain, new calls therefore get a closed ledger, while the open calls continue.
   */
  get #current(): Ledger {
    const { pin, ports } = this.#ledger;
    const { next } = pin;
    const mustClose = ports.calls.draining !== null && !ports.closed.aborted;
    if (next !== pin || mustClose) this.#ledger = this.#open(next);
    return this.#ledger;
  }

  #track<T>(call: Promise<T>): Promise<T> {
    return this.#ports.calls.track(call);
  }

  get #reader(): ChannelReader {
    return this.#current.reader;
  }

  /** Validates the options of a read, and starts its deadline. */
  #begin<Options extends ReadOptions>(call: string, options: Options, checks: Checks<Options>) {
    checkOptions(call, options, checks);
    return Deadline.forRead(this.#ports, options);
  }

  /**
   * The hex hash of the genesis block, as configured or learned from the first reply. Null until it
   * is known. A learned id changes after a call fails with `CHANNEL_MISMATCH`.
   */
  get channelId(): string | null {
    return this.#current.pin.channelId;
  }

  /**
   * Submits a transaction, and resolves with its receipt once a majority of the channel's voters
   * has it on disk.
   *
   * Rejects with a `CairnError` if the transaction is rejected or its outcome is unknown. After
   * `OUTCOME_UNKNOWN` (504), it is always safe to resubmit with the error's `refusal.id`. With
   * `untilCommitted`, the call waits out an outage of any length.
   *
   * The payload must be at least one byte long. Together with its id, it must fit within the
   * channel's `batch.maxTransactionBytes`. Do not modify its buffer until the call has completed.
   * JavaScript callers can also pass an `ArrayBuffer`, or any view of one.
   *
   * @example
   * const { block } = await payments.submit('pay 5 to alice', { id: 'payment-17' });
   */
  submit(payload: Uint8Array | string, options: SubmitOptions = {}): Promise<Receipt> {
    return this.#current.writer.submit(payload, options);
  }

  /**
   * Submits transactions that are committed consecutively in one block, or not at all. Resolves
   * with one receipt per item.
   *
   * Rejects with `BATCH_CONFLICT` if an id or key version is already taken, and the error's
   * `conflicts` lists those items. After `OUTCOME_UNKNOWN`, it is always safe to submit the same
   * batch again, or any other batch that shares an id with it.
   *
   * After any error except `OUTCOME_UNKNOWN` and `FALSE_RECEIPT`, no attempt of this call can still
   * commit. After an abort, the outcome is unknown. If one item caused the error,
   * `error.refusal.error.item` is its position. Even with `untilCommitted`, a permanent error that
   * follows a lost reply can be reported as the `cause` of an `OUTCOME_UNKNOWN`.
   *
   * Each batch is one request. A client has up to 32 requests in flight per channel, and queues the
   * rest.
   *
   * @example
   * await payments.submitAtomic([
   *   { id: 'payment-17', payload: '{"from":"account-7","to":"account-9","amount":5}' },
   *   { key: 'account-7', after: 11, payload: '{"balance":95}' },
   *   { key: 'account-9', after: 4, payload: '{"balance":25}' },
   * ]);
   */
  submitAtomic(
    items: readonly AtomicItem[],
    options: AtomicOptions = {},
  ): Promise<AtomicReceipt[]> {
    return this.#track(this.#current.writer.submitAtomic(items, options));
  }

  /**
   * Reads the newest version of each key, calls `decide`, and atomically commits the decision under
   * `id`, with the next version of every key or of none. Concurrent calls share atomic batches, so
   * many callers can change the same key.
   *
   * If one call must be decided before another, await it first. A timeout, an abort or an invalid
   * decision ends only its own call.
   *
   * If the id is already committed, the call changes nothing, and resolves with `duplicate: true`
   * and the committed payload. Check that this payload describes the same request.
   *
   * After `OUTCOME_UNKNOWN` or an abort, repeat the call with the same id for as long as the error
   * is `retryable`. After any other error, including one that `decide` threw, this call has
   * committed nothing, but an earlier call with an unknown outcome can still commit.
   *
   * @example
   * const { payload } = await tickets.update({ id: 'sale-17', keys: ['seats'] }, ([seats]) => {
   *   const sold = seats?.version ?? 0;
   *   return sold < 100 ? { payload: `seat ${sold + 1}`, append: ['sale-17'] } : { payload: 'sold out' };
   * });
   */
  update(options: UpdateOptions, decide: Decide): Promise<UpdateReceipt> {
    return this.#track(this.#current.updates.update(options, decide));
  }

  /**
   * Returns a key: a numbered sequence of events with a conditional `append`, a `history` and a
   * `newest` version. Keys are permanent, so do not use personal data in their names.
   *
   * @example
   * await payments.key('account-7').append('{"eventId":"deposit-1","amount":100}', { after: 0 });
   */
  key(name: string): ChannelKey {
    return new ChannelKey(this.name, name, this.#ports, () => this.#current);
  }

  /**
   * Submits many transactions and yields their outcomes in input order. Check each outcome with
   * `isReceipt`, because rejections are yielded, not thrown.
   *
   * Nothing is submitted until the outcomes are read. If the input is an array, you can also
   * `await` the result to get an array of outcomes.
   *
   * **Canceling.** The call takes no `signal`. To stop it, leave the loop, which closes the input.
   * An async generator cannot close while it awaits data, so if its source can be idle, close the
   * source yourself.
   *
   * **Ordering.** The ledger has the transactions in input order only with `ordered: true`. The
   * call then sends one request at a time, of up to 2,000 transactions or 512 KiB, or 64
   * transactions if they are signed. A duplicate keeps its original position, and an invalid or
   * conflicting transaction is skipped. Any other failure stops the call, unless `untilCommitted`
   * retries it. Concurrent calls are not ordered relative to each other.
   *
   * A stopped call sends nothing more. Each transaction that was already read gets an outcome, as
   * does each item of an array. If you chose the id of an unsent transaction, its outcome is
   * `OUTCOME_UNKNOWN`, because an earlier call may have committed it. To resume, submit the same
   * ids in the same order, starting no later than the first one that failed.
   *
   * **Thrown errors.** If the input throws, the error is rethrown after the outcomes of all earlier
   * transactions. With an `author`, the call first reads the channel's id if it is unknown. An
   * outage during that read throws `OUTCOME_UNKNOWN`, and leaves the input unread. For an array
   * without ids, the call throws the error of the read.
   *
   * @example
   * const submissions = [{ id: 'payment-17', payload: 'pay 5' }];
   * for await (const { id, outcome } of payments.submitMany(submissions)) {
   *   if (!isReceipt(outcome)) console.log(id, outcome.error.message);
   * }
   */
  submitMany(
    submissions: readonly Submission[],
    options?: SubmitManyOptions,
  ): AsyncIterableIterator<Submitted> & PromiseLike<SubmittedList>;
  submitMany(
    submissions: Submissions,
    options?: SubmitManyOptions,
  ): AsyncIterableIterator<Submitted>;
  submitMany(
    submissions: Submissions,
    options: SubmitManyOptions = {},
  ): AsyncIterableIterator<Submitted> {
    return this.#current.writer.submitMany(submissions, options);
  }

  /**
   * Fetches and verifies a block. A request for the next block waits up to `waitMs` for it to be
   * created.
   *
   * @example
   * const { transactions } = await payments.block(17);
   */
  async block(name: BlockName, options: BlockOptions = {}): Promise<VerifiedBlock> {
    const { audit, reader } = this.#current;
    audit.report();
    const deadline = this.#begin('block', options, blockChecks);
    const { waitMs, certified } = options;
    return this.#track(reader.block(name, deadline, { waitMs, certified }));
  }

  /**
   * Returns the contents of a `.tlog-proof` file, with which anyone who has the genesis block can
   * verify that the transaction is in the channel. Waits until a majority of the voters has
   * certified the transaction.
   *
   * @example
   * await writeFile('payment-17.tlog-proof', await payments.prove('payment-17'));
   */
  async prove(id: string, options: ProveOptions = {}): Promise<string> {
    const deadline = this.#begin('prove', options, proveChecks);
    noteSuppliedState(this.#current.pin, options.state);
    return this.#track(this.#reader.prove(id, deadline, options.state));
  }

  /** Fetches one orderer's copy of a block, for audits. A divergent copy fails verification. */
  async blockOf(
    orderer: string,
    name: BlockName,
    options: BlockOptions = {},
  ): Promise<VerifiedBlock> {
    const deadline = this.#begin('block', options, blockChecks);
    const { waitMs, certified } = options;
    return this.#track(this.#reader.block(name, deadline, { waitMs, certified, orderer }));
  }

  /**
   * Returns one orderer's copies of 1 to `blocksMax` consecutive blocks, as canonical bytes, for
   * audits. The blocks are checked only as with `verify: false`: the caller must verify the chain.
   */
  batchOf(orderer: string, from: number, blocksMax: number): Promise<Uint8Array[]> {
    return this.#track(this.#reader.batch(orderer, from, blocksMax));
  }

  /** Creates a light client that uses this connection. Call its `update` method to synchronize. */
  light(options: LightOptions = {}): Promise<LightClient> {
    noteSuppliedState(this.#current.pin, options?.state);
    return this.#track(this.#reader.certified.openLight(options));
  }

  /**
   * Finds the latest trusted state for a new reader, starting from the older state `before` if one
   * is given. Waits up to 2 s for a checkpoint that covers the newest block, and otherwise uses an
   * earlier one and sets `isCurrent` to false. All replies are verified.
   */
  findState(before: string | null = null): Promise<FoundState> {
    noteSuppliedState(this.#current.pin, before);
    return this.#track(this.#reader.findState(before));
  }

  /**
   * Fetches data from the Merkle tree over the blocks, as the NATS `fetch` endpoint returns it.
   * Example requests are `checkpoint`, `update 17`, `proof 17 0` and `tile/0/000`. The result is
   * not verified, so pass it to a `LightClient` or to `verifyProof`.
   */
  async readTree(request: string, options: BlockOptions = {}): Promise<Uint8Array> {
    const deadline = this.#begin<TreeOptions>('readTree', options, treeChecks);
    return this.#track(
      this.#reader.tree(request, deadline, { waitMs: options.waitMs ?? READ_WAIT_MS }),
    );
  }

  /**
   * Iterates over a range of blocks, in order and without gaps. Select the range by number (`from`,
   * `to`), by time (`since`, `until`) or both. The default range is from the oldest block to the
   * newest. Blocks are fetched only as the iteration advances. Afterward, `complete` reports
   * whether the range is final.
   *
   * If `to` is a block that does not exist yet, the iteration waits for each further block. After
   * `stallTimeoutMs`, it fails with `NO_ANSWER`, and `refusal.error.height` has the channel's
   * height if the leader has confirmed it.
   *
   * Without a leader, a range that ends at the newest block yields the blocks that are known to
   * exist, and then fails with `NO_LEADER`.
   *
   * @example
   * for await (const { number } of payments.blocks({ from: 5, to: 9 })) console.log(number);
   */
  blocks(options: BlocksOptions = {}): BlockRange {
    return readBlocks(this.#current.streams, options);
  }

  /**
   * Returns the number of the first block with a timestamp at or after this time, or null if there
   * is no such block yet. Reads a logarithmic number of blocks; `timeoutMs` applies to each read.
   * Archived blocks are read only if the result may be among them.
   */
  firstBlockSince(since: Time, options: SearchOptions = {}): Promise<number | null> {
    return this.#track(firstBlockSince(this.#current.streams, since, options));
  }

  /**
   * Iterates over blocks in order and without gaps, and then waits for new ones. Continues across
   * reconnects and leader changes. The default start, `next`, is the block after the one that is
   * newest when the iteration begins. Only a leader knows that block, so the iteration waits for
   * one.
   *
   * A stream from `next` includes the blocks that were committed while it waited. After any retry,
   * it uses the leader's clock to find them, and may also deliver some older blocks. For an exact
   * start, pass a number or a position.
   *
   * If NATS rejects the client's login, `onConnectionChange` reports `NOT_AUTHENTICATED`. The
   * stream keeps waiting in case the login is restored, so abort its signal if you would rather
   * fail.
   *
   * Consumers of the same `ChannelClient` share one stream, and a new block is verified once for
   * all of them. Each receives its own copy of the bytes, and a slow consumer never delays the
   * others.
   *
   * @example
   * for await (const { transactions } of payments.follow({ from: 'oldest', until: stop.signal })) {
   *   for (const transaction of transactions) console.log(transaction.id, textOf(transaction));
   * }
   */
  follow(options: FollowOptions = {}): AsyncIterableIterator<VerifiedBlock> {
    return followBlocks(this.#current.streams, options);
  }

  /**
   * Streams the transactions of each block, optionally only those of some keys, and waits for new
   * blocks like `follow`. Save each item's `position` together with its effects, and pass that
   * position as `from` after a restart.
   *
   * An atomic batch is never split between items. The first item has no transactions, and neither
   * do the items that report progress past blocks without a match. Those arrive once a second.
   *
   * The client downloads and verifies every block, and filters afterward, so `keyPrefix` saves no
   * bandwidth. If you widen the prefix, start again from `oldest`. Config blocks contribute no
   * transactions.
   *
   * @example
   * for await (const { transactions } of payments.followTransactions({ keyPrefix: 'account-' })) {
   *   for (const entry of transactions) console.log(entry.key, entry.version, jsonOf(entry));
   * }
   */
  followTransactions(
    options: FollowTransactionsOptions = {},
  ): AsyncIterableIterator<TransactionGroup> {
    return followTransactions(this.#current.streams, options);
  }

  /**
   * Like `follow`, but yields headers. Checks the channel, order and hash chain, not signatures.
   * At most 16 headers arrive per round trip, so `follow` can be faster over a long distance.
   */
  followHeaders(options: FollowOptions = {}): AsyncIterableIterator<HeaderJson> {
    return followHeaders(this.#current.streams, options);
  }

  /**
   * Checks that a block exists.
   *
   * Rejects with `BLOCK_NOT_FOUND` if the block does not exist. If the application has seen that
   * block before, the channel has been re-created. Rejects with `NO_LEADER` if no orderer can tell.
   */
  async requireBlock(number: number, options: ReadOptions = {}): Promise<void> {
    return this.#track(
      this.#reader.requireBlock(number, this.#begin('requireBlock', options, readChecks)),
    );
  }

  /**
   * Returns the channel's height, leader and members, as known to the responding orderer. That
   * orderer has every block for which this client has received a receipt, unless `leader` is null:
   * the other fields may then be out of date.
   *
   * @example
   * const { height, leader } = await payments.info();
   */
  async info(options: ReadOptions = {}): Promise<InfoReply> {
    return this.#track(this.#reader.info(this.#begin('info', options, readChecks)));
  }

  /**
   * Returns the number of blocks, including every block for which any client had a receipt before
   * the call. Rejects with `NO_LEADER` if no leader confirms the number in time.
   *
   * @example
   * const blocks = payments.follow({ from: await payments.height() });
   */
  async height(options: ReadOptions = {}): Promise<number> {
    return this.#track(this.#reader.height(this.#begin('height', options, readChecks)));
  }

  /** Returns one specific orderer's view of the channel, for audits. */
  async infoOf(orderer: string, options: ReadOptions = {}): Promise<InfoReply> {
    return this.#track(this.#reader.info(this.#begin('info', options, readChecks), orderer));
  }

  /** Returns the current settings and the members' nodes, read from a verified config block. */
  async configuration(options: ReadOptions = {}): Promise<Configuration> {
    return this.#track(
      readConfiguration(this.#reader, this.#begin('configuration', options, readChecks)),
    );
  }

  /**
   * Changes the channel's settings. Requires an administrator's login. Resolves with the receipt of
   * the config block, or with null for a successful dry run. The Raft nodes are adjusted to the new
   * members afterward. If `approvals` is omitted, the change is signed with the administrator's
   * signing seed (`admin.signing.nk`), provided that it is next to the login seed.
   */
  configure(settings: ChannelSettings, options: ConfigureOptions): Promise<Receipt | null> {
    checkOptions('configure', options, configureChecks);
    const { ports, pin, reader } = this.#current;
    return this.#track(configure(ports, { ...this.#options, pin, reader }, settings, options));
  }

  /**
   * Returns a committed transaction with its payload, position and time, read from a verified
   * block. Returns null if no transaction with this id is committed.
   *
   * @example
   * const payment = await payments.lookup('payment-17');
   * if (payment !== null) console.log(payment.timestamp, textOf(payment));
   */
  async lookup(id: string, options: ReadOptions = {}): Promise<CommittedTransaction | null> {
    const deadline = this.#begin('lookup', options, readChecks);
    const { audit, reader } = this.#current;
    audit.report();
    return this.#track(createLookup(reader, deadline)(id));
  }

  /**
   * Returns the state of a transaction: `committed` with its position, `pending` or `unknown`.
   * Unlike `lookup`, this does not fetch the block.
   *
   * @example
   * const { state, block, timestampMs } = await payments.transaction('payment-17');
   */
  async transaction(id: string, options: ReadOptions = {}): Promise<TransactionReply> {
    return this.#track(
      this.#reader.transaction(id, this.#begin('transaction', options, readChecks)),
    );
  }

  /**
   * Verifies a transaction's author signature for this channel. Returns false if it is unsigned.
   * Throws `MALFORMED_REQUEST` if its fields are not bytes, as after a JSON round trip, or if it is
   * signed and `channelId` is still null.
   */
  isSignedByAuthor(transaction: Transaction): boolean {
    const checked = requireTransactionBytes(transaction);
    if (transaction.signature !== undefined && this.channelId === null) {
      throw malformed(
        'isSignedByAuthor needs the channel id. Open the channel with genesis or channelId, or call info() first.',
      );
    }
    return this.#reader.isSignedByAuthor(checked);
  }
}

shareClass(ChannelClient, 'ChannelClient');
