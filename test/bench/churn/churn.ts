/**
 * `churn`: repeats what a long-running process does all day, and checks that nothing accumulates.
 * The heap after garbage collection must end within 5 MiB of its size at a tenth of the run.
 */
import { type Bench, say, sayMeanwhile } from '../bench.ts';
import { dataFolder, readFlags, UsageError, type Values } from '../options.ts';
import { describeMachine } from '../support/machine.ts';
import { format } from '../support/report.ts';
import { withElections } from './elections.ts';
import { type ProcessPart, withProcesses } from './processes.ts';
import type { Workload } from './workload.ts';

const PARTS = ['streams', 'clients', 'tokens', 'channels', 'elections'] as const;
type Part = ProcessPart | 'elections';

const flags = {
  parts: { value: PARTS.join(), meaning: 'the parts to run, each on a new cluster' },
  cycles: { value: 10_000, meaning: 'cycles of streams, clients, tokens and elections' },
  channels: { value: 1_000, meaning: 'channels to create, use and remove' },
  folder: dataFolder,
};

export const churnBench: Bench = {
  name: 'churn',
  summary: 'heap growth after many streams, clients, tokens, channels and elections',
  flags,
  run: async (words) => runChurn(readFlags(flags, words)),
};

const MIB = 1024 * 1024;
const GROWTH_MIB_MAX = 5;

const isPart = (text: string): text is Part => PARTS.some((part) => part === text);

async function runChurn({ parts, cycles, channels, folder }: Values<typeof flags>): Promise<void> {
  const chosen = parts.split(',');
  if (!chosen.every(isPart))
    throw new UsageError(`--parts takes ${PARTS.join(', ')}, not "${parts}"`);
  for (const line of describeMachine('.')) say(line);
  const grown: Part[] = [];
  for (const part of chosen) {
    const count = part === 'channels' ? channels : cycles;
    const run = async (workload: Workload): Promise<void> => {
      say(`${part}: ${format(count)} cycles, ${workload.setting}`);
      if ((await measureGrowthMib(workload, count)) > GROWTH_MIB_MAX) grown.push(part);
    };
    await (part === 'elections' ? withElections(run) : withProcesses(part, folder, run));
  }
  if (grown.length > 0) {
    throw new Error(`A heap grew by more than ${GROWTH_MIB_MAX} MiB in: ${grown.join(', ')}.`);
  }
}

/** Returns the growth of the heap that grew most. */
async function measureGrowthMib({ cycle, concurrency, heaps }: Workload, count: number) {
  let started = 0;
  const heapsAfter = async (cycles: number) => {
    const work = async (): Promise<void> => {
      while (started < cycles) {
        if (started % 100 === 0) sayMeanwhile(`  cycle ${format(started)}`);
        await cycle(started++);
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
    return await heaps();
  };
  const early = await heapsAfter(Math.ceil(count / 10));
  const late = await heapsAfter(count);
  const growths = Object.entries(early).map(([name, bytes]) => {
    const [before, after] = [bytes / MIB, late[name]! / MIB];
    const sizes = `${format(before, 1)} MiB at a tenth, ${format(after, 1)} MiB at the end`;
    say(`  ${name.padEnd(12)} ${sizes}, growth ${format(after - before, 1)} MiB`);
    return after - before;
  });
  return Math.max(...growths);
}
