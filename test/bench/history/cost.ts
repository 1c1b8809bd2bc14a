/** Measures an operation from its start to its end. */
import { childrenCpuSeconds, cpuSecondsOf } from '../support/cpu-time.ts';
import { timeSeconds } from '../support/load.ts';
import type { Figures } from '../support/report.ts';
import { sum } from '../support/statistics.ts';

/**
 * The CPU time includes this process, the commands that exit during `work`, and the `servers`, which
 * may start but not stop.
 */
export async function measureCost(
  blocks: number,
  servers: () => readonly { readonly pid: number }[],
  work: () => Promise<unknown>,
): Promise<Figures> {
  const cpuSeconds = (): number => {
    const running = [process, ...servers()].map(({ pid }) => ({ name: `${pid}`, pid }));
    return sum([childrenCpuSeconds(process), ...cpuSecondsOf(running).values()]);
  };
  const before = cpuSeconds();
  const seconds = await timeSeconds(work);
  return {
    Seconds: seconds,
    'Blocks per second': blocks / seconds,
    'CPU time per block, µs': ((cpuSeconds() - before) * 1e6) / blocks,
  };
}
