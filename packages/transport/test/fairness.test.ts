import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { HardQuota, Lanes, SoftQuota } from '../src/fairness.ts';

function takeAll(allowance: SoftQuota, user: string): number {
  let taken = 0;
  while (allowance.take(user)) taken += 1;
  return taken;
}

describe('a quota that users share', () => {
  test('is fully available to a single user', () => {
    const allowance = new SoftQuota(100);
    expect(takeAll(allowance, 'alice')).toBe(100);
    expect(allowance.rejectionFor('alice')).toBe('OVERLOADED');
  });

  test('gives a later user an equal share, regardless of how much the other users hold', () => {
    const allowance = new SoftQuota(100);
    takeAll(allowance, 'alice');
    expect(takeAll(allowance, 'bob')).toBe(50);
    expect(takeAll(allowance, 'carol')).toBe(33);
    expect(allowance.rejectionFor('carol')).toBe('THROTTLED');
    allowance.giveBack('alice', 100);
    expect(takeAll(allowance, 'alice')).toBe(33);
  });

  test('always grants an equal share, and keeps the total below the quota times a harmonic sum over the users', async () => {
    const user = fc.constantFrom('a', 'b', 'c', 'd');
    const step = fc.record({ user, amount: fc.integer({ min: 1, max: 30 }), back: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
        const allowance = new SoftQuota(60);
        const held = new Map<string, number>();
        for (const { user, amount, back } of steps) {
          const before = held.get(user) ?? 0;
          if (back) {
            allowance.giveBack(user, before);
            held.delete(user);
          } else if (allowance.take(user, amount)) held.set(user, before + amount);
          else {
            const users = held.size + (held.has(user) ? 0 : 1);
            expect(before + amount).toBeGreaterThan(60 / users);
          }
          const total = [...held.values()].reduce((sum, each) => sum + each, 0);
          expect(allowance.total).toBe(total);
          expect(total).toBeLessThanOrEqual(60 * (1 + 1 / 2 + 1 / 3 + 1 / 4));
        }
      }),
    );
  });
});

describe('a limited resource', () => {
  test('is never allocated beyond its total, and is released again', async () => {
    const step = fc.record({
      holder: fc.constantFrom('a', 'b', 'c'),
      amount: fc.integer({ min: 1, max: 40 }),
    });
    await fc.assert(
      fc.property(fc.array(step), (steps) => {
        const shares = new HardQuota(100);
        const taken = steps.filter(({ holder, amount }) => shares.take(holder, amount));
        expect(shares.used).toBe(taken.reduce((sum, { amount }) => sum + amount, 0));
        expect(shares.used).toBeLessThanOrEqual(100);
        for (const { holder, amount } of taken) shares.giveBack(holder, amount);
        expect(shares.used).toBe(0);
        expect(shares.take('d', 100)).toBe(true);
      }),
    );
  });

  test('has capacity for a newcomer, however greedy the others are', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 20 }), (greedy) => {
        const shares = new HardQuota(1_000);
        for (let round = 0; round < 1_000; round++) {
          for (let at = 0; at < greedy; at++) shares.take(`greedy ${at}`);
        }
        const free = 1_000 - shares.used;
        expect(free).toBeGreaterThanOrEqual(Math.floor(1_000 / (greedy + 1)) - greedy);
        expect(shares.take('newcomer')).toBe(true);
      }),
    );
  });
});

describe('per-user queues', () => {
  /** Adds each word to the queue of the user named by its first letter. */
  function lanesOf(...words: readonly string[]): Lanes<string[]> {
    const lanes = new Lanes<string[]>(
      () => [],
      (lane) => lane.length === 0,
    );
    for (const word of words) lanes.of(word.charAt(0)).push(word);
    return lanes;
  }

  function serveAll(lanes: Lanes<string[]>): string[] {
    const served: string[] = [];
    for (const [user, lane] of lanes) {
      expect(lanes.next).toEqual([user, lane]);
      served.push(lane.shift()!);
      lanes.served(user);
    }
    expect([lanes.size, lanes.next]).toEqual([0, undefined]);
    return served;
  }

  test('serve users in turn, however much one of them has queued', () => {
    const lanes = lanesOf('a1', 'a2', 'a3', 'b1', 'c1', 'c2');
    expect(serveAll(lanes)).toEqual(['a1', 'b1', 'c1', 'a2', 'c2', 'a3']);
  });

  test("keep a user's position in the rotation after an item is removed out of turn, unless that queue is now empty", () => {
    const lanes = lanesOf('a1', 'a2', 'b1', 'c1');
    for (const user of ['a', 'b']) {
      lanes.find(user)?.shift();
      lanes.dropIfEmpty(user);
    }
    expect(serveAll(lanes)).toEqual(['a2', 'c1']);
  });

  test('let users be moved ahead of the others', () => {
    const lanes = lanesOf('a1', 'b1', 'c1', 'd1');
    lanes.putFirst(['d', 'b']);
    expect(serveAll(lanes)).toEqual(['d1', 'b1', 'a1', 'c1']);
  });
});
