/**
 * Child processes for tests that kill them, trace them or give them a faulty disk.
 *
 * Each child is a file in test/children. It is bundled with the sources once per test file, so that
 * it runs on any Node.js version.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { rolldown } from 'rolldown';
import { inject } from 'vitest';

declare module 'vitest' {
  interface ProvidedContext {
    /** The source of a mutant by its path, from test/simulation/mutants/wal.long.test.ts. */
    mutatedSources?: Record<string, string>;
  }
}

const LMDB = createRequire(import.meta.url).resolve('lmdb');

/** `lmdb` is the path of the module that the child loads as LMDB. */
export async function bundleChild(name: string, directory: string, lmdb = LMDB): Promise<string> {
  const input = fileURLToPath(new URL(`../children/${name}.ts`, import.meta.url));
  const plugins = [{ name: 'mutant', load: (path: string) => inject('mutatedSources')?.[path] }];
  const bundle = await rolldown({ input, platform: 'node', external: ['lmdb'], plugins });
  const file = join(directory, `${name}.mjs`);
  await bundle.write({ file, format: 'esm', paths: { lmdb: pathToFileURL(lmdb).href } });
  await bundle.close();
  return file;
}

export interface ChildEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly output: string;
  readonly errors: string;
}

export interface Child {
  readonly process: ChildProcess;
  readonly ended: Promise<ChildEnd>;
}

/** The child is killed after five minutes, so that it never outlives a test run. */
export function startChild(
  command: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  onOutput: (text: string) => void = () => {},
): Child {
  const [program, ...parameters] = command;
  const child = spawn(program!, parameters, {
    env: { ...process.env, ...environment },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 300_000,
    killSignal: 'SIGKILL',
  });
  let output = '';
  let errors = '';
  child.stdout.on('data', (bytes: Buffer) => {
    output += bytes.toString();
    onOutput(bytes.toString());
  });
  child.stderr.on('data', (bytes: Buffer) => {
    errors += bytes.toString();
  });
  const ended = new Promise<ChildEnd>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code, signal) => resolve({ code, signal, output, errors }));
  });
  return { process: child, ended };
}
