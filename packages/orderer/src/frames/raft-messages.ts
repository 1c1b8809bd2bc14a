/**
 * Encodes Raft messages as frame bodies.
 *
 *   body  := term u64 | fields that depend on the kind
 *   entry := term u64 | kind u8 | length u32 | bytes
 *
 * Entry indexes are implicit and count up from the previous index. The response to an accepted
 * append ends with a keyed hash (the *seal*), which lets the follower recognize its own
 * acknowledgement later. Heartbeats use separate, shared frames (`heartbeats.ts`). A large block is
 * not copied into its frame but becomes a separate piece of it.
 *
 * Decoding never throws: it returns a message or the name of the first violated rule. It also
 * copies nothing, so entries are views of the frame. This module checks only the format, not
 * whether the sender may send the message.
 */
import type { ConfState, Entry, EntryKind, Index, MemberId, Message, Term } from '@cairn/raft';
import type { Pieces } from '@cairn/transport';
import { copiedBytesOf, type FrameFault, type FrameReader, type FrameWriter } from './bytes.ts';
import { type Frame, type FrameKind, type FrameOrigin, frameWriter } from './envelope.ts';

/** A Raft message that is sent in its own frame. */
export type FramedMessage = Exclude<Message, { type: 'heartbeat' | 'heartbeatResponse' }>;
export type AppendMessage = Extract<Message, { type: 'append' }>;

export const entryHeaderBytes = 8 + 1 + 4;
export const sealBytes = 8;
const noSeal = new Uint8Array(sealBytes);

const entryKinds: readonly EntryKind[] = ['noop', 'data', 'config'];

export interface RaftMessageOptions {
  readonly members?: readonly MemberId[];
  /**
   * The keyed hash (seal) to send in the response to an accepted append. It is opaque to this
   * module, and defaults to zeros.
   */
  readonly seal?: Uint8Array;
}

export function encodeRaftMessage(
  origin: FrameOrigin,
  message: FramedMessage,
  { members, seal = noSeal }: RaftMessageOptions = {},
): Pieces {
  const writer = frameWriter(kindOf(message), origin, members).u64(message.term);
  writeFields(writer, message);
  if (message.type === 'appendResponse' && !message.reject) writer.put(seal);
  return writer.finishInPieces();
}

function kindOf(message: FramedMessage): FrameKind {
  if (message.type !== 'appendResponse') return message.type;
  return message.reject ? 'appendRejected' : 'appendAccepted';
}

function writeFields(writer: FrameWriter, message: FramedMessage): void {
  switch (message.type) {
    case 'vote':
      writer.u64(message.lastIndex).u64(message.lastTerm).u8(bitsOf(message.pre, message.force));
      break;
    case 'voteResponse':
      writer.u8(bitsOf(message.pre, message.granted));
      break;
    case 'append':
      writer.u64(message.prevIndex).u64(message.prevTerm).u64(message.commit);
      writeEntries(writer, message);
      break;
    case 'appendResponse':
      writer.u64(message.index);
      if (message.reject) writer.u64(message.hintIndex).u64(message.hintTerm);
      break;
    case 'timeoutNow':
      writer.u64(message.lastIndex);
      break;
    case 'snapshot': {
      const { index, term, conf, data } = message.snapshot;
      writeConf(writer.u64(index).u64(term), conf);
      writer.u32(data.length).put(data);
      break;
    }
    default:
      message satisfies never;
  }
}

export type MessageAddress = Pick<Message, 'from' | 'to'>;

type Heading = Pick<Message, 'from' | 'to' | 'term'>;

export interface DecodedMessage {
  readonly message: FramedMessage;
  /**
   * The keyed hash (seal) in the response to an accepted append, or null for all other messages.
   */
  readonly seal: Uint8Array | null;
}

/**
 * Decodes a message without throwing. The address comes from the subject and the channel's
 * configuration.
 */
export function decodeRaftMessage(
  frame: Frame,
  { from, to }: MessageAddress,
): DecodedMessage | FrameFault {
  const reader = frame.body;
  const message = readMessage(reader, frame.kind, { from, to, term: readTerm(reader) });
  const seal = frame.kind === 'appendAccepted' ? reader.take(sealBytes) : null;
  reader.end();
  if (message === null || reader.fault !== null) return reader.fault ?? 'unknownKind';
  return { message, seal };
}

function readMessage(reader: FrameReader, kind: FrameKind, heading: Heading): FramedMessage | null {
  const { from, to, term } = heading;
  switch (kind) {
    case 'vote': {
      const position = { lastIndex: readIndex(reader), lastTerm: readTerm(reader) };
      const [pre, force] = readBits(reader);
      return { ...heading, type: 'vote', ...position, pre, force };
    }
    case 'voteResponse': {
      const [pre, granted] = readBits(reader);
      return { ...heading, type: 'voteResponse', granted, pre };
    }
    case 'append': {
      const [prevIndex, prevTerm] = [readIndex(reader), readTerm(reader)];
      const commit = readIndex(reader);
      const entries = readEntries(reader, prevIndex);
      return { from, to, term, type: 'append', prevIndex, prevTerm, commit, entries };
    }
    case 'appendAccepted':
      return { from, to, term, type: 'appendResponse', reject: false, index: readIndex(reader) };
    case 'appendRejected': {
      const [index, hintIndex] = [readIndex(reader), readIndex(reader)];
      const hintTerm = readTerm(reader);
      return { ...heading, type: 'appendResponse', reject: true, index, hintIndex, hintTerm };
    }
    case 'snapshot': {
      const position = { index: readIndex(reader), term: readTerm(reader) };
      const snapshot = { ...position, conf: readConf(reader), data: reader.take(reader.u32()) };
      return { ...heading, type: 'snapshot', snapshot };
    }
    case 'timeoutNow':
      return { ...heading, type: 'timeoutNow', lastIndex: readIndex(reader) };
    default:
      reader.fail('unknownKind');
      return null;
  }
}

const readIndex = (reader: FrameReader): Index => reader.u64() as Index;
const readTerm = (reader: FrameReader): Term => reader.u64() as Term;

const bitsOf = (first: boolean, second: boolean): number => (first ? 1 : 0) | (second ? 2 : 0);

/** Reads two flags. All other bits must be 0. */
function readBits(reader: FrameReader): readonly [boolean, boolean] {
  const bits = reader.u8();
  reader.expect((bits & ~3) === 0, 'badField');
  return [(bits & 1) !== 0, (bits & 2) !== 0];
}

function writeEntries(writer: FrameWriter, { prevIndex, entries }: AppendMessage): void {
  const copiedBytes = entries.reduce((sum, { data }) => sum + copiedBytesOf(data), 0);
  writer.reserve(4 + entries.length * entryHeaderBytes + copiedBytes).u32(entries.length);
  entries.forEach(({ index, term, kind, data }, position) => {
    // Indexes are not transmitted, so an entry out of sequence would arrive with the wrong index.
    const expected = prevIndex + 1 + position;
    if (index !== expected) {
      throw new RangeError(`expected entry ${expected}, but found entry ${index}`);
    }
    writer.u64(term).u8(entryKinds.indexOf(kind)).u32(data.length).lend(data);
  });
}

function readEntries(reader: FrameReader, prevIndex: Index): readonly Entry[] {
  const count = reader.u32();
  // Checked before any allocation, because a small frame can announce many entries.
  reader.expect(count * entryHeaderBytes <= reader.remaining, 'truncated');
  reader.expect(Number.isSafeInteger(prevIndex + count), 'unsafeInteger');
  const entries: Entry[] = [];
  while (entries.length < count && reader.fault === null) {
    const index = (prevIndex + 1 + entries.length) as Index;
    const term = readTerm(reader);
    const kind = entryKinds[reader.u8()];
    const data = reader.take(reader.u32());
    reader.expect(kind !== undefined, 'unknownKind');
    reader.expect(kind !== 'noop' || data.length === 0, 'badField');
    entries.push({ index, term, kind: kind ?? 'noop', data });
  }
  return entries;
}

function writeConf(writer: FrameWriter, conf: ConfState): void {
  for (const members of [conf.voters, conf.outgoing, conf.learners, conf.learnersNext]) {
    writer.u16(members.length);
    for (const member of members) writer.u32(member);
  }
  writer.u8(0);
}

function readConf(reader: FrameReader): ConfState {
  const conf = {
    voters: readMembers(reader),
    outgoing: readMembers(reader),
    learners: readMembers(reader),
    learnersNext: readMembers(reader),
  };
  // The last byte is reserved.
  reader.expect(reader.u8() === 0, 'badField');
  return conf;
}

/**
 * Ids must be nonzero and strictly ascending, so that each configuration has exactly one encoding.
 */
function readMembers(reader: FrameReader): readonly MemberId[] {
  const count = reader.u16();
  const members: MemberId[] = [];
  while (members.length < count && reader.fault === null) {
    const member = reader.u32();
    reader.expect(reader.fault !== null || member > (members.at(-1) ?? 0), 'badField');
    members.push(member as MemberId);
  }
  return members;
}

/**
 * Returns whether two appends are identical except for the receiver. Entries are immutable, so
 * their data is compared by reference.
 */
export function isSameAppend(a: AppendMessage, b: AppendMessage): boolean {
  return (
    a.term === b.term &&
    a.prevIndex === b.prevIndex &&
    a.prevTerm === b.prevTerm &&
    a.commit === b.commit &&
    a.entries.length === b.entries.length &&
    a.entries.every(({ index, term, kind, data }, position) => {
      const other = b.entries[position]!;
      return (
        index === other.index && term === other.term && kind === other.kind && data === other.data
      );
    })
  );
}
