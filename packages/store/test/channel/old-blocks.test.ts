/** Pruning: which records remain, the order of the writes, and which requests are rejected. */

import type { Index, Term } from '@cairn/raft';
import { MemoryDisk } from '@cairn/test/support/memory';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import {
  KEY_SUFFIX_OFFSET,
  numberedKey,
  singletonKey,
  storeKey,
  TABLES,
  tableRange,
} from '../../src/format/keys.ts';
import { open, u32 } from '../../src/format/records.ts';
import {
  type ChannelStore,
  type DiskOperation,
  type EntryToWrite,
  SCRUB_PARTS,
  Store,
  verifyStore,
} from '../../src/index.ts';
import { sourceOf } from '../support/index-batch.ts';
import { hardState, NOTHING } from '../support/model.ts';

const CHANNEL_ID = new Uint8Array(32).fill(1);
const CONFIG_BLOCKS = [100, 256, 300];
const STAY = [0, 99, 100, 255];

const hashOf = (number: number): Uint8Array => new Uint8Array(32).fill(1 + (number % 251));
const bytesOf = (number: number): Uint8Array => new Uint8Array(20).fill(number % 253);

/** Runs every write immediately, and records it. */
let actions: (() => void)[];
let isWaiting: boolean;
let written: (readonly DiskOperation[])[];
let disk: MemoryDisk;
let store: Store;
let channel: ChannelStore;

const schedule = (action: () => void): void => {
  if (isWaiting) actions.push(action);
  else action();
};
/** Lets the given number of outstanding writes reach the disk. */
const settle = (count = Number.POSITIVE_INFINITY): void => {
  for (let at = 0; at < count && actions.length > 0; at += 1) actions.shift()!();
};

beforeEach(() => {
  actions = [];
  written = [];
  isWaiting = false;
  disk = new MemoryDisk({ schedule });
  openStore();
});

function openStore(): void {
  const commit = disk.commit.bind(disk);
  disk.commit = (operations, done) => {
    written.push(operations);
    commit(operations, done);
  };
  store = Store.open(disk, { directory: () => 5 });
  const [catalogEntry] = store.channels();
  if (catalogEntry !== undefined) {
    store.resumeDeletions();
    channel = store.channel(catalogEntry.channelId);
    return;
  }
  store.createChannel({ name: 'orders', channelId: CHANNEL_ID, genesis: bytesOf(0) }, (created) => {
    channel = created;
  });
}

function restart(unreported = 0): void {
  actions = [];
  disk = disk.afterCrash({ schedule }, unreported);
  openStore();
}

interface Written {
  readonly blocks?: number;
  readonly committed?: number;
  readonly indexed?: number;
  readonly isHashed?: (number: number) => boolean;
  readonly roots?: number;
}

/** Block 150 is the first of term 2, after its no-op. */
const indexOf = (number: number): Index => (number + (number < 150 ? 1 : 2)) as Index;
const NOOP = { index: indexOf(149) + 1, term: 2, kind: 'noop', block: null } as EntryToWrite;

function entryOf(number: number, isHashed: boolean): EntryToWrite {
  const kind = CONFIG_BLOCKS.includes(number) ? 'config' : 'data';
  const block = { number, bytes: bytesOf(number), ...(isHashed && { hash: hashOf(number) }) };
  return { index: indexOf(number), term: (number < 150 ? 1 : 2) as Term, kind, block };
}

function write(options: Written = {}): void {
  const { blocks = 600, committed = blocks, indexed = committed, isHashed = () => true } = options;
  const entries = Array.from({ length: blocks }, (_, at) => entryOf(at + 1, isHashed(at + 1)));
  entries.splice(149, 0, NOOP);
  const hard = hardState(2, 0, indexOf(committed));
  store.commit([{ channel, ...NOTHING, hard, entries }], () => {});
  const sources = Array.from({ length: indexed }, (_, at) =>
    sourceOf(at + 1, [`id-${at + 1}`], () => hashOf(at + 1)),
  );
  store.commit([{ channel, ...NOTHING, index: { mark: indexed, sources } }], () => {});
  const { roots = Math.floor((committed + 1) / 256) } = options;
  const subtrees = Array.from({ length: roots }, (_, index) => index);
  const part = subtrees.map((index) => ({ level: 1, index, root: hashOf(index) }));
  channel.tree.complete({ hashes: [], roots: part }, () => {});
}

const cut = (): void => channel.cut(() => {});
const hasBytes = (number: number): boolean =>
  disk.get(numberedKey(channel.slot, TABLES.block, number)) !== undefined;
const withBytes = (to: number): number[] =>
  Array.from({ length: to }, (_, at) => at).filter(hasBytes);
const elsewhere = expect.objectContaining({ code: 'BLOCK_ELSEWHERE' });

describe('pruning', () => {
  test('removes the bytes of 256 blocks, except config blocks and their predecessors', () => {
    write();
    expect([channel.kept, channel.isPruned(1)]).toEqual([0, false]);
    cut();
    expect(channel.kept).toBe(256);
    expect(withBytes(256)).toEqual(STAY);
    expect(withBytes(601)).toHaveLength(STAY.length + 345);
    const there = Array.from({ length: 601 }, (_, at) => at).filter((at) => !channel.isPruned(at));
    expect(there).toEqual(withBytes(601));
  });

  test('leaves everything else unchanged', () => {
    write();
    const told = () => ({
      hashes: channel.tree.hashes(0, 601),
      indexes: Array.from({ length: 601 }, (_, at) => channel.indexOfBlock(at)),
      entries: Array.from({ length: 601 }, (_, at) => channel.entryAt((at + 2) as Index)),
      numbers: Array.from({ length: 602 }, (_, at) => channel.numberAtIndex((at + 1) as Index)),
      ids: Array.from({ length: 601 }, (_, at) => channel.lookup(`id-${at}`)),
      view: channel.load(),
      damage: [...channel.scrub()].filter(({ damage }) => damage !== null),
    });
    const before = told();
    expect(before.damage).toEqual([]);
    cut();
    expect(told()).toEqual(before);
    restart();
    expect(told()).toEqual(before);
  });

  test('reports each pruned block as archived, not as damaged', () => {
    write();
    cut();
    expect(() => channel.block(7)).toThrow(elsewhere);
    expect(() => channel.block(7)).toThrow(
      expect.objectContaining({ details: { channel: 'orders', number: 7 } }),
    );
    for (const number of STAY) expect(channel.block(number)).toEqual(bytesOf(number));
    expect(channel.block(256)).toEqual(bytesOf(256));
    expect(channel.block(601)).toBeNull();
  });

  test('makes a read of log entries stop before a pruned block, or fail if it starts at a pruned block', () => {
    write();
    cut();
    const numbers = (low: number, high: number): (number | null)[] =>
      channel.entries(low as Index, high as Index, 1e9).map(({ number }) => number);
    expect(() => numbers(3, 9)).toThrow(elsewhere);
    expect(numbers(100, 110)).toEqual([99, 100]);
    expect(numbers(257, 261)).toEqual([255, 256, 257, 258]);
  });

  test('can be repeated', () => {
    write({ blocks: 900 });
    cut();
    cut();
    expect(channel.kept).toBe(512);
    expect(withBytes(512)).toEqual([...STAY, 256, 299, 300]);
  });
});

describe('in the pruned range', () => {
  /** The numbers of the blocks that a scrub finds damaged. */
  const damaged = (): (number | undefined)[] =>
    [...channel.scrub()].flatMap(({ damage }) => (damage === null ? [] : [damage.details.number]));
  const damage = (record: number): void => {
    disk.damage(numberedKey(channel.slot, TABLES.hashes, record), (value) => value.subarray(1));
  };
  const repaired = (number: number): void =>
    channel.repairBlocks([{ number, bytes: bytesOf(number), hash: hashOf(number) }], () => {});
  const count = (table: number): number =>
    disk.range({ ...tableRange(channel.slot, table), limit: 1_000 }).length;

  beforeEach(() => {
    write();
    cut();
  });

  test('two records hold the hashes of 256 blocks, whose log entries are removed', () => {
    expect(count(TABLES.hashes)).toBe(2);
    expect(count(TABLES.log)).toBe(601 - 256 + 1 - 1);
    expect(count(TABLES.number)).toBe(601 - 256 + STAY.length);
  });

  test("a damaged record of hashes marks all its blocks as damaged, and repairing a block restores that block's hash", () => {
    damage(1);
    expect(damaged()).toEqual(Array.from({ length: 255 }, (_, at) => at + 1));
    expect(channel.tree.hashes(0, 2)).toEqual([CHANNEL_ID, null]);
    isWaiting = true;
    for (const number of [7, 8, 99]) repaired(number);
    settle();
    expect(channel.tree.hashes(6, 10)).toEqual([null, hashOf(7), hashOf(8), null]);
    expect(damaged()).toHaveLength(252);
    expect(withBytes(256)).toEqual(STAY);
  });

  test('missing hashes are restored with the tree, without restoring their blocks', () => {
    damage(1);
    const hashes = Array.from({ length: 299 }, (_, at) => ({
      number: at + 1,
      hash: hashOf(at + 1),
    }));
    channel.tree.complete({ hashes, roots: [] }, () => {});
    expect(damaged()).toEqual([]);
    expect(count(TABLES.number)).toBe(601 - 256 + STAY.length);
  });

  test('a repair restores the bytes of a config block, but not those of a pruned block', () => {
    disk.damage(numberedKey(channel.slot, TABLES.block, 100), () => null);
    expect(damaged()).toEqual([100]);
    for (const number of [100, 101]) repaired(number);
    expect([damaged(), withBytes(256)]).toEqual([[], STAY]);
    expect(channel.block(100)).toEqual(bytesOf(100));
  });

  test('offline verification yields the hashes of pruned blocks', () => {
    const findings = [...verifyStore(disk)];
    const numbersOf = (wanted: string): number[] =>
      findings.flatMap((each) => (each.type === wanted && 'number' in each ? each.number : []));
    expect(numbersOf('block')).toEqual(withBytes(601));
    expect(numbersOf('elsewhere')).toHaveLength(256 - STAY.length);
    expect(findings).toContainEqual(
      expect.objectContaining({ type: 'elsewhere', number: 7, hash: hashOf(7) }),
    );
    expect(findings).toContainEqual(expect.objectContaining({ type: 'log', records: 601 }));
    expect(findings.filter(({ type }) => type === 'damage')).toEqual([]);
    damage(1);
    const damages = [...verifyStore(disk)].filter(({ type }) => type === 'damage');
    expect(damages).toHaveLength(255);
  });

  test.each([
    ['a scrub', () => [...channel.scrub()]],
    ['offline verification', () => [...verifyStore(disk)]],
  ])('%s reads the hashes once, and again only for each retained block', (_, check) => {
    const get = vi.spyOn(disk, 'get');
    check();
    const reads = get.mock.calls.filter(([key]) => key[KEY_SUFFIX_OFFSET - 1] === TABLES.hashes);
    expect(reads).toHaveLength(2 + STAY.length);
  });

  test('a scrub takes no step for a pruned block or its log entry', () => {
    const numbersIn = (part: number): number[] =>
      [...channel.scrub()].flatMap(({ position }) =>
        position.part === part ? position.number : [],
      );
    expect(numbersIn(SCRUB_PARTS.entries)[0]).toBe(indexOf(256));
    expect(numbersIn(SCRUB_PARTS.blocks).filter((number) => number < 256)).toEqual([0, ...STAY]);
  });

  test('damage to the record of the first retained block (`kept`) has no effect', () => {
    disk.damage(singletonKey(channel.slot, TABLES.kept), (value) => value.subarray(1));
    restart();
    expect([channel.kept, withBytes(256)]).toEqual([256, STAY]);
    expect(damaged()).toEqual([]);
  });

  test('repairing the log entry of a pruned block writes nothing', () => {
    let isDone = false;
    written = [];
    channel.repairEntries([indexOf(7)], () => {
      isDone = true;
    });
    expect([isDone, written]).toEqual([true, []]);
  });
});

test('the number of a block that is marked as suspect survives a restart, until the mark is cleared', () => {
  expect(channel.missingInArchive).toBeNull();
  channel.markMissingInArchive(7, () => {});
  restart();
  expect(channel.missingInArchive).toBe(7);
  disk.damage(singletonKey(channel.slot, TABLES.missingInArchive), (value) => value.subarray(1));
  expect(channel.missingInArchive).toBe(0);
  channel.markMissingInArchive(null, () => {});
  expect(channel.missingInArchive).toBeNull();
});

describe('during pruning', () => {
  test('the number of the first retained block is written first, and then 16 blocks are deleted per transaction', () => {
    write();
    isWaiting = true;
    written = [];
    let isDone = false;
    channel.cut(() => {
      isDone = true;
    });
    expect([channel.kept, isDone, withBytes(256).length]).toEqual([0, false, 256]);
    settle(1);
    expect([channel.kept, isDone, withBytes(256).length]).toEqual([256, true, 256]);
    expect(() => channel.block(7)).toThrow(elsewhere);
    settle();
    const isBlock = (each: DiskOperation): boolean =>
      each.type === 'remove' && each.key[KEY_SUFFIX_OFFSET - 1] === TABLES.block;
    const removed = written.map((each) => each.filter(isBlock).length);
    expect(removed[0]).toBe(0);
    expect(removed).toHaveLength(1 + 256 / 16);
    expect(Math.max(...removed)).toBe(16);
    expect(withBytes(256)).toEqual(STAY);
  });

  test.each([0, 1, 2, 9, 17])(
    'the work resumes after a restart that follows %i writes',
    (count) => {
      write();
      isWaiting = true;
      cut();
      settle(count);
      restart();
      settle();
      expect(channel.kept).toBe(count === 0 ? 0 : 256);
      expect(withBytes(256)).toHaveLength(count === 0 ? 256 : STAY.length);
    },
  );

  test('nothing more is written after the channel was left or the store was closed', () => {
    write();
    isWaiting = true;
    cut();
    settle(2);
    store.close();
    settle();
    expect(withBytes(256).length).toBeGreaterThan(200);
    restart();
    store.leaveChannel(CHANNEL_ID, () => {
      written = [];
    });
    settle();
    expect(written.flat().filter(({ type }) => type === 'put')).toEqual([]);
    expect(disk.range({ from: Uint8Array.of(0x10), to: Uint8Array.of(0x11), limit: 9 })).toEqual(
      [],
    );
  });

  test('the format version is raised in the same transaction as the first pruning', () => {
    const format = () => open(storeKey(), disk.get(storeKey()), u32);
    write();
    expect(format()).toBe(3);
    isWaiting = true;
    cut();
    settle(1);
    expect(format()).toBe(5);
    store.countStarts(1, () => {});
    settle();
    expect(format()).toBe(5);
    restart();
    expect(store.created).toBe(false);
  });
});

describe('pruning is rejected', () => {
  const rejected = (rule: RegExp): void => {
    written = [];
    expect(cut).toThrow(rule);
    expect([written, channel.kept]).toEqual([[], 0]);
  };

  test('if it would remove one of the newest 256 committed blocks', () => {
    write({ blocks: 600, committed: 510 });
    rejected(/latest 256 committed blocks must not be pruned/);
    const hard = hardState(2, 0, indexOf(511));
    store.commit([{ channel, ...NOTHING, hard }], () => {});
    cut();
    expect(channel.kept).toBe(256);
  });

  test('while the ids of the blocks are not yet in the index', () => {
    write({ indexed: 254 });
    rejected(/ids are indexed/);
  });

  test('while the tree lacks the hash of one of the blocks', () => {
    write({ isHashed: (number) => number !== 255 });
    rejected(/all their hashes are stored/);
  });

  test('if a block is damaged and must be repaired first', () => {
    write();
    disk.damage(numberedKey(channel.slot, TABLES.number, 7), (value) => value.subarray(1));
    expect(cut).toThrow(expect.objectContaining({ code: 'RECORD_DAMAGED' }));
    expect(channel.kept).toBe(0);
  });

  test('while the tree lacks the subtree root of the blocks', () => {
    write({ roots: 0 });
    rejected(/subtree root is stored/);
  });

  test('if the blocks come after a fork, because they are the evidence', () => {
    write();
    channel.markForked(255, () => {});
    rejected(/evidence/);
    channel.markForked(256, () => {});
    cut();
    expect(channel.kept).toBe(256);
  });

  test('while an earlier pruning is not yet durable', () => {
    write({ blocks: 900 });
    isWaiting = true;
    cut();
    expect(cut).toThrow(/a prune must be durable before the next one begins/);
    settle();
    cut();
    settle();
    expect(channel.kept).toBe(512);
  });
});
