import { execFileSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { engineFlags, heapGrowthPercent } from '../src/engine.ts';

describe('the V8 flags of an orderer', () => {
  test('are known to the installed V8', () => {
    const known = execFileSync(process.execPath, ['--v8-options'], {
      encoding: 'utf8',
      timeout: 30_000,
    });
    for (const flag of engineFlags(process.versions.node)) {
      expect(known).toContain(`  ${flag.split('=')[0]!.replace('--no-', '--')} (`);
    }
  });

  test('omit flags that only other Node.js versions know', () => {
    const names = (version: string) => engineFlags(version).map((flag) => flag.split('=')[0]);
    const common = [
      '--heap-growing-percent',
      '--no-allocation-site-pretenuring',
      '--no-parallel-scavenge',
    ];
    expect(names('20.19.0')).toEqual([...common, '--interrupt-budget']);
    expect(names('22.12.0')).toEqual(common);
    for (const version of ['24.0.0', '26.1.0']) {
      expect(names(version)).toEqual([
        ...common,
        '--external-memory-accounted-in-global-limit',
        '--no-lazy-feedback-allocation',
        '--invocation-count-for-maglev',
        '--minimum-invocations-after-ic-update',
        '--invocation-count-for-turbofan',
      ]);
    }
  });
});

test('let a small heap grow by up to 64 MiB between garbage collections, and a large heap double', () => {
  const mebibyte = 1024 * 1024;
  expect([16, 32, 64].map((size) => heapGrowthPercent(size * mebibyte))).toEqual([400, 200, 100]);
  expect([1, 1_000].map((size) => heapGrowthPercent(size * mebibyte))).toEqual([1_000, 100]);
});
