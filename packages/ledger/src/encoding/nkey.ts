/**
 * Encodes keys in the NATS nkey format: unpadded base32 (RFC 4648) of a prefix, the key and a
 * little-endian CRC-16/XMODEM. `U...` is a public key (56 characters) and `SU...` is a seed (58
 * characters). Decoding is strict, so each key has exactly one encoding.
 */

import { LedgerError } from '../errors.ts';
import { PUBLIC_KEY_BYTES, SEED_BYTES } from '../limits.ts';
import { concatBytes, createRadixCodec } from './bytes.ts';

const base32 = createRadixCodec('ABCDEFGHIJKLMNOPQRSTUVWXYZ234567', 5);
const PREFIX_USER = 20 << 3;
const PREFIX_SEED = 18 << 3;
/** A seed has two 5-bit prefixes: one marks it as a seed, the other gives the public key's type. */
const SEED_START = [PREFIX_SEED | (PREFIX_USER >>> 5), (PREFIX_USER & 31) << 3];

export function encodeKey(publicKey: Uint8Array): string {
  if (publicKey.length !== PUBLIC_KEY_BYTES)
    throw new LedgerError('BAD_KEY', 'a key must be 32 bytes');
  return encodeChecked([PREFIX_USER], publicKey);
}

/** Decodes a `U...` key, or returns `BAD_KEY`. Checks only the encoding; see `checkPublicKey`. */
export function decodeKey(text: string): Uint8Array | LedgerError {
  const body = decodeChecked(text, 1 + PUBLIC_KEY_BYTES);
  if (body !== null && body[0] === PREFIX_USER) return body.subarray(1);
  return new LedgerError('BAD_KEY', 'not a user nkey: expected U and 55 base32 characters');
}

/** Encodes a 32-byte seed as `SU...`. The result is secret. */
export function encodeSeed(seed: Uint8Array): string {
  if (seed.length !== SEED_BYTES) throw new LedgerError('BAD_SEED', 'a seed must be 32 bytes');
  return encodeChecked(SEED_START, seed);
}

/** Decodes an `SU...` seed, or returns `BAD_SEED`. The error message never includes the input. */
export function decodeSeed(text: string): Uint8Array | LedgerError {
  const body = decodeChecked(text, 2 + SEED_BYTES);
  const [first, second] = SEED_START;
  if (body !== null && body[0] === first && body[1] === second) return body.subarray(2);
  return new LedgerError('BAD_SEED', 'not a user nkey seed: expected SU and 56 base32 characters');
}

function encodeChecked(prefix: readonly number[], key: Uint8Array): string {
  const body = concatBytes(Uint8Array.from(prefix), key);
  const checksum = crc16(body);
  return base32.write(concatBytes(body, Uint8Array.of(checksum & 0xff, checksum >>> 8)));
}

function decodeChecked(text: string, bodyLength: number): Uint8Array | null {
  const hasValidLength = text.length === Math.ceil(((bodyLength + 2) * 8) / 5);
  const bytes = hasValidLength ? base32.read(text) : null;
  if (bytes === null) return null;
  const body = bytes.subarray(0, bodyLength);
  return crc16(body) === (bytes[bodyLength]! | (bytes[bodyLength + 1]! << 8)) ? body : null;
}

/** CRC-16/XMODEM: polynomial 0x1021, initial value 0. */
function crc16(bytes: Uint8Array): number {
  let checksum = 0;
  for (const byte of bytes) {
    checksum ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) {
      checksum = checksum & 0x8000 ? ((checksum << 1) ^ 0x1021) & 0xffff : checksum << 1;
    }
  }
  return checksum;
}
