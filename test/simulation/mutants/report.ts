/**
 * Reads and writes `kills.json`, which records the trials that the tests replay for each mutant.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../../docs/checkout.ts';
import { mutants } from './all.ts';
import type { Evaluation, Kill } from './evaluate.ts';
import type { Mutant } from './mutant.ts';

export const killsFile = join(checkout, 'test/simulation/mutants/kills.json');

interface KillRecord {
  readonly kills: readonly Kill[];
  readonly survived: number;
  /** For a mutant that has a scenario, the random runs that also detected it. */
  readonly byChance?: readonly Kill[];
}

/** The latest evaluation of each mutant, keyed by name. */
export type Kills = Readonly<{ [name: string]: KillRecord | undefined }>;

export const readKills = (): Kills => JSON.parse(readFileSync(killsFile, 'utf8')) as Kills;

/** Replaces one mutant's record, and drops the records of mutants that no longer exist. */
export function writeKills(result: Evaluation): void {
  const before = readKills();
  const known = mutants.flatMap((mutant) => {
    const record = before[mutant.name];
    const after = mutant.name === result.mutant ? recordOf(mutant, result, record) : record;
    return after === undefined ? [] : [[mutant.name, after] as const];
  });
  writeFileSync(killsFile, formatKills(Object.fromEntries(known)));
}

/** Puts each kill on one line, to keep diffs short. Biome would wrap them, so it skips the file. */
export function formatKills(kills: Kills): string {
  const indented = JSON.stringify(kills, null, 2);
  // Kills are the only objects at the third level of indentation.
  return `${indented.replace(/(?<=^ {6})\{$.*?^ {6}\}/gms, (kill) => kill.replace(/\n */g, ' '))}\n`;
}

/** Prefers scenario kills, which are faster and more stable than random ones. */
function recordOf(
  { scenario }: Mutant,
  { kills, survived }: Evaluation,
  before?: KillRecord,
): KillRecord | undefined {
  const found = kills.map(({ seeds, by, order }) => ({ seeds, by, order }));
  const isScripted = found.some(({ order }) => order.kind === 'scenario');
  if (isScripted) return { survived, kills: found, ...pick(before) };
  if (scenario === undefined || before === undefined) return { survived, kills: found };
  return survived === 0 ? { ...before, byChance: found } : before;
}

const pick = (before?: KillRecord) => before?.byChance && { byChance: before.byChance };

export function median(kills: readonly Pick<Kill, 'seeds'>[]): number {
  const seeds = kills.map((kill) => kill.seeds).sort((left, right) => left - right);
  return seeds[Math.floor((seeds.length - 1) / 2)] ?? 0;
}
