/**
 * Splits frames that are larger than a NATS message, and reassembles them.
 *
 *   body := frame id u32 | crc32 of the frame u32 | frame bytes u32 | chunk bytes u32
 *         | position u16 | chunk
 *
 * Every fragment carries its frame's envelope, so each message is validated before any part of it
 * is stored. All chunks except the last are `chunk bytes` long. Fragments may be lost, duplicated
 * and interleaved. An incomplete frame expires after a number of ticks, and memory use per peer is
 * bounded. Lost fragments are not retransmitted, because Raft retries the whole message.
 */

import { crc32 } from 'node:zlib';
import type { FrameFault } from './bytes.ts';
import {
  envelopeBytesOf,
  type Frame,
  fragmentWriter,
  hasSameEnvelope,
  openFrame,
} from './envelope.ts';

const fieldBytes = 4 + 4 + 4 + 4 + 2;
/** Limits the chunks per frame, because each chunk has memory overhead at the receiver. */
const chunksMax = 4096;

/**
 * Returns the frame itself if it fits, and its fragments otherwise. The sender increments
 * `frameId`, a u32.
 */
export function splitFrame(
  frame: Uint8Array,
  frameId: number,
  payloadBytesMax: number,
): readonly Uint8Array[] {
  if (frame.length <= payloadBytesMax) return [frame];
  const chunkBytes = payloadBytesMax - envelopeBytesOf(frame) - fieldBytes;
  const count = Math.ceil(frame.length / chunkBytes);
  if (chunkBytes < 1 || count > chunksMax) {
    throw new RangeError(
      `${frame.length} bytes cannot be split for ${payloadBytesMax} byte messages`,
    );
  }
  const id = frameId >>> 0;
  const checksum = crc32(frame);
  return Array.from({ length: count }, (_, position) => {
    const chunk = frame.subarray(position * chunkBytes, (position + 1) * chunkBytes);
    const writer = fragmentWriter(frame).u32(id).u32(checksum).u32(frame.length);
    return writer.u32(chunkBytes).u16(position).put(chunk).finish();
  });
}

export interface ReassemblyLimits {
  readonly frameBytesMax: number;
  /** Maximum number of incomplete frames per peer. Beyond this, the oldest is evicted. */
  readonly partialFramesMax: number;
  readonly ageTicksMax: number;
}

export type Reassembly =
  /** A complete frame: either it was not fragmented, or its last missing fragment has arrived. */
  | { readonly kind: 'frame'; readonly frame: Frame }
  | { readonly kind: 'partial' }
  | { readonly kind: 'rejected'; readonly fault: FrameFault | 'frameTooLarge' | 'checksum' };

interface Fragment {
  readonly frameId: number;
  readonly checksum: number;
  readonly frameBytes: number;
  readonly chunkBytes: number;
  readonly position: number;
  readonly chunk: Uint8Array;
}

interface PartialFrame {
  /**
   * Chunks by position. Nothing is preallocated, because a fragment can claim a huge frame size.
   */
  readonly chunks: Map<number, Uint8Array>;
  ageTicks: number;
}

export type Reassembler = ReturnType<typeof createReassembler>;

export function createReassembler(limits: ReassemblyLimits) {
  const { frameBytesMax, partialFramesMax, ageTicksMax } = limits;
  /** Each peer's incomplete frames, oldest first. */
  const peers = new Map<string, Map<string, PartialFrame>>();
  return {
    accept(peer: string, frame: Frame): Reassembly {
      if (frame.kind !== 'fragment') return { kind: 'frame', frame };
      const fragment = readFragment(frame, frameBytesMax);
      if (typeof fragment === 'string') return { kind: 'rejected', fault: fragment };
      const partials = peers.get(peer) ?? new Map<string, PartialFrame>();
      peers.set(peer, partials);
      const whole = addFragment(partials, fragment, partialFramesMax);
      if (whole === null) return { kind: 'partial' };
      return validateReassembled(frame, whole, fragment.checksum);
    },
    /** Advances time by one tick. Returns the number of incomplete frames that expired. */
    tick(): number {
      let forgotten = 0;
      for (const [peer, partials] of peers) {
        for (const [name, partial] of partials) {
          partial.ageTicks += 1;
          if (partial.ageTicks > ageTicksMax && partials.delete(name)) forgotten += 1;
        }
        if (partials.size === 0) peers.delete(peer);
      }
      return forgotten;
    },
    forget(peer: string): void {
      peers.delete(peer);
    },
  };
}

function readFragment(frame: Frame, bytesMax: number): Fragment | FrameFault | 'frameTooLarge' {
  const reader = frame.body;
  const fragment = {
    frameId: reader.u32(),
    checksum: reader.u32(),
    frameBytes: reader.u32(),
    chunkBytes: reader.u32(),
    position: reader.u16(),
    chunk: reader.take(reader.remaining),
  };
  if (reader.fault !== null) return reader.fault;
  if (fragment.frameBytes > bytesMax) return 'frameTooLarge';
  return isConsistent(fragment) ? fragment : 'badField';
}

function isConsistent({ frameBytes, chunkBytes, position, chunk }: Fragment): boolean {
  const start = position * chunkBytes;
  return (
    chunkBytes > 0 &&
    chunkBytes < frameBytes &&
    Math.ceil(frameBytes / chunkBytes) <= chunksMax &&
    start < frameBytes &&
    chunk.length === Math.min(chunkBytes, frameBytes - start)
  );
}

/** Stores a fragment. Returns the complete frame, or null while fragments are missing. */
function addFragment(
  partials: Map<string, PartialFrame>,
  { frameId, checksum, frameBytes, chunkBytes, position, chunk }: Fragment,
  partialFramesMax: number,
): Uint8Array | null {
  // A restarted sender reuses frame ids, so the id alone does not identify a frame.
  const name = [frameId, checksum, frameBytes, chunkBytes].join(' ');
  const partial = partials.get(name) ?? { chunks: new Map<number, Uint8Array>(), ageTicks: 0 };
  if (!partials.has(name) && partials.size >= partialFramesMax) {
    partials.delete(partials.keys().next().value!);
  }
  partials.set(name, partial);
  const { chunks } = partial;
  // Copy the chunk, because it is a view of a possibly much larger buffer.
  if (!chunks.has(position)) chunks.set(position, new Uint8Array(chunk));
  if (chunks.size < Math.ceil(frameBytes / chunkBytes)) return null;
  partials.delete(name);
  const frame = new Uint8Array(frameBytes);
  for (const [at, each] of chunks) frame.set(each, at * chunkBytes);
  return frame;
}

/**
 * Validates a reassembled frame. Its envelope must match the one that was checked on its fragments.
 */
function validateReassembled(fragment: Frame, bytes: Uint8Array, checksum: number): Reassembly {
  if (crc32(bytes) !== checksum) return { kind: 'rejected', fault: 'checksum' };
  const frame = openFrame(bytes);
  if (typeof frame === 'string') return { kind: 'rejected', fault: frame };
  const isValid = frame.kind !== 'fragment' && hasSameEnvelope(frame, fragment);
  return isValid ? { kind: 'frame', frame } : { kind: 'rejected', fault: 'badField' };
}
