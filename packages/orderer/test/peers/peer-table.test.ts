/** Tests which of a peer's keys is accepted in a channel after newer configurations are learned. */
import { type ConfigAt, encodeKey, type OrdererName } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { expect, test } from 'vitest';
import { PeerTable } from '../../src/peers/peer-table.ts';
import type { Ports } from '../../src/ports.ts';
import { MemoryCluster } from '../support/memory-cluster.ts';

function createTable() {
  const cluster = new MemoryCluster({ seed: 57, orderers: 3 });
  cluster.start();
  cluster.awaitLeader();
  const channel = cluster.channelOf('orderer1');
  const { signer } = cluster.node('orderer1');
  const table = new PeerTable({
    ordererName: 'orderer1',
    crypto: nodeCrypto,
    signer,
    ports: { random: cluster.world.random } as Partial<Ports> as Ports,
    store: cluster.node('orderer1').orderer!.store,
    channels: () => [channel],
  });
  return { table, channel };
}

test('a newer configuration applies only to its own channel, not to a later channel with the same name', () => {
  const { table, channel } = createTable();
  const name = 'orderer2' as OrdererName;
  const key = encodeKey(nodeCrypto.createSigner(new Uint8Array(32).fill(0x57)).publicKey);
  const renew = <T extends { readonly name: string }>(each: T): T =>
    each.name === name ? { ...each, key } : each;
  const { config } = channel.configAt;
  const newer: ConfigAt = {
    ...channel.configAt,
    number: 7 as ConfigAt['number'],
    config: { ...config, members: config.members.map(renew), nodes: config.nodes.map(renew) },
  };
  const present = table.of(channel, name)?.key;
  table.learn(channel.name, new Uint8Array(32).fill(1), newer);
  expect(table.of(channel, name)?.key).toBe(present);
  table.learn(channel.name, channel.channelId, newer);
  expect(table.of(channel, name)?.key).toBe(key);
});

test('the configurations of deleted channels do not accumulate', () => {
  const { table, channel } = createTable();
  const peer = table.of(channel, 'orderer2')!;
  const names = [channel.name, 'deleted-1', 'deleted-2', 'deleted-3'];
  for (const name of names) table.learn(name, channel.channelId, channel.configAt);
  expect(names.filter((name) => table.isLearned(name, peer))).toEqual([channel.name, 'deleted-3']);
});
