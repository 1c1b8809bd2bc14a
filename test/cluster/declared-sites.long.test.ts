/** Four orderers declare the sites a, a, b and c. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { makeCluster, type TestCluster } from '../support/cluster.ts';
import { type CommandResult, cairnHere } from '../support/command.ts';

const sites = { orderer1: 'a', orderer2: 'a', orderer3: 'b', orderer4: 'c' };
let cluster: TestCluster;
let creation: CommandResult;

const run = (...words: string[]) => cairnHere([...words, '--dir', cluster.directory]);

function create(channel: string) {
  const file = join(cluster.definitions, `${channel}.yaml`);
  writeFileSync(file, `channel: ${channel}\n`);
  return run('channel', 'create', '-f', file, '--replicas', '3', '--json');
}

async function readyz(name: string, query: string) {
  const response = await fetch(`${cluster.place(name).operations}/readyz?${query}`);
  return { status: response.status, body: await response.json() };
}

function restartAfterTest(name: keyof typeof sites): void {
  onTestFinished(async () => {
    await cluster.start(name, { CAIRN_SITE: sites[name] });
    await cluster.settled();
  });
}

beforeAll(async () => {
  cluster = await makeCluster({ orderers: 4 });
  await cluster.startNats();
  await Promise.all(
    Object.entries(sites).map(([name, site]) => cluster.start(name, { CAIRN_SITE: site })),
  );
  await cluster.waitForNats();
  creation = await create('mychannel');
  await cluster.settled();
}, 120_000);

afterAll(() => cluster?.close());

test('--replicas puts one voter in each site', () => {
  const { stdout, stderr } = creation;
  expect(JSON.parse(stdout).members).toEqual(['orderer1', 'orderer3', 'orderer4']);
  expect(stderr).not.toContain('site');
});

test('status, doctor and service discovery report the sites', async () => {
  expect((await run('status')).stdout).toMatch(/orderer3 +site b/);
  expect((await run('doctor')).stdout).toContain('✓ sites mychannel');
  const bare = await cluster.bare();
  const found: unknown[] = [];
  for await (const reply of await bare.requestMany('$SRV.PING.cairn', '', { maxWait: 30_000 })) {
    const { metadata } = reply.json<{ metadata: { orderer: string } }>();
    if (metadata.orderer !== 'orderer2') continue;
    found.push(metadata);
    break;
  }
  expect(found).toEqual([{ orderer: 'orderer2', site: 'a' }]);
});

test('/readyz?channel= succeeds only on members, and rejects an invalid name', async () => {
  expect(await readyz('orderer1', 'channel=mychannel')).toMatchObject({ status: 200 });
  expect(await readyz('orderer2', 'channel=mychannel')).toMatchObject({ status: 503 });
  expect(await readyz('orderer1', 'channel=mychannel&channel=other')).toMatchObject({
    status: 503,
    body: { channels: [{ channel: 'mychannel' }, { channel: 'other', code: 'NOT_FOUNDED' }] },
  });
  for (const query of ['channel=', 'channel=a,b']) {
    expect(await readyz('orderer1', query)).toMatchObject({ status: 400 });
  }
});

test('--replicas and doctor warn if one site has a majority', async () => {
  await cluster.stop('orderer4');
  restartAfterTest('orderer4');
  const risk = 'risky stops if site a is lost, because that site has 2 of its 3 voters';
  expect(await create('risky')).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining(risk),
  });
  const { stdout } = await run('doctor');
  expect(stdout).toContain(`! sites risky: ${risk}`);
  expect(stdout).toContain('the site of orderer4 is unknown');
});

test('/readyz?channel= fails on a learner that has lost its leader', async () => {
  const file = join(cluster.definitions, 'watched.yaml');
  writeFileSync(file, 'channel: watched\nmembers: [orderer1, { name: orderer2, role: learner }]\n');
  expect(await run('channel', 'create', '-f', file)).toMatchObject({ exitCode: 0 });
  const check = () => readyz('orderer2', 'channel=watched');
  await cluster.settled({ channel: 'watched' });
  expect(await check()).toMatchObject({ status: 200 });
  await cluster.kill('orderer1');
  restartAfterTest('orderer1');
  await expect
    .poll(check, { timeout: 30_000 })
    .toMatchObject({ status: 503, body: { channels: [{ code: 'NO_LEADER' }] } });
});
