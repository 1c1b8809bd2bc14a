/**
 * Serves one Fabric channel: follows the Cairn channel, stores the derived blocks, and submits
 * transactions.
 *
 * It can resume from any point, because blocks that are missing on disk are derived again.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import {
  CairnError,
  type ChannelClient,
  type Configuration,
  type ConnectionListener,
  jsonOf,
  type VerifiedBlock,
} from '@cairn/client';
import { findFirstIndex } from '@cairn/ledger';
import { errnoOf } from '@cairn/platform/files';
import { structuredWaitLog, WaitState } from '@cairn/toolkit';
import { LINGER } from '@cairn/transport';
import { type BlockSigner, type DerivedBlock, hashOf, signedBlock } from '../blocks.ts';
import type { ChannelConfiguration } from '../configuration/channel.ts';
import {
  begin,
  configurationIn,
  type Derivation,
  derive,
  newestRule,
  processConfigBlock,
  requireRule,
  START_RECORD_ID,
  type StartRecord,
  stateAt,
  writeCut,
  writeStartRecord,
} from '../derivation.ts';
import { type ReadEnvelope, readEnvelope } from '../envelopes.ts';
import { Rejected, UnsupportedInput } from '../errors.ts';
import { block } from '../messages.ts';
import { Batcher, cutDelayMs, cutTimeMs, DELAY_MS_MAX } from './batching.ts';
import type { BlockStore, CairnPosition } from './block-store.ts';
import { requireBlockSigner } from './identity.ts';
import type { Log } from './log.ts';
import { Pacer } from './pacer.ts';

export interface FollowedChannelOptions {
  readonly channelId: string;
  /** The label that distinguishes Cairn channels of the same name in the orderers' metrics. */
  readonly ledger: string;
  readonly store: BlockStore;
  readonly orders: Pick<
    ChannelClient,
    'submit' | 'follow' | 'height' | 'transaction' | 'block' | 'info'
  >;
  readonly signer: BlockSigner;
  readonly authorKey: string | undefined;
  readonly log: Log;
}

/** The fields of a Cairn config block that the adapter uses. */
interface ConfigDocument {
  readonly recovered?: true;
  /** Absent at the start of the oldest chains. */
  readonly config?: Configuration['config'];
}

/** A cut request that has failed, or has not appeared in a Cairn block, is retried after this delay. */
const CUT_RETRY_MS = 500;
/**
 * After this long without a connection, streams are closed so that peers try another adapter. A
 * Cairn leader election takes less time.
 */
const DISCONNECT_GRACE_MS = 3_000;
const RETRY_MS = 1_000;

const UNKNOWN_OUTCOME_MESSAGE = 'The outcome of the transaction is unknown. Submit it again.';

/** The outcome of a transaction is unknown. A later retry or another adapter can determine it. */
export class ContactLost extends Error {
  override name = 'ContactLost';
}

/** The reason why a transaction was excluded from the chain, or null if it was included. */
export type Outcome = string | null;

/** The position of a transaction in the Cairn channel. */
type TransactionPosition = Partial<Pick<CairnPosition, 'block' | 'index'>>;

/** A transaction that this adapter has received but not yet responded to. */
interface PendingTransaction {
  readonly bytes: Buffer;
  readonly read: ReadEnvelope | undefined;
  /** Set when derivation reaches the transaction with this id. */
  outcome: Outcome | undefined;
}

export class FollowedChannel {
  readonly #options: FollowedChannelOptions;
  readonly #waits: WaitState;
  readonly #stop = new AbortController();
  /** Aborting this controller restarts the Cairn block stream from the store's last block. */
  #round = new AbortController();
  readonly #orders = new Map<string, PendingTransaction>();
  readonly #batcher = new Batcher((count) => this.#cutAfterBatch(count));
  readonly #pacer = new Pacer();
  #state: Derivation | null = null;
  /** The number of Cairn blocks processed so far. */
  #cairnHeight = 0;
  #cairnHeightAtStart = Number.POSITIVE_INFINITY;
  readonly #waiting = new Set<() => void>();
  /** Timestamps of the pending block. */
  readonly #times = { previousAtMs: 0, firstAtMs: 0, lastAtMs: 0 };
  #cut: NodeJS.Timeout | undefined;
  #isCutting = false;
  #lost: NodeJS.Timeout | undefined;
  #hasContact = true;
  #rule = 1;
  #signerCheckedIn: ChannelConfiguration | null = null;
  /**
   * True if a Cairn administrator has frozen the channel. Its blocks remain readable, but it
   * accepts no transactions.
   */
  isFrozen = false;
  /** The reason why Cairn would reject this adapter's transactions. Blocks remain readable. */
  authorProblem: string | null = null;
  /** The reason why the adapter has permanently stopped serving the channel. */
  failure: string | null = null;

  constructor(options: FollowedChannelOptions) {
    this.#options = options;
    this.#waits = new WaitState(structuredWaitLog(options.log));
    options.store.onRewind = () => {
      options.log.warn({ from: this.height }, 'A stored block is damaged: deriving it again');
      this.#round.abort();
      this.#cairnHeight = 0;
      this.#waitForCairn();
    };
    this.#run().catch((error: unknown) => this.#fail(error));
  }

  get ledger(): string {
    return this.#options.ledger;
  }

  get height(): number {
    return this.#options.store.height;
  }

  /** The current configuration, or null until the first Cairn block has been processed. */
  get configuration() {
    return this.#state?.configuration ?? null;
  }

  /**
   * True once the adapter has caught up. Serving earlier would make clients wait for blocks that
   * other adapters already have.
   */
  get isServing(): boolean {
    return (
      this.failure === null && this.#hasContact && this.#cairnHeight >= this.#cairnHeightAtStart
    );
  }

  /**
   * The reason why the adapter cannot order or deliver new blocks, or null. Without a leader, it
   * keeps serving the stored blocks, because no other adapter can do more.
   */
  get problem(): string | null {
    const delay = this.isServing
      ? null
      : 'The adapter cannot reach Cairn or has not caught up yet.';
    return this.failure ?? this.authorProblem ?? this.#waits.problem?.message ?? delay;
  }

  /** Throws unless the current derivation rule permits a change to `next`. */
  requireRule(next: ChannelConfiguration): void {
    requireRule(this.#state!, next);
  }

  read(number: number): Buffer {
    return this.#options.store.read(number).bytes;
  }

  /** Resolves when a block is added, `isServing` changes, or `signal` is aborted. */
  changed(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        this.#waiting.delete(done);
        signal?.removeEventListener('abort', done);
        resolve();
      };
      this.#waiting.add(done);
      signal?.addEventListener('abort', done);
    });
  }

  /**
   * Resolves once a quorum has the transaction on disk and its outcome is known. `read` is the
   * result of `readEnvelope(bytes)`, if available.
   */
  async order(id: string, bytes: Buffer, read?: ReadEnvelope): Promise<Outcome> {
    const order: PendingTransaction = { bytes, read, outcome: undefined };
    const others = this.#orders.size;
    this.#orders.set(id, order);
    try {
      const isPaced = this.#pacedRate !== null;
      const { block: number = 0, index = 0 } = await new Promise<TransactionPosition>((resolve) =>
        this.#batcher.add(bytes.length, others, isPaced, () =>
          resolve(this.#submit(id, bytes, isPaced)),
        ),
      );
      while (order.outcome === undefined && this.#cairnHeight <= number) {
        if (!this.isServing) throw new ContactLost(UNKNOWN_OUTCOME_MESSAGE);
        await this.changed();
      }
      const { outcome } = order;
      return outcome === undefined ? this.#storedOutcome(id, { block: number, index }) : outcome;
    } finally {
      if (this.#orders.get(id) === order) this.#orders.delete(id);
    }
  }

  #submit(id: string, bytes: Buffer, isPaced: boolean): Promise<TransactionPosition> {
    const { orders } = this.#options;
    // The other adapters' batches and the cut follow within milliseconds, and can share one block.
    const options = { id, [LINGER]: isPaced };
    return orders.submit(bytes, options).catch(async (error: unknown) => {
      if (!(error instanceof CairnError) || error.code !== 'ID_CONFLICT') throw error;
      // The transaction that Cairn already ordered under this id wins, even if its bytes differ.
      const found = await orders.transaction(id);
      if (found.state !== 'committed') throw new ContactLost(UNKNOWN_OUTCOME_MESSAGE);
      return found;
    });
  }

  close(): void {
    this.failure ??= 'This adapter has left the channel.';
    this.#stop.abort();
    this.#waits.close();
    clearTimeout(this.#cut);
    clearTimeout(this.#lost);
    this.#wake();
    this.#options.store.close();
  }

  async #run(): Promise<void> {
    while (!this.#stop.signal.aborted) {
      this.#round = new AbortController();
      try {
        await this.#followCairn();
      } catch (error) {
        if (!this.#round.signal.aborted) await this.#pauseAfter(error);
      }
      // The stream has ended with the round, so it cannot report that its outage is over.
      this.#waits.report('stream', null);
    }
  }

  /** Rethrows the error unless it is transient. */
  async #pauseAfter(error: unknown): Promise<void> {
    if (errnoOf(error) === 'ENOSPC') {
      this.#waits.report('round', { code: 'ENOSPC', message: 'No disk space for the next block.' });
      this.#waitForCairn();
    } else if (error instanceof CairnError && error.retryable) this.#waits.report('round', error);
    else throw error;
    await sleep(RETRY_MS);
  }

  /** Stops serving, so that peers and clients use another adapter until this one has caught up. */
  #waitForCairn(): void {
    this.#cairnHeightAtStart = Number.POSITIVE_INFINITY;
    this.#wake();
  }

  async #followCairn(): Promise<void> {
    const { orders, store } = this.#options;
    const signal = AbortSignal.any([this.#stop.signal, this.#round.signal]);
    const position = store.positionAfter(store.height - 1);
    const { point, config } = this.#storedEnd();
    const first = position === null ? writeStartRecord(point, config) : null;
    if (first !== null) await this.#submitStartRecord(first);
    this.#state = position === null ? null : stateAt(point, configurationIn(config), this.#rule);
    this.#checkSigner();
    const height = await orders.height({ signal });
    this.#cairnHeightAtStart = height;
    const { block: number, previousHash: hash } = position ?? {};
    const from = number === undefined || hash === undefined ? 1 : { number: number - 1, hash };
    const reportOutage = this.#waits.listenerFor('stream');
    const onConnectionChange: ConnectionListener = (connected, reason) => {
      reportOutage(connected, reason);
      this.#onConnectionChange(connected);
    };
    let hasSettings = false;
    for await (const next of orders.follow({ from, until: signal, onConnectionChange })) {
      // Read the settings that applied at this block, because the latest settings may specify a
      // later derivation rule.
      if (!hasSettings) this.#applySettings(await orders.block(next.configNumber, { signal }));
      hasSettings = true;
      if (signal.aborted) return;
      this.#processBlock(next, next.number === number ? (position?.index ?? 0) : 0, first);
      this.#cairnHeight = next.number + 1;
      if (this.#cairnHeight === height) this.#options.log.info({}, 'Serving the channel');
      if (this.#cairnHeight >= height) this.#waits.report('round', null);
      this.#scheduleCut();
      this.#wake();
    }
  }

  /**
   * Submits the start record, which is the first transaction of the Cairn channel. If another
   * adapter has submitted the same record under its own signature, Cairn reports an id conflict.
   * The conflict is not an error here, because the record's bytes are compared later.
   */
  async #submitStartRecord(first: Buffer): Promise<void> {
    const { orders } = this.#options;
    await orders.submit(first, { id: START_RECORD_ID }).catch((error: unknown) => {
      if (!(error instanceof CairnError)) throw error;
      if (/^NOT_(SIGNED|A_WRITER)$/.test(error.code)) {
        throw new Rejected(`${this.#describeAuthor()} Then restart the adapter.`);
      }
      if (error.code !== 'ID_CONFLICT') throw error;
    });
  }

  #describeAuthor(): string {
    const { authorKey, channelId } = this.#options;
    return authorKey === undefined
      ? 'The Cairn channel accepts only signed transactions. Start this adapter with --author.'
      : `The --author of this adapter is not a writer of the Cairn channel. Run "cairn writer add ${authorKey} -c ${channelId}".`;
  }

  /** Adopts the settings in a Cairn config block. Throws if they specify an unknown rule. */
  #applySettings({ transactions }: VerifiedBlock): ConfigDocument {
    const { authorKey = '', log } = this.#options;
    const document = jsonOf(transactions[0]!) as ConfigDocument;
    const { writers, fabricAdapters } = document.config?.policies ?? {};
    const { rule = 1, release } = fabricAdapters ?? {};
    if (rule > newestRule.rule) {
      throw new UnsupportedInput(
        `The channel uses derivation rule ${rule}, but this adapter supports rules up to ${newestRule.rule}. Upgrade the adapter to Cairn ${release} or later.`,
      );
    }
    this.#rule = rule;
    if (this.#state !== null) this.#state.rule = rule;
    this.isFrozen = document.config?.frozen === true;
    const problem = writers?.keys.includes(authorKey) === false ? this.#describeAuthor() : null;
    if (problem !== null && this.authorProblem === null)
      log.warn({ reason: problem }, 'Cannot submit');
    this.authorProblem = problem;
    return document;
  }

  /**
   * Returns the point after the last stored block, and the latest config envelope. Adapters with the
   * same pre-migration blocks therefore build the same start record.
   */
  #storedEnd(): { readonly point: StartRecord; readonly config: Buffer } {
    const { store, channelId: channel } = this.#options;
    const { bytes, lastConfig } = store.read(store.height - 1);
    const config = block.read(this.read(lastConfig)).data!.items[0]!;
    const previous = hashOf(block.read(bytes).header!).toString('hex');
    return { point: { channel, config: lastConfig, next: store.height, previous }, config };
  }

  #processBlock(cairn: VerifiedBlock, start: number, first: Buffer | null): void {
    const { number, previousHash, kind, transactions } = cairn;
    const position = (index: number): CairnPosition => ({ block: number, index, previousHash });
    if (kind === 'config') {
      const isRecovered = this.#applySettings(cairn).recovered === true;
      if (this.#state !== null)
        this.#storeBlocks(processConfigBlock(this.#state, isRecovered), position(1));
      const loss = 'Cairn has lost blocks: the Fabric chain must continue in another Cairn channel';
      if (isRecovered) this.#options.log.warn({}, loss);
      return;
    }
    const nowMs = performance.now();
    for (const [index, { id, payload }] of transactions.entries()) {
      if (index < start) continue;
      const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
      if (this.#state === null) {
        if (first?.equals(bytes) !== true) {
          throw new UnsupportedInput(
            'The Cairn channel begins with another Fabric channel, or at a different Fabric block.',
          );
        }
        this.#state = begin(bytes, this.#rule);
        this.#checkSigner();
        continue;
      }
      const order = this.#orders.get(id);
      const known = order?.bytes.equals(bytes) === true ? order.read : undefined;
      const step = derive(this.#state, id, bytes, known);
      this.#storeBlocks(step.before, position(index));
      this.#storeBlocks(step.after, position(index + 1));
      if (order !== undefined) order.outcome = step.rejection;
      this.#checkSigner();
      if (step.rejection === null) {
        if (this.#state.pending.length === 1) this.#times.firstAtMs = nowMs;
        this.#times.lastAtMs = nowMs;
        if (!id.startsWith('cut-')) this.#pacer.record(cairn.timestampMs);
      } else if (!id.startsWith('cut-')) {
        const fields = { transaction: id, reason: step.rejection };
        this.#options.log.warn(fields, 'Ordered by Cairn but excluded from the Fabric chain');
      }
    }
  }

  /**
   * Stops the channel before it stores a signature that peers would reject. Peers verify each block
   * against the previous configuration, so a config block is stored before this check.
   */
  #checkSigner(): void {
    const { configuration } = this;
    if (configuration === null || configuration === this.#signerCheckedIn) return;
    requireBlockSigner(configuration, this.#options.signer);
    this.#signerCheckedIn = configuration;
  }

  #storeBlocks(blocks: readonly DerivedBlock[], position: CairnPosition): void {
    const { store, signer } = this.#options;
    for (const derived of blocks) {
      const bytes = signedBlock(derived, signer);
      store.append({ bytes, lastConfig: Number(derived.lastConfig), position });
      this.#times.previousAtMs = performance.now();
    }
  }

  /** Null unless batches are paced. A short `BatchTimeout` leaves no time to hold transactions. */
  get #pacedRate(): number | null {
    const hasTime = (this.configuration?.batchTimeoutMs ?? 0) >= DELAY_MS_MAX;
    return hasTime && this.#pacer.isPacing ? this.#pacer.rate : null;
  }

  #scheduleCut(): void {
    clearTimeout(this.#cut);
    const state = this.#state;
    if (state === null || this.#isCutting || !this.#isPending(state.next)) return;
    const block = {
      ...this.#times,
      transactions: state.pending.length,
      pacedRate: this.#pacedRate,
    };
    const leftMs = cutTimeMs(block, state.configuration.batchTimeoutMs) - performance.now();
    this.#cut = setTimeout(() => this.#submitCut(0), Math.max(0, leftMs));
  }

  #cutAfterBatch(count: number): void {
    const state = this.#state;
    if (state === null || this.#isCutting || this.failure !== null) return;
    const lastAtMs = performance.now();
    const block = {
      previousAtMs: this.#times.previousAtMs,
      firstAtMs: state.pending.length === 0 ? lastAtMs : this.#times.firstAtMs,
      lastAtMs,
      transactions: state.pending.length + count,
      pacedRate: this.#pacedRate,
    };
    const delayMs = cutDelayMs(block, state.configuration.batchTimeoutMs);
    if (delayMs !== null) void this.#submitCut(delayMs);
  }

  async #submitCut(delayMs: number): Promise<void> {
    clearTimeout(this.#cut);
    this.#isCutting = true;
    const next = this.#state?.next ?? 0n;
    if (delayMs > 0) await sleep(delayMs);
    // Flush the batched transactions, so that they share a message with the cut and enter this
    // block.
    else this.#batcher.release();
    // All adapters use the same id for the first attempt, so that only one cut is ordered.
    let id = `cut-${next}`;
    do {
      const receipt = await this.#options.orders.submit(writeCut(next), { id }).catch(() => null);
      // If the block is still open after this cut was processed, the cut was ordered too early.
      const isProcessed = () => receipt !== null && receipt.block < this.#cairnHeight;
      const signal = AbortSignal.timeout(CUT_RETRY_MS);
      while (this.#isPending(next) && !isProcessed() && !signal.aborted) await this.changed(signal);
      id = `cut-${next}-${Math.random().toString(36).slice(2)}`;
    } while (this.#isPending(next));
    this.#isCutting = false;
    this.#scheduleCut();
  }

  #isPending(next: bigint): boolean {
    return this.failure === null && this.#state?.next === next && this.#state.pending.length > 0;
  }

  /** Looks up the outcome of a transaction that was derived before this adapter received it. */
  #storedOutcome(id: string, at: { readonly block: number; readonly index: number }): Outcome {
    const { store } = this.#options;
    const isAfter = (number: number): boolean => {
      const position = store.positionAfter(number);
      return position !== null && (position.block - at.block || position.index - at.index) > 0;
    };
    const first = findFirstIndex(store.height, isAfter);
    const items = first < store.height ? (block.read(this.read(first)).data?.items ?? []) : [];
    const isThere = [...items, ...(this.#state?.pending ?? [])].some(
      (bytes) => bytes.includes(id) && readEnvelope(bytes).transactionId === id,
    );
    return isThere ? null : 'The transaction was ordered earlier and was not included in a block.';
  }

  #onConnectionChange(connected: boolean): void {
    clearTimeout(this.#lost);
    this.#lost = undefined;
    if (!connected) return this.#checkContactSoon();
    this.#hasContact = true;
    this.#wake();
  }

  /**
   * A channel without a leader interrupts the stream too. The adapter keeps serving for as long as
   * an orderer responds and has no newer block.
   */
  #checkContactSoon(): void {
    const timeoutMs = DISCONNECT_GRACE_MS / 2;
    const timer = setTimeout(async () => {
      const info = await this.#options.orders.info({ timeoutMs }).catch(() => null);
      if (this.#lost !== timer || this.#stop.signal.aborted) return;
      this.#hasContact = info !== null && info.height <= this.#cairnHeight;
      this.#wake();
      this.#checkContactSoon();
    }, timeoutMs);
    this.#lost = timer;
  }

  #fail(error: unknown): void {
    if (this.#stop.signal.aborted) return;
    this.#waits.close();
    this.failure = error instanceof Error ? error.message : String(error);
    this.#options.log.error({ reason: this.failure }, 'Stopped serving the channel');
    this.#wake();
  }

  #wake(): void {
    for (const done of [...this.#waiting]) done();
  }
}
