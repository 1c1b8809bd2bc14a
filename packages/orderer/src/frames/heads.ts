/**
 * Encodes signed tree heads, which state what a voter has applied. One frame holds the heads of any
 * number of channels and belongs to none of them.
 *
 *   body := count u16 | count x { channel id 32 | size u64 | root 32 | time u64 | signature 64 }
 *
 * A head with time 0 is a request for the receiver's head. Decoding never throws.
 */
import type { FrameFault } from './bytes.ts';
import {
  channelIdBytes,
  envelopeBytes,
  type Frame,
  frameWriter,
  isOfNoChannel,
  noChannel,
} from './envelope.ts';

const rootBytes = 32;
const signatureBytes = 64;
const headBytes = channelIdBytes + 8 + rootBytes + 8 + signatureBytes;
const headsMax = 0xffff;

export interface Head {
  /** 32 bytes. After decoding, this field, `root` and `signature` are views of the payload. */
  readonly channelId: Uint8Array;
  readonly size: number;
  readonly root: Uint8Array;
  /** Unix time in seconds. */
  readonly time: number;
  readonly signature: Uint8Array;
}

/** Packs the heads into as few frames as possible, each at most `payloadBytesMax` long. */
export function encodeHeads(
  directory: number,
  heads: readonly Head[],
  payloadBytesMax: number,
): readonly Uint8Array[] {
  const origin = { channelId: noChannel, node: 0, directory };
  const roomBytes = payloadBytesMax - envelopeBytes - 2;
  const each = Math.max(1, Math.min(headsMax, Math.floor(roomBytes / headBytes)));
  const frames: Uint8Array[] = [];
  for (let at = 0; at < heads.length; at += each) {
    const group = heads.slice(at, at + each);
    const writer = frameWriter('heads', origin).u16(group.length);
    for (const { channelId, size, root, time, signature } of group) {
      writer.put(channelId).u64(size).put(root).u64(time).put(signature);
    }
    frames.push(writer.finish());
  }
  return frames;
}

export function decodeHeads(frame: Frame): readonly Head[] | FrameFault {
  if (frame.kind !== 'heads') return 'unknownKind';
  if (!isOfNoChannel(frame)) return 'badField';
  const reader = frame.body;
  const count = reader.u16();
  // Checked before any allocation, because a small frame can announce many heads.
  reader.expect(count * headBytes === reader.remaining, 'truncated');
  const heads: Head[] = [];
  while (heads.length < count && reader.fault === null) {
    heads.push({
      channelId: reader.take(channelIdBytes),
      size: reader.u64(),
      root: reader.take(rootBytes),
      time: reader.u64(),
      signature: reader.take(signatureBytes),
    });
  }
  return reader.fault ?? heads;
}
