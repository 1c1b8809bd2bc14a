/**
 * Runs `cairn archive` on a busy cluster: it is killed during a write, resumed, and run twice in
 * parallel.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@cairn/client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';
import { commandsIn, type LocalCluster, startLocalCluster } from './support.ts';

let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await startLocalCluster(3);
});
afterAll(() => cluster?.close());

const root = () => join(cluster.dir, '..', 'archive');
const genesis = () => join(cluster.dir, 'channels', 'mychannel.genesis');

/** Creates blocks sequentially until `stop`, which returns the number of transactions. */
async function startLoad() {
  const { nats, creds } = cluster.clusterJson();
  const client = await connect({ servers: nats, credentials: creds });
  const channel = client.channel('mychannel');
  const load = { count: 0, isOver: false };
  const done = (async () => {
    while (!load.isOver) {
      await channel.submit(`load ${load.count}`.padEnd(3_000, '.'), { timeoutMs: 60_000 });
      load.count++;
    }
  })();
  const stop = async (): Promise<number> => {
    load.isOver = true;
    await done;
    await client.close();
    return load.count;
  };
  return { load, stop };
}

const startArchiver = (name: string) =>
  startGuarded({
    command: process.execPath,
    parameters: [
      ...[cairnProgram, 'archive', '-c', 'mychannel', '--to', root(), '--dir', cluster.dir],
    ],
    outputFile: join(cluster.dir, '..', name),
    environment: environmentWithoutSettings(),
  });

const done = (...words: readonly string[]) => commandsIn(cluster.dir).done(...words);

const verify = () => done('verify', '--archive', root(), '--genesis', genesis(), '--json');

test('the archive of a busy channel is intact after kills, and with two concurrent archivers', async () => {
  const { load, stop } = await startLoad();
  await until('two files can be filled', () => load.count > 560, 120_000);
  const killed = await startArchiver('killed.log');
  const names = (): string[] =>
    existsSync(root()) ? (readdirSync(root(), { recursive: true }) as string[]) : [];
  await until(
    'it writes a file of blocks',
    () => {
      expect(killed.isRunning(), readFileSync(join(cluster.dir, '..', 'killed.log'), 'utf8')).toBe(
        true,
      );
      return names().some((name) => /blocks\/\d+\..*part$/.test(name));
    },
    60_000,
  );
  killed.signal('SIGKILL');
  expect(await killed.ended).toBe(137);

  const service = await startArchiver('service.log');
  await until('it goes on', () => names().some((name) => name.endsWith('blocks/001')), 60_000);
  await until('it has a checkpoint', () => names().some((name) => name.endsWith('/checkpoint')));
  expect(JSON.parse(await verify())).toMatchObject({ faults: [] });

  const count = await stop();
  const once = ['archive', '-c', 'mychannel', '--to', root(), '--once', '--json'];
  const [one, other] = await Promise.all([done(...once), done(...once)]);
  expect(JSON.parse(one).blocks).toBeGreaterThan(count);
  expect(JSON.parse(other).blocks).toBeGreaterThan(count);
  const { verified, certified, faults } = JSON.parse(await verify());
  expect(faults).toEqual([]);
  expect(verified).toBe(certified);
  expect(verified).toBeGreaterThan(count);
  service.signal('SIGTERM');
  expect(await service.ended).toBe(0);
});
