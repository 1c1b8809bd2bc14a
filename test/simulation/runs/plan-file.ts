/** Reads and writes `test/simulation/plans`, which holds minimized plans that once failed. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../../docs/checkout.ts';
import type { Plan } from '../faults/plan.ts';

export const plansDirectory = join(checkout, 'test/simulation/plans');

export interface SavedPlan {
  readonly name: string;
  /** The failure that the plan caused. `mutant` is null if the bug was in the real code. */
  readonly showed: {
    readonly invariant: string;
    readonly sentence: string;
    readonly mutant: string | null;
  };
  readonly plan: Plan;
}

/** Accepts either a saved plan with its metadata, or a plain plan. */
export function readPlan(file: string): Plan {
  const content = JSON.parse(readFileSync(file, 'utf8')) as SavedPlan | Plan;
  return 'plan' in content ? content.plan : content;
}

export function readSavedPlans(): SavedPlan[] {
  const files = readdirSync(plansDirectory).filter((name) => name.endsWith('.json'));
  return files.sort().map((name) => {
    const text = readFileSync(join(plansDirectory, name), 'utf8');
    return JSON.parse(text) as SavedPlan;
  });
}

/** Matches a message fault, so that each one can be written on a single line. */
const messageFault = /\[\s+(\d+),\s+"(\w+)",\s+(\d+)\s+\]/g;

export function writePlan(file: string, kept: SavedPlan): void {
  const text = JSON.stringify(kept, null, 2);
  writeFileSync(file, `${text.replaceAll(messageFault, '[$1, "$2", $3]')}\n`);
}
