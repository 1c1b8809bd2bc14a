/**
 * Schedules pruning across all channels. Channels take turns, and only one reads its archives at a
 * time.
 *
 * All channels back off for a minute from an archive that does not respond.
 */

import type { NetworkFailure } from '@cairn/platform';
import type { ChannelStore } from '@cairn/store';
import type { Channel } from '../../channel/channel.ts';
import type { Clock } from '../../ports.ts';
import type { Logger } from '../../telemetry.ts';
import { isOfFile, type WantedBlocks } from '../reading/archives.ts';
import { ChannelPruner, type ChannelPrunerNeeds } from './channel-pruner.ts';

type CommonNeeds = Pick<ChannelPrunerNeeds, 'archive' | 'settings' | 'random' | 'left'>;

export interface PrunerNeeds extends CommonNeeds {
  readonly clock: Clock;
  logOf(channel: string): Logger;
  /** Runs `work`. If it throws, the channel fails and this returns false. */
  guard(channel: Channel, work: () => void): boolean;
}

interface Backoff {
  readonly untilMs: number;
  readonly why: NetworkFailure;
}

const LOOK_EVERY_MS = 1_000;
const BACKOFF_MS = 60_000;

export class Pruner {
  readonly #needs: PrunerNeeds;
  readonly #channels = new Map<Channel, ChannelPruner>();
  readonly #backoffs = new Map<string, Backoff>();
  readonly #heardAtMs = new Map<string, number>();
  /** The channel whose step is running. */
  #busy: Channel | null = null;
  #lookedAtMs = Number.NEGATIVE_INFINITY;

  constructor(needs: PrunerNeeds) {
    this.#needs = needs;
  }

  add(channel: Channel, store: ChannelStore): void {
    this.#channels.set(channel, new ChannelPruner(this.#needsOf(channel), channel, store));
  }

  remove(channel: Channel): void {
    this.#channels.delete(channel);
    if (this.#busy === channel) this.#busy = null;
  }

  /** Stops pruning before the disk is closed. */
  close(): void {
    this.#channels.clear();
  }

  /** Called when an archive responded to a reader but did not have the block. */
  missed(address: string, { channelId, number }: Pick<WantedBlocks, 'channelId' | 'number'>): void {
    for (const [channel, cuts] of this.#channels) {
      if (channel.identity.channelId === channelId) cuts.missed(address, number);
    }
  }

  of(channel: Channel): ChannelPruner | undefined {
    return this.#channels.get(channel);
  }

  tick(): void {
    const nowMs = this.#needs.clock.monotonicMs();
    if (this.#busy !== null || nowMs - this.#lookedAtMs < LOOK_EVERY_MS) return;
    this.#lookedAtMs = nowMs;
    this.#begin();
  }

  #begin(): void {
    for (const [channel, cuts] of [...this.#channels]) {
      const step = this.#run(channel, () => cuts.next());
      if (step == null) continue;
      this.#busy = channel;
      this.#run(channel, () => step(() => this.#ended(channel, cuts)));
      return;
    }
  }

  /** Moves the channel to the end of the rotation and starts the next step. */
  #ended(channel: Channel, cuts: ChannelPruner): void {
    this.#channels.delete(channel);
    this.#channels.set(channel, cuts);
    this.#busy = null;
    this.#needs.clock.soon(() => {
      if (this.#busy === null) this.#begin();
    });
  }

  /** Runs `work`, unless the channel has been closed in the meantime. */
  #run<Result>(channel: Channel, work: () => Result): Result | undefined {
    if (!this.#channels.has(channel)) return undefined;
    let result: Result | undefined;
    const isSound = this.#needs.guard(channel, () => {
      result = work();
    });
    if (!isSound && this.#busy === channel) this.#busy = null;
    return result;
  }

  #needsOf(channel: Channel): ChannelPrunerNeeds {
    const { archive, clock, random, settings, left } = this.#needs;
    return {
      random,
      settings,
      left,
      logger: this.#needs.logOf(channel.name),
      archive: {
        read: (request, done) =>
          archive.read(request, (answer) => {
            if (!('cause' in answer) || isOfFile(answer)) this.#heard(request.address);
            this.#run(channel, () => done(answer));
          }),
      },
      clock: {
        monotonicMs: () => clock.monotonicMs(),
        after: (delayMs, work) => clock.after(delayMs, () => void this.#run(channel, work)),
      },
      whyAway: (address) => {
        const backoff = this.#backoffs.get(address);
        return backoff !== undefined && clock.monotonicMs() < backoff.untilMs ? backoff.why : null;
      },
      heardAtMs: (address) => this.#heardAtMs.get(address) ?? Number.NEGATIVE_INFINITY,
      unanswered: (address, why) => {
        if (this.#backoffs.get(address)?.why.text !== why.text) {
          const text = `Pruning is paused: ${address} cannot be read: ${why.text}`;
          this.#needs.logOf(channel.name).warn({ address }, text);
        }
        this.#backoffs.set(address, { untilMs: clock.monotonicMs() + BACKOFF_MS, why });
      },
    };
  }

  #heard(address: string): void {
    this.#heardAtMs.set(address, this.#needs.clock.monotonicMs());
    this.#backoffs.delete(address);
  }
}
