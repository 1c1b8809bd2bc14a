import { expect, test } from 'vitest';
import { parseResidents } from '../../src/machines/inspect.ts';

test.each([
  ['/etc/cairn/keys/orderer2.signing.nk\n/var/lib/cairn/orderer2/data.mdb\n', ['orderer2']],
  ['/var/lib/cairn/orderer1.old/data.mdb\n', []],
  ['/var/lib/cairn/own/data.mdb\n', []],
])('the files %j belong to the orderers %j', (listing, names) => {
  expect(parseResidents(listing, '/var/lib/cairn/own/')).toEqual(names);
});
