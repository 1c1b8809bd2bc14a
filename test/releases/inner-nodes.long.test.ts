/** Release 0.10 does not know the tree's inner nodes, and changes channels without updating them. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import {
  blockLeaf,
  fromHex,
  orThrow,
  parseCheckpoint,
  splitHashes,
  TILE_WIDTH,
  utf8Decode,
  verifyInclusion,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { headers } from 'nats';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../support/cluster.ts';
import { cairn } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';
import { releasedCode } from './released-code.ts';

const DEFINITION = 'channel: mychannel\nbatch:\n  maxTransactions: 1\n';

test('paths stay valid after release 0.10 has extended and recovered the channel', {
  timeout: 600_000,
}, async ({ skip }) => {
  const program = join(temporaryFolder(), 'cairn.mjs');
  const released = pathToFileURL(await releasedCode('0.10.0', 'cli', skip));
  writeFileSync(program, `await (await import(${JSON.stringify(released)})).main();`);
  const cluster = await startCluster({ orderers: 2, program, channels: { mychannel: DEFINITION } });
  onTestFinished(() => cluster.close());
  const nats = await cluster.bare();

  const extend = async (): Promise<void> => {
    const channel = (await cluster.sdk()).channel('mychannel');
    await Promise.all(Array.from({ length: TILE_WIDTH + 44 }, () => channel.submit('pay 5')));
  };
  const restart = async (release: 'current' | '0.10'): Promise<void> => {
    expect(await cluster.stop('orderer1')).toBe(0);
    if (release === 'current') cluster.upgrade('orderer1');
    else cluster.useProgram('orderer1', program);
    await cluster.start('orderer1');
  };
  /** Reads a block from each tile, and returns whether orderer1 sent a valid path with it. */
  const readTiles = async (): Promise<boolean[]> => {
    const channel = (await cluster.sdk()).channel('mychannel');
    await channel.block('newest', { certified: true });
    const note = utf8Decode(await channel.readTree('checkpoint'))!;
    const { size: treeSize, root } = orThrow(parseCheckpoint(note));
    const results: boolean[] = [];
    for (let index = 100; index < treeSize - 100; index += TILE_WIDTH) {
      const block = await channel.blockOf('orderer1', index);
      expect(block.certified).toBe(true);
      const options = { timeout: 10_000, headers: headers() };
      options.headers.set('Accept', 'application/octet-stream');
      options.headers.set('Cairn-Tree-Size', `${treeSize}`);
      const { data } = await nats.request('cairn.mychannel.fetch.orderer1', `${index}`, options);
      const proof = splitHashes(data.subarray(block.bytes.length));
      const leaf = blockLeaf(nodeCrypto, fromHex(block.hash));
      results.push(verifyInclusion(nodeCrypto, { leaf, index, treeSize, proof, root }));
    }
    return results;
  };

  await extend();
  await restart('current');
  await extend();
  await expect.poll(readTiles, { timeout: 30_000 }).toEqual([true, true]);

  await restart('0.10');
  await extend();
  expect(await readTiles()).toEqual([false, false, false]);
  await cluster.kill('orderer2');
  const recover = ['recover', '-c', 'mychannel', '--yes', '--dir', cluster.directory];
  await expect
    .poll(async () => (await cairn(recover, { program })).stdout, { timeout: 60_000 })
    .toContain('orderer1 leads mychannel');
  await extend();

  await restart('current');
  await expect.poll(readTiles, { timeout: 30_000 }).toEqual([true, true, true, true]);
});
