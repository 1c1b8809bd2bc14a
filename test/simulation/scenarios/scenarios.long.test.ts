import { describe, expect, test } from 'vitest';
import { standardWorkload } from '../clients/clients.ts';
import { run } from '../runs/run.ts';
import { scenarios } from './all.ts';
import { play } from './run-scenario.ts';

const SEEDS = [1, 2, 3];

describe('scenarios', () => {
  test.each(scenarios)('$key: $name', (scenario) => {
    for (const seed of SEEDS) expect(play(scenario, seed).failure).toBeNull();
  });

  test('a run in which too little happens fails', () => {
    const workload = { ...standardWorkload, frameRate: 0, illegalRate: 1, echoRate: 0 };
    const profileChange = { workload };
    const result = run({ seed: 1, profile: 'calm', safetyMs: 3_000, profileChange });
    expect(result.failure?.invariant).toBe('vacuity');
  });

  test('a checker that throws fails the run', () => {
    const oracles = () => [
      {
        messageSent: () => {
          throw new Error('the checker threw');
        },
      },
    ];
    const result = run({ seed: 1, profile: 'calm', safetyMs: 3_000, oracles });
    expect(result.failure?.sentence).toContain('the checker threw');
  });

  test('scenario keys are unique', () => {
    expect(new Set(scenarios.map(({ key }) => key)).size).toBe(scenarios.length);
  });
});
