/**
 * Parses the options of `npm run sim`.
 *
 *   npm run sim -- --seeds 20000 --out night.json    resume an interrupted campaign
 *   npm run sim -- --seeds 1000 --from 1 --profile swarm --seconds 60 --json
 *   npm run sim -- --seed 17            print the trace of one seed
 *   npm run sim -- --plan FILE          print the trace of a saved plan
 */
import { parseArgs } from 'node:util';
import { profileNames as protocolProfiles } from '../faults/profile.ts';
import { applicationProfiles } from './simulate.ts';

const profileNames = [...applicationProfiles, ...protocolProfiles];

export class UsageError extends Error {}

export interface SimulationOptions {
  readonly seeds: number;
  readonly from: number;
  /** The seed whose trace to print, or null to run a campaign. */
  readonly seed: number | null;
  readonly planFile: string | null;
  /** The failing seed to minimize. */
  readonly minimise: number | null;
  /** The CPU time allowed for minimizing. */
  readonly budgetMs: number;
  /** The mutant to load (see mutants/register.ts). A saved plan records the mutant's name. */
  readonly mutant: string | null;
  /** The file for the totals or the minimized plan. */
  readonly out: string | null;
  /** The file for each run's hash, which changes only if the orderers' behavior changes. */
  readonly hashes: string | null;
  readonly profile: string;
  readonly safetyMs: number;
  readonly workers: number | null;
  /** Measures the simulator's speed. */
  readonly bench: boolean;
  /** Does one long run with this many channels, instead of many seeds. */
  readonly channels: number | null;
  readonly json: boolean;
  /** Includes every message and disk write in the trace. */
  readonly verbose: boolean;
}

const flags = {
  seeds: { type: 'string', default: '100' },
  from: { type: 'string', default: '1' },
  seed: { type: 'string' },
  plan: { type: 'string' },
  minimise: { type: 'string' },
  budget: { type: 'string', default: '60' },
  mutant: { type: 'string' },
  out: { type: 'string' },
  hashes: { type: 'string' },
  profile: { type: 'string', default: 'swarm' },
  seconds: { type: 'string', default: '60' },
  workers: { type: 'string' },
  bench: { type: 'boolean', default: false },
  channels: { type: 'string' },
  json: { type: 'boolean', default: false },
  verbose: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

export const usage = [
  'npm run sim -- [flags]',
  '  --seeds N      run this many seeds [100]',
  '  --from S       start with this seed [1]',
  `  --profile P    ${profileNames.join(', ')} [swarm]`,
  '  --seconds T    inject faults for this many simulated seconds [60]',
  '  --workers N    use this many processes [one per core]',
  '  --bench        measure simulated seconds per CPU second',
  '  --channels N   run N channels on three orderers, and check them at the end',
  '  --out FILE     save the totals as JSON, and resume from them if the file exists',
  '  --hashes FILE  write a hash of each run, which a refactoring must not change',
  '  --json         print each failure and the summary as a line of JSON',
  '  --seed S       replay one seed as a readable trace',
  '  --plan FILE    replay a plan file as a readable trace',
  '  --minimise S   minimize the plan of a failing seed, and save it in test/simulation/plans',
  '  --budget T     spend at most this many CPU seconds minimizing [60]',
  '  --mutant NAME  load a mutant (with --minimise, --seed or --plan)',
  '  --verbose      include every message and write in the trace',
  '  --mutants      check that every mutant is detected (see mutants/run-mutants.ts)',
].join('\n');

/** Returns null for `--help`. Throws a `UsageError` for invalid options. */
export function readOptions(words: readonly string[]): SimulationOptions | null {
  const given = parse(words);
  if (given.help) return null;
  if (!profileNames.includes(given.profile)) {
    throw new UsageError(`--profile is one of ${profileNames.join(', ')}`);
  }
  if (given.minimise !== undefined && applicationProfiles.includes(given.profile)) {
    throw new UsageError(
      `--minimise does not support the profile ${given.profile}. Use --seed with fewer --seconds.`,
    );
  }
  return {
    seeds: wholeNumber('seeds', given.seeds),
    from: wholeNumber('from', given.from),
    seed: given.seed === undefined ? null : wholeNumber('seed', given.seed),
    planFile: given.plan ?? null,
    minimise: given.minimise === undefined ? null : wholeNumber('minimise', given.minimise),
    budgetMs: wholeNumber('budget', given.budget) * 1_000,
    mutant: given.mutant ?? null,
    out: given.out ?? null,
    hashes: given.hashes ?? null,
    profile: given.profile,
    safetyMs: wholeNumber('seconds', given.seconds) * 1_000,
    workers: given.workers === undefined ? null : wholeNumber('workers', given.workers),
    bench: given.bench,
    channels: given.channels === undefined ? null : wholeNumber('channels', given.channels),
    json: given.json,
    verbose: given.verbose,
  };
}

function parse(words: readonly string[]) {
  try {
    return parseArgs({ args: [...words], options: flags, allowPositionals: false }).values;
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function wholeNumber(name: string, text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= 0 && text !== '') return value;
  throw new UsageError(`--${name} takes a whole number, not "${text}"`);
}
