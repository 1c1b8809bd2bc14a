/** Storage errors. `code` is stable, and `message` tells the operator what to do. */

import { exitCodes, OperationalError } from '@cairn/platform';
import type { CatalogEntry } from './types.ts';

export type StoreErrorCode =
  /** The directory is locked by this or another process. `details.pid` identifies it, if known. */
  | 'DATA_DIRECTORY_IN_USE'
  /** The directory or data file is missing, not writable, or not in a format that Cairn reads. */
  | 'DATA_FILE_UNUSABLE'
  | 'DATA_FILE_EXISTS'
  | 'LMDB_MISSING'
  /** The data file is truncated, or its headers or pages are inconsistent. */
  | 'DATA_FILE_DAMAGED'
  /** A page that the bounded check skipped is damaged. The next start repairs the file. */
  | 'RESTART_NEEDED'
  /** A record is missing or fails its checksum. `details` has the channel and the number. */
  | 'RECORD_DAMAGED'
  /** The block was pruned from this disk and is available from an archive. This is not damage. */
  | 'BLOCK_ELSEWHERE'
  | 'STORE_TOO_NEW'
  /** The store has an old format that this version cannot read. */
  | 'STORE_TOO_OLD'
  /** The disk has no store yet and was opened without permission to create one. */
  | 'STORE_MISSING'
  | 'CHANNEL_EXISTS'
  | 'CHANNEL_UNKNOWN'
  /** A commit failed or timed out. The process must exit. */
  | 'WRITE_FAILED'
  | 'WRITE_STALLED'
  /** The caller violated an invariant that protects data. This is always a bug. */
  | 'RULE_BROKEN';

const exitCodeOf: Readonly<Record<StoreErrorCode, number>> = {
  DATA_DIRECTORY_IN_USE: exitCodes.unavailable,
  DATA_FILE_UNUSABLE: exitCodes.notFound,
  DATA_FILE_EXISTS: exitCodes.rejected,
  LMDB_MISSING: exitCodes.unavailable,
  DATA_FILE_DAMAGED: exitCodes.verificationFailed,
  RESTART_NEEDED: exitCodes.rejected,
  RECORD_DAMAGED: exitCodes.verificationFailed,
  BLOCK_ELSEWHERE: exitCodes.rejected,
  STORE_TOO_NEW: exitCodes.rejected,
  STORE_TOO_OLD: exitCodes.rejected,
  STORE_MISSING: exitCodes.notFound,
  CHANNEL_EXISTS: exitCodes.rejected,
  CHANNEL_UNKNOWN: exitCodes.rejected,
  WRITE_FAILED: exitCodes.rejected,
  WRITE_STALLED: exitCodes.rejected,
  RULE_BROKEN: exitCodes.rejected,
};

export interface StoreErrorDetails {
  readonly pid?: number | null;
  readonly path?: string;
  readonly channel?: string;
  /** A block number or a Raft log index, depending on `record`. */
  readonly number?: number;
  readonly record?: string;
}

export class StoreError extends OperationalError {
  override readonly name = 'StoreError';
  readonly code: StoreErrorCode;
  readonly details: StoreErrorDetails;

  constructor(
    code: StoreErrorCode,
    message: string,
    details: StoreErrorDetails = {},
    cause?: unknown,
  ) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    this.details = details;
  }

  get exitCode(): number {
    return exitCodeOf[this.code];
  }
}

/** The remedy depends on the number of voters, which the store does not know. */
export const DAMAGE_REMEDY =
  'It was not used. If the damage persists, read CairnDataDamaged in docs/operations/alerts.md.';

export const isDamage = (error: unknown): error is StoreError =>
  error instanceof StoreError &&
  (error.code === 'DATA_FILE_DAMAGED' || error.code === 'RECORD_DAMAGED');

/** The name of the id index in the details of a `RECORD_DAMAGED` error. */
export const ID_INDEX = 'id index';

const damageReasons = {
  missing: 'is missing',
  checksum: 'does not match its checksum',
  contradiction: 'contradicts another record',
  malformed: 'cannot be decoded',
  incomplete: 'is incomplete',
};
export type DamageReason = keyof typeof damageReasons;

export function damagedRecord(
  catalogEntry: CatalogEntry,
  record: string,
  number: number | null,
  why: DamageReason,
): StoreError {
  const which = number === null ? record : `${record} ${number}`;
  const remedy =
    record === ID_INDEX ? 'The orderer rebuilds it from the blocks while it runs.' : DAMAGE_REMEDY;
  return new StoreError(
    'RECORD_DAMAGED',
    `Stored data of channel ${catalogEntry.name} is damaged: ${which} ${damageReasons[why]}. ${remedy}`,
    { channel: catalogEntry.name, record, ...(number === null ? {} : { number }) },
  );
}

export const storeMissing = (): StoreError =>
  new StoreError('STORE_MISSING', 'The data directory holds no store.');

export const blockPruned = ({ name }: CatalogEntry, number: number): StoreError =>
  new StoreError(
    'BLOCK_ELSEWHERE',
    `Block ${number} of channel ${name} was pruned from this disk; it is available from an archive.`,
    { channel: name, number },
  );

/** Asserts an invariant. Assertions stay enabled in production because they protect data. */
export function assert(condition: boolean, rule: string): asserts condition {
  if (!condition) throw new StoreError('RULE_BROKEN', `Store rule broken: ${rule}.`);
}
