/** A backup contains every channel, so a channel with unknown administrators prevents a download. */
import { encodeKey } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { checkDownloadKey } from '../../src/endpoints/download-access.ts';
import { MemoryCluster } from '../support/memory-cluster.ts';
import { owner } from '../support/operator.ts';

const ownerKey = encodeKey(owner.publicKey);
// The key prefixes of the second channel, from store/src/format/keys.ts.
const NAME_RECORD = '\x02\0\0\0\x01';
const OTHER_RECORDS = '\x10\0\0\0\x01';

test.each([
  ['cannot be opened', [OTHER_RECORDS], 'is not open'],
  ['has lost its name', [NAME_RECORD, OTHER_RECORDS], 'a damaged channel'],
])("only the orderer's own key may download while a channel %s", (_, prefixes, reason) => {
  const policies = { admins: { keys: [ownerKey], required: 1 } };
  const channels = ['audit', 'payments'];
  const cluster = new MemoryCluster({ seed: 80, orderers: 1, channels, policies });
  cluster.start();
  for (const name of channels) cluster.awaitLeader(name);
  const node = cluster.node('orderer1');
  const check = (key: string) => {
    const orderer = node.orderer!;
    const channel = (name: string) => orderer.channel(name);
    return checkDownloadKey({ signer: node.signer, store: orderer.store, channel }, key);
  };
  expect(check(ownerKey)).toBeNull();

  cluster.kill(node.name);
  for (const [key, value] of node.content) {
    if (!prefixes.some((prefix) => key.startsWith(prefix))) continue;
    node.content.set(key, value.with(0, value[0]! ^ 1));
  }
  cluster.start();
  expect(check(ownerKey)).toContain(reason);
  expect(check(encodeKey(node.signer.publicKey))).toBeNull();
});
