/**
 * Detects blocks lost in `cairn recover`. A receipt for such a block was valid when it was issued.
 */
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
 * Returns the latest recovery block at or below `number`. Blocks that were at that position or
 * later before the recovery may be lost. Returns null if there is none, in which case no block with
 * this number was ever lost.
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

/** Returns null only if an up-to-date orderer confirms that the block does not exist. */
export async function blockOrNull(reader: Pick<ChannelClient, 'block'>, number: number) {
  try {
    return await reader.block(number);
  } catch (error) {
    if (error instanceof CairnError && error.code === 'BLOCK_NOT_FOUND') return null;
    throw error;
  }
}
