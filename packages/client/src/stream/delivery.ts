/**
 * Receives one stream of blocks from one orderer, until the stream ends or fails. Several consumers
 * can take the same messages. Nothing here is verified.
 *
 * NATS chooses the orderer, unless the stream has a target. A target speaks only for itself, so its
 * rejection is no failure, and the consumer then lets NATS choose.
 *
 * A message is acknowledged only when the fastest consumer requests a later block. A slow consumer
 * that is alone thus applies backpressure, and the sender's window bounds its buffer. Messages that
 * slower consumers may still need are retained up to `RETAINED_BYTES_MAX`.
 */
import { isName, utf8 } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform/clock';
import {
  type BusMessage,
  errorRow,
  fetchPrefixes,
  headerNames,
  inboxPrefixOf,
  isErrorCode,
  isPublishAcknowledgement,
  isRejection,
  jsonIn,
  type Rejection,
  type RequestOutcome,
  rejection,
  rejectionIn,
  type Subjects,
  type Subscription,
} from '@cairn/transport';
import { READ_SILENCE_MS } from '../limits.ts';
import { type ChannelPin, pinHeaders } from '../pin.ts';
import { BATCH_BLOCKS_MAX, splitBatch } from '../read/block-batch.ts';
import type { RequestPorts } from '../retry/retry.ts';
import { probe, STALE_READ_HEADERS } from '../routing/discovery.ts';
import { explainByRemoval } from '../routing/presence.ts';
import type { ReadRoute } from '../routing/read-route.ts';
import type { ProbedStream, SenderProbes } from '../routing/sender-probes.ts';

/** The stream restarts after this much silence. A healthy sender sends a heartbeat within 3 s. */
const SILENCE_TIMEOUT_MS = 4_000;
/** An orderer sends its first message within 2 s. A retry allows more time, for distance. */
const FIRST_MESSAGE_TIMEOUT_MS = 2_500;
/** After this much silence, the client probes whether the sender is still running. */
const FIRST_PROBE_DELAY_MS = 250;
/** The interval of further probes. NATS reports no responders as soon as the sender has exited. */
const PROBE_INTERVAL_MS = 1_000;
/** Acknowledgments are sent at these sizes, which are at most the sender's smallest window. */
const ACKNOWLEDGE_BLOCKS = 4;
const ACKNOWLEDGE_BYTES = 256 * 1024;
const ACKNOWLEDGE_DELAY_MS = 100;
/** The number of acknowledgments that are sent immediately after a delay that combined none. */
const PROMPT_ACKNOWLEDGMENTS = 64;
/** The sender stops at 16 unacknowledged messages. Sending many more violates the protocol. */
const UNACKNOWLEDGED_MESSAGES_MAX = 64;
export const RETAINED_BYTES_MAX = 4 * 1024 * 1024;
/** Covers the objects that describe a message and its decoded block. */
const MESSAGE_OVERHEAD_BYTES = 4 * 1024;

export interface StreamSource {
  readonly ports: RequestPorts;
  readonly subjects: Subjects;
  /** Sent with the request, so that an orderer with a different ledger rejects it. */
  readonly pin: ChannelPin;
  /** A stream carries either canonical bytes or the JSON of each block without its transactions. */
  readonly content: 'bytes' | 'header';
  readonly route: ReadRoute;
}

export interface StreamRequest {
  readonly start: number;
  readonly stop: number | null;
  readonly isRetry: boolean;
  /** The orderer to address by name. */
  readonly target: string | null;
  /** The target of the consumer's previous stream, which would only decline again. */
  readonly previousTarget: string | null;
}

export interface BlockMessage {
  readonly kind: 'blocks';
  /** The number of the first block in the message. */
  readonly number: number;
  readonly blocks: readonly Uint8Array[];
  /** A message is a view, which keeps a whole socket buffer alive. */
  readonly memoryBytes: number;
  /** True if more than one consumer may read these bytes, so that none may receive the originals. */
  isShared: boolean;
}

/** `why` is null if nothing has failed: the consumer was too slow, or the target has declined. */
export interface StreamEnd {
  readonly kind: 'end';
  readonly why: Rejection | null;
}

export interface Consumer {
  /** Set while the consumer is waiting for a message. */
  readonly wake: (() => void) | null;
}

const EMPTY_PAYLOAD = new Uint8Array(0);
const TOO_SLOW: StreamEnd = { kind: 'end', why: null };

export class Delivery {
  readonly consumers = new Set<Consumer>();
  /** The number of the block after the last one that has arrived. */
  next: number;
  /** True once the orderer has sent a block or a heartbeat. */
  isServed = false;
  /** False once the stream has ended or has failed a consumer, and for a range with an end. */
  isJoinable: boolean;
  readonly target: string | null;
  readonly #source: StreamSource;
  readonly #subscription: Subscription;
  readonly #watch: Cancellable;
  #messages: BlockMessage[] = [];
  #retainedBytes = 0;
  #end: StreamEnd | null = null;
  /** Each message is processed once a consumer has requested block `next` or a later one. */
  #unacknowledged: { readonly message: BusMessage; readonly next: number }[] = [];
  /**
   * The highest block number that a consumer has requested, and its value at the last
   * acknowledgment.
   */
  #demanded: number;
  #acknowledged: number;
  #acknowledgeTimer: Cancellable | null = null;
  #promptAcknowledgments = 0;
  #silence: Cancellable | null = null;
  #probe: Cancellable | null = null;
  #search: Cancellable | null = null;
  readonly #slowStart: Cancellable | null = null;
  /** Null if the sending orderer is unknown. */
  #sender: (ProbedStream & { readonly name: string; readonly probes: SenderProbes }) | null = null;

  constructor(source: StreamSource, request: StreamRequest) {
    const { start, stop, isRetry, target } = request;
    const { ports, subjects, content, pin } = source;
    const { bus, connection } = ports;
    this.#source = source;
    this.target = target;
    this.next = this.#demanded = this.#acknowledged = start;
    this.isJoinable = stop === null;
    const reply = bus.createInbox();
    this.#subscription = bus.subscribe(reply, (message) => this.#received(message));
    this.#watch = connection.onChange((connected) => {
      if (!connected) this.close(connection.disconnection);
    });
    const body = JSON.stringify({ start, ...(stop !== null && { stop }), content });
    const headers = {
      [headerNames.blocksMax]: String(BATCH_BLOCKS_MAX),
      [headerNames.paced]: 'true',
      ...pinHeaders(pin),
    };
    const [subject, text] =
      target === null
        ? [subjects.deliver(pin.channel), body]
        : [subjects.fetchFrom(pin.channel, target), fetchPrefixes.deliver + body];
    bus.publish(subject, utf8(text), { reply, headers });
    bus.flush();
    // A stream that starts at a future block is silent until its first heartbeat.
    if (start < pin.height)
      this.#slowStart = connection.afterSilence(READ_SILENCE_MS, () => this.#findStandby(request));
    this.#listen(isRetry ? SILENCE_TIMEOUT_MS : FIRST_MESSAGE_TIMEOUT_MS);
    if (isRetry)
      this.#probe = ports.budget.after(pin.channel, FIRST_PROBE_DELAY_MS, () =>
        this.#probeAccess(),
      );
  }

  /** Returns true if the block is buffered, or is the next to arrive. */
  covers(number: number): boolean {
    return number >= (this.#messages[0]?.number ?? this.next) && number <= this.next;
  }

  /**
   * Returns the message with this block, or null if it has not arrived yet. Marks all earlier blocks
   * as processed. Unless `isShared`, no other consumer can take the message afterward.
   */
  take(number: number, isShared: boolean): BlockMessage | StreamEnd | null {
    if (!this.covers(number)) return TOO_SLOW;
    if (number > this.#demanded) this.#advance(number);
    if (number === this.next) return this.#end;
    const at = this.#messages.findLastIndex((each) => each.number <= number);
    const message = this.#messages[at]!;
    if (isShared) message.isShared = true;
    else for (let count = 0; count <= at; count++) this.#dropOldest();
    return message;
  }

  /**
   * Leaves a sender that hangs or is distant, even if it has started meanwhile. A sender that only
   * waits for its disk or archive answers the roll call.
   */
  #findStandby({ target, previousTarget }: StreamRequest): void {
    const { rollCall } = this.#source.route;
    const leave = (): void => {
      const { standby } = rollCall;
      if ([null, target, previousTarget, this.#sender?.name].includes(standby)) return;
      this.close(this.isServed ? null : interrupted('did not start'));
    };
    this.#search = rollCall.suspect(target, leave);
    leave();
  }

  /** Fails the stream if the login has lost access. A denied stream request looks like silence. */
  #probeAccess(): void {
    const { ports, subjects, pin } = this.#source;
    const probed = (outcome: RequestOutcome): void => {
      const why = outcome.kind === 'reply' ? rejectionIn(outcome.message) : null;
      if (why?.error.code === 'NOT_ALLOWED') this.close(why);
    };
    probe(ports.bus, subjects.info(pin.channel), SILENCE_TIMEOUT_MS, probed, STALE_READ_HEADERS);
  }

  /** Ends the stream after the messages that have already arrived. */
  close(why: Rejection | null): void {
    if (this.#end !== null) return;
    this.#end = { kind: 'end', why };
    this.isJoinable = false;
    this.#unacknowledged = [];
    const timers = [this.#silence, this.#probe, this.#slowStart, this.#acknowledgeTimer];
    for (const each of [...timers, this.#search, this.#watch]) each?.cancel();
    this.#sender?.probes.streams.delete(this.#sender);
    this.#subscription.close();
    this.#wakeConsumers();
  }

  #advance(number: number): void {
    this.#demanded = number;
    this.#trim();
    const processed = this.#unacknowledged.filter(({ next }) => next <= number);
    const bytes = processed.reduce((sum, { message }) => sum + message.payload.length, 0);
    const isEnough =
      number - this.#acknowledged >= ACKNOWLEDGE_BLOCKS || bytes >= ACKNOWLEDGE_BYTES;
    if (isEnough || this.#promptAcknowledgments-- > 0) this.#acknowledge();
    else if (processed.length > 0) {
      this.#acknowledgeTimer ??= this.#source.ports.clock.after(ACKNOWLEDGE_DELAY_MS, () => {
        // At a user's limit, the orderer sends one message at a time, and waits for each delay.
        if (this.#unacknowledged.length === 1) this.#promptAcknowledgments = PROMPT_ACKNOWLEDGMENTS;
        this.#acknowledge();
      });
    }
  }

  /** Never drops a message that the fastest consumer still needs. */
  #trim(): void {
    const isProcessed = () => (this.#messages[1]?.number ?? this.next) <= this.#demanded;
    while (this.#retainedBytes > RETAINED_BYTES_MAX && isProcessed()) this.#dropOldest();
  }

  #dropOldest(): void {
    this.#retainedBytes -= this.#messages.shift()!.memoryBytes;
  }

  /**
   * Acknowledges the processed messages in one socket write. The last acknowledgment would suffice
   * for the orderer, but nats-server keeps the permission for each unused reply for two minutes.
   */
  #acknowledge(): void {
    const { bus } = this.#source.ports;
    this.#acknowledgeTimer?.cancel();
    this.#acknowledgeTimer = null;
    this.#acknowledged = this.#demanded;
    // The sender may have been silent only because it was waiting for this acknowledgment.
    if (this.#end === null) this.#listen(SILENCE_TIMEOUT_MS);
    while (this.#unacknowledged.length > 0 && this.#unacknowledged[0]!.next <= this.#demanded) {
      const { reply } = this.#unacknowledged.shift()!.message;
      if (reply !== null) bus.publish(reply, EMPTY_PAYLOAD);
    }
    bus.flush();
  }

  #received(message: BusMessage): void {
    if (this.#end !== null || isPublishAcknowledgement(message)) return;
    const status = message.header(headerNames.status);
    const number = message.header(headerNames.block);
    if (status !== '100' && number === undefined) {
      const hasDeclined = this.target !== null && !this.isServed;
      return this.close(hasDeclined ? null : rejectionOf(message, this.next, this.#source));
    }
    this.#slowStart?.cancel();
    if (!this.isServed) this.#watchSender(senderOf(message));
    this.#listen(SILENCE_TIMEOUT_MS);
    this.#probeSenderAfter(FIRST_PROBE_DELAY_MS);
    // Dropping a message leaves a gap, which restarts the stream.
    if (this.#unacknowledged.length >= UNACKNOWLEDGED_MESSAGES_MAX) return;
    if (status !== '100') this.#add(Number(number), message);
    if (this.#end !== null) return;
    this.#unacknowledged.push({ message, next: this.next });
    // No consumer will take a heartbeat or a repeated block.
    if (this.next <= this.#demanded) this.#acknowledge();
    this.isServed = true;
    this.#wakeConsumers();
  }

  #add(first: number, message: BusMessage): void {
    const number = this.next;
    if (!(first <= number)) {
      return this.close(interrupted(`continued with block ${first} instead of ${number}`));
    }
    const blocks = splitBatch(message).slice(number - first);
    if (blocks.length === 0) return;
    const memoryBytes = message.payload.buffer.byteLength + MESSAGE_OVERHEAD_BYTES;
    this.#messages.push({ kind: 'blocks', number, blocks, memoryBytes, isShared: false });
    this.#retainedBytes += memoryBytes;
    this.next += blocks.length;
    this.#trim();
  }

  #wakeConsumers(): void {
    for (const { wake } of this.consumers) wake?.();
  }

  #listen(longestMs: number): void {
    this.#silence?.cancel();
    this.#silence = this.#source.ports.connection.afterSilence(longestMs, () => {
      // Silence is expected if every consumer is busy, because the sender's window is then full.
      const isAwaited = [...this.consumers].some(({ wake }) => wake !== null);
      this.close(
        isAwaited ? noReply(`The stream of blocks was silent for ${longestMs} ms.`) : null,
      );
    });
  }

  #watchSender(name: string | null): void {
    if (name === null) return;
    const { ports, subjects, pin } = this.#source;
    const probes = ports.connection.probesOf(name);
    const onExit = () => this.close(noReply(SENDER_ENDED_MESSAGE));
    this.#sender = { name, probes, subject: subjects.infoFrom(pin.channel, name), onExit };
    probes.streams.add(this.#sender);
  }

  /** Probes the sender during a silence, to detect its exit before the silence limit is reached. */
  #probeSenderAfter(delayMs: number): void {
    this.#probe?.cancel();
    const sender = this.#sender;
    if (sender === null) return;
    this.#probe = this.#source.ports.clock.after(delayMs, () => {
      this.#probeSenderAfter(PROBE_INTERVAL_MS);
      sender.probes.check(sender);
    });
  }
}

/** Extracts the orderer's name from the acknowledgment subject. Returns null for a custom inbox. */
function senderOf({ reply }: BusMessage): string | null {
  const tokens = (reply ?? '').split('.');
  const [, name = ''] = tokens;
  const isOwnInbox = tokens.length === 4 && reply?.startsWith(`${inboxPrefixOf(name)}.`);
  return isOwnInbox && isName(name) ? name : null;
}

/** An orderer that deletes a removed channel ends its streams with this status. */
const CHANNEL_REMOVED_STATUS = String(errorRow('CHANNEL_REMOVED').status);

/** Explains the last message of a stream to a consumer that still needs block `next`. */
function rejectionOf(message: BusMessage, next: number, source: StreamSource): Rejection {
  const status = message.header(headerNames.status);
  if (status === '200') return interrupted(`ended before block ${next}`);
  const value = jsonIn(message);
  if (isRejection(value)) return value;
  const sentence = message.header(headerNames.error);
  if (sentence === undefined && status === '503') {
    const removal = explainByRemoval(source.ports, source.subjects, source.pin);
    return removal ?? noReply('No orderer is currently serving the channel. See "cairn status".');
  }
  if (status === CHANNEL_REMOVED_STATUS) return rejection('CHANNEL_REMOVED', { message: sentence });
  const code = message.header(headerNames.refusal) ?? '';
  // Any other error ends only this stream, because another orderer may have the next block.
  if (isErrorCode(code) && errorRow(code).retryable) return rejection(code, { message: sentence });
  const how = `with status ${status ?? 'none'}: ${sentence ?? 'no reason given'}`;
  return noReply(`The stream of blocks ended ${how}`);
}

const SENDER_ENDED_MESSAGE = 'The orderer that was streaming blocks has stopped.';

export const noReply = (message: string): Rejection => rejection('NO_ANSWER', { message });

export const interrupted = (how: string): Rejection => noReply(`The stream of blocks ${how}.`);
