/** Traces a running process's reads, syncs and sends with strace. */

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { type GuardedProcess, startGuarded } from './guarded-process.ts';
import { hasProgram } from './programs.ts';
import { until } from './until.ts';

/** A completed system call. */
export interface SystemCall {
  readonly name: string;
  readonly descriptor: number;
  /** The text between the parentheses, as far as strace prints it. */
  readonly arguments: string;
  readonly result: number;
}

export const hasStrace = hasProgram('strace');

/** Resolves when strace has attached. */
export async function startTrace(pid: number, outputFile: string): Promise<GuardedProcess> {
  const tracer = await startGuarded({
    command: 'strace',
    parameters: [
      ...[
        '-f',
        '-s',
        '512',
        '-e',
        'trace=read,write,writev,sendmsg,pwrite64,pwritev,fdatasync,fsync',
      ],
      ...['-p', String(pid)],
    ],
    outputFile,
  });
  const isAttached = () => readFileSync(outputFile, 'latin1').includes('attached');
  await until('strace is attached', isAttached);
  return tracer;
}

/** Returns the calls of all threads, in order of completion. */
export function readTrace(outputFile: string): SystemCall[] {
  const unfinished = new Map<string, string>();
  const calls: SystemCall[] = [];
  for (const line of readFileSync(outputFile, 'latin1').split('\n')) {
    const [, thread = '', rest = ''] = /^(?:\[pid +(\d+)\] )?(.*)$/.exec(line) ?? [];
    const begun = /^(.*) <unfinished \.\.\.>$/.exec(rest);
    const resumed = /^<\.\.\. \w+ resumed>(.*)$/.exec(rest);
    if (begun !== null) unfinished.set(thread, begun[1]!);
    const whole = resumed === null ? rest : `${unfinished.get(thread) ?? ''}${resumed[1]}`;
    const call = begun === null ? parseCall(whole) : null;
    if (call !== null) calls.push(call);
  }
  return calls;
}

function parseCall(text: string): SystemCall | null {
  const found = /^(\w+)\((\d+)(.*)\) += (-?\d+)/.exec(text);
  if (found === null) return null;
  const [, name = '', descriptor, inside = '', result] = found;
  return { name, descriptor: Number(descriptor), arguments: inside, result: Number(result) };
}

const O_DSYNC = 0o10000;

/** Returns the process's file descriptors that were opened for synchronous writes. */
export function synchronousDescriptors(pid: number): number[] {
  return readdirSync(`/proc/${pid}/fd`)
    .map(Number)
    .filter((descriptor) => isSynchronousFile(pid, descriptor));
}

function isSynchronousFile(pid: number, descriptor: number): boolean {
  try {
    const text = readFileSync(`/proc/${pid}/fdinfo/${descriptor}`, 'utf8');
    const flags = Number.parseInt(/flags:\s*(\d+)/.exec(text)?.[1] ?? '0', 8);
    return (flags & O_DSYNC) !== 0 && readlinkSync(`/proc/${pid}/fd/${descriptor}`).startsWith('/');
  } catch (error) {
    // The process keeps running, and may have closed the descriptor since it was listed.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}
