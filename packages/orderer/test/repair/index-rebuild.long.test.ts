/** A damaged id index is repaired without an operator, and no id is ordered twice meanwhile. */
import { HEADER_BYTES, toHex } from '@cairn/ledger';
import { verifyStore } from '@cairn/store';
import { MemoryDisk } from '@cairn/test/support/memory';
import { describe, expect, test, vi } from 'vitest';
import { type ClusterOptions, MemoryCluster, subjects } from '../support/memory-cluster.ts';

const NAME = 'orderer1';
const ARCHIVE = 'http://archive.example';

/** A channel with one transaction in each block, whose id is `id-` and the block's number. */
class Fixture {
  readonly cluster: MemoryCluster;
  readonly height: number;

  constructor(height: number, options: Partial<ClusterOptions> = {}) {
    this.height = height;
    this.cluster = new MemoryCluster({
      seed: 7,
      orderers: 1,
      batch: { maxTransactions: 1 },
      ...options,
    });
    this.cluster.start();
    this.cluster.awaitLeader();
    for (let number = 1; number < height; number += 1) this.submit(number);
    this.cluster.world.runFor(5_000);
  }

  get channel() {
    return this.cluster.channelOf(NAME);
  }

  get store() {
    return this.cluster.node(NAME).orderer!.store.channel(this.channel.channelId);
  }

  get info() {
    return this.cluster.call(subjects.infoFrom('mychannel', NAME), '').json;
  }

  submit(number: number) {
    return this.cluster.call(subjects.submit('mychannel'), 'x', { 'Nats-Msg-Id': `id-${number}` })
      .json;
  }

  archive(): void {
    const { cluster, channel } = this;
    const channelId = toHex(channel.channelId);
    cluster.archive.fill(
      ARCHIVE,
      channelId,
      cluster.blocksOf(NAME).map(({ bytes }) => bytes),
    );
    const { message } = cluster.call(subjects.fetch('mychannel'), 'checkpoint');
    cluster.archive.files.set(`${ARCHIVE}/${channelId}/checkpoint`, message!.payload as Uint8Array);
  }

  /** Kills the orderer, flips a bit in the last record of a table, and starts the orderer again. */
  restartWithFlip(table: string, where: 'key' | 'value' = 'value'): void {
    this.cluster.kill(NAME);
    const { content } = this.cluster.node(NAME);
    const keys = [...content.keys()].filter((key) => key[0] === '\x10' && key[5] === table);
    const key = keys.sort().at(-1)!;
    const value = content.get(key)!;
    content.delete(key);
    if (where === 'value') content.set(key, value.with(9, value[9]! ^ 1));
    else content.set(key.slice(0, 5) + String.fromCharCode(key.charCodeAt(5) ^ 1), value);
    this.cluster.start(NAME);
  }

  until(condition: () => boolean, limitMs = 120_000): void {
    expect(this.cluster.world.runUntil(condition, limitMs)).toBe(true);
  }

  expectRepaired(): void {
    // A damaged filter is found and repaired in one turn, so the count may never be seen above 0.
    const repaired = vi.spyOn(this.channel.damage, 'indexRepaired');
    this.until(() => repaired.mock.calls.length > 0 && this.channel.damage.count === 0);
    this.cluster.world.runFor(100);
    const disk = new MemoryDisk({ schedule: () => {} }, this.cluster.node(NAME).content);
    expect([...verifyStore(disk)].filter(({ type }) => type === 'damage')).toEqual([]);
    for (let number = 1; number < this.height; number += 1) {
      expect(this.channel.transactions.find(`id-${number}`)).toMatchObject({
        block: number,
        index: 0,
      });
    }
    expect(this.info.problem ?? null).toBeNull();
  }
}

describe('with one voter', () => {
  test.each([
    ['a page', 'p', 'value'],
    ['the entries of a run', 'e', 'value'],
    ['a filter', 'f', 'value'],
    ['the manifest', 'm', 'value'],
    ['the key of the manifest', 'm', 'key'],
  ] as const)('a flipped bit in %s is repaired', (_, table, where) => {
    const fixture = new Fixture(20);
    fixture.restartWithFlip(table, where);
    expect(fixture.channel.transactions.unindexed, 'the chain is not loaded into memory').toBe(0);
    fixture.expectRepaired();
    fixture.cluster.awaitLeader();
    expect(fixture.submit(19)).toMatchObject({ block: 19, duplicate: true });
    expect(fixture.submit(20)).toMatchObject({ block: 20, duplicate: false });
  });

  test('a rebuild waits for disk space, and reports it', () => {
    const fixture = new Fixture(5);
    fixture.cluster.freeBytes.set(NAME, 50 * 1024 ** 2);
    fixture.restartWithFlip('m');
    fixture.cluster.world.runFor(10_000);
    expect(fixture.info.problem.message).toBe(
      'Damaged on this disk: id index. Rebuilding the id index: 0 of 5 blocks done, waiting for free disk space.',
    );
    fixture.cluster.freeBytes.clear();
    fixture.expectRepaired();
  });
});

describe('with pruning', () => {
  const withPruning = (orderers: number) =>
    new Fixture(520, {
      orderers,
      archives: [ARCHIVE],
      pruning: { keepMs: 1_000, durableAfterMs: 1_000 },
    });

  function pruned(orderers: number): Fixture {
    const fixture = withPruning(orderers);
    fixture.archive();
    fixture.until(() => fixture.store.kept === 256);
    return fixture;
  }

  test('a single voter waits for its archive, and never reports an id as unknown, even after a kill', () => {
    const fixture = pruned(1);
    const { cluster } = fixture;
    cluster.archive.silent.add(ARCHIVE);
    fixture.restartWithFlip('p');
    fixture.until(() =>
      /waiting for an archive .* block 1\.$/.test(fixture.channel.repair.problem?.message ?? ''),
    );
    cluster.kill(NAME);
    cluster.start(NAME);
    cluster.awaitLeader();
    expect(fixture.submit(3)).toMatchObject({ block: 3, duplicate: true });
    expect(fixture.submit(519)).toMatchObject({ error: { code: 'OUTCOME_UNKNOWN' } });
    const lookup = cluster.call(subjects.transaction('mychannel'), 'id-519').json;
    expect(lookup).toMatchObject({ error: { code: 'DATA_DAMAGED' } });
    expect(fixture.submit(520)).toMatchObject({ block: 520, duplicate: false });
    cluster.archive.silent.clear();
    fixture.expectRepaired();
    expect(fixture.submit(520)).toMatchObject({ block: 520, duplicate: true });
  });

  test('a rebuild rejects altered transactions, and ignores a bad signature without serving it', () => {
    const fixture = withPruning(1);
    const { cluster } = fixture;
    const channelId = toHex(fixture.channel.channelId);
    const blocks = cluster.blocksOf(NAME).map(({ bytes }) => Uint8Array.from(bytes));
    fixture.archive();
    fixture.until(() => fixture.store.kept === 256);
    cluster.archive.damage(ARCHIVE, channelId, 100);
    fixture.restartWithFlip('m');
    fixture.until(() => /supply block 100\.$/.test(fixture.channel.repair.problem?.message ?? ''));
    blocks[101]![HEADER_BYTES]! ^= 1;
    cluster.archive.fill(ARCHIVE, channelId, blocks);
    fixture.expectRepaired();
    expect(fixture.channel.fetcher.find(100)).not.toBeNull();
    expect(fixture.channel.fetcher.find(101)).toBeNull();
  });

  test('an orderer without an archive gets the pruned blocks from the other members', () => {
    const fixture = pruned(3);
    fixture.cluster.archivesOf.set(NAME, []);
    fixture.restartWithFlip('m');
    fixture.expectRepaired();
  });

  test('a rebuild that cannot finish does not stop pruning', () => {
    const fixture = withPruning(1);
    fixture.cluster.freeBytes.set(NAME, 50 * 1024 ** 2);
    fixture.archive();
    fixture.restartWithFlip('p');
    fixture.until(() => fixture.channel.damage.count > 0);
    expect(fixture.store.kept).toBe(0);
    fixture.until(() => fixture.store.kept === 256);
    expect(fixture.channel.damage.summary).toBe('id index');
  });

  test('a damaged block is reported as the reason why nothing is pruned', () => {
    const fixture = withPruning(1);
    const { content } = fixture.cluster.node(NAME);
    const key = [...content.keys()].filter((each) => each[5] === 'B').sort()[5]!;
    content.set(key, content.get(key)!.with(9, 0xff));
    fixture.until(() => fixture.channel.damage.count > 0);
    fixture.cluster.world.runFor(5_000);
    expect(fixture.info.staying).toBe('damaged data on its disk must be repaired first: block 5.');
  });
});
