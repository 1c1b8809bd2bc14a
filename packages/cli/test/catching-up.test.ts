/** How `cairn status` reports catch-up progress and disk space. */
import { type ClusterStatus, channelStatus } from '@cairn/client/administration';
import type { InfoReply } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { CatchUpTracker } from '../src/catching-up.ts';
import { statusView } from '../src/commands/monitoring/status.ts';
import { withoutColor } from '../src/terminal/terminal.ts';

const names = ['orderer1', 'orderer2', 'orderer3'];

function infoOf(orderer: string, height: number): InfoReply {
  return {
    status: 200,
    channel: 'mychannel',
    channelId: 'ab',
    newestHash: 'cd',
    settledBy: 'ef',
    newestTimestampMs: 0,
    timeAheadMs: 0,
    term: 3,
    configNumber: 0,
    frozen: false,
    removed: false,
    node: names.indexOf(orderer) + 1,
    voters: names.map((name, at) => ({ id: at + 1, name })),
    height,
    leader: 'orderer1',
    state: orderer === 'orderer1' ? 'leader' : 'follower',
    members: names.map((name, at) => ({ id: at + 1, name, role: 'voter', active: true, height })),
    problem: null,
  };
}

/**
 * Returns a cluster status in which the third orderer is at height `ofThird`, behind the others.
 */
function statusWith(height: number, ofThird: number): ClusterStatus {
  const heights = [height, height, ofThird];
  const answers = names.map((orderer, at) => ({ orderer, info: infoOf(orderer, heights[at]!) }));
  return {
    nats: 'nats://127.0.0.1:4222',
    orderers: names.map((name) => ({ name, up: true, disk: null })),
    channels: [channelStatus({ channel: 'mychannel', answers })],
  };
}

describe('a member that is catching up', () => {
  const viewAfter = (
    looks: readonly (readonly [atMs: number, height: number, third: number])[],
  ) => {
    const catchingUp = new CatchUpTracker();
    const statuses = looks.map(([atMs, height, third]) => {
      const status = statusWith(height, third);
      catchingUp.add(status, atMs);
      return status;
    });
    return withoutColor(statusView(statuses.at(-1)!, catchingUp));
  };

  test('is shown with a progress bar, rate and ETA, within 80 columns', () => {
    const view = viewAfter([
      [0, 1_200_000, 400_000],
      [2_000, 1_200_200, 404_200],
    ]);
    expect(view).toContain(
      '  orderer3 catches up  █████░░░░░░░░░░░  33 %  2,100 blocks/s  7 minutes left',
    );
    expect(
      Math.max(
        ...view
          .split('\n')
          .slice(2)
          .map(({ length }) => length),
      ),
    ).toBeLessThan(81);
  });

  test('has its rate computed from the last few seconds only', () => {
    const view = viewAfter([
      [0, 10_000, 0],
      [60_000, 10_000, 6_000],
      [61_000, 10_000, 6_100],
    ]);
    expect(view).toContain('100 blocks/s  39 s left');
  });

  test('is advised to seed if it needs more than an hour', () => {
    const viewAt = (height: number) =>
      viewAfter([
        [0, height, 0],
        [1_000, height, 5_000],
      ]);
    expect(viewAt(10_000_000)).not.toContain('Seed a member');
    expect(viewAt(30_000_000)).toContain('Seed a member');
  });

  test('has no ETA if it is falling further behind', () => {
    const view = viewAfter([
      [0, 10_000, 5_000],
      [1_000, 12_000, 5_100],
    ]);
    expect(view).toContain('100 blocks/s  not getting closer');
  });

  test('is shown as waiting until it receives a block', () => {
    const view = viewAfter([
      [0, 10_000, 1],
      [1_000, 10_000, 1],
    ]);
    expect(view).toContain('0 %  waiting for blocks');
  });

  test('has no progress bar if it lacks only the blocks in flight', () => {
    expect(viewAfter([[0, 10_000, 9_990]])).not.toContain('catches up');
  });
});

describe('disk space', () => {
  const viewWith = (...days: (number | null)[]): string => {
    const disks = days.map((daysLeft) => ({
      roomBytes: 1,
      bytesPerDay: 1.5 * 1024 ** 3,
      daysLeft,
    }));
    const orderers = disks.map((disk, at) => ({ name: names[at]!, up: true, disk }));
    return withoutColor(statusView({ ...statusWith(5, 5), orderers }));
  };

  test('is shown in one line, for the disk that will fill up first', () => {
    expect(viewWith(140, 90, null)).toContain('\nDisk space will last 90 days at 1.5 GiB a day.\n');
    expect(viewWith(900)).toContain('\nDisk space will last over a year at 1.5 GiB a day.\n');
    expect(viewWith(90, 13)).toContain(
      '\n! The disk of orderer2 will be full in 13 days at 1.5 GiB a day.\n',
    );
  });

  test('is not shown without an estimate', () => {
    expect(viewWith(null)).not.toMatch(/disk/i);
  });
});
