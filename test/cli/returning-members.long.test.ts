/**
 * Two of three orderers return with blocks that a recovery has abandoned. These tests use real
 * processes, and run the commands that the CLI prints word for word.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { until } from '../support/until.ts';
import { commandsIn, type LocalCluster, startLocalCluster } from './support.ts';

const CHANNEL = ['-c', 'mychannel'];
const LOOKUPS = 30;
const LOST = [1, 2, 3, 4, 5, 6].map((number) => `lost-${number}`);
const TIMEOUT_MS = 180_000;
let cluster: LocalCluster;

const here = (...words: string[]) => commandsIn(cluster.dir).here(...words);
const done = (...words: string[]) => commandsIn(cluster.dir).done(...words);
const start = (name: string) => commandsIn(cluster.dir).startUnready(name);
const submit = (id: string) => done('submit', ...CHANNEL, `payload of ${id}`, '--id', id);

async function stop(...names: string[]): Promise<void> {
  for (const name of names) await done('orderer', 'stop', name, '--force');
}

function placeOf(name: string): { readonly http: string; readonly operations: string } {
  const { orderers } = JSON.parse(readFileSync(join(cluster.dir, 'cluster.json'), 'utf8'));
  return orderers.find((each: { name: string }) => each.name === name);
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

const waitForBlock = (name: string, number: number) =>
  until(
    `${name} has block ${number}`,
    async () => (await here('fetch', `${number}`, ...CHANNEL, '--orderer', name)).exitCode === 0,
    60_000,
  );

/** Gives the member time to learn of the recovery. The lookups show whether it has. */
async function startBesideLeader(name: string): Promise<void> {
  await start(name);
  const readiness = `${placeOf(name).operations}/readyz`;
  const hasForked = async () => (await (await fetch(readiness)).text()).includes('CHANNEL_FORKED');
  await until(`${name} has forked`, hasForked, 15_000).catch(() => {});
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
  await waitForBlock('orderer3', 1);
  await stop('orderer3');
  for (const id of LOST) await submit(id);
  for (const name of ['orderer1', 'orderer2']) await waitForBlock(name, 1 + LOST.length);
  await stop('orderer1', 'orderer2');
  await start('orderer3');
  await done('recover', ...CHANNEL, '--yes');
  await submit('new-1');
}, TIMEOUT_MS);
afterAll(() => cluster?.close());

test(
  'a returned member does not confirm a lost id, even without a leader',
  async () => {
    await startBesideLeader('orderer1');
    expect(await lookUp('orderer1', 'lost-3')).toEqual(['unknown']);
    await stop('orderer3');
    const states = await lookUp('orderer1', 'lost-3', 8_000);
    await start('orderer3');
    expect(states).toEqual(['failed']);
  },
  TIMEOUT_MS,
);

test(
  'a returned majority does not depose the recovered leader during its restart',
  async () => {
    await startBesideLeader('orderer2');
    await submit('new-2');
    await stop('orderer3');
    // This waits longer than an election would take.
    const write = await here('submit', ...CHANNEL, 'x', '--timeout-ms', '5000');
    await start('orderer3');
    expect(write.exitCode, write.stdout).not.toBe(0);
    await submit('new-3');
    expect(await lookUp('orderer3', 'new-2')).toEqual(['committed']);
    expect(await lookUp('orderer3', 'lost-3')).toEqual(['unknown']);
  },
  TIMEOUT_MS,
);

test(
  'an undo continues the old history, and the printed steps restore every member',
  async () => {
    const undo = ['recover', 'orderer1', ...CHANNEL, '--yes'];
    expect((await here(...undo)).stderr).toContain('add --force');
    const { stdout: steps, stderr: preview } = await here(...undo, '--force');
    expect(preview).toContain('This abandons 5 of the blocks of mychannel on orderer3 (2 to 6).');
    const added = await runPrinted(steps, 'member add');
    expect(added).toContain('orderer3 has rejoined mychannel');
    expect(added).toContain('has saved the abandoned blocks 2 to 6');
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
  },
  TIMEOUT_MS,
);
