/** Pruning: which blocks are pruned, depending on their age and on what the archives serve. */
import { blockFilePath, TILE_WIDTH, toHex, utf8, utf8Decode } from '@cairn/ledger';
import { networkFailure } from '@cairn/platform';
import { beforeEach, describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../../support/memory-cluster.ts';

const FIRST = 'http://first.example';
const SECOND = 'http://second.example';
/** Stands in for the hour during which an archive must serve blocks before they are pruned. */
const HOUR_MS = 10_000;
const KEEP_MS = 60_000;
/** The store's tables for block hashes and subtree roots. */
const TREE_TABLES = ['E', 'H'];
const names = ['orderer1', 'orderer2', 'orderer3'];

let cluster: MemoryCluster;
let channelId: string;
/** All ordered blocks, including pruned ones. */
let blocks: Uint8Array[];
/** The errors that `orderer1` has logged. */
let errors: string[];
/** The log lines of `orderer1` about pruning. */
let told: string[];

const fileOf = (index: number, width = TILE_WIDTH): string =>
  `${channelId}/${blockFilePath({ index, width })}`;

function order(height: number): void {
  const leader = cluster.leader()!.name;
  for (let next = cluster.channelOf(leader).height; next < height; next += 1) {
    cluster.request(subjects.submit('mychannel'), `${next}`, { 'Nats-Msg-Id': `id-${next}` });
    if (next % 50 === 0) cluster.world.runFor(200);
  }
  cluster.awaitHeight(height);
  cluster.world.runFor(5_000);
  const { visible } = cluster.channelOf(leader);
  while (blocks.length < height) blocks.push(Uint8Array.from(visible.bytesOf(blocks.length)));
}

/** Copies the blocks as `cairn archive` does. */
function archive(...addresses: readonly string[]): void {
  const { message } = cluster.call(subjects.fetch('mychannel'), 'checkpoint');
  for (const address of addresses) {
    cluster.archive.fill(address, channelId, blocks);
    cluster.archive.files.set(`${address}/${channelId}/checkpoint`, message!.payload as Uint8Array);
  }
}

const wait = (ms: number): void => cluster.world.runFor(ms);
const kept = (): number[] =>
  names.map(
    (name) => cluster.node(name).orderer!.store.channel(cluster.channelOf(name).channelId).kept,
  );
const staying = (name = 'orderer1'): string | undefined => {
  const { orderer } = cluster.node(name);
  return orderer!.prunerOf(cluster.channelOf(name))!.staying;
};

const hasCut = (blocks: number): boolean =>
  cluster.world.runUntil(() => kept().every((each) => each === blocks), 5_000);

const info = () => cluster.call(subjects.infoFrom('mychannel', 'orderer1'), '').json;

function start(durableAfterMs: number): void {
  cluster = new MemoryCluster({
    seed: 5,
    orderers: 3,
    batch: { maxTransactions: 1 },
    archives: [FIRST, SECOND],
    pruning: { keepMs: KEEP_MS, durableAfterMs },
  });
  errors = [];
  blocks = [];
  told = [];
  const log = { debug: () => {}, warn: () => {} };
  cluster.observe = (name) => ({
    logOf: () => ({
      ...log,
      info: (_, message) =>
        void (name === 'orderer1' && message.startsWith('Pruned old blocks') && told.push(message)),
      error: (_, message) => void (name === 'orderer1' && errors.push(message)),
    }),
  });
  cluster.start();
  cluster.awaitLeader();
  channelId = toHex(cluster.channelOf('orderer1').channelId);
  order(800);
}

test("an orderer learns an archive's progress and availability within a minute", () => {
  start(3_600_000);
  archive(FIRST, SECOND);
  wait(65_000);
  expect(info()).toMatchObject({ kept: 0, archivedHeight: 768 });
  expect(staying()).toBeUndefined();
  cluster.kill('orderer1');
  cluster.start('orderer1');
  wait(3_000);
  expect(info()).toMatchObject({ kept: 0, archivedHeight: 768 });
  cluster.archive.silent.add(SECOND);
  wait(125_000);
  expect(staying()).toBe(`${SECOND} cannot be read: the connection timed out.`);
  cluster.archive.silent.clear();
  order(1_100);
  archive(FIRST, SECOND);
  wait(130_000);
  expect(info()).toMatchObject({ kept: 0, archivedHeight: 1_024 });
  expect(staying()).toBeUndefined();
});

test('an archive with blocks of another history is reported', () => {
  start(3_600_000);
  archive(FIRST, SECOND);
  const path = `${FIRST}/${channelId}/checkpoint`;
  const { files } = cluster.archive;
  const [origin, size, , ...signatures] = utf8Decode(files.get(path)!)!.split('\n');
  const root = Buffer.alloc(32, 1).toString('base64');
  files.set(path, utf8([origin, size, root, ...signatures].join('\n')));
  wait(65_000);
  expect(staying()).toContain(`${FIRST} has blocks that mychannel does not have`);
  archive(FIRST);
  wait(65_000);
  expect(staying()).toBeUndefined();
});

describe('old blocks', () => {
  beforeEach(() => start(HOUR_MS));

  test('are pruned 256 at a time once they are old enough, and the latest 256 are kept', () => {
    archive(FIRST, SECOND);
    wait(KEEP_MS - 15_000);
    expect(kept()).toEqual([0, 0, 0]);
    wait(15_000);
    expect(hasCut(512)).toBe(true);
    wait(HOUR_MS);
    expect(hasCut(512)).toBe(true);
    expect(staying()).toBeUndefined();
    const { length } = cluster.archive.reads.filter(({ from, to }) => to - from > 4 * 1024 ** 2);
    expect(length).toBe(0);
    order(1_100);
    archive(FIRST, SECOND);
    wait(KEEP_MS + 2 * HOUR_MS);
    expect(hasCut(768)).toBe(true);
    expect(info()).toMatchObject({ kept: 768, archivedHeight: 1_024 });
    expect(errors).toEqual([]);
    expect(told).toEqual(['Pruned old blocks: blocks before 256 are now read from the archive']);
  });

  test('are kept until each archive has served them for an hour', () => {
    wait(KEEP_MS);
    expect(staying()).toContain(`${FIRST} has nothing of mychannel`);
    archive(FIRST);
    wait(3 * HOUR_MS);
    expect(kept()).toEqual([0, 0, 0]);
    expect(staying()).toContain(`${SECOND} has nothing of mychannel`);
    archive(SECOND);
    wait(HOUR_MS - 1_000);
    expect(kept()).toEqual([0, 0, 0]);
    wait(HOUR_MS + 5_000);
    expect(hasCut(512)).toBe(true);
  });

  test('are kept while an archive does not respond, and ordering continues', () => {
    archive(FIRST, SECOND);
    cluster.archive.silent.add(SECOND);
    wait(65_000);
    expect(staying()).toBe(`${SECOND} cannot be read: the connection timed out.`);
    wait(KEEP_MS + 2 * HOUR_MS);
    expect(kept()).toEqual([0, 0, 0]);
    expect(staying()).toBe(`${SECOND} cannot be read: the connection timed out.`);
    order(810);
    cluster.archive.silent.clear();
    wait(60_000 + 2 * HOUR_MS);
    expect(hasCut(512)).toBe(true);
  });

  test('are kept while an archive returns the wrong bytes', () => {
    archive(FIRST, SECOND);
    cluster.archive.damage(SECOND, channelId, 300);
    wait(KEEP_MS + 2 * HOUR_MS);
    expect(hasCut(256)).toBe(true);
    const file = `${SECOND}/${fileOf(1)}`;
    expect(staying()).toContain(`${file} is missing block 300`);
    const metrics = cluster.node('orderer1').orderer!;
    expect(metrics.prunerOf(cluster.channelOf('orderer1'))!.faultyFiles).toEqual([file]);
    expect(errors).toHaveLength(1);
    expect(errors[0]).toContain(file);
    archive(SECOND);
    wait(60_000 + HOUR_MS);
    expect(hasCut(512)).toBe(true);
    expect(staying()).toBeUndefined();
  });

  test('are kept, and not reported as lost, while the archive denies access or a cache responds in its place', () => {
    archive(FIRST, SECOND);
    const { refused } = cluster.archive;
    const file = `${SECOND}/${fileOf(0)}`;
    const faulty = () =>
      cluster.node('orderer1').orderer!.prunerOf(cluster.channelOf('orderer1'))!.faultyFiles;
    for (const [cause, said] of [
      ['notAllowed', `${file} cannot be read: the server does not allow it (status 403).`],
      ['cached', `${file} could not be confirmed to exist: a cache answers instead of the server`],
    ] as const) {
      refused.set(file, networkFailure(cause, cause === 'notAllowed' ? ' (status 403)' : ''));
      wait(KEEP_MS + 2 * HOUR_MS);
      expect(kept()).toEqual([0, 0, 0]);
      expect(staying()).toContain(said);
      expect(faulty()).toEqual([]);
    }
    refused.clear();
    wait(60_000 + 2 * HOUR_MS);
    expect(hasCut(512)).toBe(true);
    expect(staying()).toBeUndefined();
  });

  test('that are lost everywhere can be restored only from a backup, and operators are told so', () => {
    archive(FIRST, SECOND);
    wait(KEEP_MS + HOUR_MS);
    expect(hasCut(512)).toBe(true);
    for (const address of [FIRST, SECOND]) cluster.archive.damage(address, channelId, 300);
    expect(cluster.call(subjects.fetch('mychannel'), '300').json).toMatchObject({
      error: { code: 'ARCHIVE_DAMAGED' },
    });
    wait(70_000);
    expect(names.map(staying).join()).toContain('can only be restored from a copy');
  });

  test('are reported as missing from an archive as soon as a reader notices, before the next periodic check', () => {
    archive(FIRST, SECOND);
    wait(KEEP_MS + HOUR_MS);
    expect(hasCut(512)).toBe(true);
    wait(3_000);
    cluster.archive.files.delete(`${FIRST}/${fileOf(1)}`);
    cluster.archive.files.delete(`${SECOND}/${fileOf(1)}`);
    const requested = subjects.fetchFrom('mychannel', 'orderer1');
    expect(cluster.call(requested, '300').json).toMatchObject({
      error: { code: 'ARCHIVE_UNREACHABLE' },
    });
    wait(2_000);
    expect(staying()).toContain(`${fileOf(1)} is missing block 300`);
  });

  test('do not stop the channel if their hashes are damaged after pruning', () => {
    archive(FIRST, SECOND);
    wait(KEEP_MS + HOUR_MS);
    expect(hasCut(512)).toBe(true);
    const channel = cluster.channelOf('orderer1');
    const { content } = cluster.node('orderer1');
    const isOfTree = (key: string): boolean => key[0] === '\x10' && TREE_TABLES.includes(key[5]!);
    for (const key of [...content.keys()].filter(isOfTree)) {
      content.set(key, new Uint8Array(content.get(key)!.length));
    }
    wait(2 * HOUR_MS);
    expect(channel.problem).toBeNull();
    expect(cluster.channelOf('orderer1')).toBe(channel);
  });

  test('are no longer pruned once an archive has lost a pruned block, even after a restart', () => {
    archive(FIRST, SECOND);
    wait(KEEP_MS + HOUR_MS);
    expect(hasCut(512)).toBe(true);
    for (const index of [0, 1]) cluster.archive.files.delete(`${FIRST}/${fileOf(index)}`);
    wait(2 * HOUR_MS);
    expect(staying()).toContain(`${FIRST}/${channelId}/blocks/00`);
    order(1_100);
    const before = staying();
    cluster.kill('orderer1');
    cluster.start('orderer1');
    cluster.awaitLeader();
    archive(SECOND);
    cluster.world.runFor(2_000);
    expect(staying()).toBe(before);
    wait(KEEP_MS + 3 * HOUR_MS);
    expect(kept()).toEqual([512, 512, 512]);
    expect(staying()).toContain(`${FIRST}/${channelId}/blocks/00`);
    const { files } = cluster.archive;
    for (const index of [0, 1, 2]) {
      files.set(`${FIRST}/${fileOf(index)}`, files.get(`${SECOND}/${fileOf(index)}`)!);
    }
    const checkpoint = `${channelId}/checkpoint`;
    files.set(`${FIRST}/${checkpoint}`, files.get(`${SECOND}/${checkpoint}`)!);
    wait(60_000 + 3 * HOUR_MS);
    expect(hasCut(768)).toBe(true);
  });
});
