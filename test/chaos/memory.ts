/** Reads a process's resident memory on Linux. */
import { readFileSync } from 'node:fs';

export interface ResidentMemory {
  readonly allocatedMb: number;
  /** The mapped pages of the data file, which the kernel can reclaim. */
  readonly mappedFileMb: number;
}

/** Returns zeros if the process has exited. */
export function memoryOf({ pid }: { readonly pid: number }): ResidentMemory {
  const status = statusOf(pid);
  const megabytesOf = (field: string): number =>
    Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(status)?.[1] ?? 0) / 1024;
  return { allocatedMb: megabytesOf('RssAnon'), mappedFileMb: megabytesOf('RssFile') };
}

function statusOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/status`, 'utf8');
  } catch {
    return '';
  }
}
