/** A damaged page that the bounded check skips must be repaired by restarts alone. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type DiskOperation, withLmdbDisk } from '@cairn/store';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../support/cluster.ts';
import { fatal } from '../support/fatal.ts';
import { until } from '../support/until.ts';

const VICTIM = 'orderer1';
const BLOCKS = 1_000;
/** With the setting, the check is bounded on every file system. */
const SETTINGS = { CAIRN_TRUST_DISK_SYNC: 'true' };
const labelOf = (at: number): string => `<payment ${at}>`;

/** Adds newer pages, until the file is too large to be checked on every start. */
async function enlarge(directory: string): Promise<void> {
  const value = new Uint8Array(1_800);
  const operations = Array.from(
    { length: 40_000 },
    (_, at): DiskOperation => ({ type: 'put', key: Uint8Array.of(0x7f, at >> 8, at), value }),
  );
  await withLmdbDisk({ directory, fatal }, async (disk) => {
    while (operations.length > 0)
      await new Promise<void>((done) => disk.commit(operations.splice(0, 4_000), done));
  });
}

test('an orderer that reads a damaged old page exits, and its next start repairs the page', async ({
  skip,
}) => {
  const cluster = await startCluster({ orderers: 3 });
  onTestFinished(() => cluster.close());
  const { data } = cluster.place(VICTIM);
  const path = join(data, 'data.mdb');
  const pageBytes = readFileSync(path).readUInt32LE(48);
  skip(pageBytes !== 4_096, 'With larger pages, the bounded check covers a ledger of this size.');
  const channel = (await cluster.sdk()).channel('mychannel');
  const receipts = [];
  for (let at = 0; at < BLOCKS; at++)
    receipts.push(await channel.submit(labelOf(at).padEnd(1_200)));
  await cluster.waitForHeight(receipts.at(-1)!.block + 1);
  await cluster.stop(VICTIM);
  await enlarge(data);
  await cluster.start(VICTIM, SETTINGS);
  await cluster.kill(VICTIM);

  const content = readFileSync(path);
  for (let at = 0; at < content.length; at += pageBytes) {
    const page = content.subarray(at, at + pageBytes);
    if (page.includes(labelOf(BLOCKS / 2))) page.fill(0);
  }
  writeFileSync(path, content);
  const { block, blockHash } = receipts[BLOCKS / 2]!;
  const nats = await cluster.bare();
  const fetchHash = () =>
    nats.request(`cairn.mychannel.fetch.${VICTIM}`, `${block}`).then(
      (reply) => reply.json<{ block?: { hash: string } }>().block?.hash,
      () => undefined,
    );

  const orderer = await cluster.launch(VICTIM, SETTINGS);
  await until('the orderer exits', () => fetchHash().then(() => !orderer.isRunning()), 60_000);
  // The systemd unit does not restart an orderer that exits with 2 or 5.
  expect(await orderer.ended).toBe(1);
  expect(orderer.output()).toContain('It then checks the whole file');

  await cluster.launch(VICTIM, SETTINGS);
  await until(
    'the block is repaired',
    () => readFileSync(path).includes(labelOf(BLOCKS / 2)),
    90_000,
  );
  expect(await until('the block is served', fetchHash, 60_000)).toBe(blockHash);
}, 300_000);
