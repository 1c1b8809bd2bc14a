import { expect, test } from 'vitest';
import { simulateTwice } from '../runs/simulate.ts';

test.each(['client', 'liveness'])(
  'a seed of profile %s passes, and reproduces its run',
  async (profile) => {
    const { failure, committed } = await simulateTwice({ seed: 7, profile, safetyMs: 2_000 });
    expect(failure).toBeNull();
    expect(committed).toBeGreaterThan(3);
  },
);
