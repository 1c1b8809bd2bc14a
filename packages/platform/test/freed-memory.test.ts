import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

const built = new URL('../dist/freed-memory.js', import.meta.url).href;

/**
 * Counts the page faults of a process that writes and frees 20 buffers of about 4 MiB. Each buffer
 * is larger than the previous one, so freeing it does not make glibc retain the next one.
 */
function pageFaults(prepare: string): number {
  const program = `
    ${prepare}
    gc();
    const before = process.resourceUsage().minorPageFault;
    for (let i = 0; i < 20; i++) {
      Buffer.allocUnsafeSlow((4096 + 16 * i) * 1024).fill(1);
      gc();
    }
    process.stdout.write(String(process.resourceUsage().minorPageFault - before));
  `;
  // Otherwise, other threads would free the buffers later.
  const once = ['--expose-gc', '--single-threaded-gc'];
  const flags = [...once, '--input-type=module', '--eval', program];
  return Number(execFileSync(process.execPath, flags, { encoding: 'utf8' }));
}

const usesGlibc =
  'glibcVersionRuntime' in (process.report.getReport() as { header: object }).header;

test.runIf(usesGlibc)('buffers reuse the memory of freed ones', () => {
  const kept = pageFaults(`import { keepFreedMemory } from '${built}'; keepFreedMemory();`);
  expect(kept).toBeLessThan(pageFaults('') / 2);
});
