/**
 * Fetches the proof of a transaction that was just committed.
 *
 * Invariant: Once a receipt has arrived, the submission resolves with it. An application that sees
 * an error resubmits, and would pay twice if it did not choose the id itself. A failure to obtain
 * the proof is therefore reported in the receipt (`unproved`). The only exception is when the
 * voters have certified a different transaction at the receipt's position.
 */
import type { Transaction } from '@cairn/ledger';
import { CairnError, type Receipt, refusal } from '@cairn/transport';
import type { ReadOptions } from '../options.ts';
import type { CertifiedBlocks } from '../read/certified-blocks.ts';

/** Modifies the given receipt, because a copy would lose its non-enumerable timestamp. */
export async function withProof(
  blocks: CertifiedBlocks,
  receipt: Receipt,
  transaction: Transaction,
  options: ReadOptions,
): Promise<Receipt> {
  try {
    const proof = await blocks.prove(receipt, transaction, options);
    return Object.assign(receipt, { proof });
  } catch (error) {
    if (error instanceof CairnError && error.code === 'FALSE_RECEIPT') throw error;
    const { channel, id, block } = receipt;
    const code = error instanceof CairnError ? error.code : 'NOT_CERTIFIED';
    const why = error instanceof CairnError ? error.message : 'The caller stopped waiting.';
    const message = `${id} is in block ${block} of ${channel}, but has no proof yet. Call \`prove\` with its id. ${why}`;
    const unproved = refusal(code, { message }).error;
    return Object.assign(receipt, { unproved });
  }
}
