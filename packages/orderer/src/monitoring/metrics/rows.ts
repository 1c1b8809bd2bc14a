/** The kinds of rows in the table of metrics, and the state from which they read their values. */
import type { RaftStatus } from '@cairn/raft';
import type { Bus, DiskOutlook, DropReason } from '@cairn/transport';
import type { Channel } from '../../channel/channel.ts';
import type { Consent } from '../../joining/consent.ts';
import type { ChannelPruner } from '../../maintenance/pruning/channel-pruner.ts';
import type { Traffic } from '../../peers/traffic.ts';
import type { ReasonCounts } from '../../telemetry.ts';
import type { HealthReading } from '../health/monitor.ts';
import type { HostReadings } from './host-readings.ts';
import type { Sample } from './weighted-histogram.ts';

/** The state of an `Orderer` that the metrics read. */
export interface MonitoredOrderer {
  readonly channels: readonly Channel[];
  readonly unopened: readonly string[];
  readonly consent: Pick<Consent, 'pinned' | 'awaited' | 'isOnlyPinned'>;
  readonly traffic: Pick<Traffic, 'counts' | 'dropped'>;
  readonly diskBytes: number;
  readonly diskOutlook: DiskOutlook;
  readonly scrubAgeMs: number;
  readonly connected: boolean;
  readonly natsServers: Readonly<Record<'clients' | 'members', NonNullable<Bus['server']> | null>>;
  channel(name: string): Channel | undefined;
  healthOf(name: string): HealthReading | null;
  prunerOf(channel: Channel): ChannelPruner | undefined;
  blocksBehind(channel: Channel): number;
  peerSilence(): ReadonlyMap<string, number>;
}

export interface Source {
  readonly orderer: MonitoredOrderer;
  readonly bus: Pick<Bus, 'connected'>;
  readonly surroundings: HostReadings;
  readonly busDropped: ReasonCounts<DropReason>;
}

/** Taken and read in one event loop iteration, so that a channel's values are consistent. */
export interface ChannelSnapshot {
  readonly channel: Channel;
  /** Undefined if pruning is disabled. */
  readonly pruner: ChannelPruner | undefined;
  readonly status: RaftStatus;
  readonly blocksBehind: number;
  readonly health: HealthReading | null;
}

export const takeSnapshot = (orderer: MonitoredOrderer, channel: Channel): ChannelSnapshot => ({
  channel,
  pruner: orderer.prunerOf(channel),
  status: channel.status,
  blocksBehind: orderer.blocksBehind(channel),
  health: orderer.healthOf(channel.name),
});

interface Row {
  readonly labels: readonly string[];
  /** One line, shown by Prometheus as HELP. */
  readonly help: string;
}

export interface OrdererRow extends Row {
  read(source: Source): readonly Sample[];
}

/** Reports one series of a channel, with the values of the labels that follow `channel`. */
export type Emit = (value: number, ...labelValues: string[]) => void;

export interface ChannelRow extends Row {
  readChannel(snapshot: ChannelSnapshot, emit: Emit): void;
  /** Reports the series of a channel that is too damaged to open. By default, it has none. */
  readUnopened?(emit: Emit, health: HealthReading | null): void;
  /** Reports the series of a pinned channel that is not on this disk. By default, it has none. */
  readMissing?(emit: Emit, health: HealthReading | null): void;
}

export interface HistogramRow extends Row {
  /** Upper bounds. */
  readonly buckets: readonly number[];
}

export const reading = (
  labels: readonly string[],
  help: string,
  read: OrdererRow['read'],
): OrdererRow => ({ labels, help, read });

export const perOrderer = (help: string, read: (source: Source) => number): OrdererRow =>
  reading([], help, (source) => [{ labels: {}, value: read(source) }]);

export const perChannelSeries = (
  labels: readonly string[],
  help: string,
  readChannel: ChannelRow['readChannel'],
): ChannelRow => ({ labels: ['channel', ...labels], help, readChannel });

export const perChannel = (help: string, read: (snapshot: ChannelSnapshot) => number): ChannelRow =>
  perChannelSeries([], help, (snapshot, emit) => emit(read(snapshot)));

/** Like `perChannel`, but also reports a fixed value for channels that are too damaged to open. */
export const perHeldChannel = (
  help: string,
  read: (snapshot: ChannelSnapshot) => number,
  unopened: number,
): ChannelRow => ({ ...perChannel(help, read), readUnopened: (emit) => emit(unopened) });

export const perChannelAndLabel = (
  label: string,
  help: string,
  read: (snapshot: ChannelSnapshot) => Iterable<readonly [string, number]>,
): ChannelRow =>
  perChannelSeries([label], help, (snapshot, emit) => {
    for (const [text, value] of read(snapshot)) emit(value, text);
  });

/**
 * Reports a zero for every reason that has not occurred. A counter that first appears with its
 * first event hides that event from `rate` and `increase`, so an alert would miss a rare event.
 */
export function perChannelAndReason<Reason extends string>(
  label: string,
  help: string,
  reasons: readonly Reason[],
  read: (snapshot: ChannelSnapshot) => ReasonCounts<Reason>,
): ChannelRow {
  const listed = new Set(reasons);
  return perChannelSeries([label], help, (snapshot, emit) => {
    const counts = read(snapshot);
    for (const reason of listed) emit(counts.get(reason) ?? 0, reason);
    for (const [reason, count] of counts) if (!listed.has(reason)) emit(count, reason);
  });
}

export const perArchivedChannel = (
  help: string,
  read: (pruner: ChannelPruner) => number,
): ChannelRow => perChannelSeries([], help, ({ pruner }, emit) => pruner && emit(read(pruner)));

export const histogram = (help: string, buckets: readonly number[]): HistogramRow => ({
  labels: ['channel'],
  help,
  buckets,
});
