/**
 * UUIDv7 (RFC 9562 section 5.7). These ids sort by time, which keeps inserts into the id index
 * cheap.
 *
 * A client generates an id for every transaction, so this code reuses one buffer and writes the
 * timestamp only once per millisecond. Decoding the buffer also yields a flat string, which
 * concatenation would not.
 */

import { LedgerError } from '../errors.ts';
import type { TxId } from '../names.ts';
import { readAscii, utf8 } from './bytes.ts';

const TIME_MS_MAX = 2 ** 48 - 1;
const RANDOM_BYTES = 10;

const DIGITS = utf8('0123456789abcdef');
/** Layout: time, version and random bits, variant and random bits, random. Holds the last id. */
const uuidBuffer = utf8('00000000-0000-7000-8000-000000000000');
/** The timestamp currently written in `uuidBuffer`. */
let writtenMs = 0;

/** Uses 74 bits of the 10 `randomBytes` at `start`. Throws `BAD_TIME` or `BAD_TX_ID`. */
export function txIdUuidV7(nowMs: number, randomBytes: Uint8Array, start = 0): TxId {
  if (start < 0 || start + RANDOM_BYTES > randomBytes.length) {
    throw new LedgerError('BAD_TX_ID', `a UUIDv7 requires ${RANDOM_BYTES} random bytes`);
  }
  if (nowMs !== writtenMs) writeTime(nowMs);
  writeHex(14, 0x70 | (randomBytes[start]! & 0x0f));
  writeHex(16, randomBytes[start + 1]!);
  writeHex(19, 0x80 | (randomBytes[start + 2]! & 0x3f));
  writeHex(21, randomBytes[start + 3]!);
  for (let i = 4; i < RANDOM_BYTES; i++) writeHex(16 + 2 * i, randomBytes[start + i]!);
  return readAscii(uuidBuffer, 0, uuidBuffer.length) as TxId;
}

function writeTime(nowMs: number): void {
  if (!Number.isInteger(nowMs) || nowMs < 0 || nowMs > TIME_MS_MAX) {
    const message = 'a UUIDv7 timestamp must be a 48-bit integer in milliseconds';
    throw new LedgerError('BAD_TIME', message);
  }
  const digits = utf8(nowMs.toString(16).padStart(12, '0'));
  uuidBuffer.set(digits.subarray(0, 8), 0);
  uuidBuffer.set(digits.subarray(8), 9);
  writtenMs = nowMs;
}

function writeHex(offset: number, byte: number): void {
  uuidBuffer[offset] = DIGITS[byte >>> 4]!;
  uuidBuffer[offset + 1] = DIGITS[byte & 0x0f]!;
}
