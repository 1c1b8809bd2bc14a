/** Tests which of a peer's keys is accepted in a channel after newer configurations are learned. */
import { type ConfigAt, encodeKey, type OrdererName } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { expect, test } from 'vitest';
import { PeerTable } from '../../src/peers/peer-table.ts';
import type { Ports } from '../../src/ports.ts';
import { recovered, SURVIVOR, startCluster } from '../support/recovery.ts';

function createTable(cluster = startCluster({ seed: 57 })) {
  const channel = cluster.channelOf(SURVIVOR);
  const { signer } = cluster.node(SURVIVOR);
  const table = new PeerTable({
    ordererName: SURVIVOR,
    crypto: nodeCrypto,
    signer,
    ports: { random: cluster.world.random } as Partial<Ports> as Ports,
    store: cluster.node(SURVIVOR).orderer!.store,
    channels: () => [channel],
    catchUp: { behind: () => 0 },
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
  table.learn(channel.name, { channelId: new Uint8Array(32).fill(1), config: newer, rank: 0 });
  expect(table.of(channel, name)?.key).toBe(present);
  table.learn(channel.name, { channelId: channel.channelId, config: newer, rank: 0 });
  expect(table.of(channel, name)?.key).toBe(key);
});

test('a configuration from an abandoned history is ignored, however high its block number is', () => {
  const { table, channel } = createTable(recovered(57, 0));
  const { name, channelId, configAt } = channel;
  const peer = table.of(channel, 'orderer2')!;
  const withoutPeer = (number: number): ConfigAt => ({
    ...configAt,
    number: number as ConfigAt['number'],
    config: { ...configAt.config, members: [], nodes: [] },
  });
  table.learn(name, { channelId, config: withoutPeer(70), rank: 0 });
  expect(table.isListed(channel, peer)).toBe(true);
  table.learn(name, { channelId, config: withoutPeer(20), rank: 1 });
  expect(table.isListed(channel, peer)).toBe(false);
  table.learn(name, { channelId, config: withoutPeer(80), rank: 0 });
  expect(table.isListed(channel, peer)).toBe(false);
});

test('the configurations of deleted channels do not accumulate', () => {
  const { table, channel } = createTable();
  const peer = table.of(channel, 'orderer2')!;
  const names = [channel.name, 'deleted-1', 'deleted-2', 'deleted-3'];
  const learned = { channelId: channel.channelId, config: channel.configAt, rank: 0 };
  for (const name of names) table.learn(name, learned);
  expect(names.filter((name) => table.isLearned(name, peer))).toEqual([channel.name, 'deleted-3']);
});
