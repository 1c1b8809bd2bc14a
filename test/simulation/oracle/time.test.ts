import { describe, expect, test } from 'vitest';
import { EPOCH_MS } from '../world/node-clock.ts';
import { A, B, C, CHANNEL, OracleFixture, replicated } from './fixture.ts';

const DAY_MS = 86_400_000;

/** Commits block 1 with a timestamp that is `offMs` off, and returns the violated invariant. */
function committedWith(offMs: number, ...wrong: readonly string[]): string | null {
  const fixture = OracleFixture.led();
  for (const node of [B, C]) {
    fixture.exchange(node, A, { type: 'heartbeatResponse', term: 2, probe: 0 });
  }
  for (const node of wrong) fixture.clocksAheadMs.set(node, DAY_MS);
  fixture.timestamps.set('a', EPOCH_MS + offMs);
  fixture.observer.logged(A, CHANNEL, 2, 'Created block [1], there are 0 blocks in flight');
  replicated(fixture);
  fixture.commitEverywhere(3);
  return fixture.violated;
}

describe("a block's timestamp (I-25)", () => {
  test.each([DAY_MS, -DAY_MS, 10_001])(
    'must not be %d ms off when at most one of three clocks is wrong',
    (ms) => {
      expect(committedWith(ms)).toBe('I-25');
      expect(committedWith(ms, A)).toBe('I-25');
    },
  );

  test('may be far off if two of three clocks are wrong, and may always be off by a few seconds', () => {
    expect(committedWith(DAY_MS, A, B)).toBeNull();
    expect(committedWith(10_000)).toBeNull();
  });
});
