/**
 * Describes the recoveries in a chain. A recovery continues from one survivor's last block, so a
 * chain without gaps can still lack acknowledged transactions, and does not show whether it does.
 */
import { decodeBlock } from '../blocks/block.ts';
import { nobleCrypto } from '../crypto.ts';
import { orThrow } from '../errors.ts';
import { isRecovery } from './genesis.ts';

export interface Recovery {
  /** The number of the config block that `cairn recover` created. */
  readonly block: number;
  readonly timestamp: string;
  readonly message: string;
}

export const describeRecovery = (block: number, timestamp: string): Recovery => ({
  block,
  timestamp,
  message: `The channel was recovered at block ${block}, dated ${timestamp}. Events that were acknowledged between block ${block - 1} and the recovery may have been lost.`,
});

/** Takes the bytes of a verified config block. Returns null for an ordinary change. */
export function recoveryIn(configBlock: Uint8Array): Recovery | null {
  const block = orThrow(decodeBlock(nobleCrypto, configBlock));
  const { number, timestampMs } = block.header;
  return isRecovery(block) ? describeRecovery(number, new Date(timestampMs).toISOString()) : null;
}
