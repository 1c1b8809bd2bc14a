import { StoreError } from '@cairn/store';
import { jsonIn } from '@cairn/transport';
import { expect, test } from 'vitest';
import { PENDING_BACKUPS_MAX } from '../../src/maintenance/backup.ts';
import { type MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { followerIn, NAMES, remove, restart, started } from '../support/removal.ts';

const PAYLOAD = new Uint8Array(10_000);
const submit = (cluster: MemoryCluster) => cluster.call(subjects.submit('mychannel'), PAYLOAD).json;

function backUp({ clientBus, world }: MemoryCluster, name: string, count = 1): unknown[] {
  const replies: unknown[] = [];
  for (let sent = 0; sent < count; sent++) {
    clientBus.request(
      subjects.admin(name, 'backup'),
      new Uint8Array(0),
      { timeoutMs: 60_000 },
      (outcome) => replies.push(outcome.kind === 'reply' && jsonIn(outcome.message)),
    );
  }
  clientBus.flush();
  world.runUntil(() => replies.length === count, 60_000);
  return replies;
}

test('a backup of any member has the block of a receipt that was just issued', () => {
  const cluster = started(601, ['mychannel']);
  for (const name of NAMES) {
    const height = submit(cluster).block + 1;
    const channels = [{ channel: 'mychannel', height, leaderHeight: height, state: 'current' }];
    expect(backUp(cluster, name)).toMatchObject([{ channels }]);
    expect(cluster.recordedBackups).toContain(name);
  }
});

test('a pinned channel is reported as expected only while the orderer has no copy', () => {
  const cluster = started(604, ['mychannel']);
  const genesis = cluster.genesis.get('mychannel')!.bytes;
  cluster.pins.set('orderer1', [{ name: 'mychannel', genesis }]);
  restart(cluster, 'orderer1');
  expect(backUp(cluster, 'orderer1')).toMatchObject([{ expected: [], unreadable: 0 }]);
  for (const name of NAMES) cluster.kill(name);
  cluster.wipe('orderer1');
  cluster.start('orderer1');
  expect(backUp(cluster, 'orderer1')).toMatchObject([{ channels: [], expected: ['mychannel'] }]);
});

test('a copy with a record that is known to be damaged is not reported as current', () => {
  const cluster = started(605, ['mychannel']);
  for (const name of NAMES.slice(1)) cluster.kill(name);
  const error = new StoreError('RECORD_DAMAGED', 'Damaged.', { record: 'entry', number: 1 });
  cluster.channelOf('orderer1').damage.note(error);
  expect(backUp(cluster, 'orderer1')).toMatchObject([{ channels: [{ state: 'damaged' }] }]);
  expect(cluster.recordedBackups.size).toBe(0);
});

test('concurrent requests get one copy each, up to a limit', () => {
  const cluster = started(602, ['mychannel']);
  const copies = Array.from({ length: PENDING_BACKUPS_MAX }, (_, at) => ({
    path: `backup-${at + 1}`,
  }));
  expect(backUp(cluster, 'orderer1', PENDING_BACKUPS_MAX + 1)).toMatchObject([
    { error: { code: 'BACKUP_FAILED' } },
    ...copies,
  ]);
  expect(cluster.call(subjects.admin('orderer1', 'backup-progress'), '').json.pending).toBe(0);
});

test.each<[string, (cluster: MemoryCluster, name: string) => void]>([
  ['former', remove],
  [
    'unconfirmed',
    (cluster, name) => {
      cluster.isCut = (from, to) => to === name && from !== 'client';
    },
  ],
  [
    'behind',
    (cluster, name) => {
      cluster.between = (to, frame) =>
        to === name && frame.length > PAYLOAD.length ? [] : [frame];
    },
  ],
])('a copy that lacks a block is reported as %s', (state, disturb) => {
  const cluster = started(603, ['mychannel']);
  const name = followerIn(cluster);
  disturb(cluster, name);
  const { block } = submit(cluster);
  const height = expect.toSatisfy((height) => height <= block);
  expect(backUp(cluster, name)).toMatchObject([{ channels: [{ state, height }] }]);
  expect(cluster.recordedBackups.has(name)).toBe(false);
});

function startBackup(cluster: MemoryCluster) {
  const { json } = cluster.call(subjects.admin('orderer1', 'backup'), '{"finish":true}');
  const finish = (body: object) =>
    cluster.call(
      subjects.admin('orderer1', 'backup-finish'),
      JSON.stringify({ path: json.path, ...body }),
    ).json;
  expect(json.awaitsFinish).toBe(true);
  expect(cluster.recordedBackups.size).toBe(0);
  return { path: json.path as string, finish };
}

test('a backup that its caller will finish is recorded only when it has arrived', () => {
  const cluster = started(606, ['mychannel']);
  const { path, finish } = startBackup(cluster);
  expect(finish({ outcome: 'arrived' }).status).toBe(200);
  expect([...cluster.recordedBackups]).toEqual(['orderer1']);
  expect(finish({ outcome: 'failed' }).error.code).toBe('BACKUP_FAILED');
  expect(cluster.backupCopies.has(path)).toBe(true);
});

test('a backup that has failed is deleted, and one that lacks a channel is kept unrecorded', () => {
  const cluster = started(607, ['mychannel']);
  const [failed, partial] = [startBackup(cluster), startBackup(cluster)];
  expect(failed.finish({ outcome: 'failed' }).status).toBe(200);
  expect(partial.finish({ outcome: 'arrived', missing: ['trade'] }).status).toBe(200);
  expect([...cluster.backupCopies]).toMatchObject([[partial.path, { missing: ['trade'] }]]);
  expect(cluster.recordedBackups.size).toBe(0);
});

test('a copy that has stopped is not recorded, although its caller reports that it arrived', () => {
  const cluster = started(608, ['mychannel', 'other']);
  cluster.channelOf('orderer1').fail({ code: 'CHANNEL_FORKED', message: 'Forked.' });
  expect(startBackup(cluster).finish({ outcome: 'arrived' }).status).toBe(200);
  expect(cluster.recordedBackups.size).toBe(0);
});
