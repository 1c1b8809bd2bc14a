import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, expect, test } from 'vitest';
import { fittingMapBytes, mappableBytes } from '../../src/lmdb/address-space.ts';
import { bundleChild, startChild } from '../support/children.ts';

const directory = temporaryFolder(afterAll);
const GIBIBYTE = 1024 ** 3;
const TEBIBYTE = 1024 ** 4;

test.runIf(process.platform === 'linux')(
  'a store can be opened and written with a limited address space',
  async () => {
    const child = await bundleChild('writer', directory);
    // The child requests a 16 GiB map.
    const command = `ulimit -v ${(16 * GIBIBYTE) / 1024}; exec "$@"`;
    const words = [process.execPath, child, join(directory, 'data'), '20', '4'];
    const { output, errors } = await startChild(['sh', '-c', command, 'limited', ...words]).ended;
    expect(errors).toBe('');
    expect(output).toMatch(/done 19\n(.*\n)*closed/);
  },
);

test('the map has the requested size, or half of the remaining address space', () => {
  expect(fittingMapBytes(TEBIBYTE, 0, 100 * TEBIBYTE)).toBe(TEBIBYTE);
  expect(fittingMapBytes(TEBIBYTE, 0, Number.POSITIVE_INFINITY)).toBe(TEBIBYTE);
  expect(fittingMapBytes(TEBIBYTE, 0, 240 * GIBIBYTE)).toBe(120 * GIBIBYTE);
  expect(fittingMapBytes(TEBIBYTE, 150 * GIBIBYTE, 240 * GIBIBYTE)).toBeGreaterThan(150 * GIBIBYTE);
  expect(() => fittingMapBytes(TEBIBYTE, 200 * GIBIBYTE, 240 * GIBIBYTE)).toThrow(
    /needs 204864 MiB of address space, and this process may map 184320 MiB: raise the limit/,
  );
});

test("the remaining address space is derived from the process's limit and mappings", () => {
  const status = 'VmPeak:\t 9 kB\nVmSize:\t 1048576 kB\n';
  const maps = [
    '00400000-00500000 r-xp 00000000 08:01 1 /usr/bin/node',
    '7ff0000000-7fffffffff rw-p 00000000 00:00 0 [stack]',
    'ffffffffff600000-ffffffffff601000 --xp 00000000 00:00 0 [vsyscall]',
  ].join('\n');
  const limited = 'Max address space         4294967296           unlimited            bytes';
  const unlimited = 'Max address space         unlimited            unlimited            bytes';
  expect(mappableBytes({ limits: limited, status, maps })).toBe(3 * GIBIBYTE);
  // 39 address bits.
  expect(mappableBytes({ limits: unlimited, status, maps })).toBe(0x7ff0000000 - 0x500000);
});

test('a machine without the native LMDB module gets installation instructions', async () => {
  const broken = join(directory, 'lmdb.mjs');
  writeFileSync(broken, "throw new Error('No native build was found');\n");
  const child = await bundleChild('writer', directory, broken);
  const { code, errors } = await startChild([process.execPath, child, directory, '1', '1']).ended;
  expect(code).toBe(1);
  expect(errors).toMatch(/LMDB is not installed for this machine \(\S+\), .*run "npm ci" on it/);
});
