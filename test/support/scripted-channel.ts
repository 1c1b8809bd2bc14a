/**
 * Fake read endpoints of an orderer, whose replies a test controls. For example, they can serve the
 * blocks of one history and the Merkle tree of another.
 */
import { toHex, utf8, utf8Decode } from '@cairn/ledger';
import { type Cancellable, realClock } from '@cairn/platform';
import {
  type Bus,
  type BusMessage,
  contentTypes,
  type ErrorCode,
  headerNames,
  rejection,
  subjectsOf,
} from '@cairn/transport';
import type { ModelChannel, Serve } from './model-channel.ts';

export interface Story {
  readonly blocks: ModelChannel;
  /** How many of the blocks the orderer has. */
  readonly height: number;
  readonly tree: Serve;
  /** The config block that the orderer reports as the latest. Defaults to the correct one. */
  readonly configNumber?: number;
}

const HEARTBEAT_MS = 1_000;

/** Calls `tell` for each request, so that a test can change the replies. */
export function serveScriptedChannel(
  bus: Bus,
  channel: string,
  orderer: string,
  tell: () => Story,
): void {
  const subjects = subjectsOf();
  const respond = (subject: string, respond: (message: BusMessage, story: Story) => void): void => {
    bus.subscribe(subject, (message) => {
      if (message.reply !== null) respond(message, tell());
      bus.flush();
    });
  };
  const reply = ({ reply: to }: BusMessage, value: object): void => {
    bus.publish(to!, utf8(JSON.stringify(value)));
  };
  const reject = ({ reply: to }: BusMessage, { blocks }: Story, code: ErrorCode): void => {
    const replied = rejection(code, { channel, channelId: blocks.channelId });
    const headers = { [headerNames.errorCode]: `${replied.status}` };
    bus.publish(to!, utf8(JSON.stringify(replied)), { headers });
  };

  bus.serve({
    version: '0.0.0',
    description: 'an orderer of a test',
    metadata: { channel, orderer },
    endpoints: [],
  });

  const info = (message: BusMessage, { blocks, height, configNumber }: Story): void => {
    const { hash, header } = blocks.blocks[height - 1]!;
    const [settled] = blocks.blocks;
    reply(message, {
      status: 200,
      channel,
      channelId: blocks.channelId,
      height,
      newestHash: toHex(hash),
      newestTimestampMs: header.timestampMs,
      timeAheadMs: 0,
      certifiedHeight: height,
      leader: orderer,
      state: 'leader',
      term: header.term,
      configNumber: configNumber ?? header.configNumber,
      settledBy: toHex(settled!.hash),
      frozen: false,
      removed: false,
      members: [{ id: 1, name: orderer, role: 'voter', active: true, height }],
      voters: [{ id: 1, name: orderer }],
      node: 1,
      problem: null,
    });
  };
  respond(subjects.info(channel), info);
  respond(subjects.infoFrom(channel, orderer), info);

  const fetch = (message: BusMessage, story: Story): void => {
    const { blocks, height, tree } = story;
    const wanted = utf8Decode(message.payload)!;
    const names: Readonly<Record<string, number>> = { oldest: 0, newest: height - 1 };
    const number = names[wanted] ?? (/^\d+$/.test(wanted) ? Number(wanted) : null);
    if (number !== null && number >= height) return reject(message, story, 'BLOCK_NOT_FOUND');
    const found = number === null ? tree(wanted) : blocks.blocks[number]!.bytes;
    if (found === null) return reject(message, story, 'BLOCK_NOT_FOUND');
    bus.publish(message.reply!, typeof found === 'string' ? utf8(found) : found, {
      headers: { [headerNames.contentType]: contentTypes.bytes },
    });
  };
  respond(subjects.fetch(channel), fetch);
  respond(subjects.fetchFrom(channel, orderer), fetch);

  respond(subjects.transaction(channel), (message, { blocks, height }) => {
    const id = utf8Decode(message.payload)!;
    const [, number = '', letter] = /^tx-(\d+)-([ab])$/.exec(id) ?? [];
    const about = { status: 200, channel, channelId: blocks.channelId, id, height };
    if (number === '' || Number(number) >= height) {
      return reply(message, { ...about, state: 'unknown' });
    }
    const index = letter === 'a' ? 0 : 1;
    reply(message, { ...about, state: 'committed', block: Number(number), index });
  });

  /** Sends the blocks from `start`, and then heartbeats. */
  respond(subjects.deliver(channel), ({ payload, reply: to }, { blocks, height }) => {
    const { start, stop = height - 1 } = JSON.parse(utf8Decode(payload)!) as Record<string, number>;
    const inbox = bus.createInbox();
    let sequence = 0;
    let beating: Cancellable | null = null;
    const publish = (bytes: Uint8Array, headers: Record<string, string>): void => {
      sequence += 1;
      bus.publish(to!, bytes, { reply: `${inbox}.${sequence}`, headers });
    };
    bus.subscribe(`${inbox}.*`, (message) => {
      if (message.header(headerNames.status) === '503') beating?.cancel();
    });
    for (const { bytes, header } of blocks.blocks.slice(start, Math.min(stop + 1, height))) {
      publish(bytes, { [headerNames.block]: `${header.number}` });
    }
    const beat = (): void => {
      publish(new Uint8Array(0), { [headerNames.status]: '100' });
      bus.flush();
      beating = realClock.after(HEARTBEAT_MS, beat);
    };
    beat();
  });
}
