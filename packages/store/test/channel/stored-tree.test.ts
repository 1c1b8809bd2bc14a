/** Tests how block hashes, subtree roots and proofs of voter changes (handovers) are stored. */

import type { Index, Term } from '@cairn/raft';
import { MemoryDisk } from '@cairn/test/support/memory';
import { beforeEach, describe, expect, test } from 'vitest';
import { numberedKey, slotRange, subtreeKey, TABLES } from '../../src/format/keys.ts';
import { type ChannelStore, type IndexBatch, Store } from '../../src/index.ts';
import { hardState, NOTHING } from '../support/model.ts';

const CHANNEL_ID = new Uint8Array(32).fill(1);
const hashOf = (number: number): Uint8Array => new Uint8Array(32).fill(number % 251);

let content: Map<string, Uint8Array>;
let disk: MemoryDisk;
let store: Store;
let channel: ChannelStore;

beforeEach(() => {
  content = new Map();
  open();
});

function open(): void {
  disk = new MemoryDisk({ schedule: (action) => action() }, content);
  store = Store.open(disk, { directory: () => 5 });
  const [catalogEntry] = store.channels();
  if (catalogEntry !== undefined) channel = store.channel(catalogEntry.channelId);
  else {
    const genesis = { name: 'orders', channelId: CHANNEL_ID, genesis: new Uint8Array(9) };
    store.createChannel(genesis, (created) => {
      channel = created;
    });
  }
}

/** Writes and commits blocks 1 to `count`. `isHashed` selects those stored with a hash. */
function write(count: number, isHashed: (number: number) => boolean = () => true): void {
  const entries = Array.from({ length: count }, (_, at) => {
    const number = at + 1;
    const bytes = new Uint8Array(20).fill(number % 256);
    const block = { number, bytes, ...(isHashed(number) && { hash: hashOf(number) }) };
    return { index: (number + 1) as Index, term: 1 as Term, kind: 'data', block } as const;
  });
  store.commit([{ channel, ...NOTHING, hard: hardState(1, 0, count + 1), entries }], () => {});
}

function index(batch: IndexBatch): void {
  store.commit([{ channel, ...NOTHING, index: batch }], () => {});
}

/** Changes one byte of a record. */
function damage(key: Uint8Array): void {
  const record = Uint8Array.from(disk.get(key)!);
  record[3]! ^= 1;
  disk.commit([{ type: 'put', key, value: record }], () => {});
}

describe('a block hash', () => {
  test("is stored in the block's number record, and is the channel id for block 0", () => {
    write(3);
    open();
    expect(channel.tree.hashes(0, 4)).toEqual([CHANNEL_ID, hashOf(1), hashOf(2), hashOf(3)]);
    expect(channel.block(2)).toEqual(new Uint8Array(20).fill(2));
    expect(channel.indexOfBlock(2)).toBe(3);
  });

  test('is missing in a record from an earlier release, until it is added', () => {
    write(3, (number) => number === 2);
    expect(channel.tree.hashes(1, 4)).toEqual([null, hashOf(2), null]);
    const hashes = [1, 3].map((number) => ({ number, hash: hashOf(number) }));
    channel.tree.complete({ hashes, roots: [] }, () => {});
    open();
    expect(channel.tree.hashes(1, 4)).toEqual([hashOf(1), hashOf(2), hashOf(3)]);
    expect(channel.block(3)).toEqual(new Uint8Array(20).fill(3));
  });

  test('is missing in a damaged record, which only a block repair rewrites', () => {
    write(2);
    damage(numberedKey(channel.slot, TABLES.number, 1));
    expect(channel.tree.hashes(1, 3)).toEqual([null, hashOf(2)]);
    const hashes = [{ number: 1, hash: hashOf(1) }];
    channel.tree.complete({ hashes, roots: [] }, () => {});
    expect(channel.tree.hashes(1, 2)).toEqual([null]);
    channel.repairBlocks([{ number: 1, bytes: new Uint8Array(20), hash: hashOf(1) }], () => {});
    expect(channel.tree.hashes(1, 2)).toEqual([hashOf(1)]);
  });
});

describe('subtree roots', () => {
  const root = (level: number, at: number) => ({
    level,
    index: at,
    root: hashOf(level * 100 + at),
  });

  test('are written with an id index batch, along with the height that they cover', () => {
    write(600);
    expect(channel.tree.covered).toBe(0);
    index({ mark: 300, sources: [], roots: [root(1, 0)] });
    expect(channel.tree.covered).toBe(256);
    index({ mark: 600, sources: [], roots: [root(1, 1)] });
    open();
    expect(channel.tree.covered).toBe(512);
    expect([0, 1, 2].map((at) => channel.tree.root(1, at))).toEqual([
      ...[hashOf(100), hashOf(101)],
      null,
    ]);
    expect(channel.tree.root(2, 0)).toBeNull();
  });

  test('are rejected while a block of the subtree is not committed', () => {
    write(300);
    const early = { mark: 300, sources: [], roots: [root(1, 1)] };
    expect(() => index(early)).toThrow(/only committed blocks/);
  });

  test('of different levels never share a record', () => {
    const keys = [1, 2, 3].flatMap((level) =>
      Array.from({ length: 600 }, (_, at) => Buffer.from(subtreeKey(1, level, at)).toString('hex')),
    );
    expect(new Set(keys).size).toBe(keys.length);
  });

  test('count as missing if damaged, and can be rewritten', () => {
    write(300);
    index({ mark: 300, sources: [], roots: [root(1, 0)] });
    damage(subtreeKey(channel.slot, 1, 0));
    expect(channel.tree.root(1, 0)).toBeNull();
    channel.tree.complete({ hashes: [], roots: [root(1, 0)] }, () => {});
    expect(channel.tree.root(1, 0)).toEqual(hashOf(100));
  });
});

test('proofs of voter changes are stored under the number of their config block', () => {
  write(5);
  const text = new TextEncoder().encode('a handover');
  for (const number of [4, 2]) channel.tree.keepHandover(number, text, () => {});
  open();
  expect(channel.tree.handovers()).toEqual([2, 4]);
  expect(channel.tree.handover(4)).toEqual(text);
  damage(numberedKey(channel.slot, TABLES.handover, 4));
  expect([channel.tree.handovers(), channel.tree.handover(4)]).toEqual([[2], null]);
});

test('leaving a channel deletes its whole tree', () => {
  write(300);
  index({ mark: 300, sources: [], roots: [{ level: 1, index: 0, root: hashOf(1) }] });
  channel.tree.keepHandover(4, new Uint8Array(3), () => {});
  store.leaveChannel(CHANNEL_ID, () => {});
  expect(disk.range({ ...slotRange(0), limit: 10 })).toEqual([]);
});
