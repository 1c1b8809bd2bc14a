/** Runs the worker processes of `wallets.ts` and `transfers.ts`, and fails leaders meanwhile. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TestCluster } from '../support/cluster.ts';
import { cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { startGuarded } from '../support/guarded-process.ts';

const PAUSE_MS = 3_000;
const builtTests = join(dirname(cairnProgram), '../../../test/dist');

/**
 * Passes each process the cluster directory, its name and `parameters`. Returns the lines of JSON
 * that the processes printed.
 */
export async function runWorkers<Line>(
  { directory }: TestCluster,
  program: string,
  parameters: readonly string[],
  workers = 8,
): Promise<Line[]> {
  const run = async (name: string) => {
    const outputFile = join(directory, `${name}.log`);
    const worker = await startGuarded({
      command: process.execPath,
      parameters: [join(builtTests, program), directory, name, ...parameters],
      outputFile,
      environment: environmentWithoutSettings(),
    });
    const exitCode = await worker.ended;
    const output = readFileSync(outputFile, 'utf8');
    if (exitCode !== 0) throw new Error(`${name} exited with ${exitCode}: ${output.slice(-2_000)}`);
    const lines = output.split('\n').filter((line) => line !== '');
    return lines.map((line) => JSON.parse(line) as Line);
  };
  return (await Promise.all(Array.from({ length: workers }, (_, at) => run(`client${at}`)))).flat();
}

/** Alternately kills and pauses the leader. Returns a description of each fault. */
export async function failLeaders(
  cluster: TestCluster,
  endMs: number,
  everySeconds: number,
  say: (line: string) => void,
  afterFault?: (leader: string) => Promise<void>,
): Promise<string[]> {
  const faults: string[] = [];
  while (Date.now() + everySeconds * 1_000 < endMs) {
    await sleep(everySeconds * 1_000);
    const leader = await cluster.waitForLeader();
    const isKilled = faults.length % 2 === 0;
    faults.push(`${isKilled ? 'killed' : 'paused'} ${leader}`);
    say(faults.at(-1)!);
    if (isKilled) {
      await cluster.kill(leader);
      await cluster.start(leader);
    } else {
      cluster.pause(leader);
      await sleep(PAUSE_MS);
      cluster.continue(leader);
    }
    await afterFault?.(leader);
  }
  return faults;
}

export function tally(names: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const name of names.toSorted()) counts[name] = (counts[name] ?? 0) + 1;
  return counts;
}
