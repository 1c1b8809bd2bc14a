/**
 * Submits transactions to one ledger: validates and signs them, queues them in the `Submitter`, and
 * has their receipts audited. `ChannelClient` documents the methods.
 */
import type { Signer, Transaction } from '@cairn/ledger';
import { keepFreedMemory } from '@cairn/platform';
import {
  CairnError,
  encodeBatch,
  type HeaderRecord,
  headerNames,
  LINGER,
  ONE_DEADLINE,
  type Receipt,
} from '@cairn/transport';
import { Deadline } from '../call/deadline.ts';
import { onAbort, throwIfAborted } from '../call/signals.ts';
import { checkOptions, malformed, submitChecks, submitManyChecks, warnOnce } from '../checks.ts';
import { OpenLimit } from '../flow-control/open-limit.ts';
import { TIMEOUT_MS_DEFAULT } from '../limits.ts';
import type { AtomicOptions, ReadOptions, SubmitManyOptions, SubmitOptions } from '../options.ts';
import type { ChannelReader, ReaderOptions } from '../read/reader.ts';
import type { RequestPorts } from '../retry/retry.ts';
import {
  type AtomicItem,
  type AtomicReceipt,
  atomicChecks,
  type CheckedItem,
  checkFrameSize,
  checkItems,
  receiptsOf,
} from './atomic.ts';
import { AwaitableSubmissions, warnIfUnread } from './awaited.ts';
import {
  bodyBytesOf,
  errorOf,
  errorOfPreparation,
  isNewReceipt,
  isReceipt,
  type Outcome,
  type PendingDetails,
  pendingOf,
  type SubmissionState,
} from './pending.ts';
import { withProof, withProofs } from './proof-of-receipt.ts';
import type { ReceiptAudit } from './receipt-audit.ts';
import { frameLimits } from './request.ts';
import { Sequence } from './sequence.ts';
import { signerOf, signSubmission } from './signing.ts';
import {
  type HasRoom,
  OrderedSubmissions,
  readAfter,
  type StartedSubmission,
  type Submissions,
  type Submitted,
} from './submit-many.ts';
import { isAfterClose, Submitter } from './submitter.ts';
import { parseTrace } from './traces.ts';
import {
  isTransaction,
  type Submission,
  type TransactionIds,
  transactionOf,
} from './transactions.ts';
import type { UnresolvedIds } from './unresolved-ids.ts';
import { WaitReporter } from './wait-reporter.ts';

export interface WriterOptions extends ReaderOptions {
  /** Signs submissions that do not specify an author. If null, they are not signed. */
  readonly author: Signer | null;
  readonly ids: TransactionIds;
  readonly unresolvedIds: UnresolvedIds;
}

export class ChannelWriter {
  readonly #options: WriterOptions;
  readonly #ports: RequestPorts;
  readonly #reader: ChannelReader;
  readonly #audit: ReceiptAudit;
  readonly #submitter: Submitter;
  /** Has its own window, so that atomic batches that keep retrying never delay other submissions. */
  readonly #batchSubmitter: Submitter;

  constructor(
    options: WriterOptions,
    ports: RequestPorts,
    reader: ChannelReader,
    audit: ReceiptAudit,
  ) {
    this.#options = options;
    this.#ports = ports;
    this.#reader = reader;
    this.#audit = audit;
    this.#submitter = new Submitter({ ...options, leaders: reader.leaders }, ports);
    this.#batchSubmitter = new Submitter({ ...options, leaders: reader.leaders }, ports);
  }

  /** Pass null for `calls` if the submission is a step of a call that is already counted. */
  async submit(
    payload: Uint8Array | string,
    options: SubmitOptions & { readonly [LINGER]?: boolean },
    calls: RequestPorts['calls'] | null = this.#ports.calls,
  ): Promise<Receipt> {
    const { channel, ids } = this.#options;
    checkOptions<SubmitOptions>('submit', options, submitChecks);
    this.#audit.report();
    throwIfAborted(options.signal);
    const author = this.#authorOf(options);
    const { authorship } = options;
    // Released programs pass a whole signed transaction as `authorship`, and rely on its id.
    const { id = (authorship as Partial<Transaction> | undefined)?.id } = options;
    const submission = { id, payload, authorship };
    const plain = transactionOf(channel, submission, () => ids.next(), author !== null);
    if (!isTransaction(plain)) throw new CairnError(plain);
    const deadline = Deadline.perCall(this.#ports, limitsOf('submit', options));
    const reporter = this.#reporterOf(options);
    // `OpenCalls.track` would cost a promise for each submission, so the call is counted directly.
    calls?.begin();
    try {
      const hasNewId = id === undefined && authorship === undefined;
      const transaction =
        author === null
          ? plain
          : await reportReads(reporter, deadline, this.#sign(plain, author, deadline, hasNewId));
      // The signal may have been aborted while the transaction was being signed.
      throwIfAborted(options.signal);
      const headers = options[LINGER] ? lingerHeaders : null;
      const trace = parseTrace(options.trace);
      const details = { headers, trace, hasNewId };
      const receipt = await this.#submitForReceipt(transaction, deadline, details, reporter);
      const { certified } = this.#reader;
      const { recoveries } = certified;
      if (options.certified === true) {
        const proving = withProof(certified, receipt, transaction, deadline);
        await reportReads(reporter, deadline, proving, receipt);
      }
      // A recovery during the wait for the proof may have discarded the block.
      const needsAudit = options.certified !== true || receipt.proof === undefined;
      if (needsAudit && recoveries === certified.recoveries) this.#audit.received(receipt);
      return receipt;
    } catch (error) {
      calls?.noteFailure(error);
      throw error;
    } finally {
      calls?.end();
    }
  }

  async submitAtomic(
    items: readonly AtomicItem[],
    options: AtomicOptions,
  ): Promise<AtomicReceipt[]> {
    checkOptions('submitAtomic', options, atomicChecks);
    this.#audit.report();
    throwIfAborted(options.signal);
    const { bus } = this.#ports;
    const deadline = Deadline.perCall(this.#ports, limitsOf('submitAtomic', options));
    const reporter = this.#reporterOf(options);
    const author = this.#authorOf(options);
    let checked = checkItems(this.#options.channel, items, author !== null);
    checkFrameSize(checked, author !== null, frameLimits(bus.payloadBytesMax));
    if (author !== null)
      checked = await reportReads(reporter, deadline, this.signItems(checked, author, deadline));
    const headers = parseTrace(options.trace)?.headers ?? null;
    const receipts = await this.commitItems(checked, deadline, headers, reporter);
    if (options.certified !== true) return receipts;
    const source = { reader: this.#reader, crypto: this.#options.crypto };
    const transactions = checked.map(({ transaction }) => transaction);
    const proving = withProofs(source, receipts, transactions, deadline);
    await reportReads(reporter, deadline, proving, receipts.at(-1));
    return receipts;
  }

  /** Makes the checks with which a submission begins, and returns the author of the call. */
  checkAndGetAuthor(
    options: Pick<SubmitOptions, 'author' | 'signal'> & { readonly id: string },
  ): Signer | null {
    const { unresolvedIds, pin } = this.#options;
    this.#audit.report();
    throwIfAborted(options.signal);
    // The submitter checks only the first id of a batch, so each call's id is checked here.
    const mismatch = unresolvedIds.mismatchOf(options.id, pin);
    if (mismatch === null) return this.#authorOf(options);
    const rejected = { ...mismatch, id: options.id };
    unresolvedIds.note(rejected, pin);
    throw new CairnError(rejected);
  }

  /** Signs the items that have no signature yet. */
  async signItems(items: readonly CheckedItem[], author: Signer, deadline: Deadline) {
    const result: CheckedItem[] = [];
    for (const item of items) {
      if (item.transaction.signature !== undefined) result.push(item);
      else
        result.push({ ...item, transaction: await this.#sign(item.transaction, author, deadline) });
    }
    return result;
  }

  /** Commits checked items as one atomic batch. */
  async commitItems(
    items: readonly CheckedItem[],
    deadline: Deadline,
    headers: HeaderRecord | null,
    reporter?: WaitReporter,
  ) {
    throwIfAborted(deadline.signal);
    const members = items.map(({ transaction }) => ({
      transaction,
      bodyBytes: bodyBytesOf(transaction),
    }));
    const requiredIds = items.map(({ requiredId }) => requiredId);
    const ids = items.map(({ transaction }) => transaction.id);
    const batch = { ids, frame: encodeBatch(members, requiredIds) };
    const first = await this.#submitForReceipt(
      items[0]!.transaction,
      deadline,
      { headers, batch },
      reporter,
    );
    this.#audit.received(first);
    return receiptsOf(first, items);
  }

  submitMany(
    submissions: Submissions,
    options: SubmitManyOptions & { readonly [ONE_DEADLINE]?: boolean },
  ): AsyncIterableIterator<Submitted> {
    checkOptions<SubmitManyOptions>('submitMany', options, submitManyChecks);
    keepFreedMemory();
    const { clock, timeoutMs: defaultMs = TIMEOUT_MS_DEFAULT } = this.#ports;
    const { channel, pin, ids, author, crypto } = this.#options;
    const { concurrency } = options;
    const { timeoutMs = defaultMs } = limitsOf('submitMany', options);
    const trace = parseTrace(options.trace);
    const limit = new OpenLimit(clock, isNewReceipt);
    const freshId = () => ids.next();
    const deadline = options[ONE_DEADLINE]
      ? Deadline.perCall(this.#ports, { timeoutMs }, 'stream')
      : Deadline.perStep(this.#ports, { timeoutMs }, 'stream');
    const sequence =
      options.ordered === true
        ? new Sequence(this.#submitter, clock, {
            trace,
            deadline,
            // Unlike a bulk load, the callers of a REST API do not slow down with the system. Their
            // submissions therefore get a queue time, which allows shedding them.
            queuedAtMs: options[ONE_DEADLINE] ? clock.monotonicMs() : null,
            // An array is finite, so each of its items gets an outcome.
            stopped: () => isList(submissions) || submitted.endInput(),
          })
        : null;
    const reporter = this.#reporterOf(options);
    const observe = (done: (outcome: Outcome) => void) => {
      if (reporter === undefined) return this.#audit.observe(done);
      reporter.begin(() => this.#submitter.oldestFailure);
      return this.#audit.observe((outcome) => {
        done(outcome);
        reporter.end(outcome);
      });
    };
    const begin = (submission: Submission, settled: () => void): StartedSubmission => {
      const plain = transactionOf(channel, submission, freshId, author !== null);
      if (!isTransaction(plain)) return { id: plain.id ?? '', bodyBytes: 0, outcome: plain };
      const isReady = author === null || plain.signature !== undefined;
      const transaction = isReady ? plain : signSubmission(crypto, author, pin.channelId!, plain);
      const hasNewId = submission.id === undefined;
      if (sequence !== null) {
        return sequence.add(transaction, hasNewId, observe(settled));
      }
      const done = observe(limit.sampleLatency(settled));
      const deadlineMs = clock.monotonicMs() + timeoutMs;
      const pending = pendingOf(transaction, deadlineMs, done, { trace, hasNewId });
      this.#submitter.add(pending);
      return pending;
    };
    const hasRoom: HasRoom =
      concurrency === undefined
        ? (open, openBytes) => limit.hasRoom(open, openBytes)
        : (open) => open < Math.max(1, concurrency);
    const readChannelId = () =>
      reportReads(
        reporter,
        deadline,
        this.#readChannelId(stateOfUnread(submissions), deadline.step()),
      );
    const input =
      author !== null && pin.channelId === null
        ? readAfter(readChannelId(), submissions)
        : submissions;
    const submitted: OrderedSubmissions = isList(submissions)
      ? new AwaitableSubmissions(submissions, input, begin, hasRoom)
      : new OrderedSubmissions(input, begin, hasRoom);
    submitted.onStop = () => sequence?.cancel();
    submitted.calls = this.#ports.calls;
    warnIfUnread(this.#ports, submitted);
    return submitted;
  }

  /** The first reply pins the channel id. */
  async #readChannelId(state: SubmissionState, deadline: Deadline): Promise<void> {
    const isUsageError = isAfterClose(this.#ports);
    await this.#reader.info(deadline).catch((error: unknown) => {
      throw isUsageError ? error : errorOfPreparation(this.#options.channel, state, error);
    });
  }

  /** The signature covers the channel id, so this fetches the id first if it is unknown. */
  async #sign(transaction: Transaction, author: Signer, deadline: Deadline, hasNewId = false) {
    const { pin, crypto } = this.#options;
    if (pin.channelId === null)
      await this.#readChannelId({ id: transaction.id, hasNewId }, deadline);
    return signSubmission(crypto, author, pin.channelId!, transaction);
  }

  #authorOf({ author, authorship }: SubmitOptions): Signer | null {
    if (author === undefined) return authorship === undefined ? this.#options.author : null;
    if (authorship === undefined) return signerOf(author, this.#options.crypto);
    throw malformed('A transaction has one signature. Pass either author or authorship, not both.');
  }

  #reporterOf({ onConnectionChange }: SubmitManyOptions | SubmitOptions): WaitReporter | undefined {
    return onConnectionChange && new WaitReporter(this.#ports, onConnectionChange);
  }

  #submitForReceipt(
    transaction: Transaction,
    { atMs, signal, call }: Deadline,
    { headers = null, trace = null, hasNewId = false, batch = null }: PendingDetails,
    reporter: WaitReporter | undefined,
  ): Promise<Receipt> {
    const queuedAtMs = this.#ports.clock.monotonicMs();
    const details = {
      headers,
      trace,
      hasNewId,
      batch,
      queuedAtMs,
      isCall: call.purpose === 'call',
    };
    const submitter = batch === null ? this.#submitter : this.#batchSubmitter;
    return new Promise((resolve, reject) => {
      const done = (outcome: Outcome) => {
        listener?.cancel();
        if (isReceipt(outcome)) resolve(outcome);
        else reject(errorOf(outcome, pending));
        reporter?.end(outcome);
      };
      const pending = pendingOf(transaction, atMs, done, details);
      const giveUp = () => {
        listener?.cancel();
        submitter.abandon(pending);
        reject(signal?.reason);
        reporter?.end();
      };
      reporter?.begin(() => (pending.isQueued ? submitter.oldestFailure : pending.lastRejection));
      const listener = signal && onAbort(signal, giveUp);
      submitter.add(pending);
    });
  }
}

/** Reports the failures of the reads before a submission, or of those that prove its `receipt`. */
function reportReads<T>(
  reporter: WaitReporter | undefined,
  { call }: Deadline,
  reads: Promise<T>,
  receipt?: Receipt,
): Promise<T> {
  if (reporter === undefined) return reads;
  reporter.begin(() => call.failure);
  return reads.finally(() => reporter.end(receipt?.proof === undefined ? undefined : receipt));
}

/** Returns the timeout and signal of a call. `untilCommitted` is an infinite timeout. */
function limitsOf(call: string, options: SubmitOptions): ReadOptions {
  if (options.untilCommitted !== true) return options;
  if (options.timeoutMs !== undefined) {
    warnOnce(`${call} ignores timeoutMs, because untilCommitted retries without a time limit.`);
  }
  return { timeoutMs: Number.POSITIVE_INFINITY, signal: options.signal };
}

const isList = (submissions: Submissions): submissions is readonly Submission[] =>
  Array.isArray(submissions);

/** Only an array can be searched for ids without consuming it. Its items are not validated yet. */
const stateOfUnread = (submissions: Submissions): SubmissionState => ({
  id: undefined,
  hasNewId: isList(submissions) && submissions.every((each) => each?.id === undefined),
});

const lingerHeaders: HeaderRecord = { [headerNames.linger]: 'true' };
