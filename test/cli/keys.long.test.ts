/**
 * Rotates all of a cluster's keys under load. A rotation that is killed after any step is finished
 * by the same command, and no rotation starts if it would temporarily lower the quorum.
 */
import { spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Receipt } from '@cairn/client';
import { settingsOf } from '@cairn/ledger';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { cairnProgram } from '../support/command.ts';
import { until } from '../support/until.ts';
import { commandsIn, type LocalCluster, startLocalCluster } from './support.ts';

let cluster: LocalCluster;
beforeAll(async () => {
  cluster = await startLocalCluster(5);
}, 90_000);
afterAll(() => cluster?.close(), 60_000);

const names = ['orderer1', 'orderer2', 'orderer3', 'orderer4', 'orderer5'];

const done = (...words: readonly string[]) => commandsIn(cluster.dir).done(...words);
const startUnready = (name: string) => commandsIn(cluster.dir).startUnready(name);

const genesis = (): Uint8Array => readFileSync(join(cluster.dir, 'channels', 'mychannel.genesis'));

async function client() {
  const { nats, creds } = cluster.clusterJson();
  return await connect({ servers: nats, credentials: creds });
}

/** Submits sequentially until `stop`, which returns the receipts. */
async function startLoad() {
  const connection = await client();
  const channel = connection.channel('mychannel', { genesis: genesis() });
  const receipts: Receipt[] = [];
  let isOver = false;
  const load = (async () => {
    while (!isOver) {
      receipts.push(await channel.submit(`load ${receipts.length}`, { timeoutMs: 60_000 }));
      await sleep(5);
    }
  })();
  return async () => {
    isOver = true;
    await load;
    await connection.close();
    return receipts;
  };
}

const keyFile = (name: string) => join(cluster.dir, 'keys', `${name}.signing.nk`);
const recordOf = (name: string) => join(cluster.dir, 'keys', `${name}.rotation.json`);

async function create(channel: string, voters: number): Promise<void> {
  const definition = join(cluster.dir, 'channels', `${channel}.yaml`);
  writeFileSync(definition, `channel: ${channel}\n`);
  await done('channel', 'create', '-f', definition, '--members', names.slice(0, voters).join(','));
}

const remove = (channel: string) => done('channel', 'remove', '-c', channel, '--yes');

test.each([
  [1, 'orderer1 is the only voter of few'],
  [2, 'few has 2 voters'],
  [4, 'few has 4 voters'],
])(
  'with %i voters, a key rotation is rejected because it would lower the quorum',
  async (voters, why) => {
    await create('few', voters);
    const before = readFileSync(keyFile('orderer1'), 'utf8');
    expect(await cluster.run(['orderer', 'rotate-key', 'orderer1'])).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(`${why}.*cairn member add`),
    });
    expect(existsSync(recordOf('orderer1'))).toBe(false);
    expect(readFileSync(keyFile('orderer1'), 'utf8')).toBe(before);
    await remove('few');
  },
  60_000,
);

test('a rotation right after another orderer was killed is rejected, and not recorded', async () => {
  await create('three', 3);
  await done('kill', 'orderer3');
  expect(await cluster.run(['orderer', 'rotate-key', 'orderer1'])).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(
      /three would lose its quorum without orderer1, because orderer3 is down.*cairn member replace orderer1/,
    ),
  });
  expect(existsSync(recordOf('orderer1'))).toBe(false);
  await done('start', 'orderer3');
  await remove('three');
}, 90_000);

test('a rotation that was killed after any step is finished by the same command', async () => {
  await create('frozen', 3);
  await done('channel', 'freeze', '-c', 'frozen');
  const next = join(cluster.dir, 'keys', 'orderer2.next.nk');
  const steps: readonly [string, (notes: string) => boolean][] = [
    ['recorded', () => existsSync(recordOf('orderer2'))],
    ['leaving', (notes) => notes.includes('orderer2 is leaving')],
    ['replaced', () => existsSync(recordOf('orderer2')) && !existsSync(next)],
    ['joining', (notes) => notes.includes('orderer2 is joining')],
    ['receiving', (notes) => notes.includes('is catching up')],
  ];
  for (const [step, isReached] of steps) {
    const before = readFileSync(keyFile('orderer2'), 'utf8').trim();
    await create('brief', 3);
    const words = ['orderer', 'rotate-key', 'orderer2', '--dir', cluster.dir];
    const child = spawn(process.execPath, [cairnProgram, ...words], { stdio: 'pipe' });
    let notes = '';
    child.stderr.on('data', (text) => {
      notes += text;
    });
    await until(step, () => child.exitCode !== null || isReached(notes), 60_000);
    child.kill('SIGKILL');
    await done('submit', '-c', 'mychannel', `after ${step}`);
    await remove('brief');
    await done('orderer', 'rotate-key', 'orderer2');
    expect(existsSync(recordOf('orderer2')), step).toBe(false);
    expect(seedsIn(cluster.dir), step).not.toContain(before);
  }
  const { channels } = JSON.parse(await done('status', '--json'));
  expect(channels.map(({ channel, voters, up }: Status) => [channel, voters, up])).toEqual([
    ['audit', 5, 5],
    ['frozen', 3, 3],
    ['mychannel', 5, 5],
  ]);
  await remove('frozen');
}, 400_000);

interface Status {
  readonly channel: string;
  readonly voters: number;
  readonly up: number;
}

/** Returns all the seeds that a thief could find in the directory. */
function seedsIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.nk/.test(path))
    .map((path) => readFileSync(join(directory, path), 'utf8').trim());
}

test('a rotation waits for a channel removal to finish', async () => {
  await create('brief', 3);
  await done('stop', 'orderer3');
  expect((await cluster.run(['channel', 'remove', '-c', 'brief', '--yes'])).exitCode).toBe(4);
  await done('start', 'orderer3');
  const rejected = await cluster.run(['orderer', 'rotate-key', 'orderer1']);
  expect([rejected.exitCode, rejected.stderr]).toEqual([
    1,
    expect.stringContaining('Run "cairn channel remove -c brief --dir '),
  ]);
  await done('channel', 'remove', '-c', 'brief', '--yes');
  await done('orderer', 'rotate-key', 'orderer1');
  expect(existsSync(recordOf('orderer1'))).toBe(false);
}, 120_000);

test('a channel is removed while a member with an older copy waits for its invitation', async () => {
  await create('brief', 3);
  const admin = await connect({
    servers: cluster.clusterJson().nats,
    credentials: join(cluster.dir, 'keys', 'admin.nk'),
  });
  onTestFinished(() => admin.close());
  const brief = admin.channel('brief');
  const { config } = await brief.configuration();
  await done('stop', 'orderer3');
  await done('member', 'remove', 'orderer3', '-c', 'brief');
  // The command line adds only running orderers, which are invited immediately.
  const { settledBy } = await brief.configuration();
  await brief.configure(settingsOf(config), { settledBy, force: true });
  await done('channel', 'remove', '-c', 'brief', '--yes', '--detach');
  await startUnready('orderer3');
  // Any member can serve a read, and orderer3 has the settings from before the removal. A command
  // that believes them prompts for confirmation again, which fails without a terminal.
  for (let run = 0; run < 25; run++) await done('channel', 'remove', '-c', 'brief', '--detach');
  const { deletedOn } = JSON.parse(await done('channel', 'remove', '-c', 'brief', '--json'));
  expect(deletedOn.sort()).toEqual(['orderer1', 'orderer2', 'orderer3']);
}, 120_000);

test('recover changes no channel until it has the required signatures for every channel', async () => {
  const seeds = [keyFile('admin'), keyFile('admin.spare')].join(',');
  await create('one', 3);
  await create('two', 3);
  const { own } = JSON.parse(await done('admin', 'list', '-c', 'two', '--json'));
  await done('admin', 'add', own[0], '-c', 'two', '--required', '2', '--sign-with', seeds);
  for (const name of ['orderer2', 'orderer3']) {
    await done('kill', name);
    rmSync(join(cluster.dir, 'data', name), { recursive: true });
  }
  for (const name of ['orderer2', 'orderer3']) await startUnready(name);
  const recover = ['recover', '--all', '--yes'];
  expect(await cluster.run(recover)).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(
      /Nothing was recovered, because two lacks approval: .*--sign-with/,
    ),
  });
  const { channels } = JSON.parse((await cluster.run(['status', '--json'])).stdout);
  expect(channels).toContainEqual(expect.objectContaining({ channel: 'one', leader: null }));
  await done(...recover, '--sign-with', seeds);
  for (const name of ['orderer2', 'orderer3']) await done('start', name);
  await remove('one');
  await done('channel', 'remove', '-c', 'two', '--yes', '--sign-with', seeds);
}, 240_000);

test('all keys are replaced under load, and every block verifies from block 0', async () => {
  const before = names.map((name) => readFileSync(keyFile(name), 'utf8').trim());
  const stop = await startLoad();
  const rotated = await done('orderer', 'rotate-key', 'orderer4', '--all', '--json');
  expect(rotated.match(/"name":"\w+"/g)).toEqual(
    ['orderer4', 'orderer1', 'orderer2', 'orderer3', 'orderer5'].map((name) => `"name":"${name}"`),
  );
  expect(seedsIn(cluster.dir).filter((seed) => before.includes(seed))).toEqual([]);

  await done('user', 'add', 'next');
  await done('admin', 'add', 'next', '-c', 'mychannel');
  const { administrators } = JSON.parse(await done('admin', 'list', '-c', 'mychannel', '--json'));
  renameSync(keyFile('admin'), keyFile('former'));
  renameSync(keyFile('next'), keyFile('admin'));
  const { own } = JSON.parse(await done('admin', 'list', '-c', 'mychannel', '--json'));
  const others = administrators.filter((key: string) => !own.includes(key)).join(',');
  await done('admin', 'remove', others, '-c', 'mychannel');
  onTestFinished(async () => {
    // The other channels still list the former key.
    const seeds = ['admin', 'former', 'admin.spare'].map(keyFile).join(',');
    await done('admin', 'add', others, '-c', 'mychannel', '--sign-with', seeds);
    renameSync(keyFile('former'), keyFile('admin'));
  });
  await done('channel', 'freeze', '-c', 'mychannel', '--dry-run');

  const receipts = await stop();
  expect(receipts.length).toBeGreaterThan(50);
  const connection = await client();
  const channel = connection.channel('mychannel', { genesis: genesis() });
  const hashes = new Map<number, string>();
  for await (const { number, hash } of channel.blocks()) hashes.set(number, hash);
  for (const { block, blockHash } of receipts) expect(hashes.get(block)).toBe(blockHash);
  await connection.close();
  await done('verify', '-c', 'mychannel');
}, 400_000);
