import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { WORKAROUND_DELAY_MS } from '@cairn/daemon/engine';
import { expect, test } from 'vitest';

const cairn = fileURLToPath(new URL('../bin/cairn.js', import.meta.url));

/**
 * Prolongs a command by replacing its exit. The optimized code of `checksum` refers to a function
 * that has become garbage, so the next full collection discards that code. `crc32` moves each small
 * buffer off the heap, until new buffers exceed the 64 MiB at which V8 collects by default.
 */
const workload = `
  import { writeSync } from 'node:fs';
  import { crc32 } from 'node:zlib';

  function checksum(buffers, initial) {
    let sum = initial === null ? 0 : initial();
    for (let at = 0; at < buffers.length; at++) sum ^= crc32(buffers[at]);
    return sum;
  }

  function optimize() {
    const initial = () => 1;
    const buffers = [Buffer.alloc(64), Buffer.alloc(64)];
    %PrepareFunctionForOptimization(checksum);
    for (let call = 0; call < 400; call++) checksum(buffers, call % 2 === 0 ? initial : null);
    %OptimizeFunctionOnNextCall(checksum);
    checksum(buffers, initial);
  }

  function work() {
    const buffers = Array.from({ length: 300_000 }, () => Buffer.alloc(64));
    gc();
    optimize();
    globalThis.ballast = new ArrayBuffer(56 * 1024 * 1024);
    checksum(buffers, null);
    writeSync(1, 'survived');
  }

  // Timers of equal length fire in the order in which they were set.
  process.exit = () => setTimeout(work, ${WORKAROUND_DELAY_MS});
`;

test('a long command survives many calls of built-in functions on small buffers', () => {
  const preload = `--import=data:text/javascript,${encodeURIComponent(workload)}`;
  const { status, signal, stdout, stderr } = spawnSync(
    process.execPath,
    ['--allow-natives-syntax', '--expose-gc', preload, cairn, '--version'],
    { encoding: 'utf8', timeout: 60_000 },
  );

  expect({ status, signal }, stderr).toEqual({ status: 0, signal: null });
  expect(stdout).toMatch(/survived$/);
});
