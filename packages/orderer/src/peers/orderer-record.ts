/** The state and services that all components of one orderer share. */

import type { KeyPair } from '@cairn/ledger';
import type { Store } from '@cairn/store';
import type { Subjects } from '@cairn/transport';
import type { CatchUp } from '../channel/catch-up.ts';
import type { Channel } from '../channel/channel.ts';
import type { TurnScheduler } from '../channel/turn-scheduler.ts';
import type { TraceNotice } from '../frames/index.ts';
import type { ChannelBootstrap } from '../joining/bootstrap.ts';
import type { Ports } from '../ports.ts';
import type { Release } from '../release.ts';
import type { Identity } from '../state/channel-record.ts';
import type { OrdererServices } from '../state/orderer-services.ts';
import type { Logger, OrdererTelemetry } from '../telemetry.ts';
import type { HealthSummaries } from './health-summaries.ts';
import type { Traffic } from './traffic.ts';

export interface OrdererRecord extends OrdererServices {
  readonly ordererName: string;
  readonly site?: string | undefined;
  readonly identity: Identity;
  readonly version: string;
  readonly release: Release;
  readonly signer: KeyPair;
  readonly ports: Ports;
  readonly subjects: Subjects;
  readonly store: Store;
  readonly bootstrap: ChannelBootstrap;
  readonly turns: TurnScheduler;
  readonly traffic: Traffic;
  readonly healthSummaries: HealthSummaries;
  readonly catchUp: CatchUp;
  readonly traces: { receive(channel: Channel, notice: TraceNotice): void };
  readonly telemetry: OrdererTelemetry;
  /** Returns a channel's logger, or the orderer's own if `channel` is null. */
  logOf(channel: string | null): Logger;
  channels(): readonly Channel[];
  channel(name: string): Channel | undefined;
  /** Returns the code of the problem that keeps a channel from running here, if there is one. */
  problemOf(channel: string): string | undefined;
}
