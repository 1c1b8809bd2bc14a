/**
 * Scrubs the disk, to find damaged records while other members still have the data. A pass reads
 * every committed record of every channel, and is spread evenly over a day.
 */
import type { Disk, ScrubPosition, ScrubStep, Store } from '@cairn/store';
import type { KnownDamage } from '../blocks/known-damage.ts';
import type { Clock } from '../ports.ts';
import type { DiskReserve } from '../resources/disk-reserve.ts';
import type { Pacer } from '../resources/pacer.ts';
import type { Task } from '../resources/task.ts';

export interface ScrubbedChannel {
  readonly name: string;
  readonly damage: Pick<KnownDamage, 'note'>;
  scrub(from?: ScrubPosition): Generator<ScrubStep, void>;
}

export interface ScrubDependencies<Channel> {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly pacer: Pick<Pacer, 'run' | 'nextTick'>;
  readonly store: Pick<Store, 'scrubPosition' | 'storeScrubPosition'>;
  readonly disk: Pick<Disk, 'diskBytes'>;
  readonly diskReserve: Pick<DiskReserve, 'isSpent'>;
  channels(): readonly Channel[];
  channel(name: string): Channel | undefined;
  runOrFail(channel: Channel, work: () => void): boolean;
}

const DAY_SECONDS = 24 * 60 * 60;
/** Because of these minimums, small stores are scrubbed more than once a day. */
const RECORDS_PER_SECOND_MIN = 20;
const BYTES_PER_SECOND_MIN = 1280 * 1024;
/** This bounds the load on the disk. A larger store takes more than a day. */
export const SCRUB_BYTES_PER_SECOND_MAX = 20 * 1024 * 1024;
/** A record counts as at least this many bytes, which is about what a small one takes on disk. */
const RECORD_BYTES_MIN = 32;
/** A scrub that was delayed makes up for at most this much time. */
const CATCH_UP_MS_MAX = 1_000;
/** The position of a pass that lasts longer than this is stored at this interval. */
const SAVE_POSITION_INTERVAL_MS = 5 * 60_000;

export class Scrub<Channel extends ScrubbedChannel> {
  readonly #deps: ScrubDependencies<Channel>;
  /** When the next record is due. */
  #dueAtMs: number;
  #passStartMs: number;
  #storeAtMs = 0;

  constructor(deps: ScrubDependencies<Channel>) {
    this.#deps = deps;
    this.#dueAtMs = deps.clock.monotonicMs();
    this.#passStartMs = this.#dueAtMs;
  }

  /** The time since a pass was last completed, or since this process started. */
  get ageMs(): number {
    return this.#deps.clock.monotonicMs() - this.#passStartMs;
  }

  /** Starts scrubbing, at the position that the previous process stored. */
  start(): void {
    // Each record is read in its own `runOrFail`, so that the task outlives a channel that fails.
    this.#deps.pacer.run(this.#run(), (work) => {
      work();
      return true;
    });
  }

  *#run(): Task {
    const { clock, pacer, store, channels } = this.#deps;
    for (let stored = store.scrubPosition(); ; stored = null) {
      yield pacer.nextTick;
      this.#storeAtMs = clock.monotonicMs() + SAVE_POSITION_INTERVAL_MS;
      const names = channels().map(({ name }) => name);
      const first = stored === null ? 0 : Math.max(0, names.indexOf(stored.channel));
      for (const name of names.slice(first)) {
        yield* this.#scrubChannel(name, name === stored?.channel ? stored : undefined);
      }
      this.#passStartMs = clock.monotonicMs();
    }
  }

  *#scrubChannel(name: string, from: ScrubPosition | undefined): Task {
    const { clock, pacer, disk } = this.#deps;
    const channel = this.#deps.channel(name);
    if (channel === undefined) return;
    const steps = channel.scrub(from);
    const durationMsOf = scheduleFor(disk.diskBytes());
    for (;;) {
      yield;
      while (this.#dueAtMs >= clock.monotonicMs()) yield pacer.nextTick;
      const step = this.#readNext(channel, steps);
      if (step === null) return;
      const nowMs = clock.monotonicMs();
      this.#dueAtMs = Math.max(this.#dueAtMs, nowMs - CATCH_UP_MS_MAX) + durationMsOf(step.bytes);
      if (nowMs < this.#storeAtMs || this.#deps.diskReserve.isSpent) continue;
      this.#storeAtMs = nowMs + SAVE_POSITION_INTERVAL_MS;
      this.#deps.store.storeScrubPosition(name, step.position);
    }
  }

  /** Returns null at the end of the channel, or if the channel was closed or the read failed. */
  #readNext(channel: Channel, steps: Generator<ScrubStep, void>): ScrubStep | null {
    // The records of a channel that this orderer has left are being deleted, and are not damaged.
    if (this.#deps.channel(channel.name) !== channel) return null;
    let step: ScrubStep | null = null;
    this.#deps.runOrFail(channel, () => {
      step = steps.next().value ?? null;
      if (step?.damage) channel.damage.note(step.damage);
    });
    return step;
  }
}

/** Returns a function that computes a record's share of a pass over a data file of this size. */
function scheduleFor(diskBytes: number): (recordBytes: number) => number {
  const dailyRate = Math.min(SCRUB_BYTES_PER_SECOND_MAX, diskBytes / DAY_SECONDS);
  const bytesPerSecond = Math.max(BYTES_PER_SECOND_MIN, dailyRate);
  const recordsPerSecond = Math.max(RECORDS_PER_SECOND_MIN, dailyRate / RECORD_BYTES_MIN);
  return (recordBytes) => 1_000 * Math.max(1 / recordsPerSecond, recordBytes / bytesPerSecond);
}
