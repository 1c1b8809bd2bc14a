/** Lists the channels in a data file without reading their blocks. */
import { toHex } from '@cairn/ledger';
import { NO_WRITES, StoredChannel } from '../channel/channel-store.ts';
import type { Disk } from '../disk.ts';
import { StoreError } from '../errors.ts';
import { currentFormatView, readCatalog, requireStoreRecord } from '../format/catalog.ts';
import { readChannelState } from '../format/reading.ts';
import { attempt } from './verify.ts';

export interface ListedChannel {
  readonly channel: string;
  readonly channelId: string;
  /** The first block after the pruned ones. Null if the channel is too damaged to open. */
  readonly kept: number | null;
}

/** Omits a channel whose name is damaged. */
export function listStoredChannels(given: Disk): ListedChannel[] {
  const disk = currentFormatView(given);
  return readCatalog(disk, requireStoreRecord(disk)).catalogEntries.map((entry) => {
    const stored = attempt(
      () => new StoredChannel(disk, entry, readChannelState(disk, entry), NO_WRITES),
    );
    const kept = stored instanceof StoreError ? null : stored.kept;
    return { channel: entry.name, channelId: toHex(entry.channelId), kept };
  });
}
