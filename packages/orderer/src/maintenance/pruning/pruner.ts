/**
 * Schedules pruning across all channels. Channels take turns, and only one reads its archives at a
 * time.
 *
 * All channels back off for a minute from an archive that does not respond.
 */

import type { ChannelStore } from '@cairn/store';
import { type Backoff, isFileFailure, type WantedBlocks } from '../../blocks/archive/archives.ts';
import type { Channel } from '../../channel/channel.ts';
import type { OrdererRecord } from '../../peers/orderer-record.ts';
import type { Archive, ArchiveSettings } from '../../ports.ts';
import type { PruningInfo } from '../../requests/context.ts';
import type { Pacer } from '../../resources/pacer.ts';
import type { Task } from '../../resources/task.ts';
import {
  ChannelPruner,
  type ChannelPrunerDependencies,
  type PruningSettings,
} from './channel-pruner.ts';

const SCAN_INTERVAL_MS = 1_000;
const ARCHIVE_BACKOFF_MS = 60_000;

export class Pruner {
  readonly #orderer;
  readonly #pacer: Pick<Pacer, 'run'>;
  readonly #settings: ArchiveSettings | undefined;
  readonly #channels = new Map<Channel, ChannelPruner>();
  readonly #backoffs = new Map<string, Backoff>();
  readonly #heardAtMs = new Map<string, number>();
  /** The channel whose task is running. */
  #busy: Channel | null = null;
  #scannedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    orderer: Pick<OrdererRecord, 'diskGrowth' | 'ports' | 'turns' | 'logOf'>,
    pacer: Pick<Pacer, 'run'>,
    settings: ArchiveSettings | undefined,
  ) {
    this.#pacer = pacer;
    this.#orderer = orderer;
    this.#settings = settings;
  }

  /** Starts pruning a channel, if the settings specify an archive and a retention period. */
  add(channel: Channel, store: ChannelStore): void {
    const { archive } = this.#orderer.ports;
    const { keepMs = null, addresses = [] } = this.#settings ?? {};
    if (archive === undefined || keepMs === null || addresses.length === 0) return;
    const deps = this.#dependenciesOf(channel, archive, { ...this.#settings, addresses, keepMs });
    this.#channels.set(channel, new ChannelPruner(deps, channel, store));
  }

  remove(channel: Channel): void {
    this.#channels.delete(channel);
    if (this.#busy === channel) this.#busy = null;
  }

  /** Called when an archive responded to a reader but did not have the block. */
  missed(address: string, { channelId, number }: Pick<WantedBlocks, 'channelId' | 'number'>): void {
    for (const [channel, pruner] of this.#channels) {
      if (channel.identity.channelId === channelId) pruner.missed(address, number);
    }
  }

  of(channel: Channel): ChannelPruner | undefined {
    return this.#channels.get(channel);
  }

  /** Returns the fields of an `info` reply that describe which blocks are pruned and archived. */
  infoOf(channel: Channel, { kept }: ChannelStore): PruningInfo {
    const pruner = this.of(channel);
    const isReadable = (this.#settings?.addresses ?? []).length > 0;
    const staying = kept > 0 && !isReadable ? describeMissingArchive(kept) : pruner?.staying;
    return {
      kept,
      ...(staying !== undefined && { staying }),
      ...(pruner?.archivedHeight !== undefined && { archivedHeight: pruner.archivedHeight }),
    };
  }

  tick(): void {
    const nowMs = this.#orderer.ports.clock.monotonicMs();
    if (this.#busy !== null || nowMs - this.#scannedAtMs < SCAN_INTERVAL_MS) return;
    this.#scannedAtMs = nowMs;
    this.#begin();
  }

  #begin(): void {
    for (const [channel, pruner] of this.#channels) {
      const runOrFail = (work: () => void): boolean =>
        this.#channels.has(channel) && this.#orderer.turns.runOrFail(channel, work);
      let task = null as Task | null;
      runOrFail(() => (task = pruner.next()));
      if (task === null) continue;
      this.#busy = channel;
      return this.#pacer.run(task, runOrFail, (isComplete) =>
        this.#ended(channel, pruner, isComplete),
      );
    }
  }

  /** Moves the channel to the end of the rotation and starts the next task. */
  #ended(channel: Channel, pruner: ChannelPruner, isComplete: boolean): void {
    if (this.#busy !== channel) return;
    this.#channels.delete(channel);
    this.#channels.set(channel, pruner);
    this.#busy = null;
    if (isComplete) this.#begin();
  }

  #dependenciesOf(
    channel: Channel,
    archive: Archive,
    settings: PruningSettings,
  ): ChannelPrunerDependencies {
    const { ports, diskGrowth, logOf } = this.#orderer;
    const { clock, random } = ports;
    return {
      random,
      settings,
      left: (sinceMs, bytes) => diskGrowth.pruned(sinceMs, bytes),
      logger: logOf(channel.name),
      archive: {
        read: (request, done) =>
          archive.read(request, (response) => {
            if (!('cause' in response) || isFileFailure(response)) {
              this.#heardAtMs.set(request.address, clock.monotonicMs());
              this.#backoffs.delete(request.address);
            }
            done(response);
          }),
      },
      clock,
      whyUnreachable: (address) => {
        const backoff = this.#backoffs.get(address);
        return backoff !== undefined && clock.monotonicMs() < backoff.untilMs ? backoff.why : null;
      },
      heardAtMs: (address) => this.#heardAtMs.get(address) ?? Number.NEGATIVE_INFINITY,
      onUnreachable: (address, why) => {
        if (this.#backoffs.get(address)?.why.text !== why.text) {
          const text = `Pruning is paused: ${address} cannot be read: ${why.text}`;
          logOf(channel.name).warn({ address }, text);
        }
        this.#backoffs.set(address, { untilMs: clock.monotonicMs() + ARCHIVE_BACKOFF_MS, why });
      },
    };
  }
}

const describeMissingArchive = (kept: number): string =>
  `its configuration has no "archive" where it can read the blocks before ${kept}. Add it, and restart the orderer.`;
