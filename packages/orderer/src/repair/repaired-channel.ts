/** The parts of a channel's record that repair uses. */
import type { BlockFetcher } from '../archive/reading/block-fetcher.ts';
import type { ChainRecord, ChannelBlocks } from '../blocks/channel-blocks.ts';
import type { DiskReserve } from '../disk-reserve.ts';
import type { Clock } from '../ports.ts';
import type { Logger } from '../telemetry.ts';
import type { KnownDamage } from './known-damage.ts';

export interface RepairedChannel extends ChainRecord {
  readonly blocks: ChannelBlocks;
  readonly damage: KnownDamage;
  readonly fetcher: BlockFetcher;
  readonly clock: Clock;
  readonly host: {
    readonly logger: Logger;
    readonly diskReserve: DiskReserve;
    runInBackground(step: () => void): void;
  };
}
