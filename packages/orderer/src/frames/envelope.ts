/**
 * The envelope of every frame between orderers. Only this module reads and writes it. The sender's
 * name is in the subject, which NATS permissions bind to the login key. Integers are big-endian.
 *
 *   frame := version u8 | kind u8 | MAC length u8 | receiver count u8 | sender's node id u32
 *          | number of the sender's data directory u64 | channel id 32
 *          | receivers' node ids, u32 each | body
 *
 * The receiver count is 0 if the subject identifies the receiver. In `heartbeats`, the body is
 * followed by the names of the configuration fields and optional frames that the sender
 * understands, and by the length of that text (u32).
 *
 * Frames are first written as version 5, with a MAC length of 0. `macs.ts` converts them to
 * version 6, with 16-byte MACs. The two versions have the same layout up to the end of the body.
 */
import { readU32, readU64, viewOf } from '@cairn/ledger';
import type { MemberId } from '@cairn/raft';
import { type FrameFault, FrameReader, FrameWriter } from './bytes.ts';

/** A kind is encoded as its 1-based position in this list. */
const kinds = [
  'vote',
  'voteResponse',
  'append',
  'appendAccepted',
  'appendRejected',
  'snapshot',
  'timeoutNow',
  'heartbeats',
  'fragment',
  'invitation',
  'joinRequest',
  'removed',
  'acknowledged',
  'commitQuestion',
  'commitAnswer',
  'trace',
  'heads',
  'health',
] as const;

export type FrameKind = (typeof kinds)[number];

const kindCodes = Object.fromEntries(kinds.map((kind, at) => [kind, at + 1])) as Readonly<
  Record<FrameKind, number>
>;

export const channelIdBytes = 32;
/** A message for more members than this is sent as several frames. */
export const frameMembersMax = 255;

/** The first byte of each frame. `release.ts` lists the versions that an orderer reads. */
const frameVersion = 5;
export const authenticatedVersion = 6;
export const macBytes = 16;
const versionAt = 0;
const kindAt = 1;
const macBytesAt = 2;
const memberCountAt = 3;
const nodeAt = 4;
const directoryAt = nodeAt + 4;
const channelIdAt = directoryAt + 8;
const membersAt = channelIdAt + channelIdBytes;
const memberBytes = 4;

/** Length of an envelope with no member list. */
export const envelopeBytes = membersAt;

export interface FrameOrigin {
  /** The 32-byte hash of block 0, or zeros in frames that several channels share. */
  readonly channelId: Uint8Array;
  /**
   * The sender's node id in this channel. It is 0 if the sender has no node or the frame is shared.
   */
  readonly node: number;
  readonly directory: number;
}

/** The channel id in frames that several channels share. */
export const noChannel: Uint8Array = new Uint8Array(channelIdBytes);

const noMembers: readonly MemberId[] = [];

export function checkChannelId({ length }: Uint8Array): void {
  if (length === channelIdBytes) return;
  throw new RangeError(`a channel id must have ${channelIdBytes} bytes, not ${length}`);
}

export function frameWriter(
  kind: FrameKind,
  { channelId, node, directory }: FrameOrigin,
  members: readonly MemberId[] = noMembers,
): FrameWriter {
  checkChannelId(channelId);
  if (members.length > frameMembersMax) {
    throw new RangeError(
      `a frame can list at most ${frameMembersMax} members, not ${members.length}`,
    );
  }
  const writer = new FrameWriter().u8(frameVersion).u8(kindCodes[kind]).u8(0).u8(members.length);
  writer.u32(node).u64(directory).put(channelId);
  for (const member of members) writer.u32(member);
  return writer;
}

export function envelopeBytesOf(frame: Uint8Array): number {
  return bodyAtOf(frame[memberCountAt]!);
}

/** Like `frameWriter`, but for a fragment of `frame`. Its envelope differs only in the kind. */
export function fragmentWriter(frame: Uint8Array): FrameWriter {
  const afterKind = frame.subarray(kindAt + 1, envelopeBytesOf(frame));
  return new FrameWriter().put(frame.subarray(0, kindAt)).u8(kindCodes.fragment).put(afterKind);
}

/** Returns the kind of a frame that was written locally or whose envelope has been validated. */
export const kindOf = (frame: Uint8Array): FrameKind => kinds[frame[kindAt]! - 1]!;

export const isHeartbeatFrame = (frame: Uint8Array): boolean =>
  frame[kindAt] === kindCodes.heartbeats;

/** Marks the envelope to indicate that MACs follow the body. */
export function markAuthenticated(frame: Uint8Array, version: number): void {
  frame[versionAt] = version;
  frame[macBytesAt] = macBytes;
}

/**
 * Returns the envelope fields that determine the layout of the MAC trailer. The version is not
 * checked.
 */
export function envelopeOf(
  bytes: Uint8Array,
): { readonly kind: FrameKind; readonly receivers: number } | FrameFault {
  if (bytes.length < envelopeBytes) return 'truncated';
  const kind = kinds[bytes[kindAt]! - 1];
  if (kind === undefined) return 'unknownKind';
  if (bytes[macBytesAt] !== macBytes) return 'badField';
  return { kind, receivers: Math.max(1, bytes[memberCountAt]!) };
}

/** Returns whether two frames have the same envelope, ignoring version and kind. */
export function hasSameEnvelope(a: Frame, b: Frame): boolean {
  const length = bodyAtOf(a.memberCount);
  for (let at = memberCountAt; at < length; at++) {
    if (a.bytes[at] !== b.bytes[at]) return false;
  }
  return true;
}

/** A frame with a valid envelope. Fields are read on demand, because most frames need few. */
export class Frame {
  readonly kind: FrameKind;
  readonly bytes: Uint8Array;
  /** Number of listed receivers, or 0 if the subject identifies the receiver. */
  readonly memberCount: number;

  constructor(kind: FrameKind, bytes: Uint8Array) {
    this.kind = kind;
    this.bytes = bytes;
    this.memberCount = bytes[memberCountAt]!;
  }

  get node(): number {
    return readU32(this.bytes, nodeAt);
  }

  get directory(): number {
    return readU64(this.bytes, directoryAt);
  }

  get channelId(): Uint8Array {
    return viewOf(this.bytes, channelIdAt, membersAt);
  }

  isOfChannel(channelId: Uint8Array): boolean {
    for (let at = 0; at < channelIdBytes; at++) {
      if (this.bytes[channelIdAt + at] !== channelId[at]) return false;
    }
    return true;
  }

  names(member: number): boolean {
    for (let at = membersAt; at < bodyAtOf(this.memberCount); at += memberBytes) {
      if (readU32(this.bytes, at) === member) return true;
    }
    return false;
  }

  /** A reader positioned at the start of the body. Call `end` on it after the last field. */
  get body(): FrameReader {
    return new FrameReader(this.bytes, bodyAtOf(this.memberCount));
  }
}

/** Returns whether the frame is shared by several channels and addressed only by its subject. */
export const isOfNoChannel = (frame: Frame): boolean =>
  frame.memberCount === 0 && frame.node === 0 && frame.isOfChannel(noChannel);

const bodyAtOf = (memberCount: number): number => membersAt + memberCount * memberBytes;

/**
 * Validates the envelope of a frame whose MACs have been removed. Never throws, and does not check
 * the body.
 */
export function openFrame(bytes: Uint8Array): Frame | FrameFault {
  const hasMacs = bytes[versionAt] === authenticatedVersion;
  if (!hasMacs && bytes[versionAt] !== frameVersion) return 'unknownVersion';
  if (bytes.length < envelopeBytes) return 'truncated';
  const kind = kinds[bytes[kindAt]! - 1];
  if (kind === undefined) return 'unknownKind';
  if (bytes[macBytesAt] !== (hasMacs ? macBytes : 0)) return 'badField';
  if (Number.isNaN(readU64(bytes, directoryAt))) return 'unsafeInteger';
  return bytes.length >= bodyAtOf(bytes[memberCountAt]!) ? new Frame(kind, bytes) : 'truncated';
}
