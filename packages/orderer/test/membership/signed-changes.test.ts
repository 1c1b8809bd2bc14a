/** Tests settings changes that the library signs for an administrator, against real orderers. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeKey, encodeSeed, settingsOf } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { MemoryCluster } from '../support/memory-cluster.ts';
import { settle, simulatedClient } from '../support/simulated-client.ts';

const seeds = [1, 2, 3].map((seed) => new Uint8Array(32).fill(seed));
const [first, second, stranger] = seeds.map((seed) => nodeCrypto.createSigner(seed));
const keys = [first!, second!].map(({ publicKey }) => encodeKey(publicKey)).sort();
const policies = { admins: { keys, required: 1 } };

async function freezeAs(administrator: string | typeof first) {
  const cluster = new MemoryCluster({ seed: 11, orderers: 3, policies });
  cluster.start();
  cluster.awaitLeader();
  const client = simulatedClient(cluster, cluster.clientBus, { administrator });
  const channel = client.channel('mychannel');
  const { config, settledBy } = await settle(cluster, channel.configuration());
  const settings = { ...settingsOf(config), frozen: true };
  return await settle(cluster, channel.configure(settings, { settledBy }));
}

test("a change is signed with the administrator's key, from a file or from memory", async () => {
  const folder = temporaryFolder();
  const file = join(folder, 'admin.signing.nk');
  writeFileSync(file, `${encodeSeed(seeds[0]!)}\n`, { mode: 0o600 });
  expect(await freezeAs(file)).toMatchObject({ status: 200, block: 1 });
  expect(await freezeAs(second)).toMatchObject({ status: 200, block: 1 });
});

test('a key that the channel does not list cannot sign', async () => {
  await expect(freezeAs(stranger)).rejects.toMatchObject({ code: 'NOT_APPROVED' });
  await expect(freezeAs(undefined)).rejects.toMatchObject({ code: 'NOT_APPROVED' });
});
