/**
 * Starts four orderers with two channels, with helpers to remove one from a channel and add it
 * again.
 */
import { encodeKey, type Member, type OrdererName } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { expect } from 'vitest';
import { MemoryCluster, subjects } from './memory-cluster.ts';
import { changeTo } from './settings.ts';

export const NAMES = ['orderer1', 'orderer2', 'orderer3', 'orderer4'];
const submit = subjects.submit('mychannel');

export function started(seed: number, channels = ['mychannel', 'audit']): MemoryCluster {
  const cluster = new MemoryCluster({ seed, orderers: NAMES.length, channels });
  cluster.start();
  for (const channel of channels) cluster.awaitLeader(channel);
  cluster.call(submit, 'before', { 'Nats-Msg-Id': 'before' });
  return cluster;
}

/** Calls `change` with the current members, and proposes the result. */
export function changeMembers(
  cluster: MemoryCluster,
  change: (members: readonly Member[]) => readonly Member[],
  channel = 'mychannel',
): void {
  const leading = cluster.channelOf(cluster.awaitLeader(channel), channel);
  const members = [...change(leading.config.members)];
  members.sort((left, right) => (left.name < right.name ? -1 : 1));
  expect(changeTo(leading, { members })).toEqual([]);
}

export function propose(cluster: MemoryCluster, name: string, channel: string): void {
  changeMembers(cluster, (members) => members.filter((member) => member.name !== name), channel);
}

export function remove(cluster: MemoryCluster, name: string, channel = 'mychannel'): void {
  propose(cluster, name, channel);
  const isGone = () => !cluster.channelOf(name, channel).membership.isMember;
  expect(cluster.world.runUntil(isGone, 5_000), 'it learns of its removal').toBe(true);
  cluster.world.runFor(500);
}

/** Removes a follower while it is down, restarts it, and returns its name. */
export function removedWhileDown(cluster: MemoryCluster): string {
  const name = followerIn(cluster);
  cluster.kill(name);
  propose(cluster, name, 'mychannel');
  cluster.world.runFor(3_000);
  cluster.start(name);
  return name;
}

export function restart(cluster: MemoryCluster, name: string): void {
  cluster.kill(name);
  cluster.start(name);
  cluster.world.runFor(2_000);
}

/** Returns an orderer that is not the leader. */
export function followerIn(cluster: MemoryCluster, channel = 'mychannel'): string {
  const leader = cluster.awaitLeader(channel);
  return NAMES.find((name) => name !== leader)!;
}

/** Re-adds the same orderer with the same data directory, under a new id. */
export function addAgain(
  cluster: MemoryCluster,
  removed: string,
  role: 'learner' | 'voter' = 'voter',
): void {
  const key = encodeKey(cluster.node(removed).signer.publicKey);
  const member = { name: removed as OrdererName, key, role };
  changeMembers(cluster, (members) => [...members, member]);
  cluster.world.runFor(4_000);
}

/** Makes the member a learner. */
export function demote(cluster: MemoryCluster, name: string): void {
  changeMembers(cluster, (members) =>
    members.map((member) => (member.name === name ? { ...member, role: 'learner' } : member)),
  );
  cluster.world.runFor(1_000);
}

/** Waits until these are the voters, and no membership change is in progress. */
export function awaitVoters(cluster: MemoryCluster, names: readonly string[]): void {
  const isDone = () => {
    const leader = cluster.leader();
    if (leader === null) return false;
    const { nodes, outgoing } = cluster.channelOf(leader.name).config;
    const voters = nodes.filter(({ votes }) => votes).map(({ name }) => name);
    return outgoing.length === 0 && voters.toSorted().join() === names.toSorted().join();
  };
  expect(cluster.world.runUntil(isDone, 60_000), `voters are ${names}`).toBe(true);
}

/** Gives the orderer a new key and an empty data directory. */
export function rotateKey(cluster: MemoryCluster, name: string, names: readonly string[]): void {
  const others = names.filter((each) => each !== name);
  changeMembers(cluster, (members) => members.filter((member) => member.name !== name));
  awaitVoters(cluster, others);
  cluster.kill(name);
  cluster.wipe(name);
  const node = cluster.node(name);
  node.signer = nodeCrypto.createSigner(cluster.world.random.bytes(32));
  cluster.start(name);
  const key = encodeKey(node.signer.publicKey);
  const member = { name: name as OrdererName, key, role: 'voter' } as const;
  changeMembers(cluster, (members) => [...members, member]);
  awaitVoters(cluster, names);
}
