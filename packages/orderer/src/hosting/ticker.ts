/**
 * Generates ticks, Raft's only notion of time, for all channels.
 *
 * Deadlines are computed from a fixed origin and spread over ten time offsets (*phases*), so that a
 * thousand channels do not all act at the same moment. Up to 250 channels share a phase, and all
 * phases share one timer, because waking an idle process costs more than the work that it then
 * does.
 *
 * After a stall, a channel gets at most one tick, and messages that arrived in the meantime are
 * handled first: a process that was paused must not start an election while the leader's messages
 * are waiting in its inbox. A channel with nothing to do for several ticks is skipped, and receives
 * the count of skipped ticks with its next input.
 *
 * An idle orderer sleeps through up to four consecutive ticks that no channel needs, and replays
 * them when it wakes. Time stands still for its channels meanwhile, which only delays them. Phases
 * whose next tick is due shortly after a wake-up get that tick in the same wake-up, up to one tick
 * early.
 */
import type { Cancellable } from '@cairn/platform';
import type { Channel } from '../channel/channel.ts';
import type { Clock } from '../ports.ts';
import { type Quiescence, TickCount } from '../state/quiescence.ts';

const PHASES = 10;
/** Number of channels added to a phase before the next phase is used. */
const CHANNELS_PER_PHASE = 250;

/** Interval of the orderer-wide tasks. */
const TASK_INTERVAL_MS = 100;

/** Node.js truncates fractions of a millisecond, so a timer may fire this much too early. */
const TIMER_TOLERANCE_MS = 1;
/** An idle orderer wakes at least this often to run the orderer-wide tasks. */
const IDLE_SLEEP_MS_MAX = 400;
/**
 * Ticks that are due within this window are handled in one wake-up. The window is wide enough to
 * cover all the phases of a 100 ms tick.
 */
const COALESCE_WINDOW_MS = 100;

interface PeriodicTask {
  readonly everyMs: number;
  /** Advances in whole steps from the origin, so that steps neither drift nor repeat. */
  dueAtMs: number;
  /**
   * Returns how many steps an idle orderer may skip while it sleeps. It replays them at the
   * following step.
   */
  quietSteps(): number;
  /** Runs `steps` steps. `nextAtMs` is when the following step is due. */
  readonly work: (lateMs: number, steps: number, nextAtMs: number) => void;
}

interface ArmedTimer {
  readonly atMs: number;
  readonly isSleep: boolean;
  readonly timer: Cancellable;
}

interface Bucket {
  readonly count: TickCount;
  /** Keyed by quiescence, so that a tick does not touch the channels that it skips. */
  readonly channels: Map<Quiescence, Channel>;
}

export interface TickerDependencies {
  readonly clock: Clock;
  onTick(channel: Channel): void;
  /**
   * Called every 100 ms, regardless of the channels' tick lengths and after their ticks. It
   * receives how late the call is and how many intervals it covers.
   */
  onTime(lateMs: number, steps: number): void;
  /** Returns whether all channels have been idle for several seconds. */
  isIdle(): boolean;
}

export class Ticker {
  readonly #deps: TickerDependencies;
  readonly #originMs: number;
  readonly #buckets = new Map<string, Bucket>();
  #beats: PeriodicTask[] = [];
  /** The pending timer, or null between a timer firing and its callbacks running. */
  #armed: ArmedTimer | null = null;
  #added = 0;

  constructor(deps: TickerDependencies) {
    this.#deps = deps;
    this.#originMs = deps.clock.monotonicMs();
    this.#begin({
      everyMs: TASK_INTERVAL_MS,
      dueAtMs: this.#originMs + TASK_INTERVAL_MS,
      quietSteps: () => IDLE_SLEEP_MS_MAX / TASK_INTERVAL_MS - 1,
      work: (lateMs, steps) => deps.onTime(lateMs, steps),
    });
  }

  add(channel: Channel, tickMs: number): void {
    const phase = Math.floor(this.#added++ / CHANNELS_PER_PHASE) % PHASES;
    const key = `${tickMs}/${phase}`;
    const known = this.#buckets.get(key);
    const bucket = known ?? { count: new TickCount(() => this.#wake()), channels: new Map() };
    channel.quiescence.follow(bucket.count);
    bucket.channels.set(channel.quiescence, channel);
    this.#wake();
    if (known !== undefined) return;
    this.#buckets.set(key, bucket);
    const beat: PeriodicTask = {
      everyMs: tickMs,
      dueAtMs: this.#originMs + (phase * tickMs) / PHASES,
      quietSteps: () => quietTicksOf(bucket),
      work: (_lateMs, steps, nextAtMs) => {
        bucket.count.number = Math.floor((nextAtMs - this.#originMs) / tickMs) - 1;
        for (let step = 0; step < steps; step++) this.#tick(bucket);
      },
    };
    skipTo(beat, this.#deps.clock.monotonicMs());
    this.#begin(beat);
  }

  /** Called when a channel's configuration changes its tick length. */
  retime(channel: Channel, tickMs: number): void {
    if (this.remove(channel)) this.add(channel, tickMs);
  }

  /** Stops ticking the channel. Returns false if the channel was not being ticked. */
  remove({ quiescence }: Channel): boolean {
    return [...this.#buckets.values()].some(({ channels }) => channels.delete(quiescence));
  }

  stop(): void {
    this.#armed?.timer.cancel();
    this.#armed = null;
    this.#beats = [];
    this.#buckets.clear();
  }

  /**
   * Adds a periodic task at the front of the list, so that channel ticks run before the
   * orderer-wide tasks.
   */
  #begin(beat: PeriodicTask): void {
    this.#beats.unshift(beat);
    if (this.#armed === null || beat.dueAtMs < this.#armed.atMs) this.#arm();
  }

  #arm(): void {
    this.#armed?.timer.cancel();
    this.#armed = null;
    if (this.#beats.length === 0) return;
    const { clock, isIdle } = this.#deps;
    const firstMs = Math.min(...this.#beats.map(({ dueAtMs }) => dueAtMs));
    const atMs = isIdle() ? Math.min(...this.#beats.map(nextWakeAtMs)) : firstMs;
    const delayMs = Math.max(0, atMs - clock.monotonicMs());
    const timer = clock.after(delayMs, () => this.#beat(atMs));
    this.#armed = { atMs, isSleep: atMs > firstMs, timer };
  }

  /**
   * Resumes regular ticks because there is new activity. Ticks that were slept through are dropped.
   */
  #wake(): void {
    if (this.#armed?.isSleep !== true) return;
    const nowMs = this.#deps.clock.monotonicMs();
    for (const beat of this.#beats) skipTo(beat, nowMs);
    this.#arm();
  }

  #beat(atMs: number): void {
    // A cancelled timer may already have been queued to fire.
    if (this.#armed?.atMs !== atMs) return;
    const nowMs = this.#deps.clock.monotonicMs();
    const untilMs = this.#armed.isSleep ? atMs + COALESCE_WINDOW_MS : Number.NEGATIVE_INFINITY;
    const callbacks = this.#beats.flatMap((beat) => {
      const { dueAtMs, everyMs, work } = beat;
      const neededMs = nextWakeAtMs(beat);
      const isNeeded = neededMs < untilMs;
      if (!isNeeded && dueAtMs > nowMs + TIMER_TOLERANCE_MS) return [];
      const lastMs = isNeeded ? neededMs : atMs;
      const slept = Math.floor(Math.max(0, lastMs - dueAtMs) / everyMs);
      const steppedMs = dueAtMs + slept * everyMs;
      skipTo(beat, Math.max(nowMs, steppedMs));
      return () => work(Math.max(0, nowMs - steppedMs), slept + 1, beat.dueAtMs);
    });
    // Rearm only after the callbacks have run, because they determine which tick is needed next.
    this.#armed = null;
    this.#deps.clock.soon(() => {
      for (const work of callbacks) work();
      this.#arm();
    });
  }

  #tick({ count, channels }: Bucket): void {
    count.ticks += 1;
    for (const quiescence of channels.keys()) {
      if (quiescence.isDue) this.#deps.onTick(channels.get(quiescence)!);
    }
  }
}

/** Returns the number of ticks that can be skipped before any channel of the bucket needs one. */
function quietTicksOf({ channels }: Bucket): number {
  let ticks = Number.POSITIVE_INFINITY;
  for (const { quietTicks } of channels.keys()) ticks = Math.min(ticks, quietTicks);
  return ticks;
}

/** Returns the time of the next step that an idle orderer cannot sleep through. */
const nextWakeAtMs = ({ dueAtMs, everyMs, quietSteps }: PeriodicTask): number =>
  dueAtMs + quietSteps() * everyMs;

/** Advances a periodic task to its first step after `nowMs`. */
function skipTo(beat: PeriodicTask, nowMs: number): void {
  const { dueAtMs, everyMs } = beat;
  if (dueAtMs > nowMs) return;
  beat.dueAtMs += (Math.floor((nowMs - dueAtMs) / everyMs) + 1) * everyMs;
}
