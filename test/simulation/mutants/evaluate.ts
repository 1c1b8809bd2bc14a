/**
 * Runs a mutant with successive seeds, or with its scenario, until it fails a trial that the
 * original code passes.
 */

import type { Mutant } from './mutant.ts';
import { type Detection, runTrial, type Trial } from './trial.ts';
import { WorkerHandle } from './worker-handle.ts';

/** One detection: the trial, the number of seeds that it took, and the check that failed. */
export interface Kill {
  readonly order: Trial;
  readonly seeds: number;
  readonly by: string;
  readonly sentence?: string;
}

export interface Evaluation {
  readonly mutant: string;
  readonly kills: readonly Kill[];
  /** The number of attempts that did not detect the mutant within the budget. */
  readonly survived: number;
}

export interface Budget {
  readonly seeds: number;
  readonly starts: number;
  readonly safetyMs: number;
  /** The maximum number of seeds for a scenario. */
  readonly plays: number;
  /** Uses random runs even for a mutant that has a scenario. */
  readonly isByChance: boolean;
}

export async function evaluateMutant(mutant: Mutant, budget: Budget): Promise<Evaluation> {
  const worker = new WorkerHandle();
  try {
    const kills: Kill[] = [];
    for (let start = 0; start < budget.starts; start++) {
      const kill = await firstKill(worker, mutant.name, trialsFrom(mutant, budget, start));
      if (kill !== null) kills.push(kill);
    }
    return { mutant: mutant.name, kills, survived: budget.starts - kills.length };
  } finally {
    worker.end();
  }
}

/** Each attempt uses a separate range of seeds. */
function* trialsFrom(mutant: Mutant, budget: Budget, start: number): Generator<Trial> {
  const { profile = 'swarm' } = mutant;
  const scenario = budget.isByChance ? undefined : mutant.scenario;
  const { safetyMs } = budget;
  const first = 1 + start * 10_000;
  const count = scenario === undefined ? budget.seeds : budget.plays;
  for (let seed = first; seed < first + count; seed++) {
    if (scenario === undefined) yield { kind: 'seed', seed, profile, safetyMs };
    else yield { kind: 'scenario', scenario, seed };
  }
}

async function firstKill(
  worker: WorkerHandle,
  mutant: string,
  trials: Iterable<Trial>,
): Promise<Kill | null> {
  let seeds = 0;
  for (const order of trials) {
    seeds += 1;
    const found = await worker.call(mutant, order);
    if (found === null || isPass(found) || !(await isSound(order))) continue;
    return { ...found, order, seeds };
  }
  return null;
}

const sound = new Map<string, boolean>();

/** Returns whether the original code passes the trial, so that a failure is due to the mutant. */
async function isSound(order: Trial): Promise<boolean> {
  const key = JSON.stringify(order);
  const known = sound.get(key) ?? isPass(await runTrial(order));
  sound.set(key, known);
  return known;
}

/** A run in which too little happened proves nothing about the code. */
const isPass = (found: Detection | null): boolean => found === null || found.by === 'vacuity';
