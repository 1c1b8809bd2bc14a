/** Reads from a member that returns with committed blocks that a recovery abandoned. */
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const CHANNEL = 'mychannel';
const [RETURNED, SURVIVOR] = ['orderer1', 'orderer3'];
const ABANDONED_BLOCKS = 12;

function submit(cluster: MemoryCluster, id: string): void {
  expect(cluster.call(subjects.submit(CHANNEL), 'x', { 'Nats-Msg-Id': id }).status).toBe(200);
}

/** The returned member ends up with `extraBlocks` more blocks than the recovered channel. */
function recoverAndReturn(extraBlocks: number): MemoryCluster {
  const cluster = new MemoryCluster({ seed: 72, orderers: 3 });
  cluster.start();
  cluster.awaitLeader();
  cluster.world.runFor(3_000);
  cluster.kill(SURVIVOR);
  cluster.world.runFor(5_000);
  for (let at = 0; at < ABANDONED_BLOCKS; at++) submit(cluster, `abandoned-${at}`);
  cluster.world.runFor(3_000);
  const height = cluster.channelOf(RETURNED).height - extraBlocks;
  for (const name of [RETURNED, 'orderer2']) cluster.kill(name);

  cluster.start(SURVIVOR);
  cluster.world.runFor(5_000);
  const recover = (hash: string | null) =>
    cluster.call(subjects.admin(SURVIVOR, 'recover'), JSON.stringify({ channel: CHANNEL, hash }));
  expect(recover(recover(null).json.hash).json).toMatchObject({ recovered: true });
  cluster.awaitLeader();
  cluster.start(RETURNED);
  cluster.world.runFor(10_000);
  for (let version = 1; cluster.channelOf(SURVIVOR).height < height; version++) {
    submit(cluster, `account@${version}`);
    cluster.world.runFor(500);
  }
  expect(cluster.channelOf(SURVIVOR).height).toBe(height);
  return cluster;
}

describe.each([
  ['longer than', 2],
  ['as long as', 0],
  ['shorter than', -2],
])("a member whose abandoned history is %s the leader's", (_, extraBlocks) => {
  test('does not deny a new receipt', () => {
    const cluster = recoverAndReturn(extraBlocks);
    const lookUpOn = (name: string) =>
      cluster.call(subjects.fetchFrom(CHANNEL, name), 'transaction account@1').json;
    expect(lookUpOn(SURVIVOR)).toMatchObject({ state: 'committed' });
    expect(lookUpOn(RETURNED)).toMatchObject({ error: { code: 'NO_ANSWER', retryable: true } });
  });

  test('does not serve an abandoned block as the newest', () => {
    const cluster = recoverAndReturn(extraBlocks);
    const { newestHash } = cluster.call(subjects.infoFrom(CHANNEL, SURVIVOR), '').json;
    const outcomes = Array.from({ length: 20 }, () => {
      const { json } = cluster.call(subjects.fetch(CHANNEL), 'newest');
      return json.block?.hash ?? json.error.code;
    });
    expect(new Set(outcomes)).toEqual(new Set([newestHash]));
  });

  test('does not report a lost transaction as committed', () => {
    const cluster = recoverAndReturn(extraBlocks);
    for (let count = 0; count < 20; count++) {
      const { json } = cluster.call(subjects.transaction(CHANNEL), 'abandoned-0');
      expect(json).toMatchObject({ state: 'unknown' });
    }
    const { json } = cluster.call(subjects.fetchFrom(CHANNEL, RETURNED), 'transaction abandoned-0');
    expect(json).toMatchObject({ error: { code: 'NO_ANSWER' } });
  });

  test('serves its blocks when addressed by name, or while no leader contradicts them', () => {
    const cluster = recoverAndReturn(extraBlocks);
    expect(cluster.call(subjects.fetchFrom(CHANNEL, RETURNED), '5').status).toBe(200);
    cluster.kill(SURVIVOR);
    cluster.world.runFor(10_000);
    expect(cluster.call(subjects.fetch(CHANNEL), '5').status).toBe(200);
  });

  test('does not distort the state of the channel', () => {
    const cluster = recoverAndReturn(extraBlocks);
    const { height } = cluster.channelOf(SURVIVOR);
    for (let count = 0; count < 20; count++) {
      const { json } = cluster.call(subjects.info(CHANNEL), '');
      expect(json).toMatchObject({ leader: SURVIVOR, height });
    }
  });

  test('does not report its backup as current', () => {
    const cluster = recoverAndReturn(extraBlocks);
    const { json } = cluster.call(subjects.admin(RETURNED, 'backup'), '');
    expect(json).toMatchObject({ channels: [{ state: 'behind' }] });
    expect(cluster.recordedBackups.size).toBe(0);
  });
});

test.each([2, 0])(
  'a member with %i extra blocks confirms no block as the newest',
  (extraBlocks) => {
    const cluster = recoverAndReturn(extraBlocks);
    const { json } = cluster.call(subjects.fetchFrom(CHANNEL, RETURNED), 'confirmed newest');
    expect(json).toMatchObject({ error: { code: 'NO_ANSWER' } });
  },
);
