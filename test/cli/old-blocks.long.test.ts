/**
 * Tests pruned blocks that exist only in an archive. Clients can read and verify them, an orderer
 * that lost its disk can vote again, and an archive outage affects only reads of pruned blocks.
 */
import { appendFileSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '@cairn/client';
import { openLmdbDisk, Store } from '@cairn/store';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { readCompleteText } from '../support/complete-lines.ts';
import { fatal } from '../support/fatal.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { findPostgres, startPostgres } from '../support/postgres-server.ts';
import { until } from '../support/until.ts';
import { commandsIn, type LocalCluster, startLocalCluster, waitUntilIndexed } from './support.ts';

const BLOCKS = 600;
const NAMES = ['orderer1', 'orderer2', 'orderer3'];

let cluster: LocalCluster;
let client: Client;
let web: GuardedProcess;
let port = 0;
let transactionCount = BLOCKS;

const root = () => join(cluster.dir, '..', 'archive');
const data = (name: string) => join(cluster.dir, 'data', name);

const done = (...words: readonly string[]) => commandsIn(cluster.dir).done(...words);

/** Serves the archive on the same port each time. */
async function serve(): Promise<void> {
  const outputFile = join(cluster.dir, '..', `web-${performance.now()}.log`);
  web = await startGuarded({
    command: process.execPath,
    parameters: [
      cairnProgram,
      'archive',
      '--to',
      root(),
      '--serve',
      `127.0.0.1:${port}`,
      '--dir',
      cluster.dir,
    ],
    outputFile,
    environment: environmentWithoutSettings(),
  });
  port = await until('the archive is served', () => {
    return Number(/Serving .* on port (\d+)/.exec(readCompleteText(outputFile))?.[1]) || null;
  });
}

async function endServing(): Promise<void> {
  web?.signal('SIGTERM');
  await web?.ended;
}

/** Prunes a stopped orderer's first 256 blocks, and configures it to read from the archive. */
async function cut(name: string): Promise<void> {
  await done('stop', name);
  const disk = await openLmdbDisk({ directory: data(name), mapBytes: 2 ** 32, fatal });
  const store = Store.open(disk, { directory: null });
  const place = store.channels().find((each) => each.name === 'mychannel');
  await new Promise<void>((resolve) => store.channel(place!.channelId).cut(resolve));
  store.close();
  await disk.close();
  const settings = join(cluster.dir, 'orderers', `${name}.yaml`);
  appendFileSync(settings, `\narchive: [http://127.0.0.1:${port}]\nkeep: 30d\n`);
  await done('start', name);
}

const readStatus = async () =>
  JSON.parse(await done('status', '-c', 'mychannel', '--json')).channels[0];

beforeAll(async () => {
  cluster = await startLocalCluster(3);
  const { nats, creds } = cluster.clusterJson();
  client = await connect({ servers: nats, credentials: creds });
  const channel = client.channel('mychannel');
  for (let at = 0; at < BLOCKS; at += 1) await channel.submit(`payment ${at}`);
  await done('archive', '-c', 'mychannel', '--to', root(), '--once');
  await serve();
  await waitUntilIndexed(cluster.dir, 'mychannel', BLOCKS);
  for (const name of NAMES) await cut(name);
}, 180_000);
beforeEach(async () => {
  if (!web.isRunning()) await serve();
});
afterAll(async () => {
  await client?.close();
  await endServing();
  await cluster?.close();
});

async function payloads(): Promise<string[]> {
  const found: string[] = [];
  const channel = client.channel('mychannel');
  for await (const { transactions } of channel.blocks({ from: 1, to: BLOCKS })) {
    for (const { payload } of transactions) found.push(new TextDecoder().decode(payload));
  }
  return found;
}

test('pruned blocks can be read, proved and verified from block 0', async () => {
  expect(await payloads()).toEqual(Array.from({ length: BLOCKS }, (_, at) => `payment ${at}`));
  expect(await done('fetch', '5', '-c', 'mychannel')).toContain('payment 4');
  expect(await done('verify', '-c', 'mychannel')).toContain('mychannel');
});

test('a new archive of a pruned channel is a complete trail', async () => {
  const [copy, proof] = [`${root()}-copy`, `${root()}.tlog-proof`];
  const { transactions } = await client.channel('mychannel').block(BLOCKS);
  await done('prove', '-c', 'mychannel', '--out', proof, transactions[0]!.id);
  await done('archive', '-c', 'mychannel', '--to', copy, '--once');
  const genesis = join(cluster.dir, 'channels', 'mychannel.genesis');
  const files = ['--archive', copy, '--genesis', genesis];
  expect(await done('verify', ...files, '--complete', '--proof', proof)).toContain('is complete');
  const events = await done('follow', ...files, '--transactions');
  expect(events.match(/payment \d+$/gm)).toEqual(await payloads());
});

test.skipIf(findPostgres() === null)(
  'pruned blocks are copied into PostgreSQL and verified there',
  async () => {
    const server = await startPostgres();
    const keeper = await startGuarded({
      command: process.execPath,
      parameters: [
        cairnProgram,
        'postgres',
        server.address(),
        '-c',
        'mychannel',
        '--dir',
        cluster.dir,
      ],
      outputFile: join(cluster.dir, '..', 'postgres.log'),
      environment: environmentWithoutSettings(),
    });
    try {
      const count = `SELECT count(*) FROM cairn.transactions`;
      const isThere = () => server.sql(`SELECT to_regclass('cairn.outbox')`) !== '';
      await until('the tables are there', isThere, 60_000);
      await until('all are copied', () => server.sql(count) === `${transactionCount}`, 60_000);
      const genesis = join(cluster.dir, 'channels', 'mychannel.genesis');
      const words = ['verify', '--postgres', server.address(), '--genesis', genesis];
      expect(await done(...words)).toContain(`${transactionCount} transactions in`);
    } finally {
      keeper.signal('SIGKILL');
      await server.close();
    }
  },
);

test('removing the channel prompts the operator to archive the latest blocks first', async () => {
  const { exitCode, stderr } = await cluster.run(['channel', 'remove', '-c', 'mychannel']);
  expect(exitCode).toBe(2);
  expect(stderr).toMatch(/archive -c mychannel --to DIRECTORY --once/);
});

test('a new orderer reads pruned blocks from the same archive', async () => {
  await done('orderer', 'add', 'orderer4');
  const settings = readFileSync(join(cluster.dir, 'orderers', 'orderer4.yaml'), 'utf8');
  expect(settings).toContain(`127.0.0.1:${port}`);
  expect(settings).toContain('keep: 30d');
});

test('during an archive outage, reads of pruned blocks are retryable and ordering continues', async () => {
  // Orderers cache archived blocks in memory.
  for (const name of NAMES) await done('restart', name);
  await endServing();
  const channel = client.channel('mychannel');
  const rejected = channel.block(100, { timeoutMs: 5_000 });
  await expect(rejected).rejects.toMatchObject({ code: 'ARCHIVE_UNREACHABLE' });
  const stream = channel.blocks({ from: 100, to: 101, stallTimeoutMs: 3_000 });
  await expect(stream.next()).rejects.toMatchObject({ code: 'ARCHIVE_UNREACHABLE' });
  const late = channel.block(101, { timeoutMs: 20_000 });
  // The read cannot end before the archive returns, so a write that waited for it would fail.
  await channel.submit('ordered meanwhile');
  transactionCount++;
  await serve();
  expect((await late).number).toBe(101);
  // An orderer that checked the archive during the outage would warn about it for another minute.
  for (const name of NAMES) await done('restart', name);
});

test('an orderer that lost its disk becomes a voter again, with all blocks', async () => {
  await done('stop', 'orderer2');
  rmSync(data('orderer2'), { recursive: true });
  await done('start', 'orderer2');
  expect((await client.channel('mychannel').blockOf('orderer2', BLOCKS)).number).toBe(BLOCKS);
  expect(await readStatus()).toMatchObject({ up: 3, problems: [] });
  await endServing();
  const copy = await client.channel('mychannel').blockOf('orderer2', 100);
  expect(copy.number).toBe(100);
});
