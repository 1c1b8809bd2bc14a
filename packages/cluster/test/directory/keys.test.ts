import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import {
  administratorsOf,
  generateMissingKeys,
  generateSpareAdministrator,
  recordAdministrators,
} from '../../src/directory/keys.ts';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';

test('a machine without private keys reads the administrators of new channels from the list of public keys', () => {
  const clusterDir = clusterDirectoryAt(join(temporaryFolder(), 'first'));
  generateSpareAdministrator(clusterDir);
  generateMissingKeys(clusterDir, ['admin']);
  recordAdministrators(clusterDir);
  const { keys } = administratorsOf(clusterDir)!;
  expect(keys).toHaveLength(2);
  const elsewhere = clusterDirectoryAt(join(temporaryFolder(), 'elsewhere'));
  expect(administratorsOf(elsewhere)).toBeUndefined();
  mkdirSync(elsewhere.keysDirectory, { recursive: true });
  writeFileSync(elsewhere.administrators, `${keys.join('\r\n')}\r\n`);
  expect(administratorsOf(elsewhere)).toEqual({ keys, required: 1 });
});
