/**
 * An orderer whose disk fills up rejects new work before a write can fail, keeps serving reads, and
 * resumes automatically.
 */
import { describe, expect, test } from 'vitest';
import { DiskReserve } from '../../src/resources/disk-reserve.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const MEBIBYTE = 1024 * 1024;
const names = ['orderer1', 'orderer2', 'orderer3'];

function running() {
  const cluster = new MemoryCluster({ seed: 8, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  const submit = () => cluster.call(subjects.submit('mychannel'), 'pay');
  expect(submit().status).toBe(200);
  cluster.awaitHeight(2);
  const leave = (mebibytes: number, ...those: string[]): void => {
    for (const name of those) cluster.freeBytes.set(name, mebibytes * MEBIBYTE);
    cluster.world.runFor(1_500);
  };
  return { cluster, leader, submit, leave };
}

describe('the disk reserve', () => {
  test('counts as restored only when free space is a quarter above the threshold', () => {
    let nowMs = 0;
    let freeBytes = 100;
    let reusableBytes = 0;
    const clock = { monotonicMs: () => nowMs };
    const told: string[] = [];
    const reserve = new DiskReserve({
      reserveBytes: 100,
      clock,
      freeBytes: () => freeBytes,
      reusableBytes: () => reusableBytes,
      diskBytes: () => 2_000,
      changed: (state, bytes) => told.push(`${state} ${bytes}`),
    });
    const stateWith = (bytes: number): string => {
      nowMs += 1_000;
      freeBytes = bytes;
      return `${reserve.isLow ? 'low' : ''} ${reserve.isSpent ? 'spent' : ''}`.trim();
    };
    expect([100, 99, 50, 49, 62, 63, 124, 125].map(stateWith)).toEqual([
      ...['', 'low', 'low', 'low spent', 'low spent', 'low', 'low', ''],
    ]);
    expect(told).toEqual(['low 99', 'spent 49', 'low 63', 'free 125']);
    // Pages freed by pruning count as free space, but a quarter of the reserve must be free on the
    // disk itself.
    reusableBytes = 1_000;
    expect([50, 25, 24, 31, 32].map(stateWith)).toEqual(['', '', 'low spent', 'low spent', '']);
  });

  test('does not count free pages that stay unused while the data file grows', () => {
    let [nowMs, diskBytes, reusableBytes] = [0, 0, 0];
    const reserve = new DiskReserve({
      reserveBytes: 160,
      clock: { monotonicMs: () => nowMs },
      freeBytes: () => 1_260 - diskBytes,
      reusableBytes: () => reusableBytes,
      diskBytes: () => diskBytes,
    });
    const roomWith = (fileBytes: number, freePageBytes: number): number => {
      [nowMs, diskBytes, reusableBytes] = [nowMs + 1_000, fileBytes, freePageBytes];
      return reserve.roomBytes;
    };
    expect(roomWith(1_000, 500)).toBe(600);
    expect(roomWith(1_010, 500), 'after one block that fit no gap').toBe(590);
    expect(roomWith(1_020, 500), 'after steady growth').toBe(80);
    expect(roomWith(1_020, 700), 'after more pruning').toBe(280);
    expect(roomWith(1_020, 100), 'after smaller blocks have filled the gaps').toBe(80);
    expect(roomWith(1_020, 300), 'after those blocks were pruned').toBe(280);
    expect(roomWith(1_120, 300), 'after more growth').toBe(180);
    expect([roomWith(1_140, 300), reserve.isLow]).toEqual([0, true]);
  });
});

describe('a disk that fills up', () => {
  test('stops submissions when a majority is out of space, and still serves blocks', () => {
    const { cluster, submit, leave } = running();
    leave(50, 'orderer1', 'orderer2');
    const rejected = submit();
    expect([rejected.status, rejected.json.error.code]).toEqual([507, 'DISK_FULL']);
    expect(cluster.call(subjects.fetch('mychannel'), '1').status).toBe(200);
    leave(100, 'orderer1');
    expect(submit().status).toBe(200);
  });

  test('causes a leadership transfer to an orderer with free space, and ordering continues', () => {
    const { cluster, leader, submit, leave } = running();
    leave(50, leader);
    expect(cluster.awaitLeader()).not.toBe(leader);
    expect(submit().status).toBe(200);
  });

  test.each([1, 3])(
    'receives no more writes after half of the reserve is used (%i of 3 orderers)',
    (count) => {
      const { cluster, leader, submit, leave } = running();
      const followers = names.filter((name) => name !== leader);
      const full = count === 3 ? names : followers.slice(0, 1);
      leave(0, ...full);
      const heights = () => full.map((name) => cluster.channelOf(name).height);
      const before = heights();
      expect(submit().status).toBe(count === 3 ? 507 : 200);
      cluster.world.runFor(20_000);
      expect(heights()).toEqual(before);
      leave(1_000, ...full);
      cluster.awaitLeader();
      expect(submit().status).toBe(200);
      cluster.awaitHeight(3);
    },
  );

  test('does not prevent an orderer from starting and serving its blocks', () => {
    const { cluster, leave } = running();
    for (const name of names) cluster.kill(name);
    leave(0, ...names);
    cluster.start();
    cluster.world.runFor(5_000);
    expect(cluster.call(subjects.fetchFrom('mychannel', 'orderer2'), '1').status).toBe(200);
    leave(1_000, ...names);
    cluster.awaitLeader();
  });
});
