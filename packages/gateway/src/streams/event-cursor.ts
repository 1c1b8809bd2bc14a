/**
 * Produces the events of one stream. A stream that is up to date takes its blocks from the shared
 * log, and one that is behind reads from an orderer until it has caught up.
 *
 * Invariant: a cursor that waits holds only its position and the memory that it has reserved. It is
 * not a generator, because a suspended generator would keep its last block and event alive.
 */
import type { ChannelClient } from '@cairn/client';
import { CairnError, type Rejection } from '@cairn/transport';
import { disconnection } from '../disconnection.ts';
import { BlockLog, type LoggedBlock, type Position, type SourceOptions } from './block-log.ts';
import { CHUNK_CHARACTERS_MAX, endOfEvents, type OpenStream } from './event-stream.ts';
import { type ReaderKind, SMALL_EVENT_BYTES } from './stream-memory.ts';

const PROGRESS_INTERVAL_MS = 1_000;
/** Each turn starts with a few requests, and discards the blocks in flight when it ends. */
const READER_TURN_MS = 2_000;
/** A reader gives up its memory if its client has read nothing for this long. */
const READER_STALLED_MS = 1_000;
/** A reader that receives nothing for this long lets others go first, since its channel may be down. */
const READER_IDLE_MS = 5_000;
/** A catch-up gets one turn for this many small blocks. Any other read is a replay. */
const CATCH_UP_BLOCKS_MAX = 128;

export interface PendingEvent {
  /** An upper bound for the length of the text. */
  readonly bytes: number;
  encode(): string | Promise<string>;
}

export interface EventFormat<Block extends LoggedBlock> {
  /** The log that new streams of each channel join. */
  readonly logs: WeakMap<ChannelClient, BlockLog<Block>>;
  follow(options: SourceOptions): AsyncIterableIterator<Block>;
  /** Returns null to skip the block. */
  select(block: Block): PendingEvent | null;
  /** Returns an event that reports only a position: the start, or a skipped block. */
  progress(position: Position): string;
  /** Returns an event that reports an outage, which the stream outlasts. */
  waiting(reason: Rejection, position: Position): string;
  /** Returns the last event, or null if the client should reconnect. */
  ended(error: unknown, position: Position): string | null;
}

export interface StreamStart {
  readonly position: Position;
  /** The number of blocks that are known to exist. */
  readonly height: number;
  /** Set if an outage has prevented the check of the position. */
  readonly pendingCheck?: PendingCheck;
}

interface PendingCheck {
  readonly outage: CairnError;
  /** Waits out the outage, and rejects if the position is not in the channel. */
  run(options: Omit<SourceOptions, 'from'>): Promise<void>;
}

interface Reader<Block> {
  readonly kind: ReaderKind;
  readonly blocks: AsyncIterator<Block>;
  readonly stop: AbortController;
  /** A turn starts with its first block. */
  startedAtMs: number | null;
  /** Null unless the cursor is waiting for a block. */
  requestedAtMs: number | null;
  isTurnOver: boolean;
  outage: CairnError | null;
}

export class EventCursor<Block extends LoggedBlock> implements AsyncIterableIterator<string> {
  readonly #channel: ChannelClient;
  readonly #format: EventFormat<Block>;
  readonly #stream: Omit<OpenStream, 'close'>;
  #log: BlockLog<Block>;
  #reader: Reader<Block> | null = null;
  /** Reset when the stream reaches the log. */
  #hasHadTurn = false;
  #patienceMs = READER_IDLE_MS;
  #position: Position;
  #pendingCheck: PendingCheck | null;
  /** Why the position has not been checked yet. Null until that has been reported. */
  #startOutage: CairnError | null = null;
  #isReported = false;
  #progressDueAtMs = 0;
  /** Memory that has been reserved for the next events. */
  #creditBytes = 0;
  #state: 'idle' | 'producing' | 'ended' = 'idle';
  #resolveWait = (): void => {};
  readonly #wake = (): void => {
    if (this.#log.isJoinable) this.#mergeLog();
    this.#resolveWait();
  };

  constructor(
    channel: ChannelClient,
    format: EventFormat<Block>,
    { position, height, pendingCheck }: StreamStart,
    stream: Omit<OpenStream, 'close'>,
  ) {
    this.#channel = channel;
    this.#format = format;
    this.#stream = stream;
    this.#position = position;
    this.#pendingCheck = pendingCheck ?? null;
    this.#log = this.#joinLog(height);
    const leave = (): void => {
      this.#log.leave(this.#wake);
      this.#closeReader();
      this.#resolveWait();
    };
    if (stream.signal.aborted) leave();
    else stream.signal.addEventListener('abort', leave);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Returns one or more events. The caller releases their memory once they are written. */
  async next(): Promise<IteratorResult<string>> {
    if (this.#state === 'ended') return endOfEvents;
    this.#state = 'producing';
    try {
      while (!this.#stream.signal.aborted) {
        const value = await this.#step();
        if (!value) continue;
        this.#state = 'idle';
        this.#progressDueAtMs = performance.now() + PROGRESS_INTERVAL_MS;
        return { done: false, value };
      }
      return endOfEvents;
    } catch (error) {
      this.#state = 'ended';
      const value = this.#format.ended(error, this.#position);
      return value === null ? endOfEvents : { done: false, value };
    }
  }

  /**
   * Returns the event that explains a silence, or null if the channel is idle. Call it only while
   * `next` is pending, because the event may report the position after all earlier events.
   */
  explainSilence(): string | null {
    const reason = this.#startOutage ?? this.#reader?.outage ?? this.#log.outage;
    if (reason === null) return null;
    const isLoginRejected = reason.code === 'NOT_AUTHENTICATED';
    const isCutOff = isLoginRejected || reason.code === 'DISCONNECTED';
    const why = isCutOff ? disconnection(isLoginRejected) : reason.refusal;
    return this.#format.waiting(why, this.#position);
  }

  /** Returns the next events, or no text if another step is needed. */
  #step(): string | Promise<string> | Promise<void> {
    if (this.#pendingCheck !== null) return this.#checkStart(this.#pendingCheck);
    if (!this.#isReported && performance.now() >= this.#progressDueAtMs) {
      this.#isReported = true;
      return this.#format.progress(this.#position);
    }
    const index = this.#log.indexAfter(this.#position);
    if (index === 'missing') return this.#readFromOrderer();
    this.#closeReader();
    this.#hasHadTurn = false;
    if (index !== 'future') return this.#readFromLog(index);
    if (this.#log.failure !== null) throw this.#log.failure.error;
    return new Promise<void>((resolve) => {
      const timer = this.#isReported
        ? undefined
        : setTimeout(resolve, Math.max(1, this.#progressDueAtMs - performance.now()));
      this.#resolveWait = () => resolve(clearTimeout(timer));
    });
  }

  /** The first step reports the outage, and the second waits for its end. */
  async #checkStart(check: PendingCheck): Promise<string> {
    if (this.#startOutage === null) {
      this.#startOutage = check.outage;
      return this.#format.waiting(check.outage.refusal, this.#position);
    }
    const onConnectionChange = (_: boolean, reason: CairnError | null): void => {
      this.#startOutage = reason ?? this.#startOutage;
    };
    await check.run({ until: this.#stream.signal, onConnectionChange, waitForOrderers: true });
    this.#pendingCheck = null;
    this.#startOutage = null;
    return '';
  }

  /** After a wait for memory, the next step selects again, because the log may have moved on. */
  #readFromLog(first: number): Promise<string> | Promise<void> {
    const { blocks } = this.#log;
    const events: (PendingEvent | null)[] = [];
    const bytesMax = this.#creditBytes || CHUNK_CHARACTERS_MAX;
    let bytes = 0;
    for (let at = first; at < blocks.length && bytes < bytesMax; at++) {
      const event = this.#format.select(blocks[at]!);
      events.push(event);
      bytes += event?.bytes ?? 0;
    }
    return this.#reserve(bytes) ?? this.#encode(events, blocks[first + events.length - 1]!);
  }

  async #readFromOrderer(): Promise<string> {
    // Holding memory for events while waiting for a turn could block the current readers.
    this.#settleCredit(0);
    if (this.#reader?.isTurnOver) this.#closeReader();
    const reader = this.#reader ?? (await this.#openReader());
    reader.requestedAtMs = performance.now();
    const { done, value: block } = await reader.blocks.next();
    reader.requestedAtMs = null;
    reader.startedAtMs ??= performance.now();
    if (done === true || reader !== this.#reader) {
      this.#closeReader();
      return '';
    }
    if (this.#mustReplaceLogAt(block) && !(await this.#replaceLog())) {
      // The next reader waits out the outage, and lets the readers of other channels go first.
      this.#closeReader();
      return '';
    }
    const event = this.#format.select(block);
    const bytes = event?.bytes ?? 0;
    if (reader.kind === 'catchUp' && bytes > SMALL_EVENT_BYTES) {
      // A large event may wait for memory, and other catch-ups would wait with it.
      this.#closeReader();
      return '';
    }
    await this.#reserve(bytes);
    return this.#encode([event], block);
  }

  #reserve(bytes: number): Promise<void> | null {
    const neededBytes = bytes - this.#creditBytes;
    if (neededBytes <= 0) return null;
    this.#creditBytes = bytes;
    return this.#stream.account.reserveEvents(neededBytes);
  }

  #settleCredit(usedBytes: number): void {
    this.#stream.account.releaseEvents(this.#creditBytes - usedBytes);
    this.#creditBytes = 0;
  }

  async #encode(
    events: readonly (PendingEvent | null)[],
    { number, hash }: Position,
  ): Promise<string> {
    let text = '';
    for (const event of events) {
      const encoded = event?.encode() ?? '';
      text += typeof encoded === 'string' ? encoded : await encoded;
    }
    this.#position = { number, hash };
    this.#isReported = events.at(-1) !== null;
    this.#settleCredit(text.length);
    return text;
  }

  #joinLog(height: number): BlockLog<Block> {
    const { logs, follow } = this.#format;
    const current = logs.get(this.#channel);
    const log = current?.isJoinable ? current : new BlockLog(follow, height);
    logs.set(this.#channel, log);
    log.join(this.#wake);
    return log;
  }

  /** Each stream that opens during an outage starts a log. Afterward, one log is enough. */
  #mergeLog(): void {
    const { logs } = this.#format;
    const current = logs.get(this.#channel);
    if (current === this.#log) return;
    if (current?.isJoinable) this.#switchLog(current.height);
    else logs.set(this.#channel, this.#log);
  }

  #switchLog(height: number): void {
    this.#log.leave(this.#wake);
    this.#log = this.#joinLog(height);
  }

  /**
   * A stream that has not reached the log must not receive blocks that a recovery discarded. An
   * outage would interrupt a new log too, so an interrupted log is replaced only when it is reached.
   */
  #mustReplaceLogAt(position: Position): boolean {
    const log = this.#log;
    return !log.isJoinable && (log.failure !== null || log.indexAfter(position) !== 'missing');
  }

  /** Returns false if an outage prevents the replacement. */
  async #replaceLog(): Promise<boolean> {
    const { signal } = this.#stream;
    const info = await this.#channel.info({ signal }).catch((error: unknown) => {
      if (error instanceof CairnError && error.retryable) return null;
      throw error;
    });
    signal.throwIfAborted();
    if (info !== null) this.#switchLog(info.height);
    return info !== null;
  }

  async #openReader(): Promise<Reader<Block>> {
    const { account, signal } = this.#stream;
    const missing = this.#log.height - this.#log.blocks.length - (this.#position.number + 1);
    const kind = this.#hasHadTurn || missing > CATCH_UP_BLOCKS_MAX ? 'replay' : 'catchUp';
    this.#hasHadTurn = true;
    await account.reserveReader(kind, (stalledMs, isWanted) =>
      this.#reviewReader(stalledMs, isWanted),
    );
    signal.throwIfAborted();
    const { number, hash } = this.#position;
    const from = hash === null ? number + 1 : { number, hash };
    const stop = new AbortController();
    const onConnectionChange = (_: boolean, reason: CairnError | null): void => {
      reader.outage = reason;
    };
    const options = { from, until: stop.signal, onConnectionChange };
    const blocks = this.#format.follow({ ...options, waitForOrderers: true });
    const reader: Reader<Block> = {
      kind,
      blocks,
      stop,
      startedAtMs: null,
      requestedAtMs: null,
      isTurnOver: false,
      outage: null,
    };
    this.#reader = reader;
    return reader;
  }

  #reviewReader(stalledMs: number, isWanted: boolean): void {
    const reader = this.#reader;
    if (reader === null) return;
    const nowMs = performance.now();
    reader.isTurnOver = isWanted && nowMs - (reader.startedAtMs ?? nowMs) >= READER_TURN_MS;
    if (this.#state !== 'producing') {
      if (stalledMs > (isWanted ? 0 : READER_STALLED_MS) || reader.isTurnOver) this.#closeReader();
    } else if (isWanted && nowMs - (reader.requestedAtMs ?? nowMs) >= this.#patienceMs) {
      // The next turn is longer, so that a slow orderer or archive gets enough time eventually.
      this.#patienceMs *= 2;
      this.#closeReader();
    }
  }

  #closeReader(): void {
    this.#reader?.stop.abort();
    this.#reader?.blocks.return?.().catch(() => {});
    this.#reader = null;
    this.#stream.account.releaseReader();
  }
}
