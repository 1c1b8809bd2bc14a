/** Recognizes the errors that damaged and pruned records cause. `repair/` repairs the records. */
import { type Block, type Crypto, decodeBlock, LedgerError } from '@cairn/ledger';
import { type CatalogEntry, damagedRecord, StoreError } from '@cairn/store';

/** Returns the block number if the error reports a pruned block, or null otherwise. */
export function prunedBlockIn(error: unknown): number | null {
  const isPruned = error instanceof StoreError && error.code === 'BLOCK_ELSEWHERE';
  return isPruned ? (error.details.number ?? null) : null;
}

/** Returns the error if it reports damaged data, or null otherwise. */
export function damageIn(error: unknown): StoreError | null {
  if (!(error instanceof StoreError)) return null;
  return error.code === 'RECORD_DAMAGED' || error.code === 'DATA_FILE_DAMAGED' ? error : null;
}

/**
 * Returns the result of `read`, or null if a record that it needs is damaged. The damage is recorded
 * in `damage`, if that is given. Any other error is rethrown.
 */
export function unlessDamaged<Result>(
  read: () => Result,
  damage?: { note(error: unknown): void },
): Result | null {
  try {
    return read();
  } catch (error) {
    if (damageIn(error) === null) throw error;
    damage?.note(error);
    return null;
  }
}

/** Returns the parts of a block that the store writes. */
export const toStored = ({ header: { number }, bytes, hash }: Block) => ({ number, bytes, hash });

/** Decodes a stored block that passed its checksum. Throws `RECORD_DAMAGED` if it is malformed. */
export function decodeStored(
  crypto: Crypto,
  catalogEntry: CatalogEntry,
  number: number,
  bytes: Uint8Array,
): Block {
  const block = decodeBlock(crypto, bytes);
  if (block instanceof LedgerError) throw damagedRecord(catalogEntry, 'block', number, 'malformed');
  return block;
}
