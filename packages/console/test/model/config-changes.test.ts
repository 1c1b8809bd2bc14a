import { readFileSync } from 'node:fs';
import { decodeBlock, fromHex, nobleCrypto, orThrow, parseConfigBlock } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { changesBetween, signersOf } from '../../src/model/config-changes.ts';

const vectors = new URL('../../../../test/vectors/chains.json', import.meta.url);
const { chain } = JSON.parse(readFileSync(vectors, 'utf8')) as { chain: string[] };
const documentAt = (number: number) =>
  orThrow(parseConfigBlock(orThrow(decodeBlock(nobleCrypto, orThrow(fromHex(chain[number]!))))));

test('a config block shows which settings it changes, and who signed', () => {
  const [first, changed, joined, voting] = [0, 2, 3, 4].map(documentAt);
  const members = changesBetween(first!.config, changed!.config);
  expect(members.map(({ setting }) => setting)).toEqual([
    ...['members.orderer3.key', 'members.orderer3.role'],
    ...['members.orderer4.key', 'members.orderer4.role'],
  ]);
  expect(members.at(-1)).toMatchObject({ before: null, after: 'voter' });
  expect(signersOf(changed!)).toEqual([]);
  expect(changesBetween(changed!.config, joined!.config)).toEqual([
    { setting: 'nodes.orderer4 (4)', before: null, after: 'no vote' },
  ]);
  expect(signersOf(joined!)).toEqual(['orderer4']);
  expect(changesBetween(joined!.config, voting!.config)).toContainEqual({
    setting: 'nodes.orderer4 (4)',
    before: 'no vote',
    after: 'votes',
  });
});

test('the first block shows all its settings', () => {
  const changes = changesBetween(null, documentAt(0).config);
  expect(changes).toContainEqual({ setting: 'batch.timeoutMs', before: null, after: '100' });
  expect(changes.every(({ before }) => before === null)).toBe(true);
});
