/** Loses an event in a real recovery, and checks that every reader of the channel reports the recovery. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pg from 'pg';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { findPostgres, startPostgres } from '../support/postgres-server.ts';
import { until } from '../support/until.ts';
import { commandsIn, type LocalCluster, startLocalCluster } from './support.ts';

const CHANNEL = ['-c', 'mychannel'];
const WARNING = /recovered at block 2,.*may have been lost/;
let cluster: LocalCluster;

const done = (...words: string[]) => commandsIn(cluster.dir).done(...words);
const follow = (...words: string[]) =>
  cairnHere(['follow', ...CHANNEL, ...words, '--dir', cluster.dir]);
const backUp = async (): Promise<string> =>
  JSON.parse(
    await done('orderer', 'backup', 'orderer1', '--to', join(cluster.dir, 'saved'), '--json'),
  ).path;

async function expectReported(...words: string[]): Promise<void> {
  expect(await done('verify', ...words)).toMatch(WARNING);
  expect(await done('verify', ...words, '--json')).toContain('"recoveries":[{"block":2,');
}

beforeAll(async () => {
  cluster = await startLocalCluster(1);
  await done('submit', ...CHANNEL, 'kept');
  const backup = await backUp();
  await done('submit', ...CHANNEL, 'lost');
  await done('orderer', 'stop', 'orderer1', '--force');
  await done('orderer', 'restore', backup, 'orderer1', '--force');
  await commandsIn(cluster.dir).startUnready('orderer1');
  await done('recover', ...CHANNEL, '--yes');
  await done('submit', ...CHANNEL, '--key', 'seat', '--after', '0', '{"eventId":"new"}');
}, 180_000);
afterAll(() => cluster?.close());

test.each(['--kind data --count 2', '--csv --count 2', '--key-prefix seat --count 1'])(
  'follow %s reports the recovery',
  async (words) => {
    expect((await follow('--from', '0', ...words.split(' '))).stderr).toMatch(WARNING);
  },
);

test('follow --json reports the recovery, even if it is the first block after the period', async () => {
  const { timestamp } = JSON.parse(await done('fetch', '2', ...CHANNEL, '--json')).block;
  for (const end of [
    ['--count', '2'],
    ['--until', timestamp],
  ]) {
    const { stdout } = await follow('--from', '0', '--transactions', '--json', ...end);
    expect(stdout).toContain('"transactions":[],"recovery":{"block":2,');
  }
});

test('verify reports the recovery in a channel and in a data directory', async () => {
  await expectReported(...CHANNEL);
  await expectReported('--data', await backUp());
});

test.skipIf(findPostgres() === null)('verify reports the recovery in a mirror', async () => {
  const postgres = await startPostgres();
  onTestFinished(() => postgres.close());
  const state = join(cluster.dir, 'recovered.state');
  writeFileSync(state, await done('channel', 'info', ...CHANNEL, '--state'));
  const stop = new AbortController();
  const words = ['postgres', ...CHANNEL, postgres.address(), '--state', state];
  const mirror = cairnHere([...words, '--dir', cluster.dir], { signal: stop.signal });
  onTestFinished(() => stop.abort());
  // `postgres.sql` would block this process, in which the mirror runs.
  const pool = new pg.Pool({ connectionString: postgres.address() });
  const isMirrored = async () =>
    (await pool.query('SELECT FROM cairn.transactions').catch(() => null))?.rowCount === 2;
  await until('both events are mirrored', isMirrored, 60_000).finally(() => pool.end());
  stop.abort();
  await mirror;
  const genesis = join(cluster.dir, 'channels', 'mychannel.genesis');
  await expectReported('--postgres', postgres.address(), '--genesis', genesis, '--state', state);
});
