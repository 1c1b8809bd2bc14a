/**
 * `npm run sim -- --mutants`: tries to kill each mutant several times from different seeds, and
 * records the kills in `kills.json` for the tests to replay.
 *
 *   --only NAME     run the mutants whose names contain NAME
 *   --missing       run the mutants that survived last time, or have no record
 *   --chance        use random runs, even for mutants that have a scenario
 *   --seeds N       try at most this many seeds per attempt [2000]
 *   --starts N      make this many attempts per mutant [3]
 *   --seconds T     inject faults for this many simulated seconds [10]
 *   --workers N     run this many mutants in parallel [one per core]
 *
 * Exits with 0 if all mutants were killed, 1 if any survived, and 2 for invalid flags.
 */
import { availableParallelism } from 'node:os';
import { stdout } from 'node:process';
import { parseArgs } from 'node:util';
import { mutants } from './all.ts';
import { type Budget, type Evaluation, evaluateMutant } from './evaluate.ts';
import type { Mutant } from './mutant.ts';
import { median, readKills, writeKills } from './report.ts';

const PLAYS = 8;

const flags = {
  mutants: { type: 'boolean' },
  only: { type: 'string' },
  missing: { type: 'boolean', default: false },
  chance: { type: 'boolean', default: false },
  seeds: { type: 'string', default: '2000' },
  starts: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '10' },
  workers: { type: 'string', default: String(availableParallelism()) },
} as const;

export async function runMutants(words: readonly string[]): Promise<number> {
  const given = parse(words);
  const numbers = [given?.seeds, given?.starts, given?.seconds, given?.workers].map(Number);
  const { only: part = '', missing: isMissing = false, chance: isByChance = false } = given ?? {};
  const known = isMissing ? readKills() : {};
  const isKnown = ({ name, scenario }: Mutant): boolean =>
    isByChance && scenario !== undefined
      ? known[name]?.byChance !== undefined
      : known[name]?.survived === 0;
  const chosen = mutants.filter((mutant) => mutant.name.includes(part) && !isKnown(mutant));
  if (!numbers.every(Number.isSafeInteger) || chosen.length === 0) {
    say('--seeds, --starts, --seconds and --workers take whole numbers, --only a part of a name');
    return 2;
  }
  const [seeds = 0, starts = 0, seconds = 0, workers = 0] = numbers;
  const budget: Budget = { seeds, starts, safetyMs: seconds * 1_000, plays: PLAYS, isByChance };
  const evaluations = await evaluateAll(chosen, budget, workers);
  const survivors = evaluations.filter(({ survived }) => survived > 0).length;
  say(`${evaluations.length - survivors} of ${evaluations.length} mutants were killed each time`);
  return survivors === 0 ? 0 : 1;
}

function parse(words: readonly string[]) {
  try {
    return parseArgs({ args: [...words], options: flags }).values;
  } catch {
    return null;
  }
}

async function evaluateAll(
  chosen: readonly Mutant[],
  budget: Budget,
  workers: number,
): Promise<Evaluation[]> {
  const evaluations = new Map<string, Evaluation>();
  const waiting = chosen.values();
  const work = async (): Promise<void> => {
    for (const mutant of waiting) {
      const result = await evaluateMutant(mutant, budget);
      evaluations.set(mutant.name, result);
      writeKills(result);
      say(describe(result));
    }
  };
  await Promise.all(Array.from({ length: workers }, work));
  return chosen.map(({ name }) => evaluations.get(name)!);
}

function describe({ mutant, kills, survived }: Evaluation): string {
  if (kills.length === 0) return `${mutant}: SURVIVED`;
  const by = [...new Set(kills.map((kill) => kill.by))].join(', ');
  const some = survived === 0 ? '' : `, SURVIVED ${survived} of ${survived + kills.length} starts`;
  return `${mutant}: killed after ${median(kills)} by ${by}${some}: ${kills[0]!.sentence}`;
}

function say(line: string): void {
  stdout.write(`${line}\n`);
}
