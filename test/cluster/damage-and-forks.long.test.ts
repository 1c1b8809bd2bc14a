/**
 * Corrupts one byte in a stopped orderer's data file, and restores an old copy of a data directory.
 * These tests use real processes, NATS and LMDB.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NatsConnection } from 'nats';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairn } from '../support/command.ts';
import { copyData } from '../support/copy-data.ts';
import { until } from '../support/until.ts';

const FETCHES = 30;

async function blockFrom(nats: NatsConnection, subject: string, number: number) {
  return (await nats.request(subject, String(number), { timeout: 10_000 })).json<{
    readonly status: number;
    readonly block?: { readonly hash: string };
    readonly error?: { readonly code: string };
  }>();
}

/** Fetches a block repeatedly from the shared subject, and returns the hashes or error codes. */
async function resultsFor(nats: NatsConnection, number: number): Promise<Set<string>> {
  const replies = new Set<string>();
  for (let turn = 0; turn < FETCHES; turn++) {
    const { block, error } = await blockFrom(nats, 'cairn.mychannel.fetch', number);
    replies.add(block?.hash ?? error!.code);
  }
  return replies;
}

describe('A corrupted byte', () => {
  let cluster: TestCluster;
  let nats: NatsConnection;
  const payload = 'a payload that is found in the data file';

  beforeAll(async () => {
    cluster = await startCluster({ orderers: 3 });
    nats = await cluster.bare();
    const channel = (await cluster.sdk()).channel('mychannel');
    for (const text of ['first', payload, 'third']) await channel.submit(text);
    await cluster.waitForHeight(4);
    // The transaction index is written a second later.
    await until('the index has caught up', async () => {
      const lags = await cluster.metricOfAll('cairn_store_index_lag_blocks{channel="mychannel"}');
      return [...lags.values()].every((lag) => lag === 0);
    });
    await cluster.stop('orderer3');
    const file = join(cluster.place('orderer3').data, 'data.mdb');
    const bytes = readFileSync(file);
    for (let at = bytes.indexOf(payload); at >= 0; at = bytes.indexOf(payload, at + 1)) {
      bytes[at]! ^= 1;
    }
    writeFileSync(file, bytes);
    await cluster.start('orderer3');
    await cluster.waitForLeader();
  });

  afterAll(() => cluster?.close());

  test('causes no failed read', async () => {
    const sound = await blockFrom(nats, 'cairn.mychannel.fetch.orderer1', 2);
    expect(await resultsFor(nats, 2)).toEqual(new Set([sound.block!.hash]));
  });

  test('is repaired from another orderer, and the repair is logged', async () => {
    await until('block 2 is replaced', () =>
      cluster.log('orderer3').some(({ msg }) => /^Repaired the damage in block 2 /.test(msg)),
    );
    const own = await blockFrom(nats, 'cairn.mychannel.fetch.orderer3', 2);
    const sound = await blockFrom(nats, 'cairn.mychannel.fetch.orderer1', 2);
    expect(own.block!.hash).toBe(sound.block!.hash);
    const verified = await cairn(['verify', '-c', 'mychannel', '--dir', cluster.directory]);
    expect(verified.exitCode, verified.stderr).toBe(0);
  });
});

describe('A restored old copy of a data directory', () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    cluster = await startCluster({ orderers: 3 });
  });

  afterAll(() => cluster?.close());

  test('causes a fork, which stops the channel on the only orderer that still has the overwritten block', async () => {
    const alone = await cluster.waitForLeader();
    const [a, b] = cluster.names.filter((name) => name !== alone) as [string, string];
    const channel = (await cluster.sdk()).channel('mychannel');
    await channel.submit('first');
    await cluster.waitForHeight(2);
    await cluster.stop(a);
    const { data } = cluster.place(a);
    const copy = join(cluster.directory, 'copy');
    copyData(data, copy);
    // If this orderer kept running, it would later detect that the restored copy is outdated.
    await cluster.stop(b);
    await cluster.start(a);
    expect((await channel.submit('lost')).block).toBe(2);
    await cluster.waitForHeight(3, [alone, a]);
    // A block can be read only once the commit index on disk covers it, so this read waits until
    // the commit is durable.
    await channel.blockOf(alone, 2);
    await Promise.all([cluster.kill(alone), cluster.kill(a)]);
    rmSync(data, { recursive: true });
    copyData(copy, data);
    await Promise.all([cluster.start(a), cluster.start(b)]);
    await cluster.waitForLeader();
    expect((await channel.submit('instead')).block).toBe(2);
    await cluster.start(alone);

    const nats = await cluster.bare();
    const readiness = await until(`${alone} has stopped the channel`, async () => {
      const said = JSON.stringify(await cluster.readiness(alone));
      return said.includes('CHANNEL_FORKED') && said;
    });
    expect(readiness).toContain('"ready":false');
    const majority = await blockFrom(nats, `cairn.mychannel.fetch.${a}`, 2);
    expect(await resultsFor(nats, 2)).toEqual(new Set([majority.block!.hash]));
    const own = await blockFrom(nats, `cairn.mychannel.fetch.${alone}`, 2);
    expect(own.block!.hash).not.toBe(majority.block!.hash);

    const status = await cairn(['status', '--dir', cluster.directory]);
    expect(status.stdout.split('\n')[0]).toContain(`mychannel has forked on ${alone}`);
    const verified = await cairn(['verify', '-c', 'mychannel', '--dir', cluster.directory]);
    expect(verified.exitCode).toBe(5);
    expect(verified.stderr).toContain(`Block 2 of mychannel on ${alone} is bad: it is a fork`);
  });
});
