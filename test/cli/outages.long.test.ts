/** A sample of the outage matrix (`packages/cli/test/outages`) on real processes, and the REST API. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { commandsIn, type LocalCluster, startLocalCluster } from './support.ts';

let cluster: LocalCluster;
const run = (line: string) => cluster.run(line.split(' '));
const done = (line: string) => commandsIn(cluster.dir).done(...line.split(' '));
const urlAt = (index: number) => `${cluster.clusterJson().orderers[index]!.http}/v1/channels`;
const isFrozen = async () =>
  JSON.parse(await done('channel info -c mychannel --json')).config.frozen;

async function createBooks(member: string) {
  const file = join(cluster.dir, 'books.yaml');
  writeFileSync(file, `channel: books\nmembers: [${member}]\n`);
  return JSON.parse(await commandsIn(cluster.dir).done('channel', 'create', '-f', file, '--json'));
}

let firstId: string;

beforeAll(async () => {
  cluster = await startLocalCluster(3);
  firstId = (await createBooks('orderer3')).channelId;
  await done('orderer kill orderer3');
});

afterAll(() => cluster?.close());

test('a channel whose members are down is an outage for a caller that knows its id', async () => {
  const reply = await fetch(`${urlAt(0)}/books/blocks/0?channelId=${firstId}`);
  expect(await reply.json()).toMatchObject({ status: 503, error: { retryable: true } });
  expect((await fetch(`${urlAt(0)}/boks/blocks/0`)).status).toBe(404);
});

test('with a minority down, a change succeeds, and stopping another voter is rejected', async () => {
  await done('channel freeze -c mychannel');
  expect(await isFrozen()).toBe(true);
  expect((await run('orderer stop orderer2')).stderr).toContain('2 of 3 voters are up');
});

test('with a majority down, changes fail with the cause, and the advice of doctor helps', async () => {
  await done('orderer kill orderer2');
  for (const line of ['channel unfreeze', 'channel remove --yes', 'member leave orderer1']) {
    const { exitCode, stderr } = await run(`${line} -c mychannel --timeout-ms 2000`);
    expect(exitCode, stderr).not.toBe(0);
    expect(stderr).toMatch(/no leader|did not respond/);
  }
  expect((await run('doctor')).stdout).toContain('orderer start orderer2');
  await done('orderer start orderer2');
  expect(await isFrozen()).toBe(true);
});

test("a member's REST API never commits to a namesake", async () => {
  renameSync(join(cluster.dir, 'channels', 'books.genesis'), join(cluster.dir, 'first.genesis'));
  const { channelId, unasked } = await createBooks('orderer1');
  expect(unasked).toEqual(['orderer3']);
  expect((await run('orderer start orderer3')).stderr).toContain('another ledger named books');
  const ids = new Set<string>();
  for (let count = 0; count < 12; count++) {
    const reply = await fetch(`${urlAt(0)}/books/transactions`, { method: 'POST', body: 'entry' });
    if (reply.ok) ids.add(((await reply.json()) as { channelId: string }).channelId);
  }
  expect([...ids]).toEqual([channelId]);
});
