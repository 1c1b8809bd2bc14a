/**
 * A scripted peer on the bus: the test decides what it replies, in which order and when. It orders
 * and stores nothing. The cluster tests use real orderers.
 */

import { idAt, type LedgerError, readU32, scanBody, utf8, utf8Decode } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { MemoryBus } from '@cairn/test/support/memory';
import { createMemoryBroker, type MemoryBroker } from '@cairn/test/support/memory';
import {
  type Bus,
  type BusMessage,
  type ErrorCode,
  errorRow,
  headerNames,
  type Receipt,
  type Rejection,
  rejection,
  type Subscription,
  subjectsOf,
} from '@cairn/transport';
import { type Client, createClient } from '../../src/index.ts';
import { CHANNEL, type SampleChannel } from './sample-channel.ts';
import { seededRandom, VirtualTime } from './virtual-time.ts';

export const CHANNEL_ID = 'a'.repeat(64);

export interface HeardFrame {
  readonly ids: readonly string[];
  readonly message: BusMessage;
  readonly atMs: number;
}

/** The reply to a frame: one line per transaction, one rejection for all, or nothing. */
export type FrameScript = (frame: HeardFrame, frameIndex: number) => Reply;
export type Reply =
  readonly object[] | { readonly all: Rejection } | { readonly raw: string } | 'silence';

export interface Stage {
  readonly time: VirtualTime;
  readonly broker: MemoryBroker;
  readonly clientBus: MemoryBus;
  readonly ordererBus: MemoryBus;
  readonly client: Client;
}

/** An orderer that is discoverable but serves only another channel. */
export function serveOthers({ ordererBus }: Stage, channel = 'another'): void {
  const found = utf8(JSON.stringify({ metadata: { channel, orderer: 'orderer1' } }));
  ordererBus.subscribe('$SRV.PING.cairn', ({ reply }) => ordererBus.publish(reply!, found));
}

export function stage(payloadBytesMax = 1024 * 1024): Stage {
  const time = new VirtualTime();
  const broker = createMemoryBroker({
    setTimer: (delayMs, fire) => time.after(delayMs, fire),
    nowMs: () => time.monotonicMs(),
    payloadBytesMax,
  });
  const clientBus = broker.connect({ name: 'client' });
  const ordererBus = broker.connect({ name: 'orderer1' });
  const client = createClient(clientBus, {
    clock: time,
    random: seededRandom(),
    crypto: nodeCrypto,
  });
  return { time, broker, clientBus, ordererBus, client };
}

/** Serves `batch` from the script, and records the received frames. */
export function serveBatch(
  { ordererBus, time }: Stage,
  script: FrameScript,
  subject = subjectsOf().batch(CHANNEL),
): HeardFrame[] & { subscription?: Subscription } {
  const heard: HeardFrame[] & { subscription?: Subscription } = [];
  heard.subscription = ordererBus.subscribe(subject, (message) => {
    const frame = { ids: idsOfFrame(message.payload), message, atMs: time.monotonicMs() };
    heard.push(frame);
    respond(ordererBus, message, script(frame, heard.length - 1));
  });
  return heard;
}

export function serveInfo(
  { ordererBus }: Stage,
  channel?: Pick<SampleChannel, 'blocks' | 'channelId'>,
  leader: () => string | null = () => (channel ? 'orderer1' : null),
  /** Leave this undefined to imitate orderers of an earlier release. */
  leaderForMs: () => number | undefined = () => undefined,
): Subscription {
  return ordererBus.subscribe(subjectsOf().info(CHANNEL), (message) => {
    const name = leader();
    const reply = { ...infoReply(channel), leader: name, state: name ? 'leader' : 'follower' };
    const forMs = leaderForMs();
    const headers = forMs === undefined ? {} : { [headerNames.leaderForMs]: `${forMs}` };
    ordererBus.publish(message.reply!, utf8(JSON.stringify(reply)), { headers });
  });
}

export function infoReply(channel?: Pick<SampleChannel, 'blocks' | 'channelId'>): object {
  return {
    status: 200,
    channel: CHANNEL,
    channelId: channel?.channelId ?? CHANNEL_ID,
    height: channel?.blocks.length ?? 1,
    newestHash: 'b'.repeat(64),
    newestTimestampMs: 1_790_000_000_000,
    timeAheadMs: 0,
    leader: 'orderer1',
    state: 'leader',
    term: 2,
    configNumber: 0,
    settledBy: CHANNEL_ID,
    frozen: false,
    removed: false,
    members: [{ id: 1, name: 'orderer1', role: 'voter', active: true, height: 1 }],
    voters: [{ id: 1, name: 'orderer1' }],
    node: 1,
    problem: null,
  };
}

function respond(bus: Bus, message: BusMessage, reply: Reply): void {
  if (reply === 'silence' || message.reply === null) return;
  if ('raw' in reply) bus.publish(message.reply, utf8(reply.raw));
  else if ('all' in reply) publishRejection(bus, message.reply, reply.all);
  else bus.publish(message.reply, utf8(reply.map((line) => JSON.stringify(line)).join('\n')));
}

export function publishRejection(bus: Bus, subject: string, reply: Rejection): void {
  bus.publish(subject, utf8(JSON.stringify(reply)), {
    headers: {
      [headerNames.errorCode]: String(reply.status),
      [headerNames.error]: reply.error.message,
    },
  });
}

/** Uses the ledger's own decoder, so it throws if the frame is not canonical. */
export function idsOfFrame(frame: Uint8Array): string[] {
  if (frame[0] !== 1 && frame[0] !== 2) throw new Error('a batch frame begins with 0x01 or 0x02');
  const count = readU32(frame, 1);
  let start = 5;
  // An atomic frame lists the required ids first.
  for (let item = 0; frame[0] === 2 && item < count; item++) start += 1 + frame[start]!;
  const body = scanBody(frame, start, frame.length, count);
  if ('code' in body) throw body as LedgerError;
  return Array.from({ length: count }, (_, index) => idAt(body, index));
}

export function receiptOf(id: string, fields: Partial<Receipt> = {}): Receipt {
  return {
    status: 200,
    channel: CHANNEL,
    channelId: CHANNEL_ID,
    id,
    block: 1,
    index: 0,
    blockHash: 'c'.repeat(64),
    duplicate: false,
    ...fields,
  };
}

export function rejectionOf(code: ErrorCode, retryAfterMs?: number): Rejection {
  const details = { channel: CHANNEL, channelId: CHANNEL_ID, message: errorRow(code).meaning };
  return rejection(code, { ...details, retryAfterMs });
}

/** Serves `fetch` from the sample channel, passing the bytes through `tamper`. */
export function serveFetch(
  { ordererBus }: Stage,
  channel: SampleChannel,
  tamper: (bytes: Uint8Array, wanted: string) => Uint8Array = (bytes) => bytes,
): { readonly requested: string[] } {
  const requested: string[] = [];
  ordererBus.subscribe(subjectsOf().fetch(CHANNEL), (message) => {
    const wanted = utf8Decode(message.payload) ?? '';
    // Reply like a release without checkpoints.
    if (/^(checkpoint|update|proof|handover|tile)/.test(wanted)) {
      const { channelId } = channel;
      publishRejection(ordererBus, message.reply!, { ...rejectionOf('BAD_NUMBER'), channelId });
      return;
    }
    requested.push(wanted);
    const block = blockNamed(channel, wanted);
    if (block === undefined) {
      publishRejection(ordererBus, message.reply!, rejectionOf('BLOCK_NOT_FOUND'));
      return;
    }
    ordererBus.publish(message.reply!, tamper(new Uint8Array(block.bytes), wanted), {
      headers: { [headerNames.contentType]: 'application/octet-stream' },
    });
  });
  return { requested };
}

function blockNamed({ blocks }: SampleChannel, wanted: string) {
  if (wanted === 'oldest') return blocks[0];
  if (wanted === 'newest') return blocks.at(-1);
  if (wanted === 'config') return blocks.findLast((block) => block.header.kind === 'config');
  return blocks[Number(wanted)];
}
