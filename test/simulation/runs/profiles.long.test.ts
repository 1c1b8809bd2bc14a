import { expect, test } from 'vitest';
import { profileNames } from '../faults/profile.ts';
import { applicationProfiles, simulate } from './simulate.ts';

test.each([...profileNames, ...applicationProfiles])(
  'a seed of profile %s keeps every guarantee',
  { timeout: 120_000 },
  async (profile) => {
    expect((await simulate({ seed: 1, profile, safetyMs: 10_000 })).failure).toBeNull();
  },
);
