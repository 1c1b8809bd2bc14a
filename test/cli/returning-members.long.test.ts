/**
 * Two of three orderers return with blocks that a recovery has abandoned. This is the story's only
 * test with real processes. It reads every display, and runs the printed commands word for word.
 */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { story } from '../docs/story.ts';
import { cairnHere } from '../support/command.ts';
import { parseMetrics } from '../support/metrics.ts';
import { settled } from '../support/settled.ts';
import { until } from '../support/until.ts';
import { commandsIn, type LocalCluster, startLocalCluster } from './support.ts';

const CHANNEL = ['-c', 'mychannel'];
const LOOKUPS = 30;
const LOST = [1, 2, 3, 4, 5, 6].map((number) => `lost-${number}`);
const RETURNED = ['orderer1', 'orderer2'];
let cluster: LocalCluster;

const here = (...words: string[]) => commandsIn(cluster.dir).here(...words);
const done = (...words: string[]) => commandsIn(cluster.dir).done(...words);
const start = (name: string) => commandsIn(cluster.dir).startUnready(name);
const submit = (id: string) => done('submit', ...CHANNEL, `payload of ${id}`, '--id', id);

async function stop(...names: string[]): Promise<void> {
  for (const name of names) await done('orderer', 'stop', name, '--force');
}

const archive = (): string => join(cluster.dir, '..', 'archive');
const placeOf = (name: string) => cluster.clusterJson().orderers.find((it) => it.name === name)!;
const probe = (name: string, path: string) => fetch(`${placeOf(name).operations}${path}`);

const readStatus = async () =>
  JSON.parse((await here('status', ...CHANNEL, '--json')).stdout).channels[0];

async function findings(check: string): Promise<{ message: string; remedy: string | null }[]> {
  const all: { check: string; state: string; message: string; remedy: string | null }[] =
    JSON.parse((await here('doctor', '--json')).stdout).findings;
  return all.filter((each) => each.check === check && each.state !== 'ok');
}

/** Returns the states that repeated lookups report. NATS gives each of them to any member. */
async function lookUp(via: string, id: string, timeoutMs = 10_000): Promise<string[]> {
  const lookups = Array.from({ length: LOOKUPS }, () =>
    fetch(`${placeOf(via).http}/v1/channels/mychannel/transactions/${id}`, {
      signal: AbortSignal.timeout(timeoutMs),
    })
      .then((response) => response.text())
      .then((body) => /"state":"(\w+)"/.exec(body)?.[1] ?? 'failed')
      .catch(() => 'failed'),
  );
  return [...new Set(await Promise.all(lookups))];
}

/** Starts a member of the old history, and waits until it has counted its abandoned blocks. */
async function startBesideLeader(name: string): Promise<void> {
  await start(name);
  const hasForked = async () => /7 abandoned/.test(await (await probe(name, '/readyz')).text());
  await until(`${name} has forked`, hasForked, 60_000);
}

/** Runs the printed commands that contain `part`, without their redirections. Returns the output. */
async function runPrinted(text: string, part: string, ...more: string[]): Promise<string> {
  const lines = [...text.matchAll(/^ +(?:node \S+|cairn) (.*?)(?: > .*)?$/gm)].map(
    ([, line]) => line!,
  );
  const wanted = lines.filter((line) => line.includes(part));
  expect(wanted, text).not.toEqual([]);
  let output = '';
  for (const line of wanted) {
    // A command that needs the cluster must not fall back to the default directory.
    expect(line).toContain(cluster.dir);
    const { exitCode, stdout, stderr } = await cairnHere([...line.split(' '), ...more]);
    expect(exitCode, `${line}: ${stderr}`).toBe(0);
    output += stdout;
  }
  return output;
}

beforeAll(async () => {
  cluster = await startLocalCluster(3);
  await submit('kept');
  await done('archive', ...CHANNEL, '--to', archive(), '--once');
  await settled(cluster.dir);
  await stop('orderer3');
  for (const id of LOST) await submit(id);
  await done('channel', 'freeze', ...CHANNEL);
  await settled(cluster.dir);
  await stop(...RETURNED);
  await start('orderer3');
  await done('recover', ...CHANNEL, '--yes');
  await submit('new-1');
}, 180_000);
afterAll(() => cluster?.close());

const step = story('a forked majority returns after a recovery, which is then undone');

step('a returned member does not confirm a lost id, even without a leader', async () => {
  await startBesideLeader('orderer1');
  expect(await lookUp('orderer1', 'lost-3')).toEqual(['unknown']);
  await stop('orderer3');
  expect(await lookUp('orderer1', 'lost-3', 8_000)).toEqual(['failed']);
  await start('orderer3');
});

step('the second member of the old majority returns', () => startBesideLeader('orderer2'));

step('status describes the recovered history, and compares it with the abandoned one', async () => {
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
});

step('the probes and the metrics of a forked member report its abandoned blocks', async () => {
  for (const path of ['/readyz', '/healthz']) {
    const response = await probe('orderer1', path);
    expect(response.status).toBe(503);
    expect(await response.text()).toMatch(/7 abandoned blocks.*member add orderer1 -c mychannel/);
  }
  const samples = parseMetrics(await (await probe('orderer1', '/metrics')).text());
  expect(samples.get('cairn_channel_abandoned_blocks{channel="mychannel"}')).toBe(7);
  expect((await probe('orderer3', '/readyz')).status).toBe(200);
});

step('verify blames the forked members, although they are the majority', async () => {
  const { findings } = JSON.parse((await here('verify', ...CHANNEL, '--json')).stdout);
  const blamed = new Set(findings.map(({ member }: { member: string }) => member));
  expect(blamed).toEqual(new Set(RETURNED));
});

step('doctor gives one step for each forked member', async () => {
  expect((await findings('channel')).map(({ remedy }) => remedy).sort()).toEqual(
    RETURNED.map((name) => expect.stringContaining(`member add ${name} -c mychannel`)),
  );
});

step('doctor reports the stopped archiver until it runs with a new state', async () => {
  const { serveArchive } = await import('@cairn/archiver/files');
  const server = await serveArchive(archive(), '127.0.0.1:0', []);
  onTestFinished(() => server.close());
  const settings = join(cluster.dir, 'orderers', 'orderer3.yaml');
  const original = readFileSync(settings);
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
  await expect.poll(() => findings('archive'), { timeout: 60_000, interval: 500 }).toEqual([]);
  interrupt.abort();
  await archiver;
  writeFileSync(settings, original);
});

step('status names the recovered orderer if only the forked members respond', async () => {
  await submit('new-2');
  await stop('orderer3');
  expect(await readStatus()).toMatchObject({ verdict: 'unknown', cause: 'HISTORY_UNREACHABLE' });
  const { stdout, exitCode } = await here('status');
  expect(exitCode).toBe(4);
  expect(stdout).toContain('Next step: Start orderer3,');
  expect(stdout).not.toContain('Quorum lost');
  const { http } = cluster.clusterJson().orderers[0]!;
  const response = await fetch(`${http}/v1/channels/mychannel/status`);
  expect(await response.json()).toMatchObject({ cause: 'HISTORY_UNREACHABLE' });
});

step('a returned majority does not depose the recovered leader during its restart', async () => {
  // This waits longer than an election would take.
  const write = await here('submit', ...CHANNEL, 'x', '--timeout-ms', '5000');
  await start('orderer3');
  expect(write.exitCode, write.stdout).not.toBe(0);
  await submit('new-3');
  expect(await lookUp('orderer3', 'new-2')).toEqual(['committed']);
  expect(await lookUp('orderer3', 'lost-3')).toEqual(['unknown']);
});

step('an undo continues the old history, and the printed steps restore every member', async () => {
  const undo = ['recover', 'orderer1', ...CHANNEL, '--yes'];
  expect((await here(...undo)).stderr).toContain('add --force');
  const { stdout: steps, stderr: preview } = await here(...undo, '--force');
  expect(preview).toContain('This abandons 5 of the blocks of mychannel on orderer3 (2 to 6).');
  const added = await runPrinted(steps, 'member add');
  expect(added).toContain('orderer3 has rejoined mychannel');
  expect(added).toContain('has saved the abandoned blocks 2 to 6');
  expect(added).toMatch(/has rejoined.*The members of mychannel are orderer1/s);
  const mistyped = await here('fetch', '--abandoned', 'DATA_DIRECTORY/evidence', ...CHANNEL);
  expect(mistyped.stderr).toContain('does not exist');
  expect(await lookUp('orderer3', 'lost-3')).toEqual(['committed']);
  expect(await lookUp('orderer3', 'new-2')).toEqual(['unknown']);

  const listed = await runPrinted(added, 'fetch --abandoned');
  expect(listed.match(/payload of \S+/g)).toEqual([1, 2, 3].map((at) => `payload of new-${at}`));
  const blocks = (await runPrinted(added, 'fetch --abandoned', '--json')).trim().split('\n');
  expect(JSON.parse(blocks.at(-1)!)).toMatchObject({
    number: 6,
    transactions: [{ id: 'new-3', payload: btoa('payload of new-3') }],
  });
  expect(await runPrinted(steps, 'channel info')).toContain('"configBlock"');
  await done('status');
  await done('verify', ...CHANNEL);
});
