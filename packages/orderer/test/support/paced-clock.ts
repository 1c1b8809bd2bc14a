/** A pacer on a virtual clock. Unlike in the simulator, a test can let time pass while code runs. */
import type { Clock } from '../../src/ports.ts';
import { Pacer } from '../../src/resources/pacer.ts';

const TICK_MS = 100;

export class PacedClock implements Clock {
  nowMs = 0;
  /** The duration of each callback, which is a turn of the event loop. */
  readonly turnsMs: number[] = [];
  readonly pacer = new Pacer(this);
  readonly #timers: { readonly atMs: number; readonly callback: () => void }[] = [];

  constructor() {
    const tick = (): void => {
      this.after(TICK_MS - (this.nowMs % TICK_MS), tick);
      this.pacer.tick();
    };
    this.after(TICK_MS, tick);
  }

  wallMs(): number {
    return this.nowMs;
  }

  monotonicMs(): number {
    return this.nowMs;
  }

  after(delayMs: number, callback: () => void) {
    const timer = { atMs: this.nowMs + delayMs, callback };
    this.#timers.splice(this.#timers.findLastIndex(({ atMs }) => atMs <= timer.atMs) + 1, 0, timer);
    return { cancel: () => void this.#timers.splice(this.#timers.indexOf(timer), 1) };
  }

  soon(callback: () => void): void {
    this.after(0, callback);
  }

  runFor(durationMs: number): void {
    for (const endMs = this.nowMs + durationMs; this.#timers[0]!.atMs <= endMs;) {
      const { atMs, callback } = this.#timers.shift()!;
      const startMs = Math.max(this.nowMs, atMs);
      this.nowMs = startMs;
      callback();
      this.turnsMs.push(this.nowMs - startMs);
    }
  }
}

export function runUnguarded(work: () => void): boolean {
  work();
  return true;
}
