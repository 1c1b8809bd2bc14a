/** Runs the programs in `docs/languages` with Debian's Python and Go, regardless of `PATH`. */

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { checkout } from '../docs/checkout.ts';
import { hasProgram } from '../support/programs.ts';

export const run = promisify(execFile);

export const PYTHON = '/usr/bin/python3';
const GO = '/usr/bin/go';

/** The path of a program in `docs/languages`. */
export const exampleAt = (name: string): string => join(checkout, 'docs', 'languages', name);

/** Whether Python and PyNaCl are installed. */
export const hasPython = hasProgram('Python with PyNaCl');

export const hasGo = hasProgram('Go');

export const runPython = (example: string, words: readonly string[]) =>
  run(PYTHON, [exampleAt(example), ...words]);

export const runGo = (words: readonly string[]) =>
  run(GO, words, { env: { ...process.env, GOFLAGS: '-p=2' } });
