/**
 * A temporary directory for a benchmark. By default, it is next to the build output, because the
 * system's temporary directory may be in memory, which would invalidate disk measurements.
 */
import { mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { type GuardedDirectory, makeGuardedDirectory } from '../../support/guarded-directory.ts';

export function makeFolder(parent: string): GuardedDirectory {
  mkdirSync(parent, { recursive: true });
  return makeGuardedDirectory('cairn-bench-', { parent: resolve(parent) });
}
