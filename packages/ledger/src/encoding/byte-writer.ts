/** Writes big-endian binary layouts into a growable buffer. */

import { assert } from '../errors.ts';
import { writeU32, writeU64 } from './bytes.ts';

/** Enough for most records and frames. */
const INITIAL_BYTES = 256;

export class ByteWriter {
  /** Number of bytes written. */
  length = 0;
  #bytes: Uint8Array;

  constructor(expectedBytes = INITIAL_BYTES) {
    this.#bytes = new Uint8Array(expectedBytes);
  }

  /** Reserves space for `count` more bytes in one step, to avoid copying the buffer repeatedly. */
  reserve(count: number): this {
    const needed = this.length + count;
    if (needed > this.#bytes.length) this.#grow(needed);
    return this;
  }

  #grow(size: number): void {
    const larger = new Uint8Array(size);
    larger.set(this.#bytes.subarray(0, this.length));
    this.#bytes = larger;
  }

  /** Claims the next `count` bytes and returns their offset. */
  #take(count: number): number {
    const start = this.length;
    const end = start + count;
    if (end > this.#bytes.length) this.#grow(2 * end);
    this.length = end;
    return start;
  }

  u8(value: number): this {
    assert(Number.isInteger(value) && value >= 0 && value <= 0xff, 'a byte must be from 0 to 255');
    const at = this.#take(1);
    this.#bytes[at] = value;
    return this;
  }

  u16(value: number): this {
    return this.u8(value >>> 8).u8(value & 0xff);
  }

  u32(value: number): this {
    const at = this.#take(4);
    writeU32(this.#bytes, at, value);
    return this;
  }

  u64(value: number): this {
    const at = this.#take(8);
    writeU64(this.#bytes, at, value);
    return this;
  }

  put(bytes: Uint8Array): this {
    const at = this.#take(bytes.length);
    this.#bytes.set(bytes, at);
    return this;
  }

  /** Writes an ASCII string, such as an id or a name. */
  ascii(text: string): this {
    const at = this.#take(text.length);
    for (let i = 0; i < text.length; i++) this.#bytes[at + i] = text.charCodeAt(i);
    return this;
  }

  /** Returns a view of the bytes written so far. */
  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.length);
  }
}
