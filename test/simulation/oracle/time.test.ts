import { describe, expect, test } from 'vitest';
import { EPOCH_MS } from '../world/node-clock.ts';
import { A, B, C, CHANNEL, OracleFixture, replicated } from './fixture.ts';

const DAY_MS = 86_400_000;

/** Block 1, which the leader has just made, is committed with this time. */
function committedWith(offMs: number, ...wrong: readonly string[]): string | null {
  const stage = OracleFixture.led();
  for (const node of [B, C]) {
    stage.exchange(node, A, { type: 'heartbeatResponse', term: 2, probe: 0 });
  }
  for (const node of wrong) stage.clocksAheadMs.set(node, DAY_MS);
  stage.timestamps.set('a', EPOCH_MS + offMs);
  stage.observer.logged(A, CHANNEL, 2, 'Created block [1], there are 0 blocks in flight');
  replicated(stage);
  stage.commitEverywhere(3);
  return stage.broken;
}

describe('the time of a block (I-25)', () => {
  test.each([DAY_MS, -DAY_MS, 10_001])(
    'is not %d ms off while one clock of three is wrong',
    (ms) => {
      expect(committedWith(ms)).toBe('I-25');
      expect(committedWith(ms, A)).toBe('I-25');
    },
  );

  test('may be off if two of three clocks are wrong, and by some seconds at any time', () => {
    expect(committedWith(DAY_MS, A, B)).toBeNull();
    expect(committedWith(10_000)).toBeNull();
  });
});
