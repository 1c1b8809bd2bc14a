/** Windows uses different path separators. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNkey } from '@cairn/test/support/nkey';
import { expect, test } from 'vitest';
import { loginInFile } from '../../src/connect/login.ts';

test("the user name is taken from the seed file's name on Windows too", () => {
  const directory = mkdtempSync(join(tmpdir(), 'cairn-login-'));
  // On other platforms, a file name may contain a backslash.
  const path = process.platform === 'win32' ? 'billing.nk' : 'keys\\billing.nk';
  writeFileSync(join(directory, path), createNkey().seed, { mode: 0o600 });
  expect(loginInFile(join(directory, path))).toMatchObject({ user: 'billing' });
  rmSync(directory, { recursive: true });
});
