import { expect, test } from 'vitest';
import { applicationProfiles, simulateTwice } from '../runs/simulate.ts';

test.each(applicationProfiles)(
  'a seed of profile %s passes, and reproduces its run',
  async (profile) => {
    const { failure, committed } = await simulateTwice({ seed: 7, profile, safetyMs: 2_000 });
    expect(failure).toBeNull();
    expect(committed).toBeGreaterThan(3);
  },
);
