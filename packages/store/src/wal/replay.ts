/** Finds the commits that a write-ahead log adds to its database, and detects missing ones. */
import type { DiskOperation } from '../disk.ts';
import { type Gate, lowerGate } from './gate.ts';
import { decodePayload, LogSectors, recordBytesFor } from './log-format.ts';

/** Why acknowledged commits may be missing. */
export type LogLoss = 'missing' | 'foreign' | 'damaged' | 'outdated' | 'gap';

export interface Replay {
  /** Applies the commits that directly follow those in the database, and lowers the gate. */
  readonly operations: readonly DiskOperation[];
  readonly loss: LogLoss | null;
}

export function replayLog(gate: Gate, file: Buffer | null): Replay {
  const operations = lowerGate(gate.storeRecord);
  if (file === null) return { operations, loss: 'missing' };
  const log = new LogSectors(file, gate.logId);
  let next = gate.covered + 1;
  for (let payload = log.payloadOf(next); payload !== null; payload = log.payloadOf(++next)) {
    for (const operation of decodePayload(payload)) operations.push(operation);
  }
  if (log.lastSequence < 0) return { operations, loss: 'foreign' };
  // An erased range that could hold several records may have taken the end of the log with it.
  const isErased = log.erasedBytes > recordBytesFor(0);
  if (isErased || file.length !== gate.logBytes) return { operations, loss: 'damaged' };
  if (log.lastSequence < gate.lastLogged) return { operations, loss: 'outdated' };
  // Record `next` may be torn. A later record proves that it was complete, and acknowledged.
  return { operations, loss: log.lastSequence > next ? 'gap' : null };
}
