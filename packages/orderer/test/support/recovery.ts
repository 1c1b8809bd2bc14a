/** Sets up a recovery that leaves two of three orderers behind with their data. */
import { approveRecovery, asHash, fromHex, type Signer } from '@cairn/ledger';
import { expect } from 'vitest';
import { type ClusterOptions, MemoryCluster, subjects } from './memory-cluster.ts';

export const CHANNEL = 'mychannel';
export const [A, B, SURVIVOR] = ['orderer1', 'orderer2', 'orderer3'] as const;

export function submit(cluster: MemoryCluster, id: string, orderer?: string): void {
  const subject = orderer ? subjects.submitTo(CHANNEL, orderer) : subjects.submit(CHANNEL);
  expect(cluster.call(subject, 'x', { 'Nats-Msg-Id': id }).json).toMatchObject({ status: 200 });
}

/** Waits until the orderer has lost its quorum, and recovers the channel there. */
export function recoverOn(cluster: MemoryCluster, name: string, administrator?: Signer): void {
  cluster.world.runFor(5_000);
  recoverChannel(cluster, name, CHANNEL, administrator);
}

/** Recovers a channel that has already lost its quorum. */
export function recoverChannel(
  cluster: MemoryCluster,
  name: string,
  channel: string,
  administrator?: Signer,
): void {
  const request = (body: object) =>
    cluster.call(subjects.admin(name, 'recover'), JSON.stringify({ channel, ...body }));
  const { hash, channelId } = request({ hash: null }).json;
  const [previousHash, id] = [asHash(fromHex(hash)), asHash(fromHex(channelId))];
  const target = { channelId: id, previousHash, orderer: name };
  const approvals = administrator ? [approveRecovery(administrator, target)] : [];
  expect(request({ hash, approvals }).json).toMatchObject({ recovered: true });
  expect(cluster.world.runUntil(() => cluster.channelOf(name, channel).isLeader, 5_000)).toBe(true);
  cluster.world.runFor(50);
}

/** Starts three orderers, of which A leads, and commits the transaction `kept` on all of them. */
export function startCluster(options: Omit<ClusterOptions, 'orderers'>): MemoryCluster {
  const cluster = new MemoryCluster({ ...options, orderers: 3 });
  cluster.start();
  cluster.call(
    subjects.admin(cluster.awaitLeader(), 'transfer'),
    JSON.stringify({ channel: CHANNEL, to: A }),
  );
  cluster.world.runFor(2_000);
  expect(cluster.awaitLeader()).toBe(A);
  submit(cluster, 'kept');
  cluster.world.runFor(2_000);
  return cluster;
}

/**
 * A and B run `meanwhile` without the survivor, and are then killed. The survivor recovers the
 * channel, and commits the transaction `new`.
 */
export function loseMajority(
  cluster: MemoryCluster,
  meanwhile: () => void,
  administrator?: Signer,
): MemoryCluster {
  cluster.kill(SURVIVOR);
  meanwhile();
  cluster.world.runFor(2_000);
  for (const name of [A, B]) cluster.kill(name);
  cluster.start(SURVIVOR);
  recoverOn(cluster, SURVIVOR, administrator);
  submit(cluster, 'new');
  return cluster;
}

/** A recovery at block 2 that abandons the transactions `lost-0`, `lost-1` and so on. */
export function recovered(seed: number, lostBlocks: number): MemoryCluster {
  const cluster = startCluster({ seed });
  return loseMajority(cluster, () => {
    for (let at = 0; at < lostBlocks; at++) submit(cluster, `lost-${at}`);
  });
}

/** Cuts an orderer off from the other orderers, but not from the client. */
export function isolate(cluster: MemoryCluster, name: string): void {
  cluster.isCut = (from, to) => ![from, to].includes('client') && (from === name) !== (to === name);
}

export function heal(cluster: MemoryCluster): void {
  cluster.isCut = () => false;
}

/** Returns the distinct outcomes of 20 lookups on the subject that all members share. */
export function lookUp(cluster: MemoryCluster, id: string): string[] {
  const outcomes = Array.from({ length: 20 }, () => {
    const { json, status } = cluster.call(subjects.transaction(CHANNEL), id);
    return json?.state ?? json?.error.code ?? `${status}`;
  });
  return [...new Set(outcomes)];
}

export const infoOf = (cluster: MemoryCluster, name: string) =>
  cluster.call(subjects.infoFrom(CHANNEL, name), '').json;

export function restart(cluster: MemoryCluster, ...names: string[]): void {
  for (const name of names) cluster.kill(name);
  cluster.start(...names);
}
