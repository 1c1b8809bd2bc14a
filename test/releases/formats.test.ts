/**
 * Compares the bytes of each stored record and frame with a golden file for its format version.
 *
 * Old data and other releases rely on these versions, so any change to the bytes needs a new
 * version. A golden file is written once, and never changed.
 */

import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { thisRelease } from '@cairn/orderer';
import { addMacs, macKeysOf, openFrame } from '@cairn/orderer/frames';
import { nodeCrypto } from '@cairn/platform';
import type { Entry, Index, MemberId, Term } from '@cairn/raft';
import {
  downgradeSteps,
  type EntryToWrite,
  encodeFiller,
  FORMAT_VERSION,
  FORMAT_VERSION_LOGGED,
  FORMAT_VERSION_PRUNED,
  FORMAT_VERSION_RUNS,
  Store,
  WriteAheadLog,
} from '@cairn/store';
import { MemoryDisk } from '@cairn/testing/memory';
import { joinPieces } from '@cairn/transport';
import { expect, test } from 'vitest';
import { bytesOf, frameOfEachKind } from '../support/frame-samples.ts';

type Samples = Readonly<Record<string, string>>;

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

/** `number` is the format version of these samples. */
function expectKept(what: 'store' | 'frames', number: number | string, samples: Samples): void {
  const path = fileURLToPath(new URL(`formats/${what}-${number}.json`, import.meta.url));
  if (!existsSync(path)) {
    writeFileSync(path, `${JSON.stringify(samples, null, 2)}\n`);
    expect.fail(`Format ${number} of the ${what} is new: commit ${path}, which was written now.`);
  }
  const kept = JSON.parse(readFileSync(path, 'utf8')) as Samples;
  const names = [...new Set([...Object.keys(kept), ...Object.keys(samples)])];
  const changed = names.filter((name) => kept[name] !== samples[name]);
  const remedy =
    what === 'store'
      ? 'raise FORMAT_VERSION in packages/store/src/store.ts and migrate the older format'
      : 'raise the version in packages/orderer/src/frames/envelope.ts and still read the older one';
  expect(changed, `These bytes changed under the old number ${number}: ${remedy}`).toEqual([]);
}

const hard = (term: number, vote: number, commit: number) => ({
  term: term as Term,
  vote: vote as MemberId,
  commit: commit as Index,
});

/** Releases up to 0.5 ignore these tables. */
const isOfIdIndex = (key: Uint8Array): boolean =>
  key[0] === 0x10 && 'efmp'.includes(String.fromCharCode(key[5]!));

function downgrade(disk: MemoryDisk): void {
  for (const { operations } of downgradeSteps(disk)) disk.commit(operations, () => {});
}

/** Returns every record that the store wrote, by key. */
function storedRecords(): Samples {
  const disk = new MemoryDisk({ schedule: (action) => action() });
  const found: Record<string, string> = {};
  const note = (): void => {
    const all = { from: Uint8Array.of(0), to: Uint8Array.of(0xff), limit: 1_000 };
    for (const { key, value } of disk.range(all)) found[hex(key)] ??= hex(value);
  };
  const done = (): void => {};
  const store = Store.open(disk, { directory: () => 0x1_2345_6789 });
  store.countStarts(3, done);
  const seal = bytesOf(8, 7);
  store.peerStarts.record(
    'orderer2',
    { directory: 77, starts: 5, nonce: 6, seal, key: null },
    done,
  );
  store.storeGrowth({ emptyBytes: 1, blockBytes: 2, sinceMs: 3, hours: [[4, 5]] });
  const named = (name: string, first: number) => ({
    name,
    channelId: bytesOf(32, first),
    genesis: bytesOf(40, first + 1),
  });
  store.prepareChannel(named('later', 9), done);
  store.createChannel(named('orders', 1), done);
  store.createChannel(named('audit', 2), done);
  note();
  const channel = store.channel(bytesOf(32, 1));
  const entry = (index: number, kind: Entry['kind'], number: number | null): EntryToWrite => ({
    index: index as Index,
    term: 2 as Term,
    kind,
    block: number === null ? null : { number, bytes: bytesOf(50, number) },
  });
  const entries = [entry(2, 'noop', null), entry(3, 'data', 1), entry(4, 'config', 2)];
  const change = { truncateFrom: 0 as Index, hard: hard(2, 1, 4) };
  store.commit([{ channel, ...change, entries, index: null }], done);
  const ids = { bytes: Buffer.from('id-1id-2'), count: 2 };
  const places = { idStarts: Uint32Array.of(0, 4), idLengths: Uint8Array.of(4, 4) };
  const source = { block: 1, ids: { ...ids, ...places } };
  const sources = [{ ...source, leaves: bytesOf(64, 3) }];
  store.commit([{ channel, ...change, entries: [], index: { mark: 2, sources } }], done);
  channel.markForked(2, done);
  store.leaveChannel(bytesOf(32, 2), done);
  downgrade(disk);
  for (const { key, value } of disk.range({
    from: Uint8Array.of(0),
    to: Uint8Array.of(0xff),
    limit: 1_000,
  })) {
    if (!isOfIdIndex(key) && found[hex(key)] !== hex(value))
      found[`${hex(key)} later`] = hex(value);
  }
  return found;
}

/** Creates a channel with this many blocks after block 0, and the root of the first 256. */
function withBlocks(count: number) {
  const disk = new MemoryDisk({ schedule: (action) => action() });
  const store = Store.open(disk, {
    directory: () => 7,
    randomBytes: (length) => bytesOf(length, 5),
  });
  const channelId = bytesOf(32, 1);
  const done = (): void => {};
  store.createChannel({ name: 'orders', channelId, genesis: bytesOf(40, 2) }, done);
  const channel = store.channel(channelId);
  const entries = Array.from({ length: count }, (_, at): EntryToWrite => {
    const block = { number: at + 1, bytes: bytesOf(9, at), hash: bytesOf(32, at) };
    return { index: (at + 2) as Index, term: 1 as Term, kind: 'data', block };
  });
  const change = { channel, truncateFrom: 0 as Index, hard: hard(1, 0, count + 1) };
  const roots = [{ level: 1, index: 0, root: bytesOf(32, 3) }];
  store.commit([{ ...change, entries, index: null }], done);
  store.commit([{ ...change, entries: [], index: { mark: 256, sources: [], roots } }], done);
  return { disk, store, channel, done };
}

/**
 * Returns the Merkle tree's records. Older releases read the first of them as an ordinary block
 * number record, and ignore the rest.
 */
function treeRecords(): Samples {
  const { disk, channel, done } = withBlocks(256);
  channel.tree.keepHandover(2, bytesOf(5, 4), done);
  const all = disk.range({ from: Uint8Array.of(0x10), to: Uint8Array.of(0x11), limit: 1_000 });
  const samples = all.filter(({ key }) => {
    const table = String.fromCharCode(key[5]!);
    return table === 'H' || table === 'V' || (table === 'N' && key.at(-2) === 1);
  });
  return Object.fromEntries(samples.map(({ key, value }) => [hex(key), hex(value)]));
}

/** Returns the records that exist only after pruning. */
function cutRecords(): Samples {
  const { disk, channel, done } = withBlocks(512);
  channel.cut(done);
  channel.markMissingInArchive(7, done);
  downgrade(disk);
  const all = disk.range({ from: Uint8Array.of(0), to: Uint8Array.of(0x11), limit: 1_000 });
  const samples = all.filter(({ key }) => {
    return key.length === 1 || 'DEK'.includes(String.fromCharCode(key[5]!));
  });
  return Object.fromEntries(
    samples.map(({ key, value }) => [hex(key), value.length < 100 ? hex(value) : sha256(value)]),
  );
}

/**
 * Returns the id index's records after pruning has passed the last block that the legacy index
 * covers. They include a merged run, and the obsolete records that the merge left behind.
 */
function indexRecords(): Samples {
  const { disk, store, channel, done } = withBlocks(512);
  channel.cut(done);
  for (let mark = 257; mark < 266; mark += 1) {
    const bytes = Buffer.from(`payment-${mark}`.padEnd(mark - 246, '+'));
    const ids = {
      bytes,
      count: 1,
      idStarts: Uint32Array.of(0),
      idLengths: Uint8Array.of(bytes.length),
    };
    const index = { mark, sources: [{ block: mark, ids, leaves: bytesOf(32, 3) }] };
    store.commit([{ channel, hard: null, truncateFrom: 0 as Index, entries: [], index }], done);
  }
  const all = disk.range({ from: Uint8Array.of(0), to: Uint8Array.of(0x11), limit: 10_000 });
  const samples = all.filter(({ key }) => key.length === 1 || isOfIdIndex(key));
  return Object.fromEntries(samples.map(({ key, value }) => [hex(key), hex(value)]));
}

/**
 * Returns the gate, and the sectors of a log: two short records, a long one, and filler. `0{N}`
 * stands for N zero digits.
 */
function logRecords(): Samples {
  const disk = new MemoryDisk({ schedule: (action) => action() });
  const logId = bytesOf(16, 9);
  const file = Buffer.alloc(256 * 1024, encodeFiller(logId));
  const write = (bytes: Uint8Array, offset: number, done: () => void): void => {
    file.set(bytes, offset);
    done();
  };
  const clock = { after: () => ({ cancel() {} }) };
  const log = new WriteAheadLog(disk, { logId, bytes: file.length, write }, clock);
  const [key, done] = [Uint8Array.of(0x10, 2, 3), (): void => {}];
  log.commit([{ type: 'put', key: Uint8Array.of(1), value: bytesOf(8, 1) }], done);
  log.flush(done);
  log.commit([{ type: 'put', key, value: bytesOf(5, 2) }], done);
  log.flush(done);
  log.commit(
    [
      { type: 'remove', key },
      { type: 'put', key, value: new Uint8Array(0) },
    ],
    done,
  );
  log.commit([{ type: 'put', key, value: new Uint8Array(5_000).fill(7, 4_050, 4_060) }], done);
  const gates = disk.range({ from: Uint8Array.of(0), to: key, limit: 10 });
  const sectors = Array.from({ length: 9 }, (_, at) => [
    `sector ${at}`,
    hex(file.subarray(at * 4_096, (at + 1) * 4_096)).replace(
      /0{64,}/g,
      (zeros) => `0{${zeros.length}}`,
    ),
  ]);
  return Object.fromEntries([...gates.map(({ key, value }) => [hex(key), hex(value)]), ...sectors]);
}

const sha256 = (bytes: Uint8Array): string =>
  `sha256 ${createHash('sha256').update(bytes).digest('hex')}`;

const frames = (): readonly Uint8Array[] =>
  frameOfEachKind({
    origin: { channelId: bytesOf(32, 5), node: 3, directory: 0x1_0000_0002 },
    directory: 5,
    term: 9,
    heartbeatOf: bytesOf(32, 6),
    members: [4, 5],
  });

test('stored records match their format version', () => {
  expectKept('store', FORMAT_VERSION, storedRecords());
});

test('tree records match their format version', () => {
  expectKept('store', `${FORMAT_VERSION}-tree`, treeRecords());
});

test('pruning records match their format version', () => {
  expectKept('store', FORMAT_VERSION_PRUNED, cutRecords());
});

test('id index records match their format version', () => {
  expectKept('store', FORMAT_VERSION_RUNS, indexRecords());
});

test('the write-ahead log and its gate match their format version', () => {
  expectKept('store', FORMAT_VERSION_LOGGED, logRecords());
});

test('frames match their version', () => {
  const all = frames().map((bytes) => {
    const frame = openFrame(bytes);
    if (typeof frame === 'string') throw new Error(`a frame is refused: ${frame}`);
    return [frame.kind, bytes] as const;
  });
  const first = frames()[0]!;
  const beyond = Uint8Array.from(first, (byte, at) => (at === 1 ? all.length + 1 : byte));
  expect(openFrame(beyond), 'a sample of every kind is here').toBe('unknownKind');
  const [own, other] = [1, 2].map((seed) => nodeCrypto.createSigner(bytesOf(32, seed)));
  const { sending } = macKeysOf(nodeCrypto, own!, other!.publicKey);
  for (const { number, write } of thisRelease.frames) {
    const samples = all.map(([kind, bytes]) => {
      const numbers = { version: number, start: 12, count: 13, challenge: 14, response: 15 };
      const keys = Array.from({ length: Math.max(1, bytes[3]!) }, () => sending);
      const written = write(bytes, ['policies.writers']);
      const sent = addMacs(nodeCrypto, written, keys, numbers);
      return [kind, hex(joinPieces(sent))] as const;
    });
    // Only processes that advertise health frames receive them, so they needed no new version.
    const { health, ...required } = Object.fromEntries(samples);
    expectKept('frames', number, required);
    expectKept('frames', `${number}-health`, { health: health! });
  }
});
