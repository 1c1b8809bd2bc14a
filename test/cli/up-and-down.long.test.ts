/** Tests starting and stopping a local cluster, which must leave no process behind. */
import { readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { cairn, cairnHere } from '../support/command.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { settled } from '../support/settled.ts';
import { until } from '../support/until.ts';
import { anyFreePorts, isAlive, startLocalCluster } from './support.ts';

const ends: (() => Promise<unknown>)[] = [];

afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
}, 60_000);

function temporaryHome(): string {
  const directory = makeGuardedDirectory('cairn-up-', { hasDetached: true });
  const dir = join(directory.path, '.cairn');
  ends.push(() => directory.remove());
  ends.push(() => cairnHere(['down', '--dir', dir]));
  return dir;
}

function pidOf(dir: string, name: string): number {
  return (JSON.parse(readFileSync(join(dir, 'run', `${name}.json`), 'utf8')) as { pid: number })
    .pid;
}

/** Submits the same transaction on every call, so the receipt shows whether the data was kept. */
const submitKept = (dir: string) =>
  cairnHere(['submit', '-c', 'mychannel', 'x', '--id', 'kept', '--json', '--dir', dir]);

test('a killed "up" leaves no process behind', async () => {
  const cluster = await startLocalCluster(1);
  ends.push(() => cluster.close());
  const pids = ['nats-server', 'orderer1'].map((name) => pidOf(cluster.dir, name));
  expect(pids.every(isAlive)).toBe(true);
  cluster.up.signal('SIGKILL');
  await until('everything has ended', () => !pids.some(isAlive), 30_000);
}, 90_000);

test('Ctrl-C stops "up" gracefully, with exit code 0 and its data intact', async () => {
  const cluster = await startLocalCluster(1);
  const pids = ['nats-server', 'orderer1'].map((name) => pidOf(cluster.dir, name));
  cluster.up.signal('SIGINT');
  expect(await cluster.up.ended).toBe(0);
  expect(pids.some(isAlive)).toBe(false);
  expect(cluster.clusterJson().orderers.map(({ pid }) => pid)).toEqual([null]);
  const data = await cairnHere(['verify', '--data', join(cluster.dir, 'data', 'orderer1')]);
  expect(data).toMatchObject({ exitCode: 0 });
  await cluster.close();
}, 90_000);

test('"down" in another terminal also stops "up"', async () => {
  const cluster = await startLocalCluster(1);
  ends.push(() => cluster.close());
  await cluster.run(['down']);
  expect(await cluster.up.ended).toBe(0);
  expect(cluster.output()).toMatch(/The cluster was stopped\.\n$/);
}, 90_000);

test('a detached cluster runs until "down", and keeps its addresses and data across restarts', async () => {
  const dir = temporaryHome();
  const up = ['up', '--detach', '--dir', dir, '--json'];
  const first = await cairn([...up, '--orderers', '1', ...anyFreePorts]);
  expect(first.exitCode, first.stderr).toBe(0);
  const cluster = JSON.parse(first.stdout);
  expect((await cairnHere([...up, '--nats-port', '9'])).stderr).toContain('keeps its ports');
  const submitted = await submitKept(dir);
  expect(submitted.exitCode).toBe(0);
  const down = await cairnHere(['down', '--dir', dir]);
  expect(down).toMatchObject({
    exitCode: 0,
    stdout: 'console stopped\norderer1 stopped\nnats-server stopped\n',
  });
  expect((await cairnHere(['down', '--dir', dir])).stdout).toBe('Nothing was running.\n');
  expect((await cairnHere(['start', 'orderer1', '--dir', dir])).exitCode).toBe(4);

  const second = JSON.parse((await cairn(up)).stdout);
  expect(second.nats).toBe(cluster.nats);
  expect(second.orderers[0].http).toBe(cluster.orderers[0].http);
  const again = await submitKept(dir);
  expect(JSON.parse(again.stdout)).toMatchObject({ status: 200, id: 'kept', duplicate: true });
}, 90_000);

test('"up" starts only stopped processes, creates no channel twice, and restores an orderer\'s lost data', async () => {
  const dir = temporaryHome();
  const up = ['up', '--detach', '--dir', dir];
  const first = await cairn([...up, '--orderers', '3', ...anyFreePorts]);
  expect(first.exitCode, first.stderr).toBe(0);
  expect(first.stderr).toContain('created mychannel');
  const submitted = await submitKept(dir);
  expect(submitted.exitCode).toBe(0);
  const genesis = join(dir, 'channels', 'mychannel.genesis');
  const identity = readFileSync(genesis);

  for (const name of ['orderer1', 'orderer2', 'orderer3'])
    await cairnHere(['kill', name, '--dir', dir]);
  rmSync(genesis);
  const second = await cairn(up);
  expect(second.exitCode, second.stderr).toBe(0);
  expect(second.stderr).toMatch(/starting 3 orderers/);
  expect(second.stderr).not.toMatch(/created|already up/);
  expect(readFileSync(genesis).equals(identity)).toBe(true);

  await cairnHere(['down', '--dir', dir]);
  rmSync(join(dir, 'data', 'orderer3'), { recursive: true });
  const third = await cairn(up);
  expect(third.exitCode, third.stderr).toBe(0);
  // The loss is reported even if the orderer has already caught up.
  expect(third.stderr).toContain('orderer3 has lost its data for mychannel');
  expect(third.stdout).toMatch(/mychannel +led by orderer[12]/);
  const again = await submitKept(dir);
  expect(JSON.parse(again.stdout)).toMatchObject({ status: 200, block: 1, duplicate: true });
  await settled(dir);

  await cairnHere(['down', '--dir', dir]);
  rmSync(join(dir, 'data'), { recursive: true });
  const fourth = await cairn(up);
  expect(fourth.exitCode).toBe(4);
  expect(fourth.stderr).toMatch(/already exists.*never created twice/);
}, 240_000);

test('a port that is in use is reported with exit code 4, and nothing is started', async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  ends.push(() => new Promise((resolve) => server.close(resolve)));
  const { port } = server.address() as AddressInfo;
  const dir = temporaryHome();
  const ports = ['--nats-port', `${port}`, '--http-port', '0', '--operations-port', '0'];
  const up = await cairn(['up', '--detach', '--orderers', '1', '--dir', dir, ...ports]);
  expect(up.exitCode).toBe(4);
  expect(up.stderr).toContain(`Port ${port} on 127.0.0.1`);
  expect((await cairnHere(['down', '--dir', dir])).stdout).toBe('Nothing was running.\n');
}, 60_000);

test('commands on a directory without a cluster explain how to create one', async () => {
  const dir = temporaryHome();
  for (const words of [
    ['start', 'orderer1'],
    ['stop', 'orderer1'],
    ['kill', 'orderer1'],
  ]) {
    const { exitCode, stderr } = await cairnHere([...words, '--dir', dir]);
    expect(exitCode).toBe(4);
    expect(stderr).toMatch(/"cairn up --dir .*" to create and start one/);
  }
});

test('an orderer without NATS exits with code 4 and a short message', async () => {
  const dir = temporaryHome();
  await cairnHere(['init', '--dir', dir, '--orderers', '1', ...anyFreePorts]);
  const config = join(dir, 'orderers', 'orderer1.yaml');
  const { exitCode, stderr } = await cairn(['orderer', '--config', config]);
  expect(exitCode).toBe(4);
  expect(stderr).toMatch(/^cairn: No NATS server answers[^\n]*\n$/);
}, 60_000);

test('"cairn tour" orders, shows and verifies real input, and a second run reports the input as already ordered', async () => {
  const dir = temporaryHome();
  const words = ['tour', '--exit', '--dir', dir];
  const first = await cairn([...words, '--orderers', '3', ...anyFreePorts]);
  expect(first.exitCode, first.stderr).toBe(0);
  expect(first.stdout).toMatch(/Ordering \d+ (commits of this repository|lines of a bundled text)/);
  expect(first.stdout).toMatch(/Block \d+ of mychannel/);
  expect(first.stdout).toMatch(/verified from the bytes, the same on/);
  expect(first.stdout).toMatch(/mychannel {2}leader orderer\d/);
  expect(first.stdout.match(/^ {2}cairn /gm)?.length).toBeGreaterThanOrEqual(3);
  const second = await cairn(words);
  expect(second.exitCode, second.stderr).toBe(0);
  expect(second.stdout).toMatch(/were already ordered and keep their place/);
}, 120_000);
