/**
 * Blocks in order, each exactly once, across interruptions: `blocks` and `follow`.
 *
 * After a stream ends early, breaks, skips a block or falls silent, a new one starts at the next
 * number on any orderer. Invariant: yields from, from + 1, from + 2, ... without gaps or repeats.
 */
import { isName, utf8 } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform';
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
import type { ConnectionListener } from '../options.ts';
import { type ChannelPin, isMismatch, pinHeaders } from '../pin.ts';
import { untilDoneOrAborted } from '../signals.ts';
import { type AskingPorts, notConnected } from './asking.ts';
import { BATCH_BLOCKS_MAX, splitBatch } from './block-batch.ts';

export interface StreamOptions {
  readonly subject: string;
  readonly content: StreamContent;
  /** An orderer of another ledger refuses the request. */
  readonly pin: ChannelPin;
  readonly from: number;
  /** The last number wanted; null: never ends by itself. */
  readonly to: number | null;
  /** Time without a block after which the last refusal is thrown; null: never. */
  readonly stallTimeoutMs: number | null;
  /** The subject that only this orderer answers. */
  readonly infoFrom: (orderer: string) => string;
  readonly onConnectionChange?: ConnectionListener | undefined;
  readonly signal: AbortSignal;
}

/** Null: it is not the next block, so a new stream starts. */
export type Check<T> = (bytes: Uint8Array, number: number) => Promise<T | null>;

interface Progress {
  next: number;
  atMs: number;
  /** Streams that have broken since the last block. */
  failures: number;
  /** Whether an orderer serves the stream, as far as the application has been told. */
  connected: boolean;
  /** Successive streams that were refused because an orderer has another ledger of this name. */
  mismatches: number;
}

export async function* streamBlocks<T>(
  ports: AskingPorts,
  options: StreamOptions,
  check: Check<T>,
): AsyncGenerator<T, void, undefined> {
  const { clock, connection } = ports;
  const { from, to, signal, onConnectionChange } = options;
  const progress: Progress = {
    ...{ next: from, atMs: clock.monotonicMs(), failures: 0, connected: true, mismatches: 0 },
  };
  while (to === null || progress.next <= to) {
    await untilDoneOrAborted(signal, (done) => connection.whenConnected(done));
    signal.throwIfAborted();
    const why = yield* oneStream(ports, options, progress, check);
    if (why === null) continue;
    progress.mismatches = why.error.code === 'CHANNEL_MISMATCH' ? progress.mismatches + 1 : 0;
    throwIfHopeless(why, progress, clock.monotonicMs(), options);
    progress.failures++;
    if (progress.connected) onConnectionChange?.(false, new CairnError(why));
    progress.connected = false;
    await pause(ports, signal, progress.failures, why);
  }
}

/**
 * Returns the reason for an interruption, or null if the range is complete or the sender paused.
 */
async function* oneStream<T>(
  ports: AskingPorts,
  options: StreamOptions,
  progress: Progress,
  check: Check<T>,
): AsyncGenerator<T, Refusal | null, undefined> {
  const { to, stallTimeoutMs, signal, onConnectionChange } = options;
  const delivery = new Delivery(ports, options, progress.next);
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
          if (isMismatch(error)) return error.refusal;
          throw error;
        }
        if (checked === null) return interrupted(`sent something else than block ${progress.next}`);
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

/** A channel without new blocks breaks no stream, so the time is limited here. */
async function nextWithin(
  timeoutMs: number | null,
  delivery: Delivery,
  clock: AskingPorts['clock'],
): Promise<Arrival> {
  if (timeoutMs === null) return await delivery.next();
  const why = noAnswer(`No block arrived within ${timeoutMs} ms.`);
  const timer = clock.after(timeoutMs, () => delivery.end(why));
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
 * `BLOCK_NOT_FOUND` is temporary: the orderer may lag behind the one that served the last block. One
 * orderer of another ledger may be a member with old data, so others are asked before the stream ends.
 */
function throwIfHopeless(
  why: Refusal,
  { atMs, mismatches }: Progress,
  nowMs: number,
  { stallTimeoutMs }: StreamOptions,
): void {
  const { code, retryable } = why.error;
  const isOtherLedger = mismatches >= STRANGE_REPLIES_MAX;
  const passes = retryable || code === 'BLOCK_NOT_FOUND' || code === 'CHANNEL_MISMATCH';
  const hasStalled = stallTimeoutMs !== null && nowMs - atMs >= stallTimeoutMs;
  if (passes && !isOtherLedger && !hasStalled) return;
  throw new CairnError(why);
}

async function pause(
  { clock, random }: AskingPorts,
  signal: AbortSignal,
  failures: number,
  why: Refusal,
): Promise<void> {
  // No pause after the first interruption, because another orderer answers.
  if (failures === 1) return;
  const delayMs = backoffMs(random, failures, why.error.retryAfterMs ?? null);
  await untilDoneOrAborted(signal, (done) => clock.after(delayMs, done));
}

/**
 * One stream of blocks from one orderer, in order of arrival, until it ends or breaks.
 *
 * Arrivals are buffered until the application calls `next()`. A block is acknowledged only when the
 * application asks for the next one, so a slow application slows the sender, whose window bounds
 * the buffer.
 */

/** Then the stream is started again at the next number. A heartbeat comes within 3 s. */
const STREAM_SILENCE_MS = 4_000;
/** After so long without a message, the orderer that sends the stream is asked whether it is still there ... */
const STREAM_DOUBTED_MS = 250;
/** ... and then again. The NATS server tells at once that its process has ended. */
const STREAM_ASKED_AGAIN_MS = 1_000;
/** The same before the first message. An orderer sends one within 2,000 ms, even if there is no block. */
const STREAM_FIRST_SILENCE_MS = 2_500;
/** Blocks taken by the application before they are acknowledged: a quarter of what the sender allows in flight. */
const STREAM_ACKNOWLEDGE_EVERY = 4;
/** The sender stops at 16 unacknowledged blocks; one that sends many more violates the protocol. */
const STREAM_BUFFERED_MAX = 64;

export type Arrival =
  | {
      readonly kind: 'block';
      /** The number of the first block in the message. */
      readonly number: number;
      readonly blocks: readonly Uint8Array[];
      readonly message: BusMessage;
    }
  /** The sender fell silent while the application was busy, as it does when its window is full. */
  | { readonly kind: 'paused' }
  /** The first message has no block: the stream is served, and has nothing to send yet. */
  | { readonly kind: 'heartbeat' }
  | { readonly kind: 'end' }
  | { readonly kind: 'broken'; readonly refusal: Refusal };

/** Canonical bytes, or the JSON of a block without its transactions. */
export type StreamContent = 'bytes' | 'header';

const NOTHING = new Uint8Array(0);

export class Delivery {
  readonly #ports: AskingPorts;
  readonly #subscription: Subscription;
  readonly #watch: Cancellable;
  readonly #request: StreamOptions;
  /** The refusal is not used, because the caller checks the signal first. */
  readonly #aborted = () => this.#broken(notConnected(this.#ports.connection));
  #arrived: Arrival[] = [];
  #wake: (() => void) | null = null;
  #silence: Cancellable | null = null;
  #question: Cancellable | null = null;
  /** Logins made by an early release may not ask one orderer. */
  #mayAsk = true;
  /** The orderer that sends the stream; null: not known. */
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
      if (!connected) this.#broken(notConnected(connection));
    });
    const wish = { start, ...(stop !== null && { stop }), content };
    const headers = { [headerNames.blocksMax]: String(BATCH_BLOCKS_MAX), ...pinHeaders(pin) };
    bus.publish(subject, utf8(JSON.stringify(wish)), { reply: inbox, headers });
    bus.flush();
    this.#listen(STREAM_FIRST_SILENCE_MS);
  }

  /** Waits for the next arrival. Calling it marks the previous block as processed. */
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

  end(why: Refusal): void {
    this.#broken(why);
  }

  close(): void {
    this.#closed = true;
    this.#silence?.cancel();
    this.#question?.cancel();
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
    // An acknowledgement covers all earlier messages, so that of a heartbeat must not overtake
    // blocks that the application has not taken.
    else if (this.#arrived.length === 0 && this.#taken === null) this.#reply(message);
    if (arrival === null && !this.#isServed) this.#arrive({ kind: 'heartbeat' });
    this.#isServed = true;
  }

  #arrive(arrival: Arrival): void {
    // A dropped block leaves a gap, and a gap restarts the stream.
    if (arrival.kind === 'block' && this.#arrived.length >= STREAM_BUFFERED_MAX) return;
    this.#arrived.push(arrival);
    this.#wake?.();
    this.#wake = null;
  }

  #broken(why: Refusal): void {
    this.#arrive({ kind: 'broken', refusal: why });
  }

  #listen(longestMs: number): void {
    this.#wait(longestMs, longestMs, STREAM_DOUBTED_MS);
  }

  /** A sender whose process has ended is left before the longest silence is over. */
  #wait(longestMs: number, leftMs: number, pauseMs: number): void {
    const isLast = leftMs <= pauseMs;
    this.#silence?.cancel();
    this.#silence = this.#ports.clock.after(isLast ? leftMs : pauseMs, () => {
      if (isLast && this.#wake === null) return this.#arrive({ kind: 'paused' });
      if (isLast)
        return this.#broken(noAnswer(`The stream of blocks was silent for ${longestMs} ms.`));
      this.#askSender();
      this.#wait(longestMs, leftMs - pauseMs, STREAM_ASKED_AGAIN_MS);
    });
  }

  #askSender(): void {
    if (this.#sender === null || !this.#mayAsk) return;
    const options = { timeoutMs: STREAM_ASKED_AGAIN_MS };
    this.#question?.cancel();
    this.#question = this.#ports.bus.request(
      this.#request.infoFrom(this.#sender),
      NOTHING,
      options,
      (outcome) => {
        if (outcome.kind === 'noResponders') this.#broken(noAnswer(SENDER_ENDED));
        if (outcome.kind !== 'reply') return;
        this.#mayAsk = refusalIn(outcome.message)?.error.code !== 'NOT_ALLOWED';
      },
    );
    this.#ports.bus.flush();
  }
}

/** The orderer's name in the subject for acknowledgements; null where it uses another inbox. */
function senderOf({ reply }: BusMessage): string | null {
  const tokens = (reply ?? '').split('.');
  const [, name = ''] = tokens;
  const isOwnInbox = tokens.length === 4 && reply?.startsWith(`${inboxPrefixOf(name)}.`);
  return isOwnInbox && isName(name) ? name : null;
}

/** Null for a heartbeat. */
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
    return noAnswer('No orderer serves the channel now.');
  }
  if (status === REMOVED) return refusal('CHANNEL_REMOVED', { message: sentence });
  const code = message.header(headerNames.refusal) ?? '';
  // Others end only this stream: another orderer may have the next block.
  if (isErrorCode(code) && errorRow(code).retryable) return refusal(code, { message: sentence });
  const how = `with status ${status ?? 'none'}: ${sentence ?? 'no reason given'}`;
  return noAnswer(`The stream of blocks ended ${how}`);
}

const SENDER_ENDED = 'The orderer that sent the stream of blocks has ended.';

export const noAnswer = (message: string): Refusal => refusal('NO_ANSWER', { message });
