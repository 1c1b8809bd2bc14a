/**
 * Integer, hex, base64 and text codecs on plain `Uint8Array`. They avoid Node APIs so that this
 * package runs in a browser. Integers are big-endian. A u64 is represented as a safe integer:
 * readers return NaN for larger values, which callers must reject.
 */
import { bytesToHex, hexToBytes, concatBytes as joined } from '@noble/hashes/utils.js';
import { assert, LedgerError } from '../errors.ts';

// This package is compiled without DOM or Node types, but both environments provide these.
declare const TextEncoder: new () => { encode(text: string): Uint8Array };
declare const TextDecoder: new (
  label: string,
  options: { fatal: boolean; ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Returns a `Uint8Array` as a view in the current realm, without copying, or null for any other
 * value. `instanceof` is false for arrays from another realm, such as a Jest vm context or an
 * iframe.
 */
export function asBytes(value: unknown): Uint8Array | null {
  if (value instanceof Uint8Array) return value;
  const isBytes =
    ArrayBuffer.isView(value) && Object.prototype.toString.call(value) === '[object Uint8Array]';
  return isBytes ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength) : null;
}

/** Converts to the current realm, because the noble libraries reject Buffers from other realms. */
export const toCurrentRealm = (bytes: Uint8Array): Uint8Array => asBytes(bytes) ?? bytes;

export const toHex = (bytes: Uint8Array): string => bytesToHex(toCurrentRealm(bytes));

export const concatBytes = (...parts: readonly Uint8Array[]): Uint8Array =>
  joined(...parts.map(toCurrentRealm));

export function utf8(text: string): Uint8Array {
  return toCurrentRealm(encoder.encode(text));
}

/** Returns null if the bytes are not valid UTF-8. */
export function utf8Decode(bytes: Uint8Array): string | null {
  try {
    return decoder.decode(bytes);
  } catch {
    return null;
  }
}

/** Decodes bytes that are known to be ASCII, such as a validated transaction id. */
export function readAscii(bytes: Uint8Array, start: number, length: number): string {
  return decoder.decode(bytes.subarray(start, start + length));
}

export function readU32(bytes: Uint8Array, offset: number): number {
  const high = (bytes[offset]! << 24) | (bytes[offset + 1]! << 16);
  return (high | (bytes[offset + 2]! << 8) | bytes[offset + 3]!) >>> 0;
}

export function writeU32(target: Uint8Array, offset: number, value: number): void {
  assert(Number.isInteger(value) && value >= 0 && value <= 0xffff_ffff, 'a u32 must fit 32 bits');
  target[offset] = value >>> 24;
  target[offset + 1] = value >>> 16;
  target[offset + 2] = value >>> 8;
  target[offset + 3] = value;
}

const TWO_POW_32 = 0x1_0000_0000;

/**
 * Returns a plain `Uint8Array` view, even if the input is a Buffer. A Buffer's own `subarray` is
 * twice as slow.
 */
export function viewOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  // Node Buffers share a memory pool, so an out-of-bounds view would expose unrelated bytes.
  assert(start >= 0 && start <= end && end <= bytes.length, 'a view must be within its buffer');
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
}

/** Returns NaN if the value exceeds `Number.MAX_SAFE_INTEGER`. */
export function readU64(bytes: Uint8Array, offset: number): number {
  const value = readU32(bytes, offset) * TWO_POW_32 + readU32(bytes, offset + 4);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}

export function writeU64(target: Uint8Array, offset: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, 'a u64 must be a safe, non-negative integer');
  writeU32(target, offset, Math.floor(value / TWO_POW_32));
  writeU32(target, offset + 4, value % TWO_POW_32);
}

/** Does not run in constant time, so use it only for public values. */
export function equalBytes(left: Uint8Array, right: Uint8Array): boolean {
  if (left.length !== right.length) return false;
  for (let i = 0; i < left.length; i++) if (left[i] !== right[i]) return false;
  return true;
}

/** Compares two slices lexicographically. Returns a negative number if the left sorts first. */
export function compareSlices(
  left: Uint8Array,
  leftStart: number,
  leftLength: number,
  right: Uint8Array,
  rightStart: number,
  rightLength: number,
): number {
  const length = Math.min(leftLength, rightLength);
  for (let i = 0; i < length; i++) {
    const difference = left[leftStart + i]! - right[rightStart + i]!;
    if (difference !== 0) return difference;
  }
  return leftLength - rightLength;
}

export function isZero(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0);
}

/** Accepts only lowercase hex, so that each value has one encoding. Throws `BAD_HEX`. */
export function fromHex(text: string): Uint8Array {
  if (text.length % 2 !== 0 || !/^[0-9a-f]*$/.test(text)) {
    throw new LedgerError('BAD_HEX', 'hex must be an even number of the characters 0-9a-f');
  }
  return hexToBytes(text);
}

const ASCII_CODES = 128;

/** Creates an unpadded RFC 4648 codec with `width` bits per character. */
export function createRadixCodec(alphabet: string, width: number) {
  const codes = utf8(alphabet);
  const mask = codes.length - 1;
  const values = new Int8Array(ASCII_CODES).fill(-1);
  for (const [value, code] of codes.entries()) values[code] = value;
  return {
    write(bytes: Uint8Array): string {
      const text = new Uint8Array(Math.ceil((bytes.length * 8) / width));
      let buffered = 0;
      let bits = 0;
      let offset = 0;
      for (let i = 0; i < bytes.length; i++) {
        buffered = (buffered << 8) | bytes[i]!;
        for (bits += 8; bits >= width;) {
          bits -= width;
          text[offset++] = codes[(buffered >>> bits) & mask]!;
        }
      }
      if (bits > 0) text[offset] = codes[(buffered << (width - bits)) & mask]!;
      return decoder.decode(text);
    },
    /** Returns null if a character is invalid or the unused bits are not zero. */
    read(text: string): Uint8Array | null {
      const bytes = new Uint8Array(Math.floor((text.length * width) / 8));
      let buffered = 0;
      let bits = 0;
      let offset = 0;
      for (let i = 0; i < text.length; i++) {
        const value = values[text.charCodeAt(i)] ?? -1;
        if (value < 0) return null;
        buffered = ((buffered << width) | value) & 0xffff;
        bits += width;
        if (bits < 8) continue;
        bits -= 8;
        bytes[offset++] = buffered >>> bits;
      }
      return (buffered & ((1 << bits) - 1)) === 0 ? bytes : null;
    },
  };
}

const base64 = createRadixCodec(
  'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/',
  6,
);

/** Encodes as padded base64 (RFC 4648 section 4). */
export const toBase64 = (bytes: Uint8Array): string =>
  base64.write(bytes).padEnd(4 * Math.ceil(bytes.length / 3), '=');

/** Accepts only canonical base64, with padding and zero unused bits. Throws `BAD_BASE64`. */
export function fromBase64(text: string): Uint8Array {
  const padding = text.endsWith('==') ? 2 : Number(text.endsWith('='));
  const bytes = text.length % 4 === 0 ? base64.read(text.slice(0, text.length - padding)) : null;
  if (bytes !== null) return bytes;
  throw new LedgerError('BAD_BASE64', 'not canonical base64 (RFC 4648 section 4)');
}
