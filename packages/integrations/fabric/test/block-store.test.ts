import { appendFileSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { beforeEach, expect, test } from 'vitest';
import { BlockStore, type StoredBlock } from '../src/adapter/block-store.ts';

let directory: string;
beforeEach(() => {
  directory = temporaryFolder();
});

const blockAt = (number: number): StoredBlock => ({
  bytes: Buffer.from(`block ${number}`),
  lastConfig: 0,
  position: number === 0 ? null : { block: number, index: 2, previousHash: 'ab'.repeat(32) },
});

function fill(): void {
  const store = new BlockStore(directory);
  for (let number = 0; number < 3; number++) store.append(blockAt(number));
  store.close();
}

test('blocks survive a restart, each with its position in Cairn', () => {
  fill();
  const store = new BlockStore(directory);
  expect([0, 1, 2].map((number) => store.read(number))).toEqual([0, 1, 2].map(blockAt));
  store.close();
});

test.each([
  ['half a block', () => truncateSync(join(directory, 'blocks'), 18)],
  ['half an entry', () => appendFileSync(join(directory, 'index'), 'half')],
])('after a crash that left %s, the store continues from the last complete block', (_, crash) => {
  fill();
  crash();
  const store = new BlockStore(directory);
  const { height } = store;
  store.append(blockAt(height));
  store.close();
  const again = new BlockStore(directory);
  expect(again.read(height)).toEqual(blockAt(height));
  expect(again.height).toBe(height + 1);
  again.close();
});

test('a damaged block is not served', () => {
  fill();
  const path = join(directory, 'blocks');
  writeFileSync(path, readFileSync(path, 'latin1').replace('block 1', 'block x'), 'latin1');
  const store = new BlockStore(directory);
  expect(() => store.read(1)).toThrow('Block 1');
  store.close();
});

test('no block is lost if the index ends with a zero-filled entry', () => {
  fill();
  appendFileSync(join(directory, 'index'), Buffer.alloc(64));
  const store = new BlockStore(directory);
  store.append(blockAt(3));
  expect([0, 1, 2, 3].map((number) => store.read(number))).toEqual([0, 1, 2, 3].map(blockAt));
  store.close();
});
