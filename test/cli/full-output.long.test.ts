import { spawnSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cairnProgram } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';

test('a command fails if its last write to a file is short', () => {
  const file = join(temporaryFolder(), 'output');
  // The help is a single write, and exceeds the limit of 512 or 1,024 bytes.
  const words = [
    '-c',
    'ulimit -f 1; exec "$@" >"$0"',
    file,
    process.execPath,
    cairnProgram,
    '--help',
  ];
  const { status, stderr } = spawnSync('sh', words, { encoding: 'utf8' });
  expect(statSync(file).size).toBeLessThanOrEqual(1_024);
  expect([status, stderr]).toEqual([1, expect.stringContaining('Cannot write to standard output')]);
});
