/** `cairn verify --receipt`: compares a receipt with the block that it refers to. */
import type { VerifiedBlock } from '@cairn/client';
import { blockOrNull } from '@cairn/cluster';
import { verificationFailed } from '@cairn/toolkit';
import type { Receipt } from '@cairn/transport';
import type { Result, Session } from '../command.ts';
import { type ConnectionInput, withConnection } from '../connection.ts';
import { tick } from '../present.ts';
import { genesisFor, readReceipt, type TrustInput } from './given-file.ts';
import { recoveryBelow } from './lost-block.ts';
import { checkEmbeddedProof } from './proof.ts';

/** Returns the first way in which the receipt contradicts the block, or null. */
function receiptFault(receipt: Receipt, block: VerifiedBlock): string | null {
  if (block.hash !== receipt.blockHash) {
    return `block ${block.number} has the hash ${block.hash}, not ${receipt.blockHash}`;
  }
  if ((receipt.timestampMs ?? block.timestampMs) !== block.timestampMs) {
    return `the time of block ${block.number} is ${block.timestampMs}, not ${receipt.timestampMs}`;
  }
  const transaction = block.transactions[receipt.index];
  if (transaction === undefined) {
    return `block ${block.number} has only ${block.transactionCount} transactions`;
  }
  return transaction.id === receipt.id
    ? null
    : `the transaction at that place is ${transaction.id}`;
}

/** Reads the files before connecting, so that an invalid file is reported without a connection. */
export async function verifyReceipt(
  path: string,
  input: ConnectionInput & TrustInput,
  session: Session,
): Promise<Result> {
  const receipt = await readReceipt(path);
  const { id, channel, channelId, block: number, index } = receipt;
  const genesis = genesisFor(input.genesis, channel, channelId)?.bytes;
  const { fault, recovery } = await withConnection(input, session, async ({ client }) => {
    const reader = client.channel(channel, { channelId, ...(genesis && { genesis }) });
    const block = await blockOrNull(reader, number);
    if (block?.hash !== receipt.blockHash) {
      const recovery = await recoveryBelow(reader, number);
      if (recovery !== null) return { fault: null, recovery };
    }
    const found = block === null ? `there is no block ${number} yet` : receiptFault(receipt, block);
    if (found !== null || receipt.proof === undefined) return { fault: found, recovery: null };
    const first = genesis ?? (await reader.block(0)).bytes;
    return { fault: checkEmbeddedProof(receipt, first), recovery: null };
  });
  if (recovery !== null) {
    const message = `Block ${number} of the receipt of ${id} is lost: after a recovery, ${channel} continued from block ${recovery} and discarded the blocks from that number on. The receipt may have been valid until then. To order the transaction again, submit it with the same id: if it is in another block, it is not ordered twice.`;
    return { json: { receipt, valid: false, recovery }, failure: verificationFailed(message) };
  }
  const json = { receipt, valid: fault === null };
  return fault === null
    ? { json, text: `${tick} ${id} is transaction ${index} of block ${number} of ${channel}.` }
    : { json, failure: verificationFailed(`The receipt of ${id} is false: ${fault}.`) };
}
