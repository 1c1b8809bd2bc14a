/**
 * A temporary directory for a benchmark. By default, it is next to the build output, because the
 * system's temporary directory may be in memory, which would invalidate disk measurements.
 */
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { type GuardedDirectory, makeGuardedDirectory } from '../../support/guarded-directory.ts';

export function makeFolder(parent: string): GuardedDirectory {
  mkdirSync(parent, { recursive: true });
  return makeGuardedDirectory('cairn-bench-', { parent: resolve(parent) });
}

/** Builds a directory unless an earlier run has done so. An interrupted build is never reused. */
export async function buildOnce(directory: string, build: (unfinished: string) => Promise<void>) {
  if (existsSync(directory)) return;
  const unfinished = `${directory}.unfinished`;
  rmSync(unfinished, { recursive: true, force: true });
  await build(unfinished);
  renameSync(unfinished, directory);
}
