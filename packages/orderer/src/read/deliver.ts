/**
 * The `deliver` endpoint, which streams blocks to a reply inbox with flow control.
 *
 * Each message carries one block, or a batch if the reader requested batches, and has a reply
 * subject. An empty message on that subject acknowledges everything up to it. At most 16 messages
 * or 4 MiB may be unacknowledged. An idle stream sends a heartbeat every 2 s. A stream is closed if
 * its reader acknowledges nothing for 30 s or its inbox disappears. The last message of a stream is
 * empty and carries a status.
 *
 * A paced stream keeps only as many bytes in flight as its reader acknowledges in 2 s. On a slow
 * link, 4 MiB would delay the reader's other requests, and exceed the write deadline of NATS.
 *
 * An orderer without a leader still sends the blocks that it has. It then ends the stream with
 * `NO_LEADER`, because the channel may be committing blocks beyond a broken link. A follower whose
 * disk is stalled does the same with `NO_ANSWER`.
 */

import { utf8, utf8Decode } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform';
import {
  type BusMessage,
  contentTypes,
  type ErrorCode,
  type HeaderRecord,
  headerNames,
  parseJson,
  rejection,
  type ServiceRequest,
  type Subscription,
} from '@cairn/transport';
import { z } from 'zod';
import { blockReply, encodeHeaderReply } from '../blocks/block-json.ts';
import type { Channel } from '../channel/channel.ts';
import { type EndpointContext, senderOf } from '../requests/context.ts';
import { respondRejection } from '../requests/replies.ts';
import { readResultOf } from '../telemetry.ts';
import {
  BAD_BLOCKS_MAX_MESSAGE,
  type BlockBatch,
  fillBatch,
  HEADER_BYTES_MAX,
  readBlocksMax,
} from './block-batch.ts';
import { fetchMissing, PRUNED_BLOCK_WAIT_MS } from './block-reads.ts';

export const UNACKNOWLEDGED_MESSAGES_MAX = 16;
/**
 * The limit on unacknowledged messages across all of a user's streams on this orderer. Even at the
 * limit, each stream may have one message in flight.
 *
 * The limit protects other users. For each unacknowledged message, a nats-server that enforces
 * permissions keeps a reply permission for two minutes. Once it holds more than 4,096 permissions,
 * nats-server 2.9 scans all of them for every new message, which delays all replies.
 */
export const UNACKNOWLEDGED_OF_USER_MAX = 2_000;
export const UNACKNOWLEDGED_BYTES_MAX = 4 * 1024 * 1024;
const PACED_BYTES_MIN = 256 * 1024;
const PACED_WINDOW_MS = 2_000;
export const HEARTBEAT_MS = 2_000;
export const ACKNOWLEDGEMENT_TIMEOUT_MS = 30_000;
/** Longer than an election, so that an ordinary leader change ends no stream. */
export const LEADERLESS_TIMEOUT_MS = 3_000;

const positionSchema = z.union([z.enum(['oldest', 'newest', 'next']), z.int().min(0)]);

const schema = z.strictObject({
  start: positionSchema,
  stop: positionSchema.optional(),
  content: z.enum(['block', 'header', 'bytes']).default('block'),
});

type DeliverContent = z.output<typeof schema>['content'];

interface DeliverRange {
  readonly start: number;
  /** The last block to deliver, or null to follow the channel. */
  readonly stop: number | null;
  readonly content: DeliverContent;
}

type DeliverRequest = z.output<typeof schema>;

/** Parses a request. Returns null if it is malformed. */
export function readDeliverRequest(payload: Uint8Array): DeliverRequest | null {
  return schema.safeParse(parseJson(utf8Decode(payload) ?? '')).data ?? null;
}

/** Resolves a request against the channel's height. Returns null if `stop` is before `start`. */
export function rangeOf(
  { start, stop, content }: DeliverRequest,
  height: number,
): DeliverRange | null {
  const range = {
    start: numberOf(start, height),
    stop: stop === undefined ? null : numberOf(stop, height),
    content,
  };
  return range.stop !== null && range.stop < range.start ? null : range;
}

/** Returns true if the request refers to the latest block, which only the leader knows. */
const refersToNewest = ({ start, stop }: DeliverRequest): boolean =>
  [start, stop].some((each) => each === 'newest' || each === 'next');

const isLeaderless = ({ leader, peers }: Channel): boolean =>
  leader.isMissingFor(LEADERLESS_TIMEOUT_MS, peers);

function numberOf(value: z.output<typeof positionSchema>, height: number): number {
  if (typeof value === 'number') return value;
  return { oldest: 0, newest: height - 1, next: height }[value];
}

const USAGE =
  'deliver takes JSON {"start": "oldest" | "newest" | "next" | number, "stop"?: the same, "content"?: "block" | "header" | "bytes"}.';
const NEWEST_UNKNOWN_MESSAGE =
  'The newest block is unknown because no leader is reachable. Retry, or start at a block number.';
const MAY_BE_BEHIND_MESSAGE =
  'This orderer cannot reach a leader, so it may be missing newer blocks. Resume at the next block.';
const STALLED_MESSAGE =
  'This orderer is stalled, so it may be missing newer blocks. Resume at the next block.';

interface StreamReader {
  readonly user: string;
  readonly reply: string;
  /** How many blocks the reader accepts in one message. */
  readonly blocksMax: number;
  readonly isPaced: boolean;
}

interface SentMessage {
  readonly sequence: number;
  readonly bytes: number;
  readonly atMs: number;
  /** The bytes in flight when it was sent, including its own. */
  readonly flightBytes: number;
}

export class DeliverEndpoint {
  readonly #context: EndpointContext;
  readonly #streams = new Set<DeliverStream>();
  #newest: { number: number; content: DeliverContent; payload: Uint8Array } | null = null;
  /** The reason why the endpoint is closed, or null while it serves streams. */
  #closed: { readonly message: string | undefined } | null = null;

  constructor(context: EndpointContext) {
    this.#context = context;
  }

  handle(request: ServiceRequest, body = request.payload): void {
    const { channel, queryLeader } = this.#context;
    const parsed = readDeliverRequest(body);
    const { reply } = request;
    const user = senderOf(request);
    const blocksMax = readBlocksMax(request);
    if (parsed === null) return this.#reject(request, 'MALFORMED_REQUEST', USAGE);
    if (blocksMax === null) return this.#reject(request, 'BAD_HEADER', BAD_BLOCKS_MAX_MESSAGE);
    if (reply === null) return;
    const isPaced = request.header(headerNames.paced) === 'true';
    const reader = { user, reply, isPaced, blocksMax: parsed.content === 'bytes' ? blocksMax : 1 };
    if (!refersToNewest(parsed)) return this.#begin(request, reader, parsed, channel.height);
    queryLeader(request, user, (leaderState) => {
      if (leaderState === null) this.#reject(request, 'NO_LEADER', NEWEST_UNKNOWN_MESSAGE);
      else this.#begin(request, reader, parsed, leaderState.height);
    });
  }

  #begin(
    request: ServiceRequest,
    reader: StreamReader,
    parsed: DeliverRequest,
    height: number,
  ): void {
    const range = rangeOf(parsed, height);
    if (range === null)
      this.#reject(request, 'MALFORMED_REQUEST', 'stop must not be before start.');
    // The endpoint closed while this request was in progress.
    else if (this.#closed !== null) this.#reject(request, 'STOPPING', this.#closed.message);
    else this.#open(request, reader, range);
  }

  #reject(request: ServiceRequest, code: ErrorCode, message?: string): void {
    respondRejection(request, this.#context.channel.identity, code, { message });
  }

  #open(request: ServiceRequest, reader: StreamReader, range: DeliverRange): void {
    const { user } = reader;
    const { streams, channel } = this.#context;
    if (!streams.take(user)) {
      const message = 'Too many open streams on this orderer. Close some, or use another orderer.';
      return this.#reject(request, streams.rejectionFor(user), message);
    }
    const stream: DeliverStream = new DeliverStream(reader, range, {
      ...this.#context,
      payloadOf: (number) => this.#payloadOf(number, range.content),
      ended: () => {
        if (!this.#streams.delete(stream)) return;
        streams.giveBack(user);
        channel.counters.streamsClosed += 1;
        if (this.#streams.size === 0) this.#newest = null;
      },
    });
    this.#streams.add(stream);
    channel.counters.streamsOpened += 1;
    if (!stream.endIfBehind()) stream.send();
  }

  /** Caches the latest encoded block, because most streams need the same one. */
  #payloadOf(number: number, content: DeliverContent): Uint8Array {
    const known = this.#newest;
    if (known?.number === number && known.content === content) return known.payload;
    const payload = payloadOf(this.#context.channel, number, content);
    if (number >= (known?.number ?? 0)) this.#newest = { number, content, payload };
    return payload;
  }

  /**
   * Ends all streams, so that readers reconnect to another orderer. The default reason is that this
   * orderer is stopping.
   */
  close(why?: string): void {
    this.#end('STOPPING', why);
  }

  /**
   * Ends all streams because this orderer is deleting the channel. If the channel was removed
   * everywhere, readers are told not to retry.
   */
  delete(): void {
    const { isChannelRemoved } = this.#context.channel.membership;
    this.#end(isChannelRemoved ? 'CHANNEL_REMOVED' : 'STOPPING');
  }

  #end(code: 'STOPPING' | 'CHANNEL_REMOVED', message?: string): void {
    this.#closed = { message };
    for (const stream of [...this.#streams]) stream.end(code, message);
  }

  open(): void {
    this.#closed = null;
  }
}

function payloadOf(
  { visible, naming }: Channel,
  number: number,
  content: DeliverContent,
): Uint8Array {
  switch (content) {
    case 'bytes':
      return visible.bytesOf(number);
    case 'header':
      return encodeHeaderReply(visible.with(number).headOf(number), naming);
    case 'block':
      return utf8(JSON.stringify(blockReply(visible.with(number).blockOf(number), naming)));
  }
}

interface StreamContext extends EndpointContext {
  payloadOf(number: number): Uint8Array;
  ended(): void;
}

class DeliverStream {
  readonly #reader: StreamReader;
  readonly #range: DeliverRange;
  readonly #context: StreamContext;
  readonly #inbox: string;
  readonly #acknowledgements: Subscription;
  readonly #stopFollowing: () => void;
  #timer: Cancellable;
  #next: number;
  #sequence = 0;
  #sent: SentMessage[] = [];
  #windowBytes: number;
  #sentBytes = 0;
  #lastAckAtMs: number;
  #lastSentAtMs: number;
  #open = true;
  #isDue = false;
  /** True while the next block is being fetched from the disk, an archive or another member. */
  #isFetching = false;

  constructor(reader: StreamReader, range: DeliverRange, context: StreamContext) {
    const { bus, channel, clock } = context;
    this.#reader = reader;
    this.#range = range;
    this.#context = context;
    this.#next = range.start;
    this.#windowBytes = reader.isPaced ? PACED_BYTES_MIN : UNACKNOWLEDGED_BYTES_MAX;
    this.#lastAckAtMs = clock.monotonicMs();
    this.#lastSentAtMs = this.#lastAckAtMs;
    this.#inbox = bus.createInbox();
    this.#acknowledgements = bus.subscribe(`${this.#inbox}.*`, (message) =>
      context.runOrFail(() => this.#acknowledge(message)),
    );
    this.#stopFollowing = channel.visible.follow(() => this.send());
    this.#timer = clock.after(HEARTBEAT_MS, () => this.#sendHeartbeat());
  }

  /**
   * Sends visible blocks while the flow control window has room, one message each time that the
   * scheduler serves this user.
   */
  send(): void {
    if (this.#isDue || !this.#hasNext) return;
    this.#isDue = true;
    this.#context.slices.resume(this.#reader.user, () => {
      this.#isDue = false;
      this.#sendInSlice();
    });
  }

  #sendInSlice(): void {
    if (this.#context.runOrFail(() => this.#sendNext())) this.send();
  }

  get #hasNext(): boolean {
    if (!this.#open || this.#isFetching || !this.#mayContinue()) return false;
    return this.#isOver || this.#next < this.#context.channel.visible.height;
  }

  get #isOver(): boolean {
    return this.#range.stop !== null && this.#next > this.#range.stop;
  }

  #sendNext(): void {
    if (!this.#hasNext) return;
    if (this.#isOver) this.#endWith(200);
    else this.#sendBlock(this.#next);
  }

  #mayContinue(): boolean {
    if (this.#sent.length === 0) return true;
    const ofUser = this.#context.unacknowledged.heldBy(this.#reader.user);
    return (
      this.#sent.length < UNACKNOWLEDGED_MESSAGES_MAX &&
      this.#sentBytes < this.#windowBytes &&
      ofUser < UNACKNOWLEDGED_OF_USER_MAX
    );
  }

  #sendBlock(number: number): void {
    const { content, stop } = this.#range;
    const blocksMax = Math.min(this.#reader.blocksMax, (stop ?? Infinity) - number + 1);
    const batch = this.#batchOrEnd(number, blocksMax);
    if (batch === null) return;
    const { payload, count } = batch;
    this.#next = number + count;
    if (payload.length + HEADER_BYTES_MAX > this.#context.bus.payloadBytesMax) {
      return this.end('REPLY_TOO_LARGE');
    }
    const counters = this.#context.channel.counters.reads.deliver;
    counters.blocks += count;
    counters.bytes += payload.length;
    const type = content === 'bytes' ? contentTypes.bytes : contentTypes.json;
    this.#publish(payload, {
      [headerNames.block]: String(number),
      [headerNames.contentType]: type,
      ...(count > 1 && { [headerNames.blockCount]: String(count) }),
    });
  }

  /**
   * Returns null if the block must be fetched first. An unreadable block is never skipped: the
   * stream ends, and the reader resumes at that number.
   */
  #batchOrEnd(number: number, blocksMax: number): BlockBatch | null {
    const context = this.#context;
    const read = () => fillBatch(context, number, context.payloadOf(number), blocksMax);
    try {
      return context.prefetcher.attempt('sequential', read);
    } catch (error) {
      this.#isFetching = true;
      const reader = { user: this.#reader.user, isShared: true };
      fetchMissing(context, error, reader, PRUNED_BLOCK_WAIT_MS, (failure) => {
        this.#isFetching = false;
        if (failure === null) this.#sendInSlice();
        else if (this.#open) this.end(failure.code, failure.message);
      });
      return null;
    }
  }

  #publish(payload: Uint8Array, headers: HeaderRecord): void {
    const { bus, clock } = this.#context;
    this.#countIfFirst(200);
    this.#sequence += 1;
    this.#context.unacknowledged.take(this.#reader.user);
    const [bytes, atMs] = [payload.length, clock.monotonicMs()];
    this.#sentBytes += bytes;
    this.#sent.push({ sequence: this.#sequence, bytes, atMs, flightBytes: this.#sentBytes });
    this.#lastSentAtMs = atMs;
    bus.publish(this.#reader.reply, payload, {
      reply: `${this.#inbox}.${this.#sequence}`,
      headers: { ...headers, [headerNames.sequence]: String(this.#sequence) },
    });
  }

  /**
   * The first message decides the request's result. A reader resumes after a later error, so a
   * lasting error is counted with the reader's next stream.
   */
  #countIfFirst(status: number): void {
    if (this.#sequence > 0) return;
    this.#context.channel.counters.reads.deliver.requests[readResultOf(status)] += 1;
  }

  #acknowledge(message: BusMessage): void {
    const { subject, payload } = message;
    if (payload.length === 0 && message.header(headerNames.status) === '503') return this.#close();
    const sequence = Number(subject.slice(subject.lastIndexOf('.') + 1));
    this.#lastAckAtMs = this.#context.clock.monotonicMs();
    while (this.#sent.length > 0 && this.#sent[0]!.sequence <= sequence) {
      const sent = this.#sent.shift()!;
      this.#sentBytes -= sent.bytes;
      if (this.#reader.isPaced) this.#windowBytes = pacedWindowBytes(sent, this.#lastAckAtMs);
      this.#context.unacknowledged.giveBack(this.#reader.user);
    }
    this.send();
  }

  /** Returns whether the stream was ended. */
  endIfBehind(): boolean {
    const { channel, isUnheard } = this.#context;
    const { visible, isDiskHung, isLeader } = channel;
    const isWaiting = !this.#isOver && this.#next >= visible.height;
    if (!isWaiting) return false;
    if (isLeaderless(channel) || isUnheard(channel)) this.end('NO_LEADER', MAY_BE_BEHIND_MESSAGE);
    else if (isDiskHung && !isLeader) this.end('NO_ANSWER', STALLED_MESSAGE);
    return !this.#open;
  }

  #sendHeartbeat(): void {
    if (this.endIfBehind()) return;
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs - this.#lastAckAtMs >= ACKNOWLEDGEMENT_TIMEOUT_MS) return this.#close();
    if (nowMs - this.#lastSentAtMs >= HEARTBEAT_MS / 2 && this.#mayContinue()) {
      this.#publish(NO_BYTES, { [headerNames.status]: '100' });
    }
    this.#timer = this.#context.clock.after(HEARTBEAT_MS, () => this.#sendHeartbeat());
  }

  /** Ends the stream early, with an empty message that carries the error's status and headers. */
  end(code: ErrorCode, message?: string): void {
    const { status, error } = rejection(code, { message });
    this.#endWith(status, {
      [headerNames.errorCode]: String(status),
      [headerNames.error]: error.message,
      [headerNames.refusal]: code,
    });
  }

  #endWith(status: number, headers: HeaderRecord = {}): void {
    this.#countIfFirst(status);
    this.#context.bus.publish(this.#reader.reply, NO_BYTES, {
      headers: {
        [headerNames.status]: String(status),
        ...headers,
        [headerNames.sequence]: String(this.#sequence + 1),
      },
    });
    this.#close();
  }

  #close(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#context.unacknowledged.giveBack(this.#reader.user, this.#sent.length);
    this.#sent = [];
    this.#timer.cancel();
    this.#acknowledgements.close();
    this.#stopFollowing();
    this.#context.ended();
  }
}

function pacedWindowBytes({ flightBytes, atMs }: SentMessage, acknowledgedAtMs: number): number {
  const bytes = (flightBytes * PACED_WINDOW_MS) / Math.max(1, acknowledgedAtMs - atMs);
  return Math.min(UNACKNOWLEDGED_BYTES_MAX, Math.max(PACED_BYTES_MIN, bytes));
}

const NO_BYTES = new Uint8Array(0);
