/**
 * The gate marks a store whose latest commits may exist only in its write-ahead log.
 *
 * While the gate is raised, the store record is wrapped in a record of format 6, which earlier
 * releases reject. Otherwise they would ignore the log, and silently lose commits. The wrapped
 * record keeps its own format, and `Store` sees only that record. The log is useless without the
 * gate, so a second key holds a copy.
 *
 *   gate := 6 u32 | log id | log size u32 | covered u64 | last logged u64 | store record | crc32
 */
import { type Disk, type DiskOperation, remove } from '../disk.ts';
import { gateCopyKey, storeKey } from '../format/keys.ts';
import {
  CHECKSUM_BYTES,
  type Codec,
  FORMAT_VERSION_LOGGED,
  put,
  readIntact,
  u32,
} from '../format/records.ts';
import { LOG_ID_BYTES } from './log-format.ts';

export interface Gate {
  /** Identifies the only log that may be replayed. Every start creates a new log. */
  readonly logId: Uint8Array;
  readonly logBytes: number;
  /** The database contains the commits up to this sequence number. */
  readonly covered: number;
  /** The last covered commit that was logged, or 0. A log that ends before it is outdated. */
  readonly lastLogged: number;
  readonly storeRecord: Uint8Array;
}

const codec: Codec<Gate> = {
  write(record, { logId, logBytes, covered, lastLogged, storeRecord }) {
    record.u32(FORMAT_VERSION_LOGGED).put(logId).u32(logBytes);
    record.u64(covered).u64(lastLogged).put(storeRecord);
  },
  read(payload) {
    payload.u32();
    return {
      logId: payload.bytes(LOG_ID_BYTES),
      logBytes: payload.u32(),
      covered: payload.u64(),
      lastLogged: payload.u64(),
      storeRecord: payload.bytes(payload.remaining - CHECKSUM_BYTES),
    };
  },
};

/** Returns null if the gate is lowered, or if both of its copies are lost. */
export function readGate(database: Pick<Disk, 'get'>): Gate | null {
  const format = readIntact(database, storeKey(), u32);
  if (format === null) return readIntact(database, gateCopyKey(), codec);
  return format === FORMAT_VERSION_LOGGED ? readIntact(database, storeKey(), codec) : null;
}

export const raiseGate = (gate: Gate): DiskOperation[] => [
  put(storeKey(), codec, gate),
  put(gateCopyKey(), codec, gate),
];

export const lowerGate = (storeRecord: Uint8Array): DiskOperation[] => [
  { type: 'put', key: storeKey(), value: storeRecord },
  remove(gateCopyKey()),
];
