import { join } from 'node:path';
import { type Region, randomBit, regionsOf } from '@cairn/test/support/bit-flips';
import { temporaryFolder } from '@cairn/test/support/folder';
import { seededRandom } from '@cairn/test/support/world';
import { afterAll, expect, test } from 'vitest';
import {
  addLegacyRecords,
  createDataFile,
  createScenario,
  describeDamage,
  expectRecovery,
  openDamaged,
  type Scenario,
  VICTIM,
} from '../support/damage-trial.ts';

const isFull = process.env.CAIRN_CAMPAIGN === 'full';
const TIMEOUT_MS = isFull ? 7_200_000 : 300_000;
/** A checksum treats all bytes of a value alike, so long values are flipped only at both ends. */
const VALUE_EDGE_BYTES = 24;
/** With 10 bits, trial 11 makes the member discard its copy while it is being read. */
const SAMPLED_TRIALS = [0, 1, 2, 3, 11];
const batch = { maxTransactions: 1 };
const root = temporaryFolder(afterAll);

const report = (line: string): void => void process.stdout.write(`${line}\n`);

interface Trial {
  readonly name: string;
  readonly bits: readonly number[];
}

/** Returns a trial for each bit of the last region of each kind. */
function eachBit(regions: readonly Region[], kinds: RegExp, sampleBits: number): Trial[] {
  const { below } = seededRandom(1);
  const last = new Map(regions.map((region) => [region.name, region]));
  return [...last.values()].flatMap(({ name, start, length }) => {
    if (!kinds.test(name)) return [];
    const isSkipped = (byte: number): boolean =>
      name.startsWith('value') && byte >= VALUE_EDGE_BYTES && byte < length - VALUE_EDGE_BYTES;
    const bits = isFull
      ? Array.from({ length: length * 8 }, (_, bit) => bit).filter((bit) => !isSkipped(bit >> 3))
      : Array.from({ length: sampleBits }, () => below(length * 8));
    return bits.map((bit) => ({ name: `${name}, bit ${bit}`, bits: [start * 8 + bit] }));
  });
}

function randomBits(regions: readonly Region[], count: number, trials: number): Trial[] {
  const { below } = seededRandom(count);
  return Array.from({ length: trials }, (_, at) => ({
    name: `${count} random bits, trial ${at}`,
    bits: Array.from({ length: count }, () => randomBit(regions, below)),
  }));
}

async function run(scenario: Scenario, trialsIn: (regions: Region[]) => Trial[]): Promise<void> {
  const intact = scenario.cluster.node(VICTIM).content;
  const file = await createDataFile(join(root, 'intact'), intact);
  const trials = trialsIn(regionsOf(file));
  expect(trials).not.toEqual([]);
  const outcomes = { opened: 0, salvaged: 0, emptied: 0 };
  const simulated = new Set<string>();
  const failures: string[] = [];
  for (const [at, { name, bits }] of trials.entries()) {
    if (isFull && at % 500 === 0)
      report(`${at} of ${trials.length}: ${name}, ${failures.length} failures`);
    let damage = '';
    try {
      const { outcome, content } = await openDamaged(join(root, 'damaged'), file, bits);
      outcomes[outcome] += 1;
      damage = describeDamage(intact, content);
      if (simulated.has(damage)) continue;
      simulated.add(damage);
      expectRecovery(scenario, content);
    } catch (error) {
      failures.push(`${name} (${damage.slice(0, 200)}): ${(error as Error).message}`);
    }
  }
  if (isFull)
    report(JSON.stringify({ trials: trials.length, ...outcomes, simulated: simulated.size }));
  expect(failures).toEqual([]);
  expect(outcomes.salvaged).toBeGreaterThan(0);
}

const threeVoters = () => createScenario({ seed: 1, orderers: 3, batch }, 8);

test(
  'a member fully recovers from a bit flip in any kind of record, key or page header',
  () => run(threeVoters(), (regions) => eachBit(regions, /./, 1)),
  TIMEOUT_MS,
);

test(
  'a member fully recovers from 1, 10 or 100 random bit flips',
  () =>
    run(threeVoters(), (regions) =>
      [1, 10, 100].flatMap((count) =>
        randomBits(regions, count, 100).filter((_, at) => isFull || SAMPLED_TRIALS.includes(at)),
      ),
    ),
  TIMEOUT_MS,
);

test(
  'a single voter repairs its id index',
  () => {
    const scenario = createScenario({ seed: 2, orderers: 1, batch }, 8);
    return run(scenario, (regions) => eachBit(regions, / of [efmp]$|header of overflow/, 2));
  },
  TIMEOUT_MS,
);

test(
  'a member that has pruned blocks fully recovers',
  () => {
    const archives = ['http://archive.example'];
    const pruning = { keepMs: 1_000, durableAfterMs: 1_000 };
    const scenario = createScenario({ seed: 3, orderers: 3, batch, archives, pruning }, 520);
    return run(scenario, (regions) => eachBit(regions, /(node|key|value) of [DEHK]$/, 1));
  },
  TIMEOUT_MS,
);

test(
  'a single voter survives damage to the records that earlier releases wrote',
  async () => {
    const scenario = createScenario({ seed: 4, orderers: 1, batch }, 8);
    await addLegacyRecords(scenario, join(root, 'legacy'));
    return run(scenario, (regions) => eachBit(regions, / of (X|former)$/, 2));
  },
  TIMEOUT_MS,
);

test(
  'a member that has detected a fork stays stopped, unless the stored record of the fork is lost',
  () => {
    const scenario = createScenario({ seed: 5, orderers: 3, batch }, 8, true);
    return run(scenario, (regions) => eachBit(regions, / of F$|header of leaf/, 2));
  },
  TIMEOUT_MS,
);
