/** Measures the CPU time, memory and disk use of orderers. Requires Linux and GNU coreutils. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DATA_FILE } from '@cairn/store';
import type { Orderer } from './cairn-cluster.ts';
import { cpuSecondsOf } from './cpu-time.ts';
import { settleDisk } from './machine.ts';
import { sum } from './statistics.ts';

const SECTOR_BYTES = 512;

export function cpuSeconds(orderers: readonly Orderer[]): number {
  return sum([...cpuSecondsOf(orderers).values()]);
}

/** Returns the CPU time of a process's live threads. Clock ticks are too coarse for idle time. */
export function preciseCpuMs(pid: number): number {
  const tasks = `/proc/${pid}/task`;
  const read = (task: string) => readFileSync(join(tasks, task, 'schedstat'), 'utf8');
  return sum(readdirSync(tasks).map((task) => Number.parseInt(read(task), 10))) / 1e6;
}

/** Returns anonymous resident memory, which excludes the memory-mapped data file. */
export function ownMemoryMiB(pid: number): number {
  return Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024;
}

/** Returns the bytes that a process has read from disks, or has passed to write calls. */
export function ioBytes(pid: number, counter: 'read_bytes' | 'wchar'): number {
  const counters = readFileSync(`/proc/${pid}/io`, 'utf8');
  return Number(new RegExp(`^${counter}: (\\d+)`, 'm').exec(counters)?.[1]);
}

/**
 * Returns the bytes that all processes have written to the device that holds `path`, or NaN if it
 * is not a block device. The counters in /proc/PID/io overstate what reaches the disk.
 */
export function deviceBytesWritten(path: string): number {
  const { dev } = statSync(path);
  const major = (dev >>> 8) & 0xfff;
  const minor = (dev & 0xff) | ((dev >>> 12) & 0xfff00);
  const row = readFileSync('/proc/diskstats', 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/\s+/).map(Number))
    .find((fields) => fields[0] === major && fields[1] === minor);
  return (row?.[9] ?? Number.NaN) * SECTOR_BYTES;
}

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

/** Returns the allocated size of the files in a directory. */
export function diskBytes(directory: string): number {
  return sum(filesIn(directory).map((file) => statSync(file).blocks * SECTOR_BYTES));
}

/** Evicts a data directory from the page cache. Stop its orderer first: mapped pages are kept. */
export function evictFromCache(directory: string): void {
  settleDisk();
  for (const file of filesIn(directory)) {
    execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none']);
  }
}

/** Reads a data file into the page cache. Some virtual machines reclaim pages that are idle. */
export function loadIntoCache(directory: string): void {
  execFileSync('cat', [join(directory, DATA_FILE)], { stdio: 'ignore' });
}

/** Waits for background work to finish, or for the timeout, and returns how many seconds it took. */
export async function waitUntilQuiet(
  orderers: readonly Orderer[],
  { windowMs = 250, coresMax = 0.2, timeoutMs = 60_000 } = {},
): Promise<number> {
  let waitedMs = 0;
  for (; waitedMs < timeoutMs; waitedMs += windowMs) {
    const before = cpuSeconds(orderers);
    await sleep(windowMs);
    if ((cpuSeconds(orderers) - before) * 1_000 <= coresMax * windowMs) break;
  }
  return waitedMs / 1_000;
}
