/**
 * Fetches the proof of a transaction that was just committed.
 *
 * Invariant: Once a receipt has arrived, the submission resolves with it. An application that sees
 * an error resubmits, and would pay twice if it did not choose the id itself. A failure to obtain
 * the proof is therefore reported in the receipt (`unproved`). The only exception is when the
 * voters have certified a different transaction at the receipt's position.
 */
import {
  type Crypto,
  decodeBlock,
  decodeHeader,
  encodeTransaction,
  formatProof,
  leafHash,
  merklePathOf,
  orThrow,
  parseProof,
  type Transaction,
  verifyInclusion,
} from '@cairn/ledger';
import { CairnError, type Receipt, rejection } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import type { ChannelReader } from '../read/reader.ts';
import type { CertifiedBlocks } from '../verify/certified-blocks.ts';

/** Modifies the given receipt, because a copy would lose its non-enumerable timestamp. */
export async function withProof(
  blocks: CertifiedBlocks,
  receipt: Receipt,
  transaction: Transaction,
  deadline: Deadline,
): Promise<Receipt> {
  try {
    const proof = await blocks.prove(receipt, transaction, deadline);
    return Object.assign(receipt, { proof });
  } catch (error) {
    if (error instanceof CairnError && error.code === 'FALSE_RECEIPT') throw error;
    const { channel, id, block } = receipt;
    const code = error instanceof CairnError ? error.code : 'NOT_CERTIFIED';
    const why = error instanceof CairnError ? error.message : 'The caller stopped waiting.';
    const message = `${id} is in block ${block} of ${channel}, but has no proof yet. Call \`prove\` with its id. ${why}`;
    const unproved = rejection(code, { message }).error;
    return Object.assign(receipt, { unproved });
  }
}

/**
 * Adds proofs to the receipts of an atomic batch. The proofs differ only in the path within the
 * block, so one proof and the block replace a round trip for each item.
 */
export async function withProofs(
  { reader, crypto }: { readonly reader: ChannelReader; readonly crypto: Crypto },
  receipts: readonly Receipt[],
  transactions: readonly Transaction[],
  deadline: Deadline,
): Promise<void> {
  let derived: readonly (string | null)[] = [];
  for (const [at, receipt] of receipts.entries()) {
    const [proof, unproved] = [derived[at], receipts[at - 1]?.unproved];
    if (proof) Object.assign(receipt, { proof });
    // After one proof could not be fetched, further requests would only exceed the timeout.
    else if (unproved !== undefined) Object.assign(receipt, { unproved });
    // This also reports why a proof could not be derived, for example a false receipt.
    else await withProof(reader.certified, receipt, transactions[at]!, deadline);
    if (at > 0 || receipts.length === 1 || receipt.proof === undefined) continue;
    derived = await reader
      .knownBlock(receipt.block, deadline)
      .then(({ bytes }) => deriveProofs(crypto, receipt.proof!, bytes, transactions))
      .catch(() => []);
  }
}

/**
 * Derives the proofs of consecutive transactions from the verified proof of the first. The block is
 * not trusted: a result is null unless its path leads to the root in the verified header.
 */
function deriveProofs(
  crypto: Crypto,
  first: string,
  bytes: Uint8Array,
  transactions: readonly Transaction[],
): (string | null)[] {
  const { content, ...shared } = orThrow(parseProof(crypto, first));
  if (content.kind !== 'transaction') return [];
  const { transactionsRoot: root, transactionCount } = orThrow(decodeHeader(content.header));
  const block = orThrow(decodeBlock(crypto, bytes));
  return transactions
    .map((each) => encodeTransaction(each))
    .map((transaction, at) => {
      const position = content.position + at;
      const path = merklePathOf(crypto, block, position);
      const leaf = leafHash(crypto, transaction);
      const claim = { leaf, index: position, treeSize: transactionCount, proof: path, root };
      if (!verifyInclusion(crypto, claim)) return null;
      return formatProof(crypto, {
        ...shared,
        content: { ...content, position, path, transaction },
      });
    });
}
