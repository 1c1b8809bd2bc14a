/**
 * Detects blocks lost in `cairn recover`. A receipt for such a block was valid when it was issued.
 */
import type { ChannelClient } from '@cairn/client';
import { decodeBlock, isRecovery, LedgerError } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';

/**
 * Returns the latest block at or below `number` that `cairn recover` wrote. The recovery may have
 * discarded the blocks that previously had that block's number or a higher one. Returns null if
 * there is no such recovery, in which case block `number` was never discarded.
 */
export async function recoveryBelow(
  reader: Pick<ChannelClient, 'block'>,
  number: number,
): Promise<number | null> {
  const newest = (await reader.block('newest')).number;
  for (let next = Math.min(number, newest); next >= 0; ) {
    const { configNumber } = await reader.block(next);
    const block = decodeBlock(nodeCrypto, (await reader.block(configNumber)).bytes);
    if (!(block instanceof LedgerError) && isRecovery(block)) return configNumber;
    next = configNumber - 1;
  }
  return null;
}
