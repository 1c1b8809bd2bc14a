/**
 * Reads each process's user and system CPU time from /proc, so that programs in any language are
 * measured alike. It is available only on Linux.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { sum } from './statistics.ts';

export interface NamedProcess {
  readonly name: string;
  readonly pid: number;
}

/** Processes, keyed by their role. */
export type ProcessGroups = Readonly<Record<string, readonly { readonly pid: number }[]>>;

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

/** Returns the CPU time of a process's descendants that have exited. */
export const childrenCpuSeconds = ({ pid }: { readonly pid: number }): number => secondsOf(pid, 16);

/** Adds two fields of proc(5). The command in field 2 may contain spaces and parentheses. */
function secondsOf(pid: number, firstField = 14): number {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return (Number(fields[firstField - 3]) + Number(fields[firstField - 2])) / ticksPerSecond;
  } catch {
    return Number.NaN;
  }
}

export function spentBetween(before: CpuSeconds, after: CpuSeconds): CpuSeconds {
  return new Map([...after].map(([name, seconds]) => [name, seconds - (before.get(name) ?? 0)]));
}

/** Returns a function that reports each group's microseconds since now, per unit of work. */
export function startCpuMeter(groups: ProcessGroups): (units: number) => Record<string, number> {
  const read = (role: string) => sum(groups[role]!.map(({ pid }) => secondsOf(pid)));
  const before = Object.keys(groups).map((role) => ({ role, seconds: read(role) }));
  return (units) =>
    Object.fromEntries(
      before.map(({ role, seconds }) => [role, ((read(role) - seconds) * 1e6) / units]),
    );
}
