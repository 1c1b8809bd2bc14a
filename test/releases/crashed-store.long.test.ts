/** Release 0.9 does not know the write-ahead log, so it must not open a store that needs one. */
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type { Receipt } from '@cairn/client';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../support/cluster.ts';
import { cairn } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';
import { until } from '../support/until.ts';
import { releasedCode } from './released-code.ts';

const hashFiles = (data: string): string[] =>
  ['data.mdb', 'data.wal'].map((name) =>
    createHash('sha256')
      .update(readFileSync(join(data, name)))
      .digest('hex'),
  );

test('an upgrade from 0.9, kills of every orderer and a rollback lose no receipt', {
  timeout: 600_000,
}, async ({ skip }) => {
  const program = join(temporaryFolder(), 'cairn.mjs');
  const released = pathToFileURL(await releasedCode('0.9.0', 'cli', skip));
  writeFileSync(program, `await (await import(${JSON.stringify(released)})).main();`);
  const cluster = await startCluster({ orderers: 3, program });
  const channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
  const receipts: Receipt[] = [];
  let isWriting = true;
  onTestFinished(() => {
    isWriting = false;
    return cluster.close();
  });
  const writers = [1, 2, 3].map(async () => {
    // Submissions fail while the cluster is down. Only a receipt is a promise.
    while (isWriting)
      await channel.submit('pay 5').then(
        (receipt) => receipts.push(receipt),
        () => sleep(100),
      );
  });
  const start = async (...names: string[]) => {
    await Promise.all(names.map((name) => cluster.start(name)));
    const count = receipts.length + 50;
    await until('ordering continues', () => receipts.length >= count);
  };
  const killAll = () => Promise.all(cluster.names.map((name) => cluster.kill(name)));

  for (const name of cluster.names) {
    await cluster.stop(name);
    cluster.upgrade(name);
    await start(name);
  }
  await killAll();
  await start(...cluster.names);

  const [stopped = '', ...crashed] = cluster.names;
  expect(await cluster.stop(stopped)).toBe(0);
  cluster.useProgram(stopped, program);
  await start(stopped);
  await killAll();
  for (const name of crashed) {
    const { config, data } = cluster.place(name);
    const before = hashFiles(data);
    const refusal = await cairn(['orderer', '--config', config], { program });
    expect(refusal.stderr).toContain('The store has format 6');
    expect(hashFiles(data)).toEqual(before);
    const downgrade = await cairn(['orderer', 'downgrade', data, '--to', '0.9']);
    expect(downgrade.stdout).toContain('Release 0.9 can now open');
    cluster.useProgram(name, program);
  }
  // The third orderer stays down, so that it cannot supply what the logs should have kept.
  await start(...crashed);

  isWriting = false;
  await Promise.all(writers);
  const ids: string[][] = [];
  for await (const block of channel.blocks())
    ids[block.number] = block.transactions.map(({ id }) => id);
  expect(receipts.filter(({ id, block, index }) => ids[block]?.[index] !== id)).toEqual([]);
});
