import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryFolder } from '../../../../test/support/folder.ts';
import {
  administratorsOf,
  listAdministrators,
  makeKeys,
  makeSpareAdministrator,
} from '../../src/directory/keys.ts';
import { homeAt } from '../../src/directory/paths.ts';

test('a machine without seeds gives new channels the administrators that are listed for it', () => {
  const home = homeAt(join(temporaryFolder(), 'first'));
  makeSpareAdministrator(home);
  makeKeys(home, ['admin']);
  listAdministrators(home);
  const { keys } = administratorsOf(home)!;
  expect(keys).toHaveLength(2);
  const elsewhere = homeAt(join(temporaryFolder(), 'elsewhere'));
  expect(administratorsOf(elsewhere)).toBeUndefined();
  mkdirSync(elsewhere.keysDirectory, { recursive: true });
  writeFileSync(elsewhere.administrators, `${keys.join('\r\n')}\r\n`);
  expect(administratorsOf(elsewhere)).toEqual({ keys, required: 1 });
});
