import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { engineFlags, heapGrowthPercent } from '../src/engine.ts';

test('the installed V8 knows the flags of an orderer', () => {
  const known = execFileSync(process.execPath, ['--v8-options'], {
    encoding: 'utf8',
    timeout: 30_000,
  });
  for (const flag of engineFlags) {
    expect(known).toContain(`  ${flag.split('=')[0]!.replace('--no-', '--')} (`);
  }
});

test('let a small heap grow by up to 64 MiB between garbage collections, and a large heap double', () => {
  const mebibyte = 1024 * 1024;
  expect([16, 32, 64].map((size) => heapGrowthPercent(size * mebibyte))).toEqual([400, 200, 100]);
  expect([1, 1_000].map((size) => heapGrowthPercent(size * mebibyte))).toEqual([1_000, 100]);
});
