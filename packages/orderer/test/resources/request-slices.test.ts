import { describe, expect, test } from 'vitest';
import type { Clock } from '../../src/ports.ts';
import {
  RequestSlices,
  SLICE_MS,
  WAITING_REQUESTS_MAX,
} from '../../src/resources/request-slices.ts';

const NOTHING: Uint8Array = new Uint8Array(0);

/** A fake event loop in which time passes only during work. */
class Loop {
  nowMs = 0;
  readonly slices: RequestSlices;
  readonly done: string[] = [];
  #soon: (() => void)[] = [];

  constructor() {
    const clock: Clock = {
      wallMs: () => 0,
      monotonicMs: () => this.nowMs,
      after: () => ({ cancel: () => {} }),
      soon: (callback) => void this.#soon.push(callback),
    };
    this.slices = new RequestSlices(clock);
  }

  call(user: string, takesMs = 1, payload = NOTHING): boolean {
    return this.slices.run(user, 'read', payload, () => {
      this.nowMs += takesMs;
      this.done.push(user);
    });
  }

  submit(user: string): boolean {
    return this.slices.run(user, 'submission', NOTHING, () => {
      this.nowMs += 1;
      this.done.push(`${user} submits`);
    });
  }

  count(name: string): number {
    return this.done.filter((each) => each === name).length;
  }

  /** Runs one iteration of the event loop, and returns its duration. */
  turn(): number {
    const startedAtMs = this.nowMs;
    for (const callback of this.#soon.splice(0)) callback();
    return this.nowMs - startedAtMs;
  }
}

describe('submissions', () => {
  test("run in the next iteration, even if their user's reads are paused and fill their quota", () => {
    const loop = new Loop();
    for (let at = 0; at < 100; at++) loop.call('alice');
    loop.turn();
    while (loop.call('alice'));
    const before = loop.done.length;
    expect(loop.submit('alice')).toBe(true);
    loop.turn();
    expect(loop.done.slice(before)).toEqual(['alice submits']);
  });

  test("share their user's time with its reads, and do not increase that user's share", () => {
    const loop = new Loop();
    for (let at = 0; at < 2_000; at++) {
      loop.submit('alice');
      loop.call('alice');
      loop.call('bob');
    }
    while (loop.done.length < 1_000) loop.turn();
    expect(loop.count('bob') / loop.done.length).toBeCloseTo(0.5, 1);
    expect(loop.count('alice') / loop.done.length).toBeCloseTo(0.25, 1);
  });
});

describe('time-sliced requests', () => {
  test('are handled on arrival while the slice has time left', () => {
    const loop = new Loop();
    for (let at = 0; at < 5; at++) loop.call('alice');
    expect(loop.done).toHaveLength(5);
  });

  test('from a flood leave time for other work, and are all handled', () => {
    const loop = new Loop();
    for (let at = 0; at < 100; at++) loop.call('flood');
    expect(loop.nowMs).toBe(SLICE_MS);
    let longestMs = 0;
    for (let turns = 0; turns < 200; turns++) longestMs = Math.max(longestMs, loop.turn());
    expect(longestMs).toBe(SLICE_MS);
    expect(loop.done).toHaveLength(100);
  });

  test("from one user do not wait behind another user's flood", () => {
    const loop = new Loop();
    for (let at = 0; at < 1_000; at++) loop.call('flood');
    loop.call('honest');
    loop.turn();
    expect(loop.done.indexOf('honest')).toBeGreaterThan(0);
    expect(loop.done.indexOf('honest')).toBeLessThan(2 * SLICE_MS);
  });

  test('from a light user go before those of a heavy user', () => {
    const loop = new Loop();
    for (let at = 0; at < 100; at++) loop.call('heavy', 50);
    loop.turn();
    for (let at = 0; at < 40; at++) loop.call('light', 0.1);
    loop.turn();
    expect(loop.done.filter((user) => user === 'light')).toHaveLength(40);
    expect(loop.done.filter((user) => user === 'heavy').length).toBeLessThan(4);
  });

  test("are rejected beyond their own user's quota, without affecting others", () => {
    const loop = new Loop();
    let taken = 0;
    while (loop.call('flood')) taken += 1;
    expect(taken).toBe(WAITING_REQUESTS_MAX + SLICE_MS);
    expect(loop.call('honest')).toBe(true);
  });

  test('count toward the memory quota with the size of the whole buffer that they keep alive', () => {
    const loop = new Loop();
    const countTaken = (user: string, payloadOf: () => Uint8Array): number => {
      let taken = 0;
      while (taken < 2_000 && loop.call(user, 1, payloadOf())) taken += 1;
      return taken;
    };
    loop.call('first', SLICE_MS);
    const chunk = new ArrayBuffer(64 * 1024);
    expect(countTaken('together', () => new Uint8Array(chunk, 0, 100))).toBe(2_000);
    const apart = countTaken('apart', () => new Uint8Array(new ArrayBuffer(64 * 1024), 0, 100));
    expect(apart).toBeLessThan(520);
  });

  test('are dropped once the orderer has stopped', () => {
    const loop = new Loop();
    for (let at = 0; at < 50; at++) loop.call('alice');
    const before = loop.done.length;
    loop.slices.close();
    loop.turn();
    expect(loop.done).toHaveLength(before);
  });
});
