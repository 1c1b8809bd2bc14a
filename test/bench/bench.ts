/** The interface between a benchmark and the command that runs it. */
import type { Flags } from './options.ts';

export interface Bench {
  readonly name: string;
  readonly summary: string;
  readonly flags: Flags;
  run(words: readonly string[]): Promise<void>;
}

export function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Prints a progress line, which the next progress line overwrites. Prints only to a terminal. */
export function sayMeanwhile(line: string): void {
  if (process.stdout.isTTY) process.stdout.write(`\r\u001b[2K${line}\r`);
}
