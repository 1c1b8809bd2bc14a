/** The state of a channel on this orderer, and the problems that can stop it. */
import { RaftInvariantError } from '@cairn/raft';
import { StoreError } from '@cairn/store';
import { damageIn } from '../blocks/damage.ts';
import { InvariantError, StartError } from '../errors.ts';

export type ChannelState = 'active' | 'failed' | 'stopping';

/** Why a channel has stopped on this orderer, or could not be opened. */
export interface ChannelProblem {
  readonly code: string;
  readonly message: string;
}

/**
 * Returns whether the channel stopped only because its local data is unusable. A member recovers
 * from this by receiving new data.
 */
export const isDataLost = (code: string | undefined): boolean =>
  code === 'DATA_DAMAGED' || code === 'DATA_OLDER_THAN_ACKNOWLEDGED';

export function problemOf(error: unknown): ChannelProblem {
  const damage = damageIn(error);
  if (damage !== null) return { code: 'DATA_DAMAGED', message: damage.message };
  if (error instanceof StartError || error instanceof StoreError) {
    return { code: error.code, message: error.message };
  }
  if (error instanceof InvariantError || error instanceof RaftInvariantError) {
    return { code: 'INVARIANT_BROKEN', message: error.message };
  }
  const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { code: 'INTERNAL', message };
}
