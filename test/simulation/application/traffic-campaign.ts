/**
 * Runs many random loads, and prints their results. The first checkout sets the capacity, and each
 * further one is measured. From the root of a built checkout:
 *
 *   node test/dist/simulation/application/traffic-campaign.js ordinary 1 300 ../cairn-0.10 .
 */
import { resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { ordinaryTrafficOf, overloadTrafficOf, QUEUES } from './traffic-plan.ts';
import { calibrate, runTraffic } from './traffic-run.ts';
import type { Library } from './traffic-stage.ts';
import { summarize, type TrafficRun } from './traffic-summary.ts';

export const generators = { ordinary: ordinaryTrafficOf, overload: overloadTrafficOf };

const USAGE = 'Expected: ordinary|overload FIRST_SEED COUNT REFERENCE_CHECKOUT CHECKOUT...';
const print = (fields: object) => process.stdout.write(`${JSON.stringify(fields)}\n`);

async function libraryOf(checkout: string): Promise<Library> {
  const entry = pathToFileURL(resolve(checkout, 'packages/client/dist/index.js'));
  const library: typeof import('@cairn/client') = await import(entry.href);
  return library.createClient;
}

async function main([kind, first, count, reference, ...checkouts]: string[]): Promise<void> {
  const endSeed = Number(first) + Number(count);
  if (kind !== 'ordinary' && kind !== 'overload') throw new Error(USAGE);
  if (!Number.isInteger(endSeed) || checkouts.length === 0) throw new Error(USAGE);
  const runsByCheckout = new Map<string, TrafficRun[]>(checkouts.map((each) => [each, []]));
  for (let seed = Number(first); seed < endSeed; seed++) {
    const traffic = generators[kind](seed);
    const calibration = await calibrate(traffic, await libraryOf(reference!));
    for (const [checkout, runs] of runsByCheckout) {
      const result = await runTraffic(traffic, calibration, await libraryOf(checkout));
      runs.push({ ...traffic, result });
      print({ checkout, seed, ...calibration, ...result });
    }
  }
  for (const [checkout, runs] of runsByCheckout) {
    for (const queue of QUEUES) {
      const own = runs.filter((run) => run.queue === queue);
      if (own.length > 0) print({ checkout, queue, ...summarize(own) });
    }
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main(process.argv.slice(2));
