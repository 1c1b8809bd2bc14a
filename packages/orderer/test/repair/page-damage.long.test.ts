/**
 * A seeded campaign that damages every kind of page in deep trees, on one member or on two at once.
 * It runs a sample unless CAIRN_CAMPAIGN=full is set. CAIRN_SEEDS=17,40 repeats chosen trials.
 */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DAMAGE_KINDS, DAMAGE_TARGETS } from '@cairn/test/support/page-damage';
import { afterAll, expect, test } from 'vitest';
import { createLedger, runTrial } from '../support/store-trial.ts';

const isFull = process.env.CAIRN_CAMPAIGN === 'full';
const chosenSeeds = process.env.CAIRN_SEEDS?.split(',').map(Number);
/** A key moved into the handovers, a damaged filter, and a key that grew into its value. */
const RARE_SEEDS = [653, 3534, 4986];
const seeds =
  chosenSeeds ?? (isFull ? [...Array(5_000).keys()] : [...Array(60).keys(), ...RARE_SEEDS]);
// No trial depends on a sync, and syncs would take most of the time.
const root = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'cairn-pages-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

test(
  'damaged pages cost no intact block and no acknowledgement, and health agrees with verification',
  async () => {
    const ledger = await createLedger(join(root, 'intact'));
    expect(ledger.pages.depth).toBeGreaterThanOrEqual(3);
    const counts: Record<string, number> = {};
    const failures: string[] = [];
    for (const [at, seed] of seeds.entries()) {
      if (isFull && at % 250 === 0) {
        process.stdout.write(`${at} of ${seeds.length}, ${failures.length} failures\n`);
      }
      const { damages, outcomes, failure } = await runTrial(root, ledger, seed);
      for (const name of [...damages.map((it) => `${it.kind} in ${it.target}`), ...outcomes]) {
        counts[name] = (counts[name] ?? 0) + 1;
      }
      if (failure !== null) failures.push(failure);
      if (isFull && failure !== null) process.stdout.write(`${failure}\n`);
    }
    if (isFull) process.stdout.write(`${JSON.stringify({ trials: seeds.length, ...counts })}\n`);
    expect(failures).toEqual([]);
    if (chosenSeeds !== undefined) return;
    const kinds = DAMAGE_KINDS.flatMap((kind) => DAMAGE_TARGETS.map((it) => `${kind} in ${it}`));
    const outcomes = ['opened', 'salvaged', 'renumbered', 'rebuilt', 'healthy', 'unhealthy'];
    expect(Object.keys(counts)).toEqual(expect.arrayContaining([...kinds, ...outcomes]));
  },
  isFull ? 7_200_000 : 300_000,
);
