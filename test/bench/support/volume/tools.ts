/** Checks that this machine can emulate a volume, and compiles the C programs that do so. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { UsageError } from '../../options.ts';
import { thisCheckout } from '../checkout.ts';

const FUSE_HEADERS = '/usr/include/fuse3';
const PROGRAMS = ['gcc', 'mkfs.ext4', 'losetup', 'mount', 'mountpoint', 'fstrim'];

export const run = promisify(execFile);

export const sourceOf = (name: string): string =>
  join(thisCheckout, 'test/bench/support/volume', name);

/** Throws a `UsageError` that lists everything that is missing. */
export function requireVolumeSupport(): void {
  const missing = [
    ...(process.platform === 'linux' ? [] : ['Linux']),
    ...(process.getuid?.() === 0 ? [] : ['root privileges']),
    ...['/dev/fuse', '/dev/loop-control', FUSE_HEADERS].filter((path) => !existsSync(path)),
    ...PROGRAMS.filter((name) => spawnSync(name, ['--version']).error !== undefined),
  ];
  if (missing.length === 0) return;
  throw new UsageError(
    `Cannot emulate a volume without ${missing.join(', ')}. Run the benchmark as root on Linux 5.14 or later, outside a container. To install its tools on Debian, run: apt-get install gcc libfuse3-dev e2fsprogs mount`,
  );
}

export async function compileVolumeTools(directory: string): Promise<void> {
  const compile = (name: string, ...options: string[]) =>
    run('gcc', ['-O2', '-o', join(directory, name), sourceOf(`${name}.c`), ...options]);
  await Promise.all([
    compile('slow-disk', `-I${FUSE_HEADERS}`, '-lfuse3', '-lm'),
    compile('loop-device'),
    compile('evict'),
  ]);
}
