import type { EntryKind, Index, Term } from '@cairn/raft';
import { MemoryDisk } from '@cairn/test/support/memory';
import { beforeEach, describe, expect, test } from 'vitest';
import {
  channelKey,
  numberedKey,
  singletonKey,
  slotRange,
  storeKey,
  TABLES,
  tableRange,
} from '../src/format/keys.ts';
import { CODECS, put } from '../src/format/records.ts';
import {
  type ChannelStore,
  type ChannelUpdate,
  FORMAT_VERSION,
  FORMAT_VERSION_RUNS,
  type IndexBatch,
  Store,
  StoreError,
} from '../src/index.ts';
import { sourceOf } from './support/index-batch.ts';
import { hardState, NOTHING } from './support/model.ts';

const DIRECTORY = 12_345;
const options = { directory: () => DIRECTORY };
const channelId = (seed: number): Uint8Array => new Uint8Array(32).fill(seed);
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** A manually driven disk, and a store with one channel on it. */
let actions: (() => void)[] = [];
let disk: MemoryDisk;
let store: Store;
let channel: ChannelStore;
const settle = (): void => {
  for (const action of actions.splice(0)) action();
};

beforeEach(() => {
  actions = [];
  disk = new MemoryDisk({ schedule: (action) => actions.push(action) });
  store = Store.open(disk, options);
  channel = created(store, 'mychannel', 1);
});

function created(inStore: Store, name: string, seed: number): ChannelStore {
  let ready: ChannelStore | undefined;
  inStore.createChannel({ name, channelId: channelId(seed), genesis: bytes(name) }, (one) => {
    ready = one;
  });
  settle();
  return ready!;
}

const entry = (index: number, term: number, kind: EntryKind, number: number | null) => ({
  index: index as Index,
  term: term as Term,
  kind,
  block: number === null ? null : { number, bytes: bytes(`block ${number} of term ${term}`) },
});

function write(update: Partial<ChannelUpdate>): void {
  store.commit([{ channel, ...NOTHING, ...update }], () => {});
  settle();
}

/** Entries 2 (no-op), 3 to 5 (blocks 1 to 3) of term 2; committed up to 4. */
function writeSome(): void {
  const entries = [
    entry(2, 2, 'noop', null),
    entry(3, 2, 'data', 1),
    entry(4, 2, 'config', 2),
    entry(5, 2, 'data', 3),
  ];
  write({ hard: hardState(2, 1, 4), entries });
}

const batch = (mark: number, ...ids: readonly [string, number][]): IndexBatch => ({
  mark,
  sources: ids.map(([id, block]) => sourceOf(block, [id], () => new Uint8Array(32).fill(3))),
});

const rejected = (code: string) => expect.objectContaining({ code });

describe('a store', () => {
  test('is created only once, keeps the number that identifies its data directory, and reports whether it is new', () => {
    expect(store.created).toBe(true);
    const again = Store.open(disk, { directory: () => 99 });
    expect(again.created).toBe(false);
    expect(again.directory).toBe(DIRECTORY);
  });

  test('is not created unless creation is allowed', () => {
    const empty = new MemoryDisk({ schedule: () => {} });
    expect(() => Store.open(empty, { directory: null })).toThrow(rejected('STORE_MISSING'));
  });

  test.each([
    [FORMAT_VERSION_RUNS + 1, 'STORE_TOO_NEW'],
    [FORMAT_VERSION - 1, 'STORE_TOO_OLD'],
  ] as const)(
    'of format %i is rejected with %s, whatever follows the version number',
    (formatVersion, code) => {
      const record = { formatVersion, directory: DIRECTORY, channelCount: 0, starts: 0 };
      const other = put(storeKey(), CODECS.store, record);
      disk.damage(storeKey(), () => ('value' in other ? other.value : null));
      expect(() => Store.open(disk, options)).toThrow(rejected(code));
    },
  );

  test('lists its channels in creation order, and only after they are durable', () => {
    let durable = false;
    const second = { name: 'second', channelId: channelId(2), genesis: bytes('g') };
    store.createChannel(second, () => {
      durable = true;
    });
    expect(store.channels().map(({ name }) => name)).toEqual(['mychannel']);
    expect(() => store.channel(channelId(2))).toThrow(rejected('CHANNEL_UNKNOWN'));
    settle();
    expect(durable).toBe(true);
    expect(store.channels().map(({ name, slot }) => [name, slot])).toEqual([
      ['mychannel', 0],
      ['second', 1],
    ]);
    expect(Store.open(disk, options).channels()).toEqual(store.channels());
  });

  test('forgets a channel that the orderer has left, and never reuses its slot or its node identity', () => {
    const other = created(store, 'other', 2);
    for (let number = 1; number <= 700; number += 1) {
      const entries = [entry(number + 1, 1, 'data', number)];
      store.commit([{ ...NOTHING, channel, entries }], () => {});
      settle();
    }
    let isLeft = false;
    store.leaveChannel(channelId(1), () => {
      isLeft = true;
    });
    settle();
    expect(isLeft).toBe(true);
    const records = (slot: number) => disk.range({ ...slotRange(slot), limit: 10_000 }).length;
    const first = records(0);
    settle();
    // Records are deleted in small steps, so a kill leaves some for the next start.
    expect(records(0)).toBeLessThan(first);
    expect(records(0)).toBeGreaterThan(1_000);
    actions = [];
    disk = disk.afterCrash({ schedule: (action) => actions.push(action) });
    const again = Store.open(disk, { directory: () => DIRECTORY + 1 });
    again.resumeDeletions();
    while (actions.length > 0) settle();
    expect(records(0)).toBe(0);
    expect(records(other.slot)).toBeGreaterThan(0);
    expect(again.channels().map(({ name }) => name)).toEqual(['other']);
    expect(again.left().map(({ name }) => name)).toEqual(['mychannel']);
    // The channel's votes were deleted, so the recreated channel needs a new directory number.
    // Otherwise, it could be mistaken for the same Raft node.
    expect(created(again, 'mychannel', 1)).toMatchObject({ slot: 2, directory: DIRECTORY + 1 });
    expect(created(again, 'third', 3)).toMatchObject({ slot: 3, directory: DIRECTORY });
  });

  test('rejects a second channel with the same name or id, even before the first is durable', () => {
    const second = { name: 'second', channelId: channelId(2), genesis: bytes('g') };
    store.createChannel(second, () => {});
    const sameName = { ...second, channelId: channelId(3) };
    const sameId = { ...second, name: 'third' };
    expect(() => store.createChannel(sameName, () => {})).toThrow(rejected('CHANNEL_EXISTS'));
    expect(() => store.createChannel(sameId, () => {})).toThrow(rejected('CHANNEL_EXISTS'));
  });

  test('keeps channels separate, and writes a group commit for several channels as one transaction', () => {
    const second = created(store, 'second', 2);
    const update = (of: ChannelStore, block: number, id: string) => ({
      ...NOTHING,
      channel: of,
      hard: hardState(2, 0, 2),
      entries: [entry(2, 2, 'data', block)],
      index: batch(0, [id, 0]),
    });
    store.commit([update(channel, 1, 'a'), update(second, 1, 'b')], () => {});
    expect(disk.outstanding).toBe(1);
    settle();
    expect(channel.lookup('a')).not.toBeNull();
    expect(channel.lookup('b')).toBeNull();
    expect(second.lookup('b')).not.toBeNull();
    expect(second.lookup('a')).toBeNull();
  });

  test('writes no part of a group commit in which one update breaks a rule', () => {
    const second = created(store, 'second', 2);
    const good = { ...NOTHING, channel, hard: hardState(5, 1, 1) };
    const bad = { ...NOTHING, channel: second, hard: hardState(1, 0, 7) };
    expect(() => store.commit([good, bad], () => {})).toThrow(rejected('RULE_BROKEN'));
    expect(disk.outstanding).toBe(0);
    write({ hard: hardState(2, 1, 1) });
    expect(channel.load().hard.term).toBe(2);
  });
});

describe('a channel', () => {
  test('starts with block 0 committed at index 1, term 1, and an empty log after it', () => {
    expect(channel.load()).toEqual({
      hard: { term: 1, vote: 0, commit: 1 },
      terms: [{ first: 1, term: 1 }],
      first: 2,
      last: 1,
      newestNumber: 0,
      configBlocks: [{ number: 0, index: 1 }],
      indexMark: -1,
    });
    expect(channel.block(0)).toEqual(bytes('mychannel'));
    expect(channel.entryAt(1 as Index)).toBeNull();
    expect(channel.numberAtIndex(1 as Index)).toBe(0);
  });

  test('shows no part of an update before it is durable', () => {
    store.commit([{ channel, ...NOTHING, entries: [entry(2, 1, 'data', 1)] }], () => {});
    expect(channel.load().last).toBe(1);
    expect(channel.block(1)).toBeNull();
    expect(() => channel.entries(2 as Index, 3 as Index, 1)).toThrow(/only durable entries/);
    settle();
    expect(channel.load().last).toBe(2);
    expect(channel.block(1)).toEqual(bytes('block 1 of term 1'));
  });

  test('hides truncated entries as soon as the truncation is issued, before it is durable', () => {
    writeSome();
    const replacing = { truncateFrom: 5 as Index, entries: [entry(5, 3, 'noop', null)] };
    store.commit([{ channel, ...NOTHING, hard: hardState(3, 0, 4), ...replacing }], () => {});
    expect(channel.load().last).toBe(5);
    expect(channel.block(3)).toBeNull();
    expect(channel.entryAt(5 as Index)).toBeNull();
    expect(channel.block(2)).not.toBeNull();
    settle();
    expect(channel.entryAt(5 as Index)).toEqual({ index: 5, term: 3, kind: 'noop', number: null });
    expect(channel.block(3)).toBeNull();
    expect(channel.load().newestNumber).toBe(2);
  });

  test('leaves no records of truncated entries', () => {
    writeSome();
    write({
      hard: hardState(3, 0, 4),
      entries: [entry(6, 3, 'config', 4), entry(7, 3, 'data', 5)],
    });
    write({ truncateFrom: 5 as Index, entries: [entry(5, 3, 'data', 3)] });
    const numbersIn = (table: 'log' | 'number' | 'block' | 'configBlock') =>
      disk
        .range({ ...tableRange(0, TABLES[table]), limit: 100 })
        .map(({ key }) => Number(Buffer.from(key).readBigUInt64BE(6)));
    expect(numbersIn('log')).toEqual([1, 2, 3, 4, 5]);
    expect(numbersIn('number')).toEqual([0, 1, 2, 3]);
    expect(numbersIn('block')).toEqual([0, 1, 2, 3]);
    expect(numbersIn('configBlock')).toEqual([0, 2]);
  });

  test('returns at least one entry, and as many more as fit', () => {
    writeSome();
    const read = (bytesMax: number) =>
      channel.entries(2 as Index, 6 as Index, bytesMax).map(({ index }) => index);
    const one = bytes('block 1 of term 2').length;
    expect(read(0)).toEqual([2]);
    expect(read(one)).toEqual([2, 3]);
    expect(read(2 * one)).toEqual([2, 3, 4]);
    expect(channel.entries(3 as Index, 6 as Index, 0)).toHaveLength(1);
  });
});

describe('assertions that stay on in production', () => {
  const broken: Record<string, [Partial<ChannelUpdate>, RegExp]> = {
    'the term never decreases': [{ hard: hardState(1, 1, 4) }, /term never decreases/],
    'a vote never changes within its term': [{ hard: hardState(2, 3, 4) }, /vote never changes/],
    'a vote is not taken back within its term': [{ hard: hardState(2, 0, 4) }, /vote never/],
    'the commit index never decreases': [
      { hard: hardState(2, 1, 3) },
      /commit index never decreases/,
    ],
    'the commit index is within the log': [{ hard: hardState(2, 1, 6) }, /within the log/],
    'nothing committed is truncated': [{ truncateFrom: 4 as Index }, /at or below the commit/],
    'a truncation begins within the log': [{ truncateFrom: 7 as Index }, /within the log/],
    'entries follow the log': [{ entries: [entry(7, 2, 'data', 4)] }, /contiguous/],
    'entries do not overwrite without truncation': [
      { entries: [entry(5, 2, 'data', 3)] },
      /contiguous/,
    ],
    'terms never decrease along the log': [
      { entries: [entry(6, 1, 'data', 4)] },
      /never decrease along/,
    ],
    'no entry is of a later term than the current': [
      { entries: [entry(6, 3, 'data', 4)] },
      /not beyond the current term/,
    ],
    'block numbers are contiguous': [{ entries: [entry(6, 2, 'data', 5)] }, /block numbers/],
    'a replaced block keeps its number': [
      { truncateFrom: 5 as Index, entries: [entry(5, 2, 'data', 4)] },
      /block numbers/,
    ],
    'a no-op has no block': [
      { entries: [entry(6, 2, 'noop', 4)] },
      /except a no-op must have a block/,
    ],
    'a data entry has one': [
      { entries: [entry(6, 2, 'data', null)] },
      /except a no-op must have a block/,
    ],
    'the mark never passes the newest committed block': [
      { index: batch(3) },
      /never passes the newest committed/,
    ],
    'index records belong to new blocks': [
      { index: batch(1, ['a', 2]) },
      /previous index mark and the new/,
    ],
    'ids are printable': [{ index: batch(1, ['ä', 1]) }, /printable ASCII/],
  };
  test.each(Object.entries(broken))('%s', (_, [update, sentence]) => {
    writeSome();
    const attempt = () => store.commit([{ channel, ...NOTHING, ...update }], () => {});
    expect(attempt).toThrow(rejected('RULE_BROKEN'));
    expect(attempt).toThrow(sentence);
    expect(disk.outstanding).toBe(0);
  });

  test('the number of the last indexed block never decreases', () => {
    writeSome();
    write({ index: batch(2, ['a', 1]) });
    expect(() => write({ index: batch(1) })).toThrow(/mark never decreases/);
  });

  test('the assertions also cover updates that are issued but not yet durable', () => {
    writeSome();
    const commit = (update: Partial<ChannelUpdate>) =>
      store.commit([{ channel, ...NOTHING, ...update }], () => {});
    commit({ hard: hardState(3, 2, 5), entries: [entry(6, 3, 'data', 4)] });
    expect(() => commit({ hard: hardState(3, 1, 5) })).toThrow(/vote never changes/);
    expect(() => commit({ truncateFrom: 5 as Index })).toThrow(/at or below the commit/);
    commit({ truncateFrom: 6 as Index, entries: [entry(6, 3, 'noop', null)] });
    commit({ hard: hardState(3, 2, 6), entries: [entry(7, 3, 'data', 4)], index: batch(3) });
    settle();
    expect(channel.load()).toMatchObject({ last: 7, newestNumber: 4, indexMark: 3 });
  });

  test('a channel is written at most once per group commit', () => {
    const update = { channel, ...NOTHING };
    expect(() => store.commit([update, update], () => {})).toThrow(/only once per turn/);
  });
});

describe('damaged records', () => {
  beforeEach(writeSome);

  const flipped = (value: Uint8Array): Uint8Array => {
    const changed = Uint8Array.from(value);
    changed[changed.length >> 1]! ^= 4;
    return changed;
  };

  /** Each record of the channel, paired with a read that needs the record. */
  const reads: Record<string, [() => Uint8Array, (of: ChannelStore) => unknown]> = {
    'the block': [() => numberedKey(0, TABLES.block, 2), (of) => of.block(2)],
    'its number record': [() => numberedKey(0, TABLES.number, 2), (of) => of.indexOfBlock(2)],
    'its log record': [() => numberedKey(0, TABLES.log, 4), (of) => of.entryAt(4 as Index)],
    'the newest log record': [() => numberedKey(0, TABLES.log, 5), () => reopened()],
    'the state': [() => singletonKey(0, TABLES.state), () => reopened()],
    'the term runs': [() => singletonKey(0, TABLES.terms), () => reopened()],
    'a config block record': [() => numberedKey(0, TABLES.configBlock, 2), () => reopened()],
    'the channel': [() => channelKey(0), () => reopened()],
    'the store': [() => storeKey(), () => reopened()],
  };
  const reopened = () => Store.open(disk, options).channel(channelId(1));

  test.each(Object.entries(reads))(
    '%s: a flipped bit is reported, and the record is never used',
    (_, [key, read]) => {
      disk.damage(key(), flipped);
      expect(() => read(channel)).toThrow(rejected('RECORD_DAMAGED'));
    },
  );

  test.each(Object.entries(reads))(
    '%s: a missing record counts as damage, never as the end of the log',
    (_, [key, read]) => {
      disk.damage(key(), () => null);
      expect(() => read(channel)).toThrow(rejected('RECORD_DAMAGED'));
    },
  );

  test('a block that is stored under the wrong number is reported with channel and number', () => {
    const other = channel.block(1)!;
    disk.damage(numberedKey(0, TABLES.block, 2), () => other);
    const error = caught(() => channel.block(2));
    expect(error.details).toEqual({ channel: 'mychannel', record: 'block', number: 2 });
    expect(error.message).toMatch(/channel mychannel is damaged: block 2 does not match/);
  });

  test('one damaged channel does not affect the others', () => {
    created(store, 'second', 2);
    disk.damage(singletonKey(0, TABLES.state), flipped);
    const again = Store.open(disk, options);
    expect(() => again.channel(channelId(1))).toThrow(rejected('RECORD_DAMAGED'));
    expect(again.channel(channelId(2)).block(0)).toEqual(bytes('second'));
  });
});

function caught(action: () => unknown): StoreError {
  try {
    action();
  } catch (error) {
    if (error instanceof StoreError) return error;
  }
  throw new Error('expected a StoreError');
}
