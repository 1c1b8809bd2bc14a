/** Finds the commits that a write-ahead log adds to its database, and detects missing ones. */
import { equalBytes, readU32 } from '@cairn/ledger';
import type { Disk, DiskOperation, DiskRecord } from '../disk.ts';
import { isInTable, TABLES } from '../format/keys.ts';
import { type Gate, lowerGate } from './gate.ts';
import {
  decodePayload,
  findLogId,
  isUnused,
  type LogContent,
  LogSectors,
  recordBytesFor,
} from './log-format.ts';

/** Why acknowledged commits may be missing. */
export type LogLoss = 'missing' | 'unreadable' | 'foreign' | 'damaged' | 'outdated' | 'gap';

export interface Replay {
  /** Applies the commits that directly follow those in the database, and lowers the gate. */
  readonly operations: readonly DiskOperation[];
  readonly loss: LogLoss | null;
}

export function replayLog(gate: Gate, file: LogContent | null): Replay {
  const operations = lowerGate(gate.storeRecord);
  if (file === null) return { operations, loss: 'missing' };
  const log = new LogSectors(file, gate.logId);
  let next = gate.covered + 1;
  for (let payload = log.payloadOf(next); payload !== null; payload = log.payloadOf(++next)) {
    for (const operation of decodePayload(payload)) operations.push(operation);
  }
  const previous = next > gate.covered + 1 ? next - 1 : gate.lastLogged;
  if (log.mayBeUnreadable(next, previous)) return { operations, loss: 'unreadable' };
  if (log.lastSequence < 0) return { operations, loss: 'foreign' };
  // An erased range that could hold several records may have taken the end of the log with it.
  const isErased = log.erasedBytes > recordBytesFor(0);
  if (isErased || file.bytes.length !== gate.logBytes) return { operations, loss: 'damaged' };
  if (log.lastSequence < gate.lastLogged) return { operations, loss: 'outdated' };
  // Record `next` may be torn. A later record proves that it was complete, and acknowledged.
  return { operations, loss: log.lastSequence > next ? 'gap' : null };
}

/**
 * Returns whether a database without a gate has every block of a log. Blocks are chained by their
 * hashes, so each channel's highest block vouches for the others, which may have been pruned.
 */
export function isRedundant(file: LogContent, database: Pick<Disk, 'get'>): boolean {
  if (file.unreadable?.size) return false;
  if (isUnused(file.bytes)) return true;
  const logId = findLogId(file.bytes);
  const log = logId && new LogSectors(file, logId);
  if (log === null || log.erasedBytes > 0) return false;
  const highest = new Map<number, DiskRecord>();
  for (const sequence of log.sequences) {
    for (const operation of decodePayload(log.payloadOf(sequence) ?? Buffer.alloc(0))) {
      if (operation.type !== 'put' || !isInTable(operation.key, TABLES.block)) continue;
      const slot = readU32(operation.key, 1);
      const { key } = highest.get(slot) ?? operation;
      if (Buffer.compare(operation.key, key) >= 0) highest.set(slot, operation);
    }
  }
  return [...highest.values()].every(({ key, value }) => {
    const stored = database.get(key);
    return stored !== undefined && equalBytes(stored, value);
  });
}
