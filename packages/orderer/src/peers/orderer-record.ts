/**
 * The orderer-wide state that the peer components share: this orderer's name, keys, ports, store
 * and channels.
 */
import type { Crypto, KeyPair } from '@cairn/ledger';
import type { Store } from '@cairn/store';
import type { Subjects } from '@cairn/transport';
import type { ChannelBootstrap } from '../channel/bootstrap.ts';
import type { CatchUp } from '../channel/catch-up.ts';
import type { Channel } from '../channel/channel.ts';
import type { DiskReserve } from '../disk-reserve.ts';
import type { TraceNotice } from '../frames/index.ts';
import type { LeaderSpread } from '../leader-spread.ts';
import type { Ports } from '../ports.ts';
import type { Release } from '../release.ts';
import type { Traffic } from './traffic.ts';

export interface OrdererRecord {
  readonly ordererName: string;
  readonly release: Release;
  readonly crypto: Crypto;
  readonly signer: KeyPair;
  readonly ports: Ports;
  readonly subjects: Subjects;
  readonly store: Store;
  readonly bootstrap: ChannelBootstrap;
  readonly turns: {
    readonly isIdle: boolean;
    /** Runs `work` for a channel. If it throws, only that channel fails. */
    guard(channel: Channel, work: () => void): boolean;
    /** Schedules queued messages to be sent at the end of this event loop iteration. */
    endSoon(): void;
  };
  readonly traffic: Traffic;
  readonly diskReserve: DiskReserve;
  readonly spread: LeaderSpread;
  readonly catchUp: CatchUp;
  readonly traces: { receive(channel: Channel, notice: TraceNotice): void };
  channels(): readonly Channel[];
  /** Number of channels that this orderer leads. */
  leads(): number;
  /** Returns the code of the problem that keeps a channel from running here, if there is one. */
  problemOf(channel: string): string | undefined;
}
