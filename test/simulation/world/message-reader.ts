/**
 * Decodes Raft messages from frames, for the observers.
 *
 * Each sender has its own reader. An append that is sent to several followers is decoded once, and
 * then readdressed.
 */

import {
  createReassembler,
  decodeHeartbeats,
  decodeRaftMessage,
  type Frame,
  type Heartbeat,
  type Reassembler,
} from '@cairn/orderer/frames';
import type { MemberId, Message } from '@cairn/raft';
import { frameIn } from '../../support/forged-frames.ts';

const REASSEMBLY = { frameBytesMax: 4 * 1024 * 1024, partialFramesMax: 64, ageTicksMax: 50 };
/** The subject token that replaces the receiver in a frame for several members. */
export const MEMBERS = 'members';

export interface GroupMessage {
  /** Lists the receivers. */
  readonly frame: Frame;
  readonly message: Message;
}

export class MessageReader {
  readonly #reassembler: Reassembler = createReassembler(REASSEMBLY);
  #lastBytes: Uint8Array | null = null;
  #lastMessage: Message | null = null;

  /** Returns null for an incomplete frame, a notice, or invalid bytes. */
  read(payload: Uint8Array, peer: string, from: MemberId, to: MemberId): Message | null {
    if (payload === this.#lastBytes && this.#lastMessage !== null) {
      return readdressed(this.#lastMessage, to);
    }
    const frame = this.#wholeFrame(payload, peer);
    const decoded = frame === null ? null : decodeRaftMessage(frame, { from, to });
    if (decoded === null || typeof decoded === 'string') return null;
    this.#lastBytes = payload;
    this.#lastMessage = decoded.message;
    return this.#lastMessage;
  }

  /** Like `read`, for a frame to several members. The caller must readdress the message. */
  readGroup(payload: Uint8Array, channel: string, from: MemberId): GroupMessage | null {
    const frame = this.#wholeFrame(payload, `${channel}/${MEMBERS}`);
    const decoded = frame === null ? null : decodeRaftMessage(frame, { from, to: from });
    if (frame === null || decoded === null || typeof decoded === 'string') return null;
    return { frame, message: decoded.message };
  }

  #wholeFrame(payload: Uint8Array, peer: string): Frame | null {
    const frame = frameIn(payload);
    if (typeof frame === 'string') return null;
    const reassembly = this.#reassembler.accept(peer, frame);
    return reassembly.kind === 'frame' ? reassembly.frame : null;
  }

  readHeartbeats(payload: Uint8Array): readonly Heartbeat[] {
    const frame = frameIn(payload);
    const decoded = typeof frame === 'string' ? frame : decodeHeartbeats(frame);
    return typeof decoded === 'string' ? [] : decoded.heartbeats;
  }
}

/** Copies a message for another receiver. Appends are common, so they avoid the slower spread. */
export function readdressed(message: Message, to: MemberId): Message {
  if (message.type !== 'append') return { ...message, to };
  const { type, from, term, prevIndex, prevTerm, commit, entries } = message;
  return { from, to, term, type, prevIndex, prevTerm, commit, entries };
}

export function messageOfHeartbeat(heartbeat: Heartbeat, from: MemberId, to: MemberId): Message {
  const { probe } = heartbeat;
  const term = heartbeat.term as Message['term'];
  if (heartbeat.type === 'heartbeatResponse')
    return { type: 'heartbeatResponse', from, to, term, probe };
  const commit = heartbeat.commit as Extract<Message, { type: 'heartbeat' }>['commit'];
  return { type: 'heartbeat', from, to, term, commit, probe };
}
