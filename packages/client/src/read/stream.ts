/**
 * Streams blocks in order, exactly once, across interruptions. Implements `blocks` and `follow`.
 *
 * If a stream ends early, fails, skips a block or goes silent, a new stream starts at the next
 * block number on any orderer. Invariant: yields from, from + 1, from + 2, ... without gaps or
 * duplicates.
 */
import { isName, utf8 } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform/clock';
import {
  type BusMessage,
  CairnError,
  errorRow,
  headerNames,
  inboxPrefixOf,
  isErrorCode,
  isPublishAcknowledgement,
  isRefusal,
  jsonIn,
  type Refusal,
  refusal,
  refusalIn,
  type Subscription,
} from '@cairn/transport';
import { backoffMs } from '../backoff.ts';
import { STRANGE_REPLIES_MAX } from '../limits.ts';
import type { ConnectionListener, FollowOptions } from '../options.ts';
import { type ChannelPin, isMismatch, pinHeaders } from '../pin.ts';
import { untilDoneOrAborted } from '../signals.ts';
import { type AskingPorts, notConnected, waitForConnection } from './asking.ts';
import { BATCH_BLOCKS_MAX, splitBatch } from './block-batch.ts';

export interface StreamRange extends Pick<FollowOptions, 'kind' | 'onConnectionChange' | 'signal'> {
  readonly from: NonNullable<FollowOptions['from']>;
  /** The last block, or null to follow the channel indefinitely. */
  readonly to: number | 'newest' | null;
  readonly stallTimeoutMs: number | null;
  /** Receives the number of the first block. The stream starts when the call has finished. */
  readonly onStart?: ((first: number) => Promise<void>) | undefined;
}

export interface StreamOptions {
  readonly subject: string;
  readonly content: StreamContent;
  /** Sent with the request, so that an orderer with a different ledger rejects it. */
  readonly pin: ChannelPin;
  readonly from: number;
  /** The last block number, or null to follow the channel indefinitely. */
  readonly to: number | null;
  /** The last error is thrown if no block arrives for this long. Null disables the timeout. */
  readonly stallTimeoutMs: number | null;
  /** The channel's `info` subject. */
  readonly info: string;
  /** Returns the `info` subject of one specific orderer. */
  readonly infoFrom: (orderer: string) => string;
  readonly onConnectionChange?: ConnectionListener | undefined;
  readonly signal: AbortSignal;
}

/**
 * Verifies a block. Returns null if it is not the expected block, which restarts the stream. After
 * a retryable error, it is called again for the same block.
 */
export type Check<T> = (bytes: Uint8Array, number: number) => Promise<T | null>;

interface Progress {
  next: number;
  atMs: number;
  /** The number of streams that have failed since the last block. */
  failures: number;
  /** The connection state that was last reported to the application. */
  connected: boolean;
  /**
   * The number of consecutive streams that failed because the orderer has a different ledger with
   * this name.
   */
  mismatches: number;
}

export async function* streamBlocks<T>(
  ports: AskingPorts,
  options: StreamOptions,
  check: Check<T>,
): AsyncGenerator<T, void, undefined> {
  const { clock, connection } = ports;
  const { from, to, stallTimeoutMs, signal, onConnectionChange } = options;
  const progress: Progress = {
    next: from,
    atMs: clock.monotonicMs(),
    failures: 0,
    connected: true,
    mismatches: 0,
  };
  while (to === null || progress.next <= to) {
    await waitForConnection(ports, stallTimeoutMs, [signal]);
    signal.throwIfAborted();
    if (stallTimeoutMs !== null && !connection.connected) {
      throw new CairnError(notConnected(connection));
    }
    const why = yield* readStream(ports, options, progress, check);
    if (why === null) continue;
    connection.noteFailure(options.pin, why.error.code);
    progress.mismatches = why.error.code === 'CHANNEL_MISMATCH' ? progress.mismatches + 1 : 0;
    throwIfFatal(why, progress, clock.monotonicMs(), options);
    progress.failures++;
    if (progress.connected) onConnectionChange?.(false, new CairnError(why));
    progress.connected = false;
    await pause(ports, signal, progress.failures, why);
  }
}

/**
 * Returns the reason for an interruption, or null if the range is complete or the sender paused.
 */
async function* readStream<T>(
  ports: AskingPorts,
  options: StreamOptions,
  progress: Progress,
  check: Check<T>,
): AsyncGenerator<T, Refusal | null, undefined> {
  const { to, stallTimeoutMs, signal, onConnectionChange } = options;
  const delivery = new Delivery(ports, options, progress.next);
  if (progress.failures > 0) delivery.probeAccess();
  try {
    while (to === null || progress.next <= to) {
      const arrival = await nextWithin(stallTimeoutMs, delivery, ports.clock);
      signal.throwIfAborted();
      if (!progress.connected && (arrival.kind === 'block' || arrival.kind === 'heartbeat')) {
        progress.connected = true;
        onConnectionChange?.(true, null);
      }
      if (arrival.kind === 'heartbeat') continue;
      if (arrival.kind === 'paused') return null;
      if (arrival.kind !== 'block' || arrival.number > progress.next) {
        return interruption(arrival, progress.next);
      }
      for (const bytes of arrival.blocks.slice(progress.next - arrival.number)) {
        if (to !== null && progress.next > to) break;
        signal.throwIfAborted();
        let checked: T | null;
        try {
          checked = await check(bytes, progress.next);
        } catch (error) {
          signal.throwIfAborted();
          // Verification may need a tile or a config block, and that request can fail in an outage.
          if (isMismatch(error) || (error instanceof CairnError && error.retryable))
            return error.refusal;
          throw error;
        }
        if (checked === null)
          return interrupted(`sent something other than block ${progress.next}`);
        yield checked;
        progress.next++;
        progress.failures = 0;
        progress.atMs = ports.clock.monotonicMs();
      }
    }
    return null;
  } finally {
    delivery.close();
  }
}

/**
 * Waits for the next arrival. A stream on an idle channel never fails by itself, so the stall
 * timeout is enforced here.
 */
async function nextWithin(
  timeoutMs: number | null,
  delivery: Delivery,
  clock: AskingPorts['clock'],
): Promise<Arrival> {
  if (timeoutMs === null) return await delivery.next();
  const why = noAnswer(`No block arrived within ${timeoutMs} ms.`);
  const timer = clock.after(timeoutMs, () => delivery.fail(why));
  try {
    return await delivery.next();
  } finally {
    timer.cancel();
  }
}

function interruption(
  arrival: Exclude<Arrival, { kind: 'heartbeat' | 'paused' }>,
  next: number,
): Refusal {
  switch (arrival.kind) {
    case 'block':
      return interrupted(`continued with block ${arrival.number} instead of ${next}`);
    case 'end':
      return interrupted(`ended before block ${next}`);
    case 'broken':
      return arrival.refusal;
  }
}

const interrupted = (how: string): Refusal => noAnswer(`The stream of blocks ${how}.`);

/**
 * Throws unless the stream should be retried. `BLOCK_NOT_FOUND` is transient, because the orderer
 * may lag behind the one that served the last block. A single orderer with a different ledger may
 * just have old data, so others are tried first.
 */
function throwIfFatal(
  why: Refusal,
  { atMs, mismatches }: Progress,
  nowMs: number,
  { stallTimeoutMs }: StreamOptions,
): void {
  const { code, retryable } = why.error;
  const isOtherLedger = mismatches >= STRANGE_REPLIES_MAX;
  const isTransient = retryable || code === 'BLOCK_NOT_FOUND' || code === 'CHANNEL_MISMATCH';
  const hasStalled = stallTimeoutMs !== null && nowMs - atMs >= stallTimeoutMs;
  if (isTransient && !isOtherLedger && !hasStalled) return;
  throw new CairnError(why);
}

async function pause(
  { clock, random }: AskingPorts,
  signal: AbortSignal,
  failures: number,
  why: Refusal,
): Promise<void> {
  // Retry the first interruption immediately, because another orderer can take over.
  if (failures === 1) return;
  const delayMs = backoffMs(random, failures, why.error.retryAfterMs ?? null);
  await untilDoneOrAborted([signal], (done) => clock.after(delayMs, done));
}

/**
 * `Delivery` receives one stream from one orderer, until the stream ends or fails.
 *
 * Messages are buffered until the application calls `next()`. A message is acknowledged only when
 * the application asks for the next one. A slow application thus applies backpressure, and the
 * sender's window bounds the buffer.
 */

/** The stream restarts after this much silence. A healthy sender sends a heartbeat within 3 s. */
const STREAM_SILENCE_MS = 4_000;
/** After this much silence, the client probes whether the sender is still running. */
const FIRST_PROBE_MS = 250;
/** The interval of further probes. NATS reports no responders as soon as the sender has exited. */
const PROBE_INTERVAL_MS = 1_000;
/**
 * The silence limit before the first message. An orderer sends one within 2 s, even without blocks.
 */
const STREAM_FIRST_SILENCE_MS = 2_500;
/** An acknowledgment is sent after this many blocks: at most a quarter of the sender's window. */
const STREAM_ACKNOWLEDGE_EVERY = 4;
/** The sender stops at 16 unacknowledged messages. Sending many more violates the protocol. */
const STREAM_BUFFERED_MAX = 64;

export type Arrival =
  | {
      readonly kind: 'block';
      /** The number of the first block in the message. */
      readonly number: number;
      readonly blocks: readonly Uint8Array[];
      readonly message: BusMessage;
    }
  /**
   * The sender stopped sending while the application was busy. This is expected when the sender's
   * flow control window is full.
   */
  | { readonly kind: 'paused' }
  /** The first message was a heartbeat: the stream is open, but has no block to send yet. */
  | { readonly kind: 'heartbeat' }
  | { readonly kind: 'end' }
  | { readonly kind: 'broken'; readonly refusal: Refusal };

/** A stream carries either canonical bytes or the JSON of each block without its transactions. */
export type StreamContent = 'bytes' | 'header';

const NOTHING = new Uint8Array(0);

class Delivery {
  readonly #ports: AskingPorts;
  readonly #subscription: Subscription;
  readonly #watch: Cancellable;
  readonly #request: StreamOptions;
  /** Wakes the caller. The error is never reported, because the caller checks the signal first. */
  readonly #aborted = () => this.fail(notConnected(this.#ports.connection));
  #arrived: Arrival[] = [];
  #wake: (() => void) | null = null;
  #silence: Cancellable | null = null;
  #probe: Cancellable | null = null;
  /**
   * False if the login may not send probes, which is the case for credentials that an early release
   * generated.
   */
  #mayProbe = true;
  /** The name of the sending orderer, or null if it is unknown. */
  #sender: string | null = null;
  #isServed = false;
  #taken: BusMessage | null = null;
  #takenCount = 0;
  #closed = false;

  constructor(ports: AskingPorts, request: StreamOptions, start: number) {
    const { subject, content, pin, to: stop, signal } = request;
    this.#ports = ports;
    this.#request = request;
    signal.addEventListener('abort', this.#aborted);
    const { bus, connection } = ports;
    const inbox = bus.createInbox();
    this.#subscription = bus.subscribe(inbox, (message) => this.#received(message));
    this.#watch = connection.onChange((connected) => {
      if (!connected) this.fail(notConnected(connection));
    });
    const body = { start, ...(stop !== null && { stop }), content };
    const headers = { [headerNames.blocksMax]: String(BATCH_BLOCKS_MAX), ...pinHeaders(pin) };
    bus.publish(subject, utf8(JSON.stringify(body)), { reply: inbox, headers });
    bus.flush();
    this.#listen(STREAM_FIRST_SILENCE_MS);
  }

  /** Waits for the next arrival, and marks the previous message as processed. */
  async next(): Promise<Arrival> {
    this.#acknowledge();
    while (this.#arrived.length === 0) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const arrival = this.#arrived.shift()!;
    if (arrival.kind === 'block') {
      this.#taken = arrival.message;
      this.#takenCount += arrival.blocks.length;
    }
    return arrival;
  }

  /** Fails the stream if the login has lost access. A denied stream request looks like silence. */
  probeAccess(): void {
    const { bus } = this.#ports;
    bus.request(this.#request.info, NOTHING, { timeoutMs: PROBE_INTERVAL_MS }, (outcome) => {
      const why = outcome.kind === 'reply' ? refusalIn(outcome.message) : null;
      if (why?.error.code === 'NOT_ALLOWED') this.fail(why);
    });
    bus.flush();
  }

  /** Fails the stream after the messages that have already arrived. */
  fail(why: Refusal): void {
    this.#arrive({ kind: 'broken', refusal: why });
  }

  close(): void {
    this.#closed = true;
    this.#silence?.cancel();
    this.#probe?.cancel();
    this.#watch.cancel();
    this.#request.signal.removeEventListener('abort', this.#aborted);
    this.#subscription.close();
  }

  #acknowledge(): void {
    if (this.#taken === null) return;
    const isEnough = this.#takenCount >= STREAM_ACKNOWLEDGE_EVERY || this.#arrived.length === 0;
    if (!isEnough) return;
    this.#reply(this.#taken);
    this.#taken = null;
    this.#takenCount = 0;
  }

  #reply(message: BusMessage): void {
    if (message.reply === null) return;
    this.#ports.bus.publish(message.reply, NOTHING);
    this.#ports.bus.flush();
  }

  #received(message: BusMessage): void {
    if (this.#closed || isPublishAcknowledgement(message)) return;
    this.#sender ??= senderOf(message);
    this.#listen(STREAM_SILENCE_MS);
    const arrival = arrivalOf(message);
    if (arrival !== null) this.#arrive(arrival);
    // Acknowledgments are cumulative, so a heartbeat must not be acknowledged while the application
    // has unprocessed blocks.
    else if (this.#arrived.length === 0 && this.#taken === null) this.#reply(message);
    if (arrival === null && !this.#isServed) this.#arrive({ kind: 'heartbeat' });
    this.#isServed = true;
  }

  #arrive(arrival: Arrival): void {
    // Dropping a message leaves a gap, which restarts the stream.
    if (arrival.kind === 'block' && this.#arrived.length >= STREAM_BUFFERED_MAX) return;
    this.#arrived.push(arrival);
    this.#wake?.();
    this.#wake = null;
  }

  #listen(longestMs: number): void {
    this.#wait(longestMs, longestMs, FIRST_PROBE_MS);
  }

  /** Probes the sender during a silence, to detect its exit before the silence limit is reached. */
  #wait(longestMs: number, leftMs: number, pauseMs: number): void {
    const isLast = leftMs <= pauseMs;
    this.#silence?.cancel();
    this.#silence = this.#ports.clock.after(isLast ? leftMs : pauseMs, () => {
      if (isLast && this.#wake === null) return this.#arrive({ kind: 'paused' });
      if (isLast)
        return this.fail(noAnswer(`The stream of blocks was silent for ${longestMs} ms.`));
      this.#probeSender();
      this.#wait(longestMs, leftMs - pauseMs, PROBE_INTERVAL_MS);
    });
  }

  #probeSender(): void {
    if (this.#sender === null || !this.#mayProbe) return;
    const options = { timeoutMs: PROBE_INTERVAL_MS };
    this.#probe?.cancel();
    this.#probe = this.#ports.bus.request(
      this.#request.infoFrom(this.#sender),
      NOTHING,
      options,
      (outcome) => {
        if (outcome.kind === 'noResponders') this.fail(noAnswer(SENDER_ENDED));
        if (outcome.kind !== 'reply') return;
        this.#mayProbe = refusalIn(outcome.message)?.error.code !== 'NOT_ALLOWED';
      },
    );
    this.#ports.bus.flush();
  }
}

/**
 * Extracts the orderer's name from the acknowledgment subject. Returns null if the orderer uses a
 * custom inbox.
 */
function senderOf({ reply }: BusMessage): string | null {
  const tokens = (reply ?? '').split('.');
  const [, name = ''] = tokens;
  const isOwnInbox = tokens.length === 4 && reply?.startsWith(`${inboxPrefixOf(name)}.`);
  return isOwnInbox && isName(name) ? name : null;
}

/** Parses a stream message. Returns null for a heartbeat. */
function arrivalOf(message: BusMessage): Arrival | null {
  const number = message.header(headerNames.block);
  const status = message.header(headerNames.status);
  if (status === '100') return null;
  if (number !== undefined) {
    return { kind: 'block', number: Number(number), blocks: splitBatch(message), message };
  }
  if (status === '200') return { kind: 'end' };
  return { kind: 'broken', refusal: refusalOf(message, status) };
}

/** An orderer that deletes a removed channel ends its streams with this status. */
const REMOVED = String(errorRow('CHANNEL_REMOVED').status);

function refusalOf(message: BusMessage, status: string | undefined): Refusal {
  const value = jsonIn(message);
  if (isRefusal(value)) return value;
  const sentence = message.header(headerNames.error);
  if (sentence === undefined && status === '503') {
    return noAnswer('No orderer is currently serving the channel.');
  }
  if (status === REMOVED) return refusal('CHANNEL_REMOVED', { message: sentence });
  const code = message.header(headerNames.refusal) ?? '';
  // Any other error ends only this stream, because another orderer may have the next block.
  if (isErrorCode(code) && errorRow(code).retryable) return refusal(code, { message: sentence });
  const how = `with status ${status ?? 'none'}: ${sentence ?? 'no reason given'}`;
  return noAnswer(`The stream of blocks ended ${how}`);
}

const SENDER_ENDED = 'The orderer that was streaming blocks has stopped.';

const noAnswer = (message: string): Refusal => refusal('NO_ANSWER', { message });
