/** Reads every display of a real cluster whose old majority returns after a recovery. */
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { parseMetrics } from '../support/metrics.ts';
import { until } from '../support/until.ts';
import { commandsIn, type LocalCluster, startLocalCluster } from './support.ts';

const CHANNEL = ['-c', 'mychannel'];
const PATIENCE = { timeout: 60_000, interval: 500 };
const RETURNED = ['orderer1', 'orderer2'];
let cluster: LocalCluster;

const here = (...words: string[]) => commandsIn(cluster.dir).here(...words);
const done = (...words: string[]) => commandsIn(cluster.dir).done(...words);
const start = (name: string) => commandsIn(cluster.dir).startUnready(name);
const archive = (): string => join(cluster.dir, '..', 'archive');
const probe = (name: string, path: string): Promise<Response> =>
  fetch(`${cluster.clusterJson().orderers.find((each) => each.name === name)!.operations}${path}`);

async function stop(...names: string[]): Promise<void> {
  for (const name of names) await done('orderer', 'stop', name, '--force');
}

const readStatus = async () =>
  JSON.parse((await here('status', ...CHANNEL, '--json')).stdout).channels[0];

async function findings(check: string): Promise<{ message: string; remedy: string | null }[]> {
  const all: { check: string; state: string; message: string; remedy: string | null }[] =
    JSON.parse((await here('doctor', '--json')).stdout).findings;
  return all.filter((each) => each.check === check && each.state !== 'ok');
}

beforeAll(async () => {
  cluster = await startLocalCluster(3);
  await done('submit', ...CHANNEL, 'kept');
  await done('archive', ...CHANNEL, '--to', archive(), '--once');
  await stop('orderer3');
  for (let at = 0; at < 6; at++) await done('submit', ...CHANNEL, `lost ${at}`);
  await done('channel', 'freeze', ...CHANNEL);
  await stop(...RETURNED);
  await start('orderer3');
  await done('recover', ...CHANNEL, '--yes');
  await done('submit', ...CHANNEL, 'new');
  for (const name of RETURNED) await start(name);
  const abandoned = async () =>
    (await readStatus()).members.map(
      ({ fence }: { fence?: { abandonedBlocks: number } }) => fence?.abandonedBlocks,
    );
  const isFenced = async () => (await abandoned()).join() === '7,7,';
  await until('the returned members have forked', isFenced, PATIENCE.timeout);
}, 300_000);
afterAll(() => cluster?.close());

test('status describes the recovered history, and compares it with the abandoned one', async () => {
  const status = await readStatus();
  expect(status).toMatchObject({ leader: 'orderer3', height: 5, cause: 'CHANNEL_FORKED' });
  expect(status).not.toHaveProperty('frozen');
  const { stdout, exitCode } = await here('status', ...CHANNEL);
  expect(exitCode).toBe(0);
  expect(stdout).toMatch(/orderer1 +forked .* height 9 +7 abandoned/);
  expect(stdout).toMatch(/current +5 blocks +newest \S+ +recovered on orderer3 at block 2/);
  expect(stdout).toMatch(/orderer1, orderer2 +9 blocks +newest \S+/);
  for (const name of RETURNED) expect(stdout).toContain(`member add ${name} -c mychannel`);
  expect(stdout).toMatch(/recover orderer1 -c mychannel --force.* abandons 3 blocks/);
  expect(stdout).not.toMatch(/Quorum lost|no vote yet|Start /);
}, 60_000);

test('the probes and the metrics of a forked member report its abandoned blocks', async () => {
  for (const path of ['/readyz', '/healthz']) {
    const response = await probe('orderer1', path);
    expect(response.status).toBe(503);
    expect(await response.text()).toMatch(/7 abandoned blocks.*member add orderer1 -c mychannel/);
  }
  const samples = parseMetrics(await (await probe('orderer1', '/metrics')).text());
  expect(samples.get('cairn_channel_abandoned_blocks{channel="mychannel"}')).toBe(7);
  expect((await probe('orderer3', '/readyz')).status).toBe(200);
}, 60_000);

test('verify blames the forked members, although they are the majority', async () => {
  const { findings } = JSON.parse((await here('verify', ...CHANNEL, '--json')).stdout);
  const blamed = new Set(findings.map(({ member }: { member: string }) => member));
  expect(blamed).toEqual(new Set(RETURNED));
}, 60_000);

test('doctor gives one step for each forked member', async () => {
  expect((await findings('channel')).map(({ remedy }) => remedy).sort()).toEqual(
    RETURNED.map((name) => expect.stringContaining(`member add ${name} -c mychannel`)),
  );
}, 120_000);

test('doctor reports the stopped archiver until it runs with a new state', async () => {
  const { serveArchive } = await import('@cairn/archiver/files');
  const server = await serveArchive(archive(), '127.0.0.1:0', []);
  onTestFinished(() => server.close());
  const settings = join(cluster.dir, 'orderers', 'orderer3.yaml');
  appendFileSync(settings, `\narchive: [http://127.0.0.1:${server.port}]\n`);
  expect(await findings('archive')).toMatchObject([
    { message: expect.stringContaining('since mychannel was recovered') },
  ]);
  const state = join(cluster.dir, 'recovered.state');
  writeFileSync(state, await done('channel', 'info', ...CHANNEL, '--state'));
  const interrupt = new AbortController();
  const words = ['archive', ...CHANNEL, '--to', archive(), '--state', state, '--dir', cluster.dir];
  const archiver = cairnHere(words, { signal: interrupt.signal });
  onTestFinished(() => interrupt.abort());
  await expect.poll(() => findings('archive'), PATIENCE).toEqual([]);
  interrupt.abort();
  await archiver;
}, 180_000);

test('status names the recovered orderer if only the forked members respond', async () => {
  await stop('orderer3');
  expect(await readStatus()).toMatchObject({ verdict: 'unknown', cause: 'HISTORY_UNREACHABLE' });
  const { stdout, exitCode } = await here('status');
  expect(exitCode).toBe(4);
  expect(stdout).toContain('Next step: Start orderer3,');
  expect(stdout).not.toContain('Quorum lost');
  const { http } = cluster.clusterJson().orderers[0]!;
  const response = await fetch(`${http}/v1/channels/mychannel/status`);
  expect(await response.json()).toMatchObject({ cause: 'HISTORY_UNREACHABLE' });
}, 120_000);
