/**
 * The API for one channel: submit, fetch, follow, query and audit.
 *
 * Concurrent submissions are batched into frames. Fetched blocks are verified against the channel
 * id before they are returned, unless the application opts out.
 */
import {
  type Approval,
  type AuthorVerifier,
  approversOf,
  approveSettings,
  asHash,
  authorsOf,
  type ChannelSettings,
  encodeKey,
  fromHex,
  type HeaderJson,
  type Signer,
  type Transaction,
} from '@cairn/ledger';
import { keepFreedMemory } from '@cairn/platform';
import {
  CairnError,
  type HeaderRecord,
  headerNames,
  type InfoReply,
  type Receipt,
  TIMEOUT_MS_MAX,
  type TransactionReply,
} from '@cairn/transport';
import { type Configuration, configurationIn, configure } from './administer/settings.ts';
import {
  blocksChecks,
  checkOptions,
  configureChecks,
  followChecks,
  malformed,
  readChecks,
  searchChecks,
  submitChecks,
  submitManyChecks,
  time,
} from './checks.ts';
import { ChannelKey } from './key.ts';
import { TIMEOUT_MS_DEFAULT } from './limits.ts';
import type {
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
} from './options.ts';
import type { ChannelPin } from './pin.ts';
import type { AskingPorts } from './read/asking.ts';
import type { LightOptions } from './read/certified-blocks.ts';
import { countDown } from './read/deadline.ts';
import type { FoundState } from './read/find-state.ts';
import type { LightClient } from './read/light-client.ts';
import { type CommittedTransaction, createLookup } from './read/lookup.ts';
import {
  type BlockName,
  ChannelReader,
  type ReaderOptions,
  type StreamRange,
} from './read/reader.ts';
import { findFirstSince, streamTimeRange, type TimeRange } from './read/time-range.ts';
import type { VerifiedBlock } from './read/verified-block.ts';
import { endingWith, isSignal, throwIfAborted, withManyListeners } from './signals.ts';
import { AwaitableSubmissions, type SubmittedList, warnIfUnread } from './submit/awaited.ts';
import { OpenIds } from './submit/open-ids.ts';
import { OpenLimit } from './submit/open-limit.ts';
import { errorOf, isReceipt, type Outcome, type Pending, pendingOf } from './submit/pending.ts';
import { withProof } from './submit/proof-of-receipt.ts';
import { ReceiptAudit } from './submit/receipt-audit.ts';
import { signed, signerOf } from './submit/signing.ts';
import {
  type Begun,
  type HasRoom,
  OrderedSubmissions,
  readAfter,
  type Submissions,
  type Submitted,
  untilCommitted,
} from './submit/submit-many.ts';
import { Submitter } from './submit/submitter.ts';
import {
  isTransaction,
  type Submission,
  type TransactionIds,
  transactionOf,
} from './submit/transactions.ts';

/** Reading a range of blocks fails if no block arrives for this long. */
const STALL_TIMEOUT_MS_DEFAULT = 30_000;

export interface ChannelOptions extends ReaderOptions {
  /** Signs submissions that do not specify an author. If null, they are not signed. */
  readonly author: Signer | null;
  readonly administrator: Author | null;
  readonly ids: TransactionIds;
}

export interface BlockRange extends AsyncIterableIterator<VerifiedBlock> {
  /**
   * True once the iteration has reached block `to`, or a block at or after `until`. If it is false
   * after the iteration, blocks can still be added to the range, even if `until` is in the past.
   */
  readonly complete: boolean;
}

/** Per-ledger state, which is replaced if the channel is re-created (`pin.ts`). */
interface Ledger {
  readonly pin: ChannelPin;
  readonly submitter: Submitter;
  readonly reader: ChannelReader;
  readonly audit: ReceiptAudit;
}

export class ChannelClient {
  readonly name: string;
  readonly #options: ChannelOptions;
  readonly #ports: AskingPorts;
  readonly #authors: AuthorVerifier;
  readonly #openIds = new OpenIds();
  #ledger: Ledger;

  constructor(options: ChannelOptions, ports: AskingPorts) {
    this.name = options.channel;
    this.#options = options;
    this.#ports = ports;
    this.#authors = authorsOf(options.crypto);
    this.#ledger = this.#open(options.pin);
  }

  #open(pin: ChannelPin): Ledger {
    const options = { ...this.#options, pin, openIds: this.#openIds };
    const submitter = new Submitter(options, this.#ports);
    this.#ports.closed.addEventListener('abort', () => submitter.close(), { once: true });
    const reader = new ChannelReader(options, this.#ports);
    const audit = new ReceiptAudit(this.#ports.clock, reader.certified);
    return { pin, submitter, reader, audit };
  }

  /** The ledger for a new call. A call uses the same ledger until it finishes. */
  get #current(): Ledger {
    const { pin } = this.#ledger;
    const { next } = pin;
    if (next !== pin) this.#ledger = this.#open(next);
    return this.#ledger;
  }

  get #reader(): ChannelReader {
    return this.#current.reader;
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
   * has it on disk. Rejects with a `CairnError` if the transaction is rejected or its outcome is
   * unknown. After `OUTCOME_UNKNOWN` (504), it is always safe to resubmit with the error's
   * `refusal.id`.
   *
   * @example
   * const { block } = await payments.submit('pay 5 to alice', { id: 'payment-17' });
   */
  submit(payload: Uint8Array | string, options: SubmitOptions = {}): Promise<Receipt> {
    return this.#submit(this.#current, payload, options);
  }

  async #submit(
    { pin, submitter, reader, audit }: Ledger,
    payload: Uint8Array | string,
    options: SubmitOptions,
  ): Promise<Receipt> {
    const { ids } = this.#options;
    checkOptions('submit', options, submitChecks);
    audit.report();
    throwIfAborted(options.signal);
    const author = this.#authorOf(options);
    const isSigned = author !== null || options.authorship !== undefined;
    const submission = { id: options.id, payload };
    const plain = transactionOf(this.name, submission, () => ids.next(), isSigned);
    if (!isTransaction(plain)) throw new CairnError(plain);
    const { timeoutMs: usualMs = TIMEOUT_MS_DEFAULT } = this.#ports;
    const deadlineMs = this.#ports.clock.monotonicMs() + (options.timeoutMs ?? usualMs);
    const transaction =
      author === null
        ? { ...plain, ...options.authorship }
        : await this.#sign(pin, plain, author, options);
    // The signal may have been aborted while the transaction was being signed.
    throwIfAborted(options.signal);
    const receipt = await this.#receiptOf(submitter, transaction, deadlineMs, options);
    if (options.certified !== true) {
      audit.received(receipt);
      return receipt;
    }
    const timeoutMs = Math.max(1, deadlineMs - this.#ports.clock.monotonicMs());
    const { signal } = options;
    const proved = await withProof(reader.certified, receipt, transaction, { timeoutMs, signal });
    if (proved.proof === undefined) audit.received(receipt);
    return proved;
  }

  /**
   * Returns a key: a numbered sequence of events with a conditional `append`, a `history` and a
   * `newest` version. Keys are permanent, so do not use personal data in their names.
   *
   * @example
   * await payments.key('account-7').append('{"eventId":"deposit-1","amount":100}', { after: 0 });
   */
  key(name: string): ChannelKey {
    return new ChannelKey(this.name, name, this.#ports, () => {
      const ledger = this.#current;
      const submit: ChannelClient['submit'] = (payload, options = {}) =>
        this.#submit(ledger, payload, options);
      return { reader: ledger.reader, submit };
    });
  }

  /**
   * Submits many transactions and yields their outcomes in input order. Rejections are yielded, not
   * thrown. If the input throws, the error is rethrown after the outcomes of all earlier
   * transactions.
   *
   * Nothing is submitted until the outcomes are read. If the input is an array, you can also
   * `await` the result to get an array of outcomes.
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
    checkOptions('submitMany', options, submitManyChecks);
    keepFreedMemory();
    const { ids } = this.#options;
    const { clock } = this.#ports;
    const { pin, submitter, audit } = this.#current;
    const { author, crypto } = this.#options;
    let { channelId } = pin;
    const { concurrency } = options;
    const isRepeated = options.untilCommitted === true;
    const timeoutMs = isRepeated ? TIMEOUT_MS_MAX : (options.timeoutMs ?? TIMEOUT_MS_DEFAULT);
    const limit = new OpenLimit(clock);
    const freshId = () => ids.next();
    const begin = (submission: Submission, settled: () => void): Begun => {
      const plain = transactionOf(this.name, submission, freshId, author !== null);
      if (!isTransaction(plain)) return { id: plain.id ?? '', bodyBytes: 0, outcome: plain };
      const transaction = author === null ? plain : signed(crypto, author, channelId!, plain);
      const hasNewId = submission.id === undefined;
      const attempt = (done: (outcome: Outcome) => void): Pending => {
        const deadlineMs = clock.monotonicMs() + timeoutMs;
        const pending = pendingOf(transaction, deadlineMs, done, { hasNewId });
        submitter.add(pending);
        return pending;
      };
      const done = audit.listening(limit.measuring(settled));
      return isRepeated ? untilCommitted(this.#ports, attempt, done) : attempt(done);
    };
    const hasRoom: HasRoom =
      concurrency === undefined
        ? (open, openBytes) => limit.hasRoom(open, openBytes)
        : (open) => open < Math.max(1, concurrency);
    const input =
      author === null || channelId !== null
        ? submissions
        : readAfter(
            this.info({ timeoutMs }).then((info) => {
              channelId = info.channelId;
            }),
            submissions,
          );
    const submitted = isList(submissions)
      ? new AwaitableSubmissions(submissions, input, begin, hasRoom)
      : new OrderedSubmissions(input, begin, hasRoom);
    warnIfUnread(this.#ports, submitted);
    return submitted;
  }

  /**
   * Fetches and verifies a block. `newest`, `oldest` and `config` are resolved by the responding
   * orderer. A request for the next block waits for it to be created.
   *
   * @example
   * const { transactions } = await payments.block(17);
   */
  async block(name: BlockName, options: BlockOptions = {}): Promise<VerifiedBlock> {
    const { audit, reader } = this.#current;
    audit.report();
    return reader.block(name, options);
  }

  /**
   * Returns the contents of a `.tlog-proof` file, with which anyone who has the genesis block can
   * verify that the transaction is in the channel. Waits until a majority of the voters has
   * certified the transaction.
   *
   * @example
   * await writeFile('payment-17.tlog-proof', await payments.prove('payment-17'));
   */
  prove(id: string, options: ProveOptions = {}): Promise<string> {
    return this.#reader.prove(id, options);
  }

  /** Fetches one orderer's copy of a block, for audits. A divergent copy fails verification. */
  blockOf(orderer: string, name: BlockName, options: BlockOptions = {}): Promise<VerifiedBlock> {
    return this.#reader.block(name, options, orderer);
  }

  /**
   * Returns one orderer's copies of 1 to `blocksMax` consecutive blocks, as canonical bytes, for
   * audits. The blocks are checked only as with `verify: false`: the caller must verify the chain.
   */
  batchOf(orderer: string, from: number, blocksMax: number): Promise<Uint8Array[]> {
    return this.#reader.batch(orderer, from, blocksMax);
  }

  /** Creates a light client that uses this connection. Call its `update` method to synchronize. */
  light(options: LightOptions = {}): Promise<LightClient> {
    return this.#reader.certified.openLight(options);
  }

  /**
   * Finds the latest trusted state for a new reader, starting from the older state `before` if one
   * is given. All replies are verified.
   */
  findState(before: string | null = null): Promise<FoundState> {
    return this.#reader.certified.findState(before);
  }

  /**
   * Fetches data from the Merkle tree over the blocks, as the NATS `fetch` endpoint returns it.
   * Example requests are `checkpoint`, `update 17`, `proof 17 0` and `tile/0/000`. The result is
   * not verified, so pass it to a `LightClient` or to `verifyProof`.
   */
  readTree(request: string, options: BlockOptions = {}): Promise<Uint8Array> {
    return this.#reader.tree(request, options);
  }

  /**
   * Iterates over a range of blocks, in order and without gaps. Select the range by number (`from`,
   * `to`), by time (`since`, `until`) or both. The default range is from the oldest block to the
   * newest. Blocks are fetched only as the iteration advances. Afterward, `complete` reports whether
   * the range is final.
   *
   * @example
   * for await (const { number } of payments.blocks({ from: 5, to: 9 })) console.log(number);
   */
  blocks(options: BlocksOptions = {}): BlockRange {
    checkOptions('blocks', options, blocksChecks);
    const reader = this.#reader;
    const { from = 'oldest', to = 'newest', stallTimeoutMs = STALL_TIMEOUT_MS_DEFAULT } = options;
    const onComplete = () => void Object.assign(blocks, { complete: true });
    const range = { from, to, stallTimeoutMs, kind: options.kind, onComplete };
    const blocks = openStream(reader, range, options, (each) => reader.stream(each));
    return Object.assign(blocks, { complete: false });
  }

  /**
   * Returns the number of the first block with a timestamp at or after this time, or null if there
   * is no such block yet. Reads a logarithmic number of blocks; `timeoutMs` applies to each read.
   */
  async firstBlockSince(since: Time, options: SearchOptions = {}): Promise<number | null> {
    checkOptions('firstBlockSince', options, searchChecks);
    const expected = time(since);
    if (expected !== null) throw malformed(`The argument of firstBlockSince must be ${expected}.`);
    const { first, end } = await findFirstSince(this.#reader, since, options);
    return first < end ? first : null;
  }

  /**
   * Iterates over blocks in order and without gaps, and then waits for new ones. Continues across
   * reconnects and leader changes. The default start, `next`, is the block after the one that is
   * newest when the iteration begins.
   *
   * @example
   * for await (const { transactions } of payments.follow({ from: 'oldest', until: stop.signal })) {
   *   for (const transaction of transactions) console.log(transaction.id, textOf(transaction));
   * }
   */
  follow(options: FollowOptions = {}): AsyncIterableIterator<VerifiedBlock> {
    checkOptions('follow', options, followChecks);
    const reader = this.#reader;
    return openStream(reader, followRange(options), options, (range) => reader.stream(range));
  }

  /**
   * Like `follow`, but yields headers. Checks the channel, order and hash chain, not signatures.
   */
  followHeaders(options: FollowOptions = {}): AsyncIterableIterator<HeaderJson> {
    checkOptions('followHeaders', options, followChecks);
    const reader = this.#reader;
    return openStream(reader, followRange(options), options, (range) => reader.headers(range));
  }

  /**
   * Rejects with `BLOCK_NOT_FOUND` if the block does not exist. If the application has seen that
   * block before, the channel has been re-created.
   */
  requireBlock(number: number, options: ReadOptions = {}): Promise<void> {
    return this.#reader.requireBlock(number, options);
  }

  /**
   * Returns the channel's height, leader and members, as known to the responding orderer. That
   * orderer has every block for which this client has received a receipt.
   *
   * @example
   * const { height, leader } = await payments.info();
   */
  info(options: ReadOptions = {}): Promise<InfoReply> {
    return this.#reader.info(options);
  }

  /** Returns one specific orderer's view of the channel, for audits. */
  infoOf(orderer: string, options: ReadOptions = {}): Promise<InfoReply> {
    return this.#reader.info(options, orderer);
  }

  /** Returns the current settings and the members' nodes, read from a verified config block. */
  async configuration(options: ReadOptions = {}): Promise<Configuration> {
    checkOptions('configuration', options, readChecks);
    const limits = countDown(this.#ports.clock, options);
    const { configNumber, settledBy } = await this.info(limits);
    const block = await this.#reader.knownBlock(configNumber, limits);
    // A lagging or dishonest orderer may report an older configuration than the certified one.
    const certified = this.#reader.certified.height.head?.configNumber ?? 0;
    const isOld = certified > configNumber;
    return configurationIn(
      settledBy,
      isOld ? await this.#reader.knownBlock(certified, limits) : block,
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
    const place = { subjects: this.#options.subjects, pin: this.#current.pin };
    if (options.approvals !== undefined || this.#options.administrator === null) {
      return configure(this.#ports, place, settings, options);
    }
    const limits = countDown(this.#ports.clock, options);
    return this.#approvalsOf(settings, options).then((approvals) =>
      configure(this.#ports, place, settings, { ...options, ...limits, approvals }),
    );
  }

  /** Returns the approvals that the channel requires and this client can provide. */
  async #approvalsOf(settings: ChannelSettings, options: ConfigureOptions): Promise<Approval[]> {
    const { timeoutMs, signal, settledBy } = options;
    const { administrator, crypto } = this.#options;
    const [{ config }, { channelId }] = await Promise.all([
      this.configuration({ timeoutMs, signal }),
      this.info({ timeoutMs, signal }),
    ]);
    const approvers = approversOf(config, settings);
    if (administrator === null || approvers.length === 0) return [];
    const signer = signerOf(administrator, crypto);
    if (!approvers.includes(encodeKey(signer.publicKey))) return [];
    const at = { channelId: asHash(fromHex(channelId)), settledBy: asHash(fromHex(settledBy)) };
    return [approveSettings(crypto, signer, at, settings)];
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
    checkOptions('lookup', options, readChecks);
    const { audit, reader } = this.#current;
    audit.report();
    return createLookup(reader, countDown(this.#ports.clock, options))(id);
  }

  /**
   * Returns the state of a transaction: `committed` with its position, `pending` or `unknown`.
   * Unlike `lookup`, this does not fetch the block.
   *
   * @example
   * const { state, block, timestampMs } = await payments.transaction('payment-17');
   */
  transaction(id: string, options: ReadOptions = {}): Promise<TransactionReply> {
    return this.#reader.transaction(id, options);
  }

  /**
   * Verifies a transaction's author signature for this channel. Returns false if it is unsigned.
   */
  isSignedByAuthor(transaction: Transaction): boolean {
    const { channelId } = this;
    return channelId !== null && this.#authors.isSigned(transaction, asHash(fromHex(channelId)));
  }

  /** The signature covers the channel id, so this fetches the id first if it is unknown. */
  async #sign(
    pin: ChannelPin,
    transaction: Transaction,
    author: Signer,
    options: ReadOptions,
  ): Promise<Transaction> {
    const { timeoutMs, signal } = options;
    const channelId = pin.channelId ?? (await this.info({ timeoutMs, signal })).channelId;
    return signed(this.#options.crypto, author, channelId, transaction);
  }

  #authorOf({ author, authorship }: SubmitOptions): Signer | null {
    if (author !== undefined) return signerOf(author, this.#options.crypto);
    return authorship === undefined ? this.#options.author : null;
  }

  #receiptOf(
    submitter: Submitter,
    transaction: Transaction,
    deadlineMs: number,
    { id, signal, trace }: SubmitOptions,
  ): Promise<Receipt> {
    const details = { headers: traceHeaders(trace), hasNewId: id === undefined };
    return new Promise((resolve, reject) => {
      const done = (outcome: Outcome) => {
        signal?.removeEventListener('abort', giveUp);
        if (isReceipt(outcome)) resolve(outcome);
        else reject(errorOf(outcome, pending));
      };
      const pending = pendingOf(transaction, deadlineMs, done, details);
      const giveUp = () => {
        submitter.abandon(pending);
        reject(signal?.reason);
      };
      if (signal !== undefined) withManyListeners(signal).addEventListener('abort', giveUp);
      submitter.add(pending);
    });
  }
}

const isList = (submissions: Submissions): submissions is readonly Submission[] =>
  Array.isArray(submissions);

function followRange({ from, since, kind, onConnectionChange }: FollowOptions): StreamRange {
  const start = from ?? (since === undefined ? 'next' : 'oldest');
  return { from: start, to: null, stallTimeoutMs: null, kind, onConnectionChange };
}

/** Opens a range of blocks, narrowed by the application's times and ended by its signals. */
function openStream<T extends HeaderJson>(
  reader: ChannelReader,
  range: StreamRange & Pick<TimeRange, 'onComplete'>,
  { since, until, signal, stallTimeoutMs: timeoutMs }: Omit<BlocksOptions, 'from'>,
  open: (range: StreamRange) => AsyncGenerator<T, void, undefined>,
): AsyncGenerator<T, void, undefined> {
  const start = (end: Time | undefined, signal: AbortSignal | undefined) =>
    since === undefined && end === undefined && typeof range.to !== 'number'
      ? open({ ...range, signal })
      : streamTimeRange(reader, { ...range, since, until: end, timeoutMs, signal }, open);
  if (!isSignal(until)) return start(until, signal);
  return endingWith(until, signal, (either) => start(undefined, either));
}

function traceHeaders(trace: SubmitOptions['trace']): HeaderRecord | null {
  if (trace === undefined) return null;
  const { traceparent, tracestate } = trace;
  return {
    [headerNames.traceparent]: traceparent,
    ...(tracestate !== undefined && { [headerNames.tracestate]: tracestate }),
  };
}
