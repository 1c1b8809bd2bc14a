/**
 * Ticks for all channels: Raft's only notion of time.
 *
 * Deadlines are counted from a fixed origin, in ten phases, so that a thousand channels do not all
 * act at once. Up to 250 channels share a phase, and all phases a timer: each time that an idle process wakes
 * costs more than what it does then. After a stall a channel gets at most one tick, and messages that
 * have arrived meanwhile are handled before it: a process that was paused must not start an election
 * while the leader's messages already wait in its inbox. A channel that has nothing to do for some
 * ticks is skipped, and gets the number of skipped ticks with its next input.
 *
 * An idle orderer sleeps through the ticks that no channel needs, up to four in a row, and makes up for
 * them when it wakes. Until then the time of its channels stands still, which only delays them. Phases
 * that need a tick soon after have it in the same wake, up to a tick early.
 */
import type { Cancellable } from '@cairn/platform';
import type { Channel } from './channel/channel.ts';
import type { Clock } from './ports.ts';
import { TickCount } from './record/quiescence.ts';

const PHASES = 10;
/** Channels that are added to a phase before the next phase gets one. */
const TOGETHER = 250;

/** Interval of the tasks that belong to no channel. */
const TIME_MS = 100;

/** Node.js cuts off fractions of a millisecond, so a timer may fire this much too early. */
const EARLY_MS = 1;
/** An idle orderer wakes at least this often, for the tasks that belong to no channel. */
const SLEEP_MS = 400;
/** Longer than all phases of a tick of 100 ms take. */
const SOON_MS = 100;

interface Beat {
  readonly everyMs: number;
  /** Advanced in whole steps from its origin, so that steps neither drift nor repeat. */
  dueAtMs: number;
  /** Steps of an idle orderer that can be made up for at the one after them. */
  quietSteps(): number;
  /** `nextAtMs`: when the step after these is due. */
  readonly work: (lateMs: number, steps: number, nextAtMs: number) => void;
}

interface Armed {
  readonly atMs: number;
  readonly isSleep: boolean;
  readonly timer: Cancellable;
}

interface Bucket {
  readonly count: TickCount;
  /** Channels by their seat. */
  readonly channels: Channel[];
}

export interface TickerNeeds {
  readonly clock: Clock;
  onTick(channel: Channel): void;
  /**
   * Comes every 100 ms, whatever the ticks of channels are, and after theirs. It is told how late it
   * comes, and how many such intervals it stands for.
   */
  onTime(lateMs: number, steps: number): void;
  /** Whether no channel has had anything to do for some seconds. */
  isIdle(): boolean;
}

export class Ticker {
  readonly #needs: TickerNeeds;
  readonly #originMs: number;
  readonly #buckets = new Map<string, Bucket>();
  #beats: Beat[] = [];
  /** Null while the works of a beat are due. */
  #armed: Armed | null = null;
  #added = 0;

  constructor(needs: TickerNeeds) {
    this.#needs = needs;
    this.#originMs = needs.clock.monotonicMs();
    this.#begin({
      everyMs: TIME_MS,
      dueAtMs: this.#originMs + TIME_MS,
      quietSteps: () => SLEEP_MS / TIME_MS - 1,
      work: (lateMs, steps) => needs.onTime(lateMs, steps),
    });
  }

  add(channel: Channel, tickMs: number): void {
    const phase = Math.floor(this.#added++ / TOGETHER) % PHASES;
    const key = `${tickMs}/${phase}`;
    const known = this.#buckets.get(key);
    const bucket = known ?? { count: new TickCount(() => this.#wake()), channels: [] };
    bucket.channels[channel.quiescence.follow(bucket.count)] = channel;
    this.#wake();
    if (known !== undefined) return;
    this.#buckets.set(key, bucket);
    this.#begin({
      everyMs: tickMs,
      dueAtMs: this.#nextAfterNow(tickMs, (phase * tickMs) / PHASES),
      quietSteps: () => bucket.count.quietTicks,
      work: (_lateMs, steps, nextAtMs) => {
        bucket.count.number = Math.floor((nextAtMs - this.#originMs) / tickMs) - 1;
        for (let step = 0; step < steps; step++) this.#tick(bucket);
      },
    });
  }

  #nextAfterNow(everyMs: number, offsetMs: number): number {
    const firstMs = this.#originMs + offsetMs;
    const steps = Math.floor((this.#needs.clock.monotonicMs() - firstMs) / everyMs) + 1;
    return firstMs + steps * everyMs;
  }

  /** The channel's configuration has a new length of ticks. */
  retime(channel: Channel, tickMs: number): void {
    channel.quiescence.leave();
    this.add(channel, tickMs);
  }

  /** Ends the ticks of the channel. */
  remove(channel: Channel): void {
    channel.quiescence.leave();
  }

  stop(): void {
    this.#armed?.timer.cancel();
    this.#armed = null;
    this.#beats = [];
    this.#buckets.clear();
  }

  /** Beats of channels stand before the one that belongs to no channel, so they come first. */
  #begin(beat: Beat): void {
    this.#beats.unshift(beat);
    if (this.#armed !== null && this.#armed.atMs <= beat.dueAtMs) return;
    this.#arm();
  }

  #arm(): void {
    this.#armed?.timer.cancel();
    this.#armed = null;
    if (this.#beats.length === 0) return;
    const { clock, isIdle } = this.#needs;
    const firstMs = Math.min(...this.#beats.map(({ dueAtMs }) => dueAtMs));
    const atMs = isIdle() ? Math.min(...this.#beats.map(neededAtMs)) : firstMs;
    const delayMs = Math.max(0, atMs - clock.monotonicMs());
    const timer = clock.after(delayMs, () => this.#beat(atMs));
    this.#armed = { atMs, isSleep: atMs > firstMs, timer };
  }

  /** Something has happened: the ticks come one by one again. Those that were slept through are lost. */
  #wake(): void {
    if (this.#armed?.isSleep !== true) return;
    const nowMs = this.#needs.clock.monotonicMs();
    for (const beat of this.#beats) skipTo(beat, nowMs);
    this.#arm();
  }

  #beat(atMs: number): void {
    // A timer that was cancelled may be due already.
    if (this.#armed?.atMs !== atMs) return;
    const nowMs = this.#needs.clock.monotonicMs();
    const untilMs = this.#armed.isSleep ? atMs + SOON_MS : Number.NEGATIVE_INFINITY;
    const works = this.#beats.flatMap((beat) => {
      const { dueAtMs, everyMs, work } = beat;
      const neededMs = neededAtMs(beat);
      const isNeeded = neededMs < untilMs;
      if (!isNeeded && dueAtMs > nowMs + EARLY_MS) return [];
      const lastMs = isNeeded ? neededMs : atMs;
      const slept = Math.floor(Math.max(0, lastMs - dueAtMs) / everyMs);
      const steppedMs = dueAtMs + slept * everyMs;
      skipTo(beat, Math.max(nowMs, steppedMs));
      return () => work(Math.max(0, nowMs - steppedMs), slept + 1, beat.dueAtMs);
    });
    // After a sleep, the works decide which tick is needed next.
    this.#armed = null;
    this.#needs.clock.soon(() => {
      for (const work of works) work();
      this.#arm();
    });
  }

  #tick({ count, channels }: Bucket): void {
    count.ticks += 1;
    for (let seat = 0; seat < channels.length; seat++) {
      if (count.isDue(seat)) this.#needs.onTick(channels[seat]!);
    }
  }
}

/** When the next step comes that an idle orderer does not sleep through. */
const neededAtMs = ({ dueAtMs, everyMs, quietSteps }: Beat): number =>
  dueAtMs + quietSteps() * everyMs;

/** The next step of this beat comes after `nowMs`. */
function skipTo(beat: Beat, nowMs: number): void {
  const { dueAtMs, everyMs } = beat;
  if (dueAtMs > nowMs) return;
  beat.dueAtMs += (Math.floor((nowMs - dueAtMs) / everyMs) + 1) * everyMs;
}
