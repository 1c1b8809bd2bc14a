import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { expect, onTestFinished, test, vi } from 'vitest';
import { exposureOf } from '../src/secret-file.ts';

const [ROOT, SERVICE] = [0, 1_000];
const chmod = expect.stringContaining('run: chmod 600 seed');
const defaultMode = expect.stringMatching(/^(?!.*chmod).*defaultMode: 0440/);

test.each([
  ['an own private key', SERVICE, SERVICE, 0o600, null, null],
  ['an own key that a group can read', SERVICE, SERVICE, 0o640, null, chmod],
  ["root's own key that a group can read", ROOT, ROOT, 0o440, null, chmod],
  ["a user's public key file, read by root", ROOT, SERVICE, 0o644, null, chmod],
  [
    'an own key on a remounted volume',
    SERVICE,
    SERVICE,
    0o660,
    null,
    expect.stringContaining('OnRootMismatch'),
  ],
  ['a Secret with fsGroup', SERVICE, ROOT, 0o440, 'EACCES', null],
  ['a Secret with fsGroup, read by root', ROOT, ROOT, 0o440, 'EROFS', null],
  ['a Secret with the default mode', SERVICE, ROOT, 0o644, 'EACCES', defaultMode],
  ['a Secret with the default mode, read by root', ROOT, ROOT, 0o644, 'EROFS', defaultMode],
  ['a mounted key that a group can write', ROOT, ROOT, 0o660, 'EROFS', defaultMode],
])('%s is accepted, or gets advice that works', (_, user, uid, mode, writeError, expected) => {
  vi.spyOn(process as { getuid(): number }, 'getuid').mockReturnValue(user);
  vi.spyOn(fs, 'accessSync').mockImplementation(() => {
    if (writeError !== null) throw Object.assign(new Error(writeError), { code: writeError });
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  expect(exposureOf('seed', { uid, mode })).toEqual(expected);
});
