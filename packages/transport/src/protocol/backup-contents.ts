/** The description of a backup's contents, which the orderer and the CLI must judge alike. */
import type { BackupChannel, BackupReply } from './replies.ts';

export interface BackupContents
  extends Pick<BackupReply, 'channels' | 'expected' | 'unreadable' | 'archives'> {
  /** The channels that the orderer should hold, but that the backup lacks. */
  readonly missing?: readonly string[];
}

/** `kept` is the first block after the pruned ones. The genesis block is never pruned. */
export const prunedBefore = (kept: number): NonNullable<BackupChannel['pruned']> | null =>
  kept === 0 ? null : { first: 1, last: kept - 1 };

/**
 * One timestamp covers all channels of an orderer, so a backup is recorded only if each is known to be
 * current. The alert ignores the channels that the orderer no longer belongs to.
 */
export function countsAsBackup(contents: BackupContents): boolean {
  const { channels = [], unreadable = 0, missing = [] } = contents;
  const active = channels.filter(({ state }) => state !== 'former' && state !== 'removed');
  const isCurrent = active.length > 0 && active.every(({ state }) => state === 'current');
  return isCurrent && unreadable === 0 && missing.length === 0;
}
