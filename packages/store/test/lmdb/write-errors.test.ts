import { afterEach, expect, test, vi } from 'vitest';
import { WriteTimeout } from '../../src/lmdb/write-errors.ts';

/** A clock that jumps. Overdue timers fire once, however late they are. */
class JumpingClock {
  timersSet = 0;
  #nowMs = 0;
  #timer: { readonly atMs: number; readonly elapsed: () => void } | null = null;

  constructor() {
    vi.stubGlobal('setTimeout', (elapsed: () => void, delayMs: number) => {
      this.#timer = { atMs: this.#nowMs + delayMs, elapsed };
      this.timersSet += 1;
      return { ref() {}, unref() {} };
    });
  }

  jump(byMs: number): void {
    this.#nowMs += byMs;
    const timer = this.#timer;
    if (timer === null || timer.atMs > this.#nowMs) return;
    this.#timer = null;
    timer.elapsed();
  }
}

function watched(): { clock: JumpingClock; stalls: () => number; timeout: WriteTimeout } {
  const clock = new JumpingClock();
  let stalls = 0;
  const stalled = () => {
    stalls += 1;
  };
  const timeout = new WriteTimeout(30_000, stalled);
  timeout.start();
  return { clock, stalls: () => stalls, timeout };
}

afterEach(() => void vi.unstubAllGlobals());

test('a commit that reaches its timeout is reported once', () => {
  const { clock, stalls } = watched();
  for (let second = 0; second < 29; second += 1) clock.jump(1_000);
  expect(stalls()).toBe(0);
  for (let second = 0; second < 60; second += 1) clock.jump(1_000);
  expect(stalls()).toBe(1);
});

test('a commit that finishes in time is not reported', () => {
  const { clock, stalls, timeout } = watched();
  for (let second = 0; second < 29; second += 1) clock.jump(1_000);
  timeout.stop();
  for (let second = 0; second < 60; second += 1) clock.jump(1_000);
  expect(stalls()).toBe(0);
});

test('consecutive commits share a timer, and each gets the full timeout', () => {
  const { clock, stalls, timeout } = watched();
  for (let commit = 0; commit < 590; commit += 1) {
    clock.jump(100);
    timeout.stop();
    timeout.start();
  }
  expect(clock.timersSet).toBe(20);
  for (let second = 0; second < 30; second += 1) clock.jump(1_000);
  expect(stalls()).toBe(0);
  for (let second = 0; second < 3; second += 1) clock.jump(1_000);
  expect(stalls()).toBe(1);
});

test('a process that was suspended for an hour does not report a stalled disk', () => {
  const { clock, stalls } = watched();
  clock.jump(3_600_000);
  expect(stalls()).toBe(0);
  for (let second = 0; second < 60; second += 1) clock.jump(1_000);
  expect(stalls()).toBe(1);
});
