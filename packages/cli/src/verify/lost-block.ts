/** Blocks that `cairn recover` has lost: a receipt for one of them was true when it was given. */
import type { ChannelClient } from '@cairn/client';
import { decodeBlock, documentOf, LedgerError } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { CairnError } from '@cairn/transport';

function isRecovery(bytes: Uint8Array): boolean {
  const block = decodeBlock(nodeCrypto, bytes);
  const document = block instanceof LedgerError ? block : documentOf(block);
  return !(document instanceof LedgerError) && document.recovered === true;
}

/**
 * The newest recovery at or below block `number`: what stood from there on before may be lost. Null: there was none, so
 * that no block of this number was ever lost.
 */
export async function recoveryBelow(
  reader: Pick<ChannelClient, 'block'>,
  number: number,
): Promise<number | null> {
  const newest = (await reader.block('newest')).number;
  for (let next = Math.min(number, newest); next >= 0; ) {
    const { configNumber } = await reader.block(next);
    if (isRecovery((await reader.block(configNumber)).bytes)) return configNumber;
    next = configNumber - 1;
  }
  return null;
}

/** Null if the channel does not have the block, although an orderer with all of its blocks was asked. */
export async function blockOrNull(reader: Pick<ChannelClient, 'block'>, number: number) {
  try {
    return await reader.block(number);
  } catch (error) {
    if (error instanceof CairnError && error.code === 'BLOCK_NOT_FOUND') return null;
    throw error;
  }
}
