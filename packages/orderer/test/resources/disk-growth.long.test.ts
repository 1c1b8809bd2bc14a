/**
 * The estimate of how long the disk will last is available after an hour, survives restarts, and
 * ignores old blocks.
 */
import { settingsOf, toHex } from '@cairn/ledger';
import type { GrowthRecord } from '@cairn/store';
import { diskDaysLeft } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { DiskGrowth } from '../../src/resources/disk-growth.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const MEBIBYTE = 1024 * 1024;

/** Models a cluster created at `startMs` that uses `overhead` bytes of disk per byte of a block. */
function measured({ overhead = 1, stored = null as GrowthRecord | null, startMs = 100 * DAY_MS }) {
  let nowMs = startMs;
  let blockBytes = stored?.blockBytes ?? 0;
  let reusableBytes = 0;
  const kept: GrowthRecord[] = [];
  const growth = new DiskGrowth({
    clock: { monotonicMs: () => nowMs, wallMs: () => nowMs },
    store: {
      growth: () => stored,
      storeGrowth: (record) => kept.push(record),
    },
    disk: {
      diskBytes: () => 32_768 + blockBytes * overhead,
      reusableBytes: () => reusableBytes,
    },
  });
  const commit = (bytes: number, timestampMs = nowMs): void => {
    blockBytes += bytes;
    growth.committed(timestampMs, bytes);
  };
  /** A pruned block's pages stay in the file, and its index entries stay in use. */
  const leave = (bytes: number, sinceMs = nowMs): void => {
    reusableBytes += bytes;
    growth.pruned(sinceMs, bytes);
  };
  /** Commits one block per hour. */
  const pass = (hours: number, bytesAnHour: number): void => {
    for (let hour = 0; hour < hours; hour += 1) {
      if (bytesAnHour > 0) commit(bytesAnHour);
      nowMs += HOUR_MS;
      growth.tick();
    }
  };
  return {
    growth,
    kept,
    commit,
    leave,
    pass,
    wait: (ms: number) => (nowMs += ms),
    nowMs: () => nowMs,
  };
}

describe('the data growth rate', () => {
  test('is unknown before the first block, and for an hour after it', () => {
    const { growth, commit, wait } = measured({});
    wait(DAY_MS);
    expect(growth.bytesPerDay).toBeNull();
    commit(1_000);
    wait(HOUR_MS - 1);
    expect(growth.bytesPerDay).toBeNull();
    wait(1);
    expect(growth.bytesPerDay).toBe(24_000);
  });

  test('reflects the size of the files, not only of the blocks', () => {
    const { growth, pass } = measured({ overhead: 1.5 });
    pass(24, 1_000);
    expect(growth.bytesPerDay).toBe(36_000);
  });

  test('counts only the data that remains after pruning, if pruning keeps up', () => {
    const { growth, pass, leave, nowMs, kept } = measured({ overhead: 1.2 });
    pass(400, 1_000);
    // The first pruning removes a long backlog.
    leave(200_000, nowMs() - 200 * HOUR_MS);
    expect(growth.bytesPerDay).toBe(28_800);
    for (let hour = 0; hour < 7 * 24; hour++) {
      leave(1_000);
      pass(1, 1_000);
    }
    expect(growth.bytesPerDay).toBe(4_800);
    growth.store();
    expect(kept.at(-1)).toMatchObject({ leftBytes: 368_000 });
  });

  test("is averaged over the last week, so that Monday's estimate includes Friday", () => {
    const { growth, pass } = measured({});
    pass(30 * 24, 9_000);
    pass(5 * 24, 7_000);
    pass(2 * 24, 0);
    expect(growth.bytesPerDay).toBeCloseTo((5 * 24 * 7_000) / 7, -4);
    pass(10 * 24, 0);
    expect(growth.bytesPerDay).toBe(0);
  });

  test('is the same after a restart', () => {
    const before = measured({});
    before.pass(3 * 24, 1_000);
    const after = measured({ stored: before.kept.at(-1)!, startMs: before.nowMs() });
    expect(after.growth.bytesPerDay).toBe(before.growth.bytesPerDay);
    expect(after.growth.bytesPerDay).toBe(24_000);
  });

  test('does not rise when old blocks arrive in a burst', () => {
    const { growth, commit, nowMs } = measured({ startMs: 400 * DAY_MS });
    for (let hour = 365 * 24; hour > 0; hour -= 1) commit(1_000, nowMs() - hour * HOUR_MS);
    expect(growth.bytesPerDay).toBeCloseTo(24_000, -3);
  });

  test('is not stored while nothing changes', () => {
    const { kept, pass } = measured({});
    pass(2, 1_000);
    pass(5, 0);
    expect(kept).toHaveLength(2);
  });
});

test.each([
  [{ roomBytes: 100, bytesPerDay: 30 }, 3],
  [{ roomBytes: 100, bytesPerDay: null }, null],
  [{ roomBytes: 0, bytesPerDay: null }, 0],
  [{ roomBytes: 100, bytesPerDay: 0 }, Number.POSITIVE_INFINITY],
])('%o lasts %s days', (outlook, days) => {
  expect(diskDaysLeft(outlook)).toBe(days);
});

test('an orderer reports in info how long its disk will last, even after a restart', () => {
  const cluster = new MemoryCluster({ seed: 3, orderers: 1 });
  for (const { name } of cluster.nodes) cluster.freeBytes.set(name, 1_064 * MEBIBYTE);
  cluster.start();
  cluster.awaitLeader();
  const headers = () => {
    const { message } = cluster.call(subjects.infoFrom('mychannel', 'orderer1'), '');
    return [message?.header('Cairn-Disk-Room-Bytes'), message?.header('Cairn-Disk-Bytes-Per-Day')];
  };
  expect(cluster.call(subjects.submit('mychannel'), 'pay').status).toBe(200);
  cluster.awaitHeight(2);
  expect(headers()).toEqual([String(1_000 * MEBIBYTE), undefined]);
  cluster.world.runFor(HOUR_MS);
  const [, bytesPerDay] = headers();
  expect(Number(bytesPerDay)).toBeGreaterThan(0);
  cluster.stop('orderer1');
  cluster.world.runFor(5_000);
  cluster.start('orderer1');
  cluster.world.runFor(5_000);
  expect(Number(headers()[1])).toBeCloseTo(Number(bytesPerDay), -4);
});

test('a config block that inherits the timestamp of block 0 is not used as the start of the growth estimate', () => {
  const cluster = new MemoryCluster({ seed: 3, orderers: 1 });
  cluster.freeBytes.set('orderer1', 1_064 * MEBIBYTE);
  cluster.start();
  const leader = cluster.awaitLeader();
  const { config, configAt } = cluster.channelOf(leader);
  cluster.world.runFor(2 * HOUR_MS);
  const settings = { ...settingsOf(config), frozen: true };
  const body = JSON.stringify({ config: settings, settledBy: toHex(configAt.settledBy) });
  expect(cluster.call(subjects.configure('mychannel'), body).status).toBe(200);
  cluster.world.runFor(2 * HOUR_MS);
  const { message } = cluster.call(subjects.infoFrom('mychannel', 'orderer1'), '');
  expect(message?.header('Cairn-Disk-Bytes-Per-Day')).toBeUndefined();
});
