/**
 * Records a run as a hash, which must be the same for two runs of one seed, and as a ring buffer of
 * recent events.
 *
 * The hash covers every observed event, including its time, node, term and indexes, and the bytes
 * of every frame. Events are formatted as text only on demand.
 */

import type { MemoryDelivery } from '@cairn/testing/memory';
import type {
  ChannelView,
  DiskTransaction,
  LifeEvent,
  NodeName,
  Observer,
  SentMessage,
  ServedBlock,
  Submission,
  SubmissionReply,
} from '../oracle/observer.ts';
import type { World } from '../world/world.ts';
import { describeMessage, describeTransaction, describeView } from './describe.ts';

const RECENT_EVENTS = 200;

export interface TracedEvent {
  readonly atMs: number;
  /** Empty for events that do not belong to a node. */
  readonly node: NodeName | '';
  readonly text: string;
}

/** An event and its formatter. Creating a closure for each event would be too slow. */
interface RawEvent {
  readonly atMs: number;
  readonly node: NodeName | '';
  readonly format: (data: never) => string;
  readonly data: unknown;
}

const textOf = ({ format, data }: RawEvent): string => format(data as never);

export class Trace implements Observer {
  readonly #world: World;
  readonly #ring: RawEvent[] = [];
  readonly #listener: ((event: TracedEvent) => void) | null;
  #at = 0;
  #high = 0x9e3779b9 | 0;
  #low = 0x243f6a88 | 0;

  /** `listener` receives every event as text, which is slow and meant only for replays. */
  constructor(world: World, listener: ((event: TracedEvent) => void) | null = null) {
    this.#world = world;
    this.#listener = listener;
  }

  /** 16 hexadecimal digits. */
  get hash(): string {
    const digits = (word: number) => (word >>> 0).toString(16).padStart(8, '0');
    return digits(this.#high) + digits(this.#low);
  }

  /** The most recent events, oldest first. */
  get last(): TracedEvent[] {
    const ordered = [...this.#ring.slice(this.#at), ...this.#ring.slice(0, this.#at)];
    return ordered.map((event) => ({ atMs: event.atMs, node: event.node, text: textOf(event) }));
  }

  #fold(value: number): void {
    const mixed = Math.imul(this.#high ^ value, 0x85ebca6b);
    this.#high = (this.#low + (mixed ^ (mixed >>> 15))) | 0;
    this.#low = Math.imul(this.#low ^ mixed, 0xc2b2ae35) ^ (this.#high >>> 13);
  }

  #foldText(text: string): void {
    for (let at = 0; at < text.length; at++) this.#fold(text.charCodeAt(at));
  }

  #note<Data>(
    code: number,
    node: NodeName | '',
    value: number,
    format: (data: Data) => string,
    data: Data,
  ): void {
    const atMs = this.#world.nowMs;
    this.#fold(atMs);
    this.#fold((code << 24) ^ value);
    this.#fold(node.charCodeAt(node.length - 1) | 0);
    this.#ring[this.#at] = { atMs, node, format, data };
    this.#at = (this.#at + 1) % RECENT_EVENTS;
    this.#listener?.({ atMs, node, text: format(data) });
  }

  frameSent(_from: NodeName, frame: Uint8Array): void {
    this.#fold(checksumOf(frame));
  }

  messageSent(sent: SentMessage): void {
    this.#note(1, sent.from, sent.message.term ^ sent.bytes, sends, sent);
  }

  messageDelivered(sent: SentMessage): void {
    this.#note(2, sent.to, sent.id, hears, sent);
  }

  garbageDelivered(to: NodeName, what: string): void {
    this.#note(3, to, 0, verbatim, `hears garbage on ${what}`);
  }

  diskIssued(node: NodeName, transaction: DiskTransaction): void {
    this.#note(4, node, transaction.operations, writes, transaction);
  }

  diskDurable(node: NodeName, transaction: DiskTransaction): void {
    this.#note(5, node, transaction.seq, hasOnDisk, transaction);
  }

  /** The transaction that deletes the block is already in the trace. */
  blockDeleted(): void {}

  diskCrashed(
    node: NodeName,
    survived: readonly DiskTransaction[],
    lost: readonly DiskTransaction[],
  ): void {
    const text = `disk: ${survived.length} pending writes survive, ${lost.length} are lost`;
    this.#note(6, node, lost.length, verbatim, text);
  }

  diskFailed(node: NodeName, kind: string): void {
    this.#note(7, node, kind.length, verbatim, `disk fails: ${kind}`);
  }

  diskDamaged(node: NodeName, damage: string): void {
    this.#note(8, node, damage.length, verbatim, `disk is damaged: ${damage}`);
  }

  life(node: NodeName, event: LifeEvent): void {
    this.#foldText(event.kind);
    this.#note(9, node, 0, describeLife, event);
  }

  channelChanged(
    node: NodeName,
    channel: string,
    now: ChannelView,
    before: ChannelView | null,
  ): void {
    const value = (now.commit << 12) ^ (now.applied << 6) ^ now.last ^ now.leader;
    this.#note(10, node, value, describeChange, { channel, now, before });
  }

  logged(node: NodeName, channel: string, term: number, text: string): void {
    this.#foldText(text);
    this.#note(11, node, term, verbatim, `${channel}: ${text}`);
  }

  submitted(submission: Submission): void {
    this.#note(12, '', submission.attempt, submits, submission);
  }

  replied(submission: Submission, reply: SubmissionReply): void {
    this.#note(13, '', reply.status, describeReply, { submission, reply });
  }

  served(block: ServedBlock): void {
    this.#note(14, block.node, block.number, shows, block);
  }

  /** A library call began or ended. */
  called(text: string): void {
    this.#foldText(text);
    this.#note(16, '', 0, verbatim, `>>> ${text}`);
  }

  /** A message passed through an application's link. */
  carried(delivery: MemoryDelivery): void {
    this.#note(17, '', delivery.payloadBytes, describeDelivery, delivery);
  }

  acted(text: string): void {
    this.#foldText(text);
    this.#note(15, '', 0, verbatim, `*** ${text}`);
  }
}

/** A fast checksum, because frames dominate a run. Changing any one byte changes the result. */
function checksumOf(bytes: Uint8Array): number {
  let sum = bytes.length;
  for (let at = 0; at < bytes.length; at++) sum = Math.imul(sum ^ bytes[at]!, 0x01000193);
  return sum;
}

const verbatim = (text: string): string => text;

const describeDelivery = ({ from, to, subject, payloadBytes }: MemoryDelivery): string =>
  `${from ?? 'broker'} -> ${to}: ${subject}, ${payloadBytes} bytes`;

const sends = (sent: SentMessage): string => `sends ${describeMessage(sent)}`;

const hears = (sent: SentMessage): string => `hears ${describeMessage(sent)}`;

const writes = (transaction: DiskTransaction): string =>
  `writes ${describeTransaction(transaction)}`;

const hasOnDisk = (transaction: DiskTransaction): string =>
  `has on disk ${describeTransaction(transaction)}`;

const submits = ({ client, id, channel }: Submission): string =>
  `${client} submits ${id} to ${channel}`;

const shows = ({ channel, number, hash }: ServedBlock): string =>
  `shows block ${number} of ${channel}, ${hash.slice(0, 8)}`;

function describeChange(change: {
  readonly channel: string;
  readonly now: ChannelView;
  readonly before: ChannelView | null;
}): string {
  return `${change.channel}: ${describeView(change.now, change.before)}`;
}

function describeReply({
  submission: { client, id },
  reply: { status, code, place },
}: {
  readonly submission: Submission;
  readonly reply: SubmissionReply;
}): string {
  const where = place === null ? '' : ` at ${place.block}/${place.index}`;
  return `${client} is told of ${id}: ${status}${where} ${code ?? ''}`;
}

function describeLife(event: LifeEvent): string {
  switch (event.kind) {
    case 'started':
      return `starts, life ${event.life}`;
    case 'fatal':
      return `ends itself: ${event.code}: ${event.message}`;
    case 'channelFailed':
      return `${event.channel} stops here: ${event.code}: ${event.message}`;
    case 'channelRenewed':
      return `${event.channel} continues here, received anew`;
    default:
      return event.kind;
  }
}
