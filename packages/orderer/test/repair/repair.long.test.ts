/** Gaps of any size are found and repaired, and an orderer reports a problem until they are. */
import { toHex } from '@cairn/ledger';
import { SCRUB_PARTS, SCRUB_START } from '@cairn/store';
import { beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { channelFacts } from '../../src/monitoring/readiness.ts';
import { createScenario, type Scenario, startWith, VICTIM } from '../support/damage-trial.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const ARCHIVE = 'http://archive.example';
const OTHERS = ['orderer2', 'orderer3'];

let scenario: Scenario;
let cluster: MemoryCluster;

beforeAll(() => {
  scenario = createScenario({ seed: 5, orderers: 3, batch: { maxTransactions: 1 } }, 600);
});

beforeEach(() => {
  cluster = startWith(scenario, scenario.cluster.node(VICTIM).content);
  cluster.awaitLeader();
});

const channel = (name = VICTIM) => cluster.channelOf(name);
const storeOf = (name = VICTIM) =>
  cluster.node(name).orderer!.store.channel(channel(name).channelId);
const problem = (name = VICTIM) =>
  cluster.call(subjects.infoFrom('mychannel', name), '', { 'Cairn-Wait-Ms': '0' }).json.problem;
const read = (number: number) => cluster.call(subjects.fetchFrom('mychannel', VICTIM), `${number}`);

/** Deletes the records with these numbers from each table that `tables` lists by its letter. */
function lose(name: string, tables: string, first: number, last: number, step = 1): void {
  const { content } = cluster.node(name);
  for (const key of [...content.keys()]) {
    if (key[0] !== '\x10' || key.length !== 14 || !tables.includes(key[5]!)) continue;
    const number = Buffer.from(key, 'latin1').readUInt32BE(10);
    if (number >= first && number <= last && (number - first) % step === 0) content.delete(key);
  }
}

function restart(name = VICTIM): void {
  cluster.kill(name);
  cluster.start(name);
}

/** Restarts an orderer in the state that a salvage leaves. */
function salvage(name: string, ...[tables, first, last, step]: [string, number, number, number?]) {
  storeOf(name).markUnverified(SCRUB_START, () => {});
  cluster.world.runFor(50);
  cluster.kill(name);
  lose(name, tables, first, last, step);
  cluster.start(name);
}

/** The limit is shorter than a scrub of these blocks, which takes a minute. */
function expectRepaired(name = VICTIM, limitMs = 5_000): void {
  cluster.world.runUntil(() => channel(name).repair.state === 'healthy', limitMs);
  expect(problem(name)).toBeNull();
  expect([...channel(name).scrub()].flatMap(({ damage }) => damage ?? [])).toEqual([]);
  const hashes = storeOf(name).tree.hashes(0, scenario.hashes.length);
  expect(hashes.map((hash) => hash && toHex(hash))).toEqual(scenario.hashes);
  cluster.world.runFor(50);
  expect(storeOf(name).unverified).toBeNull();
}

function fillArchive(): void {
  const blocks = cluster.blocksOf(VICTIM).map(({ bytes }) => Uint8Array.from(bytes));
  cluster.archive.fill(ARCHIVE, toHex(channel().channelId), blocks);
  cluster.archivesOf.set(VICTIM, [ARCHIVE]);
}

describe('after a salvage', () => {
  test('an orderer reports a problem until it has checked every record', () => {
    salvage(VICTIM, '', 0, 0);
    expect(channel().repair.problem).toEqual({
      code: 'DATA_UNVERIFIED',
      message: `Checking every record: 0 of ${scenario.hashes.length} blocks done.`,
    });
    expect(channelFacts(channel(), 0).recovery?.code).toBe('DATA_UNVERIFIED');
    restart();
    expect(channel().repair.state).toBe('checking');
    expectRepaired();
    restart();
    expect(channel().repair.state).toBe('healthy');
  });

  test.each([
    ['blocks', 'B', 1],
    ['blocks with their hashes', 'BN', 1],
    ['blocks, hashes, subtree roots and log entries', 'BNHL', 1],
    ['every other block', 'BN', 2],
  ])('a gap of 500 is repaired from the members: %s', (_, tables, step) => {
    salvage(VICTIM, tables, 3, 502, step);
    cluster.world.runFor(100);
    expect(channelFacts(channel(), 0).recovery?.code).toBe('DATA_DAMAGED');
    expectRepaired();
    expect(channel().counters.blocksRepaired).toBe(500 / step);
  });

  test('members with overlapping gaps repair each other', () => {
    lose('orderer3', 'B', 5, 100);
    salvage(VICTIM, 'BN', 5, 300);
    salvage('orderer2', 'BN', 101, 500);
    expectRepaired();
    expectRepaired('orderer2');
  });

  test('blocks that no member has are named, also after a restart, and the rest is repaired', () => {
    for (const name of OTHERS) lose(name, 'B', 100, 120);
    salvage(VICTIM, 'BN', 5, 300);
    for (let start = 0; start < 2; start++) {
      cluster.world.runFor(5_000);
      expect(problem()).toEqual({
        code: 'DATA_DAMAGED',
        message:
          'Damaged on this disk: blocks 100 to 120. Waiting for a member or an archive to supply the blocks.',
      });
      expect(channelFacts(channel(), 0).recovery, 'the orderer is ready').toBeUndefined();
      restart();
    }
  });

  test('a gap is repaired from the archive while the other members are down', () => {
    fillArchive();
    for (const name of OTHERS) cluster.kill(name);
    salvage(VICTIM, 'BN', 5, 500);
    expectRepaired();
  });

  test('the hashes of pruned blocks are repaired even if their subtree root is lost too', () => {
    fillArchive();
    for (const name of OTHERS) cluster.kill(name);
    storeOf().cut(() => {});
    cluster.world.runFor(500);
    lose(VICTIM, 'H', 0, Infinity);
    salvage(VICTIM, 'E', 0, 1);
    expectRepaired();
  });

  test('a block with the right number from another chain is rejected', () => {
    const other = new MemoryCluster({ ...scenario.options });
    other.start();
    other.awaitLeader();
    for (let at = 0; at < 256; at++) other.request(subjects.submit('mychannel'), `other ${at}`);
    other.awaitHeight(257);
    const forged = other.blocksOf(VICTIM).map(({ bytes }) => Uint8Array.from(bytes));
    cluster.archive.fill(ARCHIVE, toHex(channel().channelId), forged);
    cluster.archivesOf.set(VICTIM, [ARCHIVE]);
    for (const name of OTHERS) cluster.kill(name);
    salvage(VICTIM, 'BN', 5, 50);
    cluster.world.runFor(3_000);
    expect(channel().damage.summary).toBe('blocks 5 to 50');
    cluster.start(...OTHERS);
    expectRepaired(VICTIM, 15_000);
  });

  test.each([0, 60, 150, -1])('a copy with a flipped bit in byte %i is rejected', (position) => {
    const forged = cluster.blocksOf(VICTIM).map(({ bytes }) => Uint8Array.from(bytes));
    forged[50]![position < 0 ? forged[50]!.length + position : position]! ^= 1;
    cluster.archive.fill(ARCHIVE, toHex(channel().channelId), forged);
    cluster.archivesOf.set(VICTIM, [ARCHIVE]);
    for (const name of OTHERS) cluster.kill(name);
    salvage(VICTIM, 'BN', 45, 50);
    cluster.world.runFor(3_000);
    expect(channel().damage.blocks.has(50)).toBe(true);
  });

  test('a gap does not consume the disk reserve', () => {
    cluster.freeBytes.set(VICTIM, 0);
    salvage(VICTIM, 'B', 5, 500);
    cluster.world.runFor(3_000);
    expect(problem().message).toMatch(/blocks 5 to 500\. Waiting for free disk space/);
    cluster.freeBytes.delete(VICTIM);
    expectRepaired(VICTIM, 15_000);
  });
});

test('a read that finds one block of a gap leads to the repair of the whole gap', () => {
  lose(VICTIM, 'BN', 5, 500);
  expect(read(250).json.error.code).toBe('DATA_DAMAGED');
  expectRepaired();
});

test('damage that a read has found is still reported after a restart', () => {
  for (const { name } of cluster.nodes) lose(name, 'B', 400, 400);
  read(400);
  cluster.world.runFor(50);
  restart();
  cluster.world.runFor(100);
  expect(problem().message).toMatch(/^Damaged on this disk: block 400\./);
});

test('damage that is found while the disk is full is recorded once there is space', () => {
  for (const { name } of cluster.nodes) lose(name, 'B', 400, 400);
  cluster.freeBytes.set(VICTIM, 0);
  cluster.world.runFor(200);
  read(400);
  cluster.world.runFor(2_000);
  expect(storeOf().unverified).toBeNull();
  cluster.freeBytes.clear();
  cluster.world.runFor(2_000);
  restart();
  cluster.world.runFor(100);
  expect(problem().message).toMatch(/^Damaged on this disk: block 400\./);
});

test('a restart checks only the blocks that are known to be damaged, until other damage appears', () => {
  for (const name of OTHERS) lose(name, 'B', 100, 120);
  salvage(VICTIM, 'B', 5, 300);
  cluster.world.runFor(5_000);
  for (let start = 0; start < 2; start++) {
    expect(storeOf().unverified).toEqual({ part: SCRUB_PARTS.blocks, number: 100, lastBlock: 120 });
    restart();
    const checkBlock = vi.spyOn(storeOf(), 'checkBlock');
    cluster.world.runFor(3_000);
    expect(channel().damage.summary).toBe('blocks 100 to 120');
    expect(new Set(checkBlock.mock.calls.flat()).size).toBe(22);
  }
  lose(VICTIM, 'B', 400, 500, 50);
  read(400);
  cluster.world.runFor(5_000);
  expect(channel().counters.blocksRepaired).toBe(3);
});

test('a damaged record of pruned hashes is repaired without a full check', () => {
  storeOf().cut(() => {});
  cluster.world.runFor(500);
  lose(VICTIM, 'E', 1, 1);
  for (const { damage } of channel().scrub()) channel().damage.note(damage);
  expect(channel().damage.summary).toBe('blocks 1 to 255');
  expect(channel().repair.state).toBe('repairing');
  expectRepaired();
});

test('a gap is fetched in batches', () => {
  let requests = 0;
  cluster.delayMsOf = ({ subject }) => {
    if (OTHERS.some((name) => subject === subjects.fetchFrom('mychannel', name))) requests += 1;
    return 0;
  };
  salvage(VICTIM, 'B', 3, 502);
  expectRepaired();
  expect(requests).toBeGreaterThan(0);
  expect(requests).toBeLessThan(25);
});

test('a gap is repaired from members whose replies outlast the first timeout', () => {
  cluster.delayMsOf = ({ to }) => (to === VICTIM ? 2_500 : 0);
  salvage(VICTIM, 'BN', 100, 102);
  expectRepaired(VICTIM, 60_000);
});
