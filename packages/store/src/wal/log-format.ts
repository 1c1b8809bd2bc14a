/**
 * Encodes the records of the write-ahead log. Integers are big-endian.
 *
 *   record    := sectors | the same sectors again
 *   sector    := crc32 u32 | log id | sequence u48 | payload length u32 | index u16 | part of payload
 *   payload   := operation*
 *   operation := key length u16 | value length i32, or -1 to remove | key | value
 *
 * - No sector holds two records, so a torn write cannot reach an acknowledged one.
 * - Every sector is written twice, so one damaged sector is not mistaken for a torn write.
 * - Every sector starts with a header, so a user's payload is never where a header is expected.
 *
 * A new file is filled with the empty record 0, so every sector has the log's id from the start.
 */
import { Buffer } from 'node:buffer';
import { crc32 } from 'node:zlib';
import type { DiskOperation } from '../disk.ts';

export const SECTOR_BYTES = 4_096;
export const LOG_ID_BYTES = 16;

const ID_AT = 4;
const SEQUENCE_AT = ID_AT + LOG_ID_BYTES;
const SEQUENCE_BYTES = 6;
const LENGTH_AT = SEQUENCE_AT + SEQUENCE_BYTES;
const INDEX_AT = LENGTH_AT + 4;
const PART_AT = INDEX_AT + 2;
const PART_BYTES = SECTOR_BYTES - PART_AT;
const OPERATION_HEADER_BYTES = 6;
const REMOVAL = -1;

const sectorsFor = (payloadBytes: number): number => Math.ceil(payloadBytes / PART_BYTES) || 1;

export const recordBytesFor = (payloadBytes: number): number =>
  2 * sectorsFor(payloadBytes) * SECTOR_BYTES;

/** `dataBytes` is the total length of the operations' keys and values. */
export const payloadBytesFor = (operationCount: number, dataBytes: number): number =>
  operationCount * OPERATION_HEADER_BYTES + dataBytes;

export function encodePayload(operations: readonly DiskOperation[], payloadBytes: number): Buffer {
  const payload = Buffer.allocUnsafe(payloadBytes);
  let at = 0;
  for (const operation of operations) {
    at = payload.writeUInt16BE(operation.key.length, at);
    at = payload.writeInt32BE(operation.type === 'put' ? operation.value.length : REMOVAL, at);
    payload.set(operation.key, at);
    at += operation.key.length;
    if (operation.type === 'remove') continue;
    payload.set(operation.value, at);
    at += operation.value.length;
  }
  return payload;
}

/** The operations share the memory of the payload, whose checksums must have been verified. */
export function decodePayload(payload: Buffer): DiskOperation[] {
  const operations: DiskOperation[] = [];
  for (let at = 0; at < payload.length;) {
    const keyAt = at + OPERATION_HEADER_BYTES;
    const valueAt = keyAt + payload.readUInt16BE(at);
    const valueBytes = payload.readInt32BE(at + 2);
    const key = payload.subarray(keyAt, valueAt);
    at = valueAt + Math.max(0, valueBytes);
    if (valueBytes === REMOVAL) operations.push({ type: 'remove', key });
    else operations.push({ type: 'put', key, value: payload.subarray(valueAt, at) });
  }
  return operations;
}

/** Encodes both copies of a record at the start of `target`, and returns that part of it. */
export function encodeRecord(
  target: Buffer,
  logId: Uint8Array,
  sequence: number,
  payload: Buffer,
): Buffer {
  const sectors = sectorsFor(payload.length);
  for (let index = 0; index < sectors; index += 1) {
    const sector = target.subarray(index * SECTOR_BYTES, (index + 1) * SECTOR_BYTES);
    sector.set(logId, ID_AT);
    sector.writeUIntBE(sequence, SEQUENCE_AT, SEQUENCE_BYTES);
    sector.writeUInt32BE(payload.length, LENGTH_AT);
    sector.writeUInt16BE(index, INDEX_AT);
    sector.fill(0, PART_AT + payload.copy(sector, PART_AT, index * PART_BYTES));
    sector.writeUInt32BE(crc32(sector.subarray(ID_AT)));
  }
  const copyBytes = sectors * SECTOR_BYTES;
  return target.copyWithin(copyBytes, 0, copyBytes).subarray(0, 2 * copyBytes);
}

/** Returns the bytes that a new log repeats. */
export const encodeFiller = (logId: Uint8Array): Buffer =>
  encodeRecord(Buffer.alloc(recordBytesFor(0)), logId, 0, Buffer.alloc(0));

/** Whether a file has only filler, and the holes that a power cut leaves while it is created. */
export function isUnused(file: Buffer): boolean {
  const zeros = Buffer.alloc(SECTOR_BYTES);
  for (let at = 0; at < file.length; at += SECTOR_BYTES) {
    const content = file.subarray(at + SEQUENCE_AT, at + SECTOR_BYTES);
    if (!content.equals(zeros.subarray(0, content.length))) return false;
  }
  return true;
}

export interface LogContent {
  readonly bytes: Buffer;
  /** The numbers of the sectors that the disk could not read. `bytes` has zeros in their place. */
  readonly unreadable?: ReadonlySet<number>;
}

const isIntact = (sector: Buffer): boolean =>
  sector.readUInt32BE() === crc32(sector.subarray(ID_AT));
const sequenceOf = (sector: Buffer): number => sector.readUIntBE(SEQUENCE_AT, SEQUENCE_BYTES);

const sectorsOf = (file: Buffer): Buffer[] =>
  Array.from({ length: Math.floor(file.length / SECTOR_BYTES) }, (_, at) =>
    file.subarray(at * SECTOR_BYTES, (at + 1) * SECTOR_BYTES),
  );

/** Returns the log id in the first intact sector, or null if there is none. */
export const findLogId = (file: Buffer): Uint8Array | null =>
  sectorsOf(file).find(isIntact)?.subarray(ID_AT, SEQUENCE_AT) ?? null;

/** The intact sectors of one log. */
export class LogSectors {
  /** The highest sequence number in any intact sector, or -1 if there is none. */
  readonly lastSequence: number = -1;
  /** The size of the readable sectors that lack the log's id, which even a torn sector keeps. */
  readonly erasedBytes: number = 0;
  readonly #bySequence = new Map<number, Buffer[]>();
  /** Every sector in file order, or null if it is not intact. */
  readonly #sectors: (Buffer | null)[];
  readonly #unreadable: ReadonlySet<number>;

  constructor({ bytes, unreadable = new Set() }: LogContent, logId: Uint8Array) {
    const sectors = sectorsOf(bytes);
    this.#unreadable = unreadable;
    this.#sectors = sectors.map(() => null);
    for (const [at, sector] of sectors.entries()) {
      if (unreadable.has(at)) continue;
      if (!sector.subarray(ID_AT, SEQUENCE_AT).equals(logId)) {
        this.erasedBytes += SECTOR_BYTES;
        continue;
      }
      if (!isIntact(sector)) continue;
      const sequence = sequenceOf(sector);
      const parts = this.#bySequence.get(sequence) ?? [];
      parts[sector.readUInt16BE(INDEX_AT)] = sector;
      this.#bySequence.set(sequence, parts);
      this.#sectors[at] = sector;
      this.lastSequence = Math.max(this.lastSequence, sequence);
    }
  }

  /** The sequence numbers that have an intact sector, in ascending order. */
  get sequences(): number[] {
    return [...this.#bySequence.keys()].sort((left, right) => left - right);
  }

  /** Returns null unless every sector of the record has an intact copy. */
  payloadOf(sequence: number): Buffer | null {
    const parts = this.#bySequence.get(sequence)?.filter(Boolean) ?? [];
    const payloadBytes = parts[0]?.readUInt32BE(LENGTH_AT) ?? 0;
    if (parts.length !== sectorsFor(payloadBytes)) return null;
    return Buffer.concat(
      parts.map((sector) => sector.subarray(PART_AT)),
      payloadBytes,
    );
  }

  /**
   * Returns whether record `sequence` may be complete, and lack a part only because of a read error.
   * It would follow record `previous`, or start the file if it does not fit there.
   */
  mayBeUnreadable(sequence: number, previous: number): boolean {
    if (this.#unreadable.size === 0) return false;
    const ends = this.#possibleEndsOf(previous);
    const total = this.#sectors.length;
    for (let parts = 1; 2 * parts <= total; parts += 1) {
      for (const end of ends) {
        const start = end + 2 * parts > total ? 0 : end;
        if (this.#fits(sequence, start, parts) && this.#hasUnreadablePart(start, parts))
          return true;
      }
    }
    return ends.length === 0;
  }

  /** An intact sector can belong to either copy of its record. Returns none if there is no sector. */
  #possibleEndsOf(sequence: number): number[] {
    if (sequence === 0) return [0];
    const at = this.#sectors.findIndex((each) => each !== null && sequenceOf(each) === sequence);
    const sector = this.#sectors[at];
    if (!sector) return [];
    const parts = sectorsFor(sector.readUInt32BE(LENGTH_AT));
    const copyStart = at - sector.readUInt16BE(INDEX_AT);
    return [copyStart, copyStart - parts]
      .filter((start) => this.#fits(sequence, start, parts))
      .map((start) => start + 2 * parts);
  }

  /** A complete record has overwritten its whole range, so any other intact sector rules it out. */
  #fits(sequence: number, start: number, parts: number): boolean {
    for (let at = 0; at < 2 * parts; at += 1) {
      const sector = this.#sectors[start + at];
      if (sector === null) continue;
      if (sector === undefined || sequenceOf(sector) !== sequence) return false;
      if (sector.readUInt16BE(INDEX_AT) !== at % parts) return false;
    }
    return true;
  }

  #hasUnreadablePart(start: number, parts: number): boolean {
    return Array.from({ length: parts }, (_, at) => [start + at, start + parts + at]).some(
      (copies) =>
        copies.every((at) => this.#sectors[at] === null) &&
        copies.some((at) => this.#unreadable.has(at)),
    );
  }
}
