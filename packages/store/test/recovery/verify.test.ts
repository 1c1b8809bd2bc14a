import type { Index } from '@cairn/raft';
import { MemoryDisk } from '@cairn/test/support/memory';
import { beforeEach, describe, expect, test } from 'vitest';
import {
  numberedKey,
  singletonKey,
  subtreeKey,
  TABLES,
  tableRange,
} from '../../src/format/keys.ts';
import { CODECS, put } from '../../src/format/records.ts';
import { type StoreFinding, verifyStore } from '../../src/index.ts';
import { blockBytes, nextWrite, openStore } from '../support/fixture.ts';

let disk: MemoryDisk;
/** Enough blocks for their ids to fill more than one index page. */
const BLOCKS = 40;

beforeEach(async () => {
  disk = new MemoryDisk({ schedule: (action) => queueMicrotask(action) });
  const channel = await openStore(disk);
  for (let number = 1; number <= BLOCKS; number += 1) {
    await new Promise<void>((done) => channel.store.commit([nextWrite(channel, number)], done));
  }
});

const findings = (): StoreFinding[] => [...verifyStore(disk)];
const damage = (): string[] =>
  findings().flatMap((finding) => (finding.type === 'damage' ? [finding.error.message] : []));

describe('verifying a store', () => {
  test('passes an intact store and yields every block', () => {
    const all = findings();
    expect(all.map(({ type }) => type)).toEqual([
      'store',
      'channel',
      ...Array.from({ length: BLOCKS + 1 }, () => 'block'),
      'log',
      'index',
    ]);
    const blocks = all.flatMap((finding) => (finding.type === 'block' ? [finding] : []));
    expect(blocks.map(({ number, index }) => [number, index])).toEqual(
      Array.from({ length: BLOCKS + 1 }, (_, number) => [number, (number + 1) as Index]),
    );
    expect(
      blocks.every(({ number, bytes }) => Buffer.compare(bytes, blockBytes(number)) === 0),
    ).toBe(true);
    expect(all.at(-1)).toMatchObject({ type: 'index', records: 4 * BLOCKS });
    expect(all.at(-2)).toMatchObject({ type: 'log', records: BLOCKS });
  });

  test('reports a damaged block and continues after it', () => {
    disk.damage(numberedKey(0, TABLES.block, 7), (value) => value.slice(1));
    expect(damage()).toEqual([expect.stringMatching(/block 7 does not match its checksum/)]);
    expect(findings().filter(({ type }) => type === 'block')).toHaveLength(BLOCKS);
  });

  test('detects missing records in the log and in the index', () => {
    disk.damage(numberedKey(0, TABLES.log, 9), () => null);
    const { from, to } = tableRange(0, TABLES.indexPage);
    disk.damage(disk.range({ from, to, limit: 1 })[0]!.key, () => null);
    expect(damage()).toEqual([
      expect.stringMatching(/entry 9 is missing/),
      expect.stringMatching(/entry 9 is missing/),
      expect.stringMatching(/id index .*missing/),
    ]);
  });

  test('reports damaged tree records, and yields the others', async () => {
    const [root, text] = [new Uint8Array(32).fill(1), Uint8Array.of(1, 2)];
    const subtrees = [subtreeKey(0, 1, 0), subtreeKey(0, 1, 1), subtreeKey(0, 2, 0)];
    const handovers = [5, 9].map((number) => numberedKey(0, TABLES.handover, number));
    const records = [
      ...subtrees.map((key) => put(key, CODECS.subtree, root)),
      ...handovers.map((key) => put(key, CODECS.handover, text)),
    ];
    await new Promise<void>((done) => disk.commit(records, done));
    expect(damage()).toEqual([]);
    expect(findings().slice(-5)).toMatchObject([
      { type: 'subtree', level: 1, index: 0, root },
      { type: 'subtree', level: 1, index: 1 },
      { type: 'subtree', level: 2, index: 0 },
      { type: 'handover', number: 5, text },
      { type: 'handover', number: 9 },
    ]);
    const cut = (value: Uint8Array) => value.slice(1);
    disk.damage(subtreeKey(0, 1, 1), cut);
    disk.damage(numberedKey(0, TABLES.handover, 5), cut);
    expect(damage()).toEqual([
      expect.stringMatching(/the root of blocks 256 to 511 does not match its checksum/),
      expect.stringMatching(/the handover of block 5 does not match its checksum/),
    ]);
  });

  test('reports a channel that cannot be read at all', () => {
    disk.damage(singletonKey(0, TABLES.state), () => null);
    expect(damage()).toEqual([expect.stringMatching(/state is missing/)]);
  });

  test('rejects a disk without a store', () => {
    expect(() => [...verifyStore(new MemoryDisk({ schedule: () => {} }))]).toThrow(/no store/);
  });
});
