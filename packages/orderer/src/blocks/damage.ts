/** Recognizes the errors that damaged records cause. `repair/` tracks and repairs the records. */
import { type Block, type Crypto, decodeBlock, LedgerError } from '@cairn/ledger';
import { type ChannelPlace, damagedRecord, StoreError } from '@cairn/store';

/** Where a reader reports the damage that it finds. */
export interface DamageReports {
  /** The number of damaged records that have been found and not yet repaired. */
  readonly count: number;
  /** Records the damage and returns its description, or null for any other kind of error. */
  note(error: unknown): string | null;
}

/** Returns the error if it reports damaged data, or null otherwise. */
export function damageIn(error: unknown): StoreError | null {
  if (!(error instanceof StoreError)) return null;
  return error.code === 'RECORD_DAMAGED' || error.code === 'DATA_FILE_DAMAGED' ? error : null;
}

/** Decodes a stored block that passed its checksum. Throws `RECORD_DAMAGED` if it is malformed. */
export function decodeStored(
  crypto: Crypto,
  place: ChannelPlace,
  number: number,
  bytes: Uint8Array,
): Block {
  const block = decodeBlock(crypto, bytes);
  if (block instanceof LedgerError) throw damagedRecord(place, 'block', number, 'malformed');
  return block;
}
