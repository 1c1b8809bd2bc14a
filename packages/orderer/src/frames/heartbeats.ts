/**
 * Packs the heartbeats of all channels between two orderers into as few messages as possible,
 * together with the sender's clock.
 *
 *   body      := flags u8 | sender's wall clock in ms u64 | channels it leads u16
 *              | sender's start | receiver's start | count u16 | count heartbeats
 *   flags     := bit 0: the sender's free disk space is below its reserve
 *              | bit 1: the sender requests the receiver's clock
 *              | bit 2: the sender is drained; all other bits are 0
 *   start     := start count of the data directory u32 | nonce u32 | seal 8
 *   heartbeat := channel id 32 | 1 | sender's node id u32 | term u64 | commit u64 | probe u64
 *              | channel id 32 | 2 | sender's node id u32 | term u64 | probe u64   (response)
 *
 * A `start` identifies one run of an orderer (see `joining/starts.ts`). The receiver's start is the
 * latest one that the sender has stored for the receiver, or zeros if there is none.
 *
 * A hundred idle channels thus cost one message per peer and interval instead of a hundred. A frame
 * without heartbeats carries only the sender's state, and only such a frame may request a clock.
 * Decoding never throws.
 */
import { ByteWriter } from '@cairn/ledger';
import type { FrameFault, FrameReader } from './bytes.ts';
import {
  channelIdBytes,
  checkChannelId,
  envelopeBytes,
  type Frame,
  frameWriter,
  isOfNoChannel,
  noChannel,
} from './envelope.ts';
import { sealBytes } from './raft-messages.ts';

const startMarkBytes = 4 + 4 + sealBytes;
/** Offset of the first heartbeat's channel id. */
const firstHeartbeatAt = envelopeBytes + 1 + 8 + 2 + 2 * startMarkBytes + 2;

const belowDiskReserveFlag = 1;
const requestsClockFlag = 2;
const drainedFlag = 4;
const knownFlags = belowDiskReserveFlag | requestsClockFlag | drainedFlag;
const kinds = { heartbeat: 1, heartbeatResponse: 2 } as const;
const beatsMax = 0xffff;
const leadsMax = 0xffff;
/** Initial buffer size, enough for about thirty channels. */
const initialBufferBytes = 2048;
const noFrames: readonly Uint8Array[] = [];

export interface StartMark {
  /**
   * The data directory's start counter. It increases each time the orderer starts, and periodically
   * while the orderer runs.
   */
  readonly starts: number;
  /** A random number generated at startup. Zero only in `NO_START`. */
  readonly nonce: number;
  /**
   * A keyed hash with which an orderer verifies that it created this record, when another orderer
   * echoes the record back.
   */
  readonly seal: Uint8Array;
}

export const NO_START: StartMark = { starts: 0, nonce: 0, seal: new Uint8Array(sealBytes) };

export interface SenderState {
  /** The sender's wall clock when the frame is sent, in Unix milliseconds. */
  readonly wallMs: number;
  readonly isBelowDiskReserve: boolean;
  /** Number of channels that the sender leads, or 65,535 if its disk is slow. */
  readonly leads: number;
  readonly isDrained: boolean;
  readonly own: StartMark;
  /** The receiver's latest start record, as stored on the sender's disk. */
  readonly known: StartMark;
}

interface HeartbeatBase {
  /** 32 bytes. After decoding, this is a view of the payload. */
  readonly channelId: Uint8Array;
  /** The sender's node id, as in the envelope of other frames. */
  readonly node: number;
  readonly term: number;
  readonly probe: number;
}

export type Heartbeat =
  | (HeartbeatBase & { readonly type: 'heartbeat'; readonly commit: number })
  | (HeartbeatBase & { readonly type: 'heartbeatResponse' });

export interface HeartbeatFrame extends SenderState {
  readonly directory: number;
  readonly requestsClock: boolean;
  readonly heartbeats: readonly Heartbeat[];
}

interface Beats {
  count: number;
  readonly writer: ByteWriter;
}

/**
 * Collects the heartbeats for one receiver. They are encoded immediately, because there may be
 * thousands.
 */
export class HeartbeatFrameWriter {
  readonly #directory: number;
  #frames: Beats[] = [];

  constructor(directory: number) {
    this.#directory = directory;
  }

  /** Adds a heartbeat, starting a new frame if the current one would exceed `payloadBytesMax`. */
  add(heartbeat: Heartbeat, payloadBytesMax: number): void {
    const { channelId, type, node, term, probe } = heartbeat;
    checkChannelId(channelId);
    const bytes = channelIdBytes + 1 + 4 + 8 + 8 + (type === 'heartbeat' ? 8 : 0);
    const roomBytes = payloadBytesMax - firstHeartbeatAt - bytes;
    let beats = this.#frames.at(-1);
    if (beats === undefined || beats.count === beatsMax || beats.writer.length > roomBytes) {
      beats = { count: 0, writer: new ByteWriter(initialBufferBytes) };
      this.#frames.push(beats);
    }
    beats.count += 1;
    const writer = beats.writer.put(channelId).u8(kinds[type]).u32(node).u64(term);
    if (heartbeat.type === 'heartbeat') writer.u64(heartbeat.commit);
    writer.u64(probe);
  }

  /**
   * Returns the frames for all heartbeats added since the last call, or no frames if there were
   * none.
   */
  take(senderNow: () => SenderState): readonly Uint8Array[] {
    // This runs at the end of every processing pass, and usually there is nothing to send.
    if (this.#frames.length === 0) return noFrames;
    const frames = this.#frames;
    this.#frames = [];
    const sender = senderNow();
    return frames.map((beats) => this.#encode(sender, false, beats));
  }

  frameWithoutHeartbeats(sender: SenderState, requestsClock: boolean): Uint8Array {
    return this.#encode(sender, requestsClock, { count: 0, writer: new ByteWriter(0) });
  }

  /** A clock set to a time before 1970 is sent as 0. */
  #encode(sender: SenderState, requestsClock: boolean, beats: Beats): Uint8Array {
    const { wallMs, isBelowDiskReserve, leads, isDrained, own, known } = sender;
    const flags =
      (isBelowDiskReserve ? belowDiskReserveFlag : 0) |
      (requestsClock ? requestsClockFlag : 0) |
      (isDrained ? drainedFlag : 0);
    const origin = { channelId: noChannel, node: 0, directory: this.#directory };
    const writer = frameWriter('heartbeats', origin);
    writer.reserve(firstHeartbeatAt - envelopeBytes + beats.writer.length).u8(flags);
    writer.u64(Math.max(0, Math.floor(wallMs))).u16(Math.min(leads, leadsMax));
    for (const { starts, nonce, seal } of [own, known]) writer.u32(starts).u32(nonce).put(seal);
    return writer.u16(beats.count).put(beats.writer.finish()).finish();
  }
}

/**
 * Decodes a heartbeat frame without throwing. A frame with more than `countMax` heartbeats is
 * rejected before they are read.
 */
export function decodeHeartbeats(frame: Frame, countMax = beatsMax): HeartbeatFrame | FrameFault {
  if (frame.kind !== 'heartbeats') return 'unknownKind';
  // The frame must list no receivers, so that the clock and heartbeats are at fixed offsets.
  if (!isOfNoChannel(frame)) return 'badField';
  const reader = frame.body;
  const flags = reader.u8();
  reader.expect((flags & ~knownFlags) === 0, 'unknownFlags');
  const isBelowDiskReserve = (flags & belowDiskReserveFlag) !== 0;
  const requestsClock = (flags & requestsClockFlag) !== 0;
  const isDrained = (flags & drainedFlag) !== 0;
  const wallMs = reader.u64();
  const leads = reader.u16();
  const own = readStart(reader);
  const known = readStart(reader);
  const count = reader.u16();
  reader.expect((count === 0 || !requestsClock) && count <= countMax, 'badField');
  const heartbeats: Heartbeat[] = [];
  while (heartbeats.length < count && reader.fault === null) heartbeats.push(readHeartbeat(reader));
  reader.end();
  const { directory } = frame;
  const sender = { directory, wallMs, isBelowDiskReserve, leads, isDrained, own, known };
  return reader.fault ?? { requestsClock, heartbeats, ...sender };
}

function readStart(reader: FrameReader): StartMark {
  return { starts: reader.u32(), nonce: reader.u32(), seal: reader.take(sealBytes) };
}

function readHeartbeat(reader: FrameReader): Heartbeat {
  const channelId = reader.take(channelIdBytes);
  const kind = reader.u8();
  const node = reader.u32();
  const term = reader.u64();
  if (kind === kinds.heartbeat) {
    const commit = reader.u64();
    return { type: 'heartbeat', channelId, node, term, commit, probe: reader.u64() };
  }
  reader.expect(kind === kinds.heartbeatResponse, 'unknownKind');
  return { type: 'heartbeatResponse', channelId, node, term, probe: reader.u64() };
}
