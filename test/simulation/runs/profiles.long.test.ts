import { expect, test } from 'vitest';
import { profileNames } from '../faults/profile.ts';
import { run } from './run.ts';

test.each(profileNames)(
  'a seed of profile %s keeps every guarantee',
  { timeout: 120_000 },
  (profile) => {
    expect(run({ seed: 1, profile, safetyMs: 10_000 }).failure).toBeNull();
  },
);
