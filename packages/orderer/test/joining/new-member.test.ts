/** A second member joins a young channel, whose only voter must keep ordering. */
import { toHex } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { addAgain, awaitVoters, propose, restart } from '../support/removal.ts';

const channel = 'mychannel';
const NEWCOMER = 'orderer2';

/** The newcomer's data directory is not new, so it needs the announcement. */
function startWithAnnouncement() {
  const cluster = new MemoryCluster({ seed: 7, orderers: 2 });
  cluster.start();
  cluster.awaitLeader();
  cluster.world.runFor(500);
  propose(cluster, NEWCOMER, channel);
  awaitVoters(cluster, ['orderer1']);
  cluster.kill(NEWCOMER);
  cluster.wipe(NEWCOMER);
  cluster.start(NEWCOMER);
  cluster.world.runFor(100);
  restart(cluster, NEWCOMER);
  const { hash } = cluster.genesis.get(channel)!;
  const body = JSON.stringify({ step: 'expect', channel, channelId: toHex(hash) });
  const announce = () => cluster.call(subjects.admin(NEWCOMER, 'join'), body);
  expect(announce().status).toBe(200);
  const isAnnounced = () => cluster.node(NEWCOMER).orderer!.store.announcements.has(hash);
  return { cluster, announce, isAnnounced };
}

test('an announcement survives a restart, and is valid for one join', () => {
  const { cluster, announce, isAnnounced } = startWithAnnouncement();
  restart(cluster, NEWCOMER);
  addAgain(cluster, NEWCOMER);
  awaitVoters(cluster, ['orderer1', NEWCOMER]);
  announce();
  expect(isAnnounced()).toBe(false);
});

test.each([
  ['is full', 0],
  ['is below its reserve', 48 * 1024 ** 2],
])('a member whose disk %s gets no vote until it has space', (_, freeBytes) => {
  const { cluster } = startWithAnnouncement();
  cluster.freeBytes.set(NEWCOMER, freeBytes);
  addAgain(cluster, NEWCOMER);
  expect(cluster.channelOf('orderer1').config.nodes.at(-1)).toMatchObject({ votes: false });
  expect(cluster.call(subjects.submit(channel), 'payment').status).toBe(200);
  cluster.world.runFor(20_000);
  cluster.freeBytes.clear();
  awaitVoters(cluster, ['orderer1', NEWCOMER]);
});

test('a member that is cut off before it has stored a block gets no vote', () => {
  const { cluster } = startWithAnnouncement();
  const leader = cluster.channelOf('orderer1');
  cluster.isCut = (_, to) => to === NEWCOMER && leader.config.nodes.length === 2;
  addAgain(cluster, NEWCOMER);
  expect(leader.config.nodes.at(-1)).toMatchObject({ votes: false });
  expect(cluster.call(subjects.submit(channel), 'payment').status).toBe(200);
});
