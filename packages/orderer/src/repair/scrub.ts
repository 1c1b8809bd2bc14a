/**
 * Scrubs the disk, to find damaged records while other members still have the data. Every committed
 * record is read once a day, a few per tick.
 */
import type { ScrubPosition, ScrubStep, Store } from '@cairn/store';
import type { KnownDamage } from '../blocks/known-damage.ts';
import type { Ports } from '../ports.ts';
import type { DiskReserve } from '../resources/disk-reserve.ts';

interface Channel {
  readonly name: string;
  readonly damage: Pick<KnownDamage, 'note'>;
  scrub(from?: ScrubPosition): Generator<ScrubStep, void>;
}

interface ScrubbedOrderer {
  readonly store: Store;
  readonly ports: Ports;
  readonly diskReserve: DiskReserve;
  readonly turns: { guard(channel: Channel, work: () => void): boolean };
  channels(): readonly Channel[];
}

/** One day in 100 ms ticks. */
const DAY_TICKS = 24 * 60 * 60 * 10;
/** Because of this minimum, small stores are scrubbed more than once a day. */
const RECORDS_PER_TICK_MIN = 2;
const BYTES_PER_TICK_MIN = 128 * 1024;
/** These bound how long one tick blocks the event loop. A larger store takes more than a day. */
const RECORDS_PER_TICK_MAX = 2_000;
export const SCRUB_BYTES_PER_TICK_MAX = 2 * 1024 * 1024;
/** A record counts as at least this many bytes, which is about what a small one takes on disk. */
const RECORD_BYTES_MIN = 32;
/**
 * If a pass over all channels lasts longer than five minutes, its position is stored at this
 * interval.
 */
const STORE_POSITION_TICKS = 5 * 60 * 10;

interface ChannelScrub {
  readonly channel: Channel;
  readonly steps: Generator<ScrubStep, void>;
  /** The rate at which all channels together are read once a day. */
  readonly bytesPerTick: number;
}

const clamp = (value: number, min: number, max: number): number =>
  Math.min(max, Math.max(min, value));

export class Scrub {
  readonly #orderer: ScrubbedOrderer;
  #scrub: ChannelScrub | null = null;
  /** The position in the list of channels to scrub next, or null before the first scrub. */
  #nextChannel: number | null = null;
  #unstoredTicks = 0;
  /** The bytes that the scrub may still read. It is negative after a large block. */
  #budgetBytes = 0;

  constructor(orderer: ScrubbedOrderer) {
    this.#orderer = orderer;
  }

  tick(): void {
    const channels = this.#orderer.channels();
    // The records of a channel that this orderer has left are being deleted, so they are not
    // missing.
    if (this.#scrub !== null && !channels.includes(this.#scrub.channel)) this.#scrub = null;
    this.#scrub ??= this.#next(channels);
    if (this.#scrub === null) return;
    const { channel, steps, bytesPerTick } = this.#scrub;
    const records = Math.ceil(bytesPerTick / RECORD_BYTES_MIN);
    const count = clamp(records, RECORDS_PER_TICK_MIN, RECORDS_PER_TICK_MAX);
    const bytes = clamp(bytesPerTick, BYTES_PER_TICK_MIN, SCRUB_BYTES_PER_TICK_MAX);
    this.#budgetBytes = Math.min(0, this.#budgetBytes) + bytes;
    this.#unstoredTicks += 1;
    this.#orderer.turns.guard(channel, () => {
      for (let at = 0; at < count && this.#budgetBytes > 0; at += 1) {
        const step = steps.next();
        if (step.done === true) {
          this.#scrub = null;
          return;
        }
        this.#budgetBytes -= Math.max(RECORD_BYTES_MIN, step.value.bytes);
        if (step.value.damage !== null) channel.damage.note(step.value.damage);
        if (this.#unstoredTicks < STORE_POSITION_TICKS || this.#orderer.diskReserve.isSpent)
          continue;
        this.#unstoredTicks = 0;
        this.#orderer.store.storeScrubPosition(channel.name, step.value.position);
      }
    });
  }

  /**
   * Starts scrubbing the next channel, in round-robin order. The first scrub resumes at the
   * position that the previous process stored.
   */
  #next(channels: readonly Channel[]): ChannelScrub | null {
    if (channels.length === 0) return null;
    const stored = this.#nextChannel === null ? this.#orderer.store.scrubPosition() : null;
    const resumed = channels.findIndex(({ name }) => name === stored?.channel);
    const at = resumed < 0 ? (this.#nextChannel ?? 0) % channels.length : resumed;
    const channel = channels[at]!;
    this.#nextChannel = at + 1;
    if (at === 0) this.#unstoredTicks = 0;
    const bytesPerTick = this.#orderer.ports.disk.diskBytes() / DAY_TICKS;
    return { channel, steps: channel.scrub(resumed < 0 ? undefined : stored!), bytesPerTick };
  }
}
