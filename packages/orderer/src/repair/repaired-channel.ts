/** The parts of a channel's record that repair uses. */

import type { Archives } from '../archive/archives.ts';
import type { BlockFetcher } from '../archive/block-fetcher.ts';
import type { ChainRecord, ChannelBlocks } from '../blocks/channel-blocks.ts';
import type { FetchCallback } from '../fetch-result.ts';
import type { Clock } from '../ports.ts';
import type { DiskReserve } from '../resources/disk-reserve.ts';
import type { ChannelCounters, Logger } from '../telemetry.ts';
import type { KnownDamage } from './known-damage.ts';

export interface RepairedChannel extends ChainRecord {
  readonly orderer: { readonly ordererName: string };
  readonly blocks: ChannelBlocks;
  readonly damage: KnownDamage;
  readonly fetcher: BlockFetcher;
  readonly counters: ChannelCounters;
  readonly clock: Clock;
  readonly link: {
    fetchBlock(from: string, number: number | `tile/${string}`, done: FetchCallback): void;
  };
  readonly host: {
    readonly logger: Logger;
    readonly diskReserve: DiskReserve;
    readonly archives: Archives;
    guard(work: () => void): boolean;
    runInBackground(step: () => void): void;
  };
}
