/**
 * Reads each process's user and system CPU time from /proc, so that programs in any language are
 * measured alike. It is available only on Linux.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

export interface NamedProcess {
  readonly name: string;
  readonly pid: number;
}

/** Seconds, keyed by process name. */
export type CpuSeconds = ReadonlyMap<string, number>;

const ticksPerSecond = readTicksPerSecond();

function readTicksPerSecond(): number {
  try {
    return Number(execFileSync('getconf', ['CLK_TCK'], { encoding: 'utf8' })) || 100;
  } catch {
    return 100;
  }
}

/** Returns the CPU time since each process started. */
export function cpuSecondsOf(processes: readonly NamedProcess[]): CpuSeconds {
  return new Map(processes.map(({ name, pid }) => [name, secondsOf(pid)]));
}

/**
 * Reads fields 14 and 15 of proc(5). The command before them may contain spaces and parentheses.
 */
function secondsOf(pid: number): number {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
  } catch {
    return Number.NaN;
  }
}

export function spentBetween(before: CpuSeconds, after: CpuSeconds): CpuSeconds {
  return new Map([...after].map(([name, seconds]) => [name, seconds - (before.get(name) ?? 0)]));
}
