/** Backups of real orderers: overlapping commands, former members, and an uninstalled Node.js. */
import { copyFileSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';
import { commandsIn } from './support.ts';

let cluster: TestCluster;
let commands: ReturnType<typeof commandsIn>;

beforeAll(async () => {
  cluster = await startCluster({ orderers: 3 });
  commands = commandsIn(cluster.directory);
}, 120_000);
afterAll(() => cluster?.close());

const backUp = async (...words: string[]) =>
  JSON.parse(await commands.done('orderer', 'backup', ...words, '--json'));

test('overlapping backups each keep a copy with every earlier receipt', async () => {
  const channel = (await cluster.sdk()).channel('mychannel');
  const elsewhere = join(cluster.directory, 'elsewhere');
  const backups = [];
  for (const [at, words] of [[], ['--to', elsewhere], []].entries()) {
    const payload = `receipt-before-backup-${at}`;
    const { block } = await channel.submit(payload);
    backups.push(backUp('orderer1', ...words).then((result) => ({ ...result, block, payload })));
  }
  const results = await Promise.all(backups);
  expect(new Set(results.map(({ path }) => path)).size).toBe(3);
  for (const { path, block, payload, channels } of results) {
    expect(readFileSync(join(path, 'data.mdb')).includes(payload)).toBe(true);
    expect(channels[0].state).toBe('current');
    expect(channels[0].height).toBeGreaterThan(block);
    const [, verified] = /(\d+) blocks/.exec(await commands.done('verify', '--data', path))!;
    expect(Number(verified)).toBeGreaterThanOrEqual(channels[0].height);
  }
  expect(readdirSync(join(cluster.place('orderer1').data, 'backups'))).toHaveLength(2);
}, 120_000);

test('the backup of a former member has a warning, even with --json', async () => {
  await commands.done('member', 'remove', 'orderer3', '-c', 'mychannel');
  for (const [words, stdout] of [
    [[], /mychannel: \d+ blocks/],
    [['--json'], /"state":"former"/],
  ] as const) {
    expect(await commands.here('orderer', 'backup', 'orderer3', ...words)).toMatchObject({
      exitCode: 0,
      stdout: expect.stringMatching(stdout),
      stderr: expect.stringContaining('orderer3 is no longer a member of mychannel'),
    });
  }
}, 120_000);

test.runIf(process.platform === 'linux')(
  'a backup succeeds after the Node.js of its orderer was uninstalled',
  async ({ onTestFinished }) => {
    const node = join(cluster.directory, 'old-node');
    copyFileSync(process.execPath, node);
    await cluster.stop('orderer2');
    const orderer = await startGuarded({
      command: node,
      parameters: [cairnProgram, 'orderer', '--config', cluster.place('orderer2').config],
      outputFile: join(cluster.directory, 'old-node.log'),
      environment: {
        ...environmentWithoutSettings(),
        LD_LIBRARY_PATH: join(dirname(process.execPath), '..', 'lib'),
      },
    });
    onTestFinished(async () => {
      orderer.signal('SIGKILL');
      await orderer.ended;
    });
    await until(
      'orderer2 is ready',
      async () => (await cluster.readiness('orderer2'))?.ready,
      60_000,
    );
    rmSync(node);
    expect(await commands.done('verify', '--data', (await backUp('orderer2')).path)).toContain(
      'mychannel',
    );
  },
  120_000,
);
