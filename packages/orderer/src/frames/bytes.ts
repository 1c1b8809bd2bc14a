/**
 * Bounds-checked, big-endian readers and writers for the fixed layouts of frames.
 *
 * The reader never throws. It records the first error in `fault` and returns zeros or empty arrays
 * from then on, so a decoder can read all fields and check `fault` once at the end.
 */
import { ByteWriter, readU32, readU64, viewOf } from '@cairn/ledger';
import type { Pieces } from '@cairn/transport';

/** Reasons for rejecting a frame. These names are stable because they are used as metric labels. */
export const frameFaults = [
  'truncated',
  'trailingBytes',
  'unknownVersion',
  'unknownFlags',
  'unknownKind',
  'unsafeInteger',
  'badField',
] as const;

export type FrameFault = (typeof frameFaults)[number];

const empty = new Uint8Array(0);
export class FrameReader {
  fault: FrameFault | null = null;
  private readonly bytes: Uint8Array;
  private readonly length: number;
  private offset: number;

  constructor(bytes: Uint8Array, offset = 0) {
    this.bytes = bytes;
    this.length = bytes.length;
    this.offset = offset;
  }

  get remaining(): number {
    return this.length - this.offset;
  }

  /** Records only the first fault, because later ones are consequences of it. */
  fail(fault: FrameFault): void {
    this.fault ??= fault;
  }

  expect(condition: boolean, fault: FrameFault): void {
    if (!condition) this.fail(fault);
  }

  u8(): number {
    return this.has(1) ? this.bytes[this.offset++]! : 0;
  }

  u16(): number {
    if (!this.has(2)) return 0;
    this.offset += 2;
    return (this.bytes[this.offset - 2]! << 8) | this.bytes[this.offset - 1]!;
  }

  u32(): number {
    if (!this.has(4)) return 0;
    this.offset += 4;
    return readU32(this.bytes, this.offset - 4);
  }

  /** Reads a u64, which must be a safe integer. */
  u64(): number {
    if (!this.has(8)) return 0;
    this.offset += 8;
    const value = readU64(this.bytes, this.offset - 8);
    if (!Number.isNaN(value)) return value;
    this.fail('unsafeInteger');
    return 0;
  }

  /** Returns a view of the next bytes without copying them. */
  take(length: number): Uint8Array {
    if (!this.has(length)) return empty;
    this.offset += length;
    return viewOf(this.bytes, this.offset - length, this.offset);
  }

  /** Call this after the last field. Trailing bytes make the frame invalid. */
  end(): void {
    if (this.remaining > 0) this.fail('trailingBytes');
  }

  private has(length: number): boolean {
    if (this.fault !== null) return false;
    if (this.remaining >= length) return true;
    this.fail('truncated');
    return false;
  }
}

/** Smaller arrays are copied, which is cheaper than sending them as separate pieces. */
const lentBytesMin = 32 * 1024;

/** Returns how many of these bytes `lend` copies. */
export const copiedBytesOf = ({ length }: Uint8Array): number =>
  length < lentBytesMin ? length : 0;

export class FrameWriter extends ByteWriter {
  /** Byte arrays that `lend` has not copied, each with the position where it is inserted. */
  readonly #lent: { readonly offset: number; readonly bytes: Uint8Array }[] = [];

  /**
   * Like `put`, but a large array is referenced instead of copied, so it must not be modified
   * afterwards.
   */
  lend(bytes: Uint8Array): void {
    if (bytes.length < lentBytesMin) this.put(bytes);
    else this.#lent.push({ offset: this.length, bytes });
  }

  /** Returns the written bytes in as few pieces as possible. */
  finishInPieces(): Pieces {
    const written = this.finish();
    if (this.#lent.length === 0) return [written];
    const pieces: Uint8Array[] = [];
    let from = 0;
    for (const { offset, bytes } of this.#lent) {
      pieces.push(written.subarray(from, offset), bytes);
      from = offset;
    }
    pieces.push(written.subarray(from));
    return pieces.filter(({ length }) => length > 0);
  }
}
