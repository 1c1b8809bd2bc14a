/** `cairn verify --receipt`: compares a receipt with the block that it refers to. */
import type { ChannelClient, VerifiedBlock } from '@cairn/client';
import { blockOrNull } from '@cairn/cluster';
import { decodeBlock, isRecovery, LedgerError } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { verificationFailed } from '@cairn/toolkit';
import { CairnError, type Receipt } from '@cairn/transport';
import type { Result, Session } from '../framework/command.ts';
import { type ConnectionInput, withConnection } from '../framework/connection.ts';
import { readMatchingGenesis, readReceipt, type TrustInput } from '../given-file.ts';
import { tick } from '../terminal/present.ts';
import { warningLine } from '../terminal/terminal.ts';
import { checkEmbeddedProof, OTHER_HISTORY } from './proof.ts';

/**
 * Returns the latest block at or below `number` that `cairn recover` wrote. The recovery may have
 * discarded the blocks that previously had that block's number or a higher one. Returns null if
 * there is no such recovery, in which case block `number` was never discarded. A receipt for a
 * discarded block was valid when it was issued.
 */
export async function findRecoveryUpTo(
  reader: Pick<ChannelClient, 'block'>,
  number: number,
): Promise<number | null> {
  const newest = (await reader.block('newest')).number;
  for (let next = Math.min(number, newest); next >= 0;) {
    const { configNumber } = await reader.block(next);
    const block = decodeBlock(nodeCrypto, (await reader.block(configNumber)).bytes);
    if (!(block instanceof LedgerError) && isRecovery(block)) return configNumber;
    next = configNumber - 1;
  }
  return null;
}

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

/** Waits for the block's certificate. A block that contradicts it fails verification. */
const isCertified = (reader: ChannelClient, number: number): Promise<boolean> =>
  reader.block(number, { certified: true }).then(
    () => true,
    (error: unknown) => {
      if (error instanceof CairnError && error.retryable) return false;
      throw error;
    },
  );

const UNCHECKED_PROOF_NOTE =
  'The proof in the receipt was not checked, because it dates from after a recovery. Check it with --proof and --state.';

/** Reads the files before connecting, so that an invalid file is reported without a connection. */
export async function verifyReceipt(
  path: string,
  input: ConnectionInput & TrustInput,
  session: Session,
): Promise<Result> {
  const receipt = await readReceipt(path);
  const { id, channel, channelId, block: number, index } = receipt;
  const genesis = readMatchingGenesis(input.genesis, channel, channelId)?.bytes;
  const caveats: string[] = [];
  return await withConnection(input, session, async ({ client }) => {
    const reader = client.channel(channel, { channelId, ...(genesis && { genesis }) });
    const block = await blockOrNull(reader, number);
    const recovery =
      block?.hash === receipt.blockHash ? null : await findRecoveryUpTo(reader, number);
    if (recovery !== null) {
      const message = `Block ${number} of the receipt of ${id} is lost: after a recovery, ${channel} continued from block ${recovery} and discarded the blocks from that number on. The receipt may have been valid until then. To order the transaction again, submit it with the same id: if it is in another block, it is not ordered twice.`;
      return { json: { receipt, valid: false, recovery }, failure: verificationFailed(message) };
    }
    let fault = block === null ? `there is no block ${number} yet` : receiptFault(receipt, block);
    if (fault === null && !(await isCertified(reader, number))) {
      caveats.push(`Block ${number} is signed by one orderer, but not certified by a majority.`);
    }
    if (fault === null && receipt.proof !== undefined) {
      const result = checkEmbeddedProof(receipt, genesis ?? (await reader.block(0)).bytes);
      if (result === OTHER_HISTORY) caveats.push(UNCHECKED_PROOF_NOTE);
      else fault = result;
    }
    const json = { receipt, valid: fault === null, ...(caveats.length > 0 && { caveats }) };
    if (fault !== null) {
      return { json, failure: verificationFailed(`The receipt of ${id} is false: ${fault}.`) };
    }
    const found = `${tick} ${id} is transaction ${index} of block ${number} of ${channel}.`;
    return { json, text: [found, ...caveats.map(warningLine)] };
  });
}
