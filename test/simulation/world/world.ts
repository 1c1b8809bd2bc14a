/**
 * Virtual time, in whole milliseconds. A single timing wheel schedules every event.
 *
 * Time never runs backward, and an event scheduled for the current instant runs after all the
 * events that are already due.
 */
import { EventWheel, type TimedEvent } from './event-wheel.ts';

/** More events than this at one instant indicate a livelock. */
const EVENTS_PER_INSTANT_MAX = 200_000;
/** A task is deadlocked if no event is due within this time. */
const IDLE_MS_MAX = 3_600_000;

export interface Timer {
  cancel(): void;
}

export class World {
  readonly #wheel = new EventWheel();
  #nowMs = 0;
  #eventsNow = 0;
  #stopped = false;
  /** The number of events run so far. */
  events = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Stops the run. No further events are processed. */
  stop(): void {
    this.#stopped = true;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /** Rounds the delay up to whole milliseconds. A delay of 0 means later in the current instant. */
  after<Argument>(delayMs: number, run: (argument: Argument) => void, argument?: Argument): Timer {
    return this.#add(Math.max(0, delayMs), run as (argument: unknown) => void, argument);
  }

  /** Like `after`, for a non-negative delay. Passing `argument` avoids allocating a closure. */
  in<Argument>(delayMs: number, run: (argument: Argument) => void, argument?: Argument): void {
    this.#add(delayMs, run as (argument: unknown) => void, argument);
  }

  at(timeMs: number, run: () => void): void {
    this.#add(Math.max(0, timeMs - this.#nowMs), run, undefined);
  }

  #add(delayMs: number, run: (argument: unknown) => void, argument: unknown): TimedEvent {
    return this.#wheel.add(this.#nowMs + Math.ceil(delayMs), run, argument);
  }

  runFor(durationMs: number): void {
    this.runUntil(null, durationMs);
  }

  /** Runs until `condition` holds, testing it after each event. Returns false on a timeout. */
  runUntil(condition: (() => boolean) | null, limitMs: number): boolean {
    const endMs = this.#nowMs + Math.floor(limitMs);
    while (!this.#stopped) {
      if (condition?.()) return true;
      const event = this.#next(endMs);
      if (event === null) break;
      this.#advanceTo(event.atMs);
      event.run?.(event.argument);
    }
    if (!this.#stopped) this.#nowMs = endMs;
    return condition?.() ?? false;
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after<void>(delayMs, resolve));
  }

  /**
   * Runs until an asynchronous task ends or the world is stopped. As in Node.js, all promise
   * callbacks run between two events, so the seed determines their order too.
   */
  async runTask(task: () => Promise<void>): Promise<void> {
    let isDone = false;
    const running = task();
    const finish = () => {
      isDone = true;
    };
    running.then(finish, finish);
    // A tick that is requested from a promise callback runs after all other promise callbacks.
    await Promise.resolve();
    while (!this.#stopped) {
      await new Promise((resolve) => process.nextTick(resolve));
      if (isDone) return running;
      const event = this.#next(this.#nowMs + IDLE_MS_MAX);
      if (event === null) throw new Error('the task waits for an event that is not scheduled');
      this.#advanceTo(event.atMs);
      event.run?.(event.argument);
    }
  }

  #next(endMs: number): TimedEvent | null {
    for (let atMs = this.#nowMs; atMs <= endMs; atMs++) {
      const event = this.#wheel.take(atMs);
      if (event !== null) return event;
    }
    return null;
  }

  #advanceTo(timeMs: number): void {
    this.events += 1;
    this.#eventsNow = timeMs > this.#nowMs ? 0 : this.#eventsNow + 1;
    if (this.#eventsNow > EVENTS_PER_INSTANT_MAX) throw new Error('time stands still');
    this.#nowMs = timeMs;
  }
}
