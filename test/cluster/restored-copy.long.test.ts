/** Restores an old copy of a data directory, with real processes, NATS and LMDB. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { copyData } from '../support/copy-data.ts';
import { fetchBlockFrom, fetchRepeatedly } from '../support/plain-nats.ts';
import { until } from '../support/until.ts';

describe('A restored old copy of a data directory', () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    cluster = await startCluster({ orderers: 3 });
  });

  afterAll(() => cluster?.close());

  test('causes a fork, which stops the channel on the only orderer that still has the overwritten block', async () => {
    const { leader: alone } = await cluster.settled();
    const [a, b] = cluster.names.filter((name) => name !== alone) as [string, string];
    const channel = (await cluster.sdk()).channel('mychannel');
    await channel.submit('first');
    await cluster.settled();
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
    await cluster.settled();
    expect((await channel.submit('instead')).block).toBe(2);
    await cluster.start(alone);

    const nats = await cluster.bare();
    const readiness = await until(`${alone} has stopped the channel`, async () => {
      const said = JSON.stringify(await cluster.readiness(alone));
      return said.includes('CHANNEL_FORKED') && said;
    });
    expect(readiness).toContain('"ready":false');
    const majority = await fetchBlockFrom(nats, `cairn.mychannel.fetch.${a}`, 2);
    expect(await fetchRepeatedly(nats, 2)).toEqual(new Set([majority.block!.hash]));
    const own = await fetchBlockFrom(nats, `cairn.mychannel.fetch.${alone}`, 2);
    expect(own.block!.hash).not.toBe(majority.block!.hash);

    const status = await cairnHere(['status', '--dir', cluster.directory]);
    expect(status.stdout.split('\n')[0]).toContain(`mychannel has forked on ${alone}`);
    const verified = await cairnHere(['verify', '-c', 'mychannel', '--dir', cluster.directory]);
    expect(verified.exitCode).toBe(5);
    expect(verified.stderr).toContain(`Block 2 of mychannel on ${alone} is bad: it is a fork`);
  });
});
