/**
 * A cluster in which one member receives frames from an attacker who lacks another member's signing
 * key.
 */
import { toHex } from '@cairn/ledger';
import { type attacks, hostileFrames } from '@cairn/test/support/hostile-frames';
import { expect } from 'vitest';
import { MemoryCluster, subjects } from './memory-cluster.ts';

const [to, from, third] = ['orderer1', 'orderer2', 'orderer3'] as const;

export function attacked() {
  const cluster = new MemoryCluster({ seed: 44, orderers: 3 });
  cluster.start();
  cluster.awaitLeader();
  cluster.call(subjects.submit('mychannel'), 'before');
  cluster.world.runFor(2_000);
  const stateOf = () =>
    cluster.nodes.map(({ name }) => {
      const { term, leader, commit, last } = cluster.channelOf(name).statusSummary;
      return { name, term, leader, commit, last, problems: cluster.problemsOf(name) };
    });
  const droppedBy = (name: string): number => {
    const { dropped } = cluster.node(name).orderer!.traffic;
    return [...dropped.values()].reduce((sum, count) => sum + count, 0);
  };

  /** Sends `copies` frames of each kind, and checks that all are counted and have no effect. */
  const expectNothing = (attack: (typeof attacks)[string], copies: number): void => {
    const before = stateOf();
    const droppedBefore = droppedBy(to);
    const { signer, directory } = cluster.node(from);
    const target = {
      subjects,
      from,
      to,
      signer,
      directory,
      newest: cluster.newestFrom(from, to),
      channelId: cluster.genesis.get('mychannel')!.hash,
      toKey: cluster.node(to).signer.publicKey,
      thirdKey: cluster.node(third).signer.publicKey,
      term: cluster.channelOf(to).term,
      below: (limit: number) => cluster.world.random.below(limit),
    };
    let sent = 0;
    for (const { subject, payload } of hostileFrames(target, attack, copies)) {
      cluster.clientBus.publish(subject, payload);
      sent += 1;
    }
    cluster.world.runFor(500);
    expect(stateOf()).toEqual(before);
    expect(droppedBy(to) - droppedBefore).toBe(sent);
  };

  const expectOrdering = (): void => {
    const { status, json } = cluster.call(subjects.submit('mychannel'), 'after');
    expect(status).toBe(200);
    cluster.awaitHeight(json.block + 1);
    const chains = cluster.nodes.map(({ name }) => toHex(cluster.blocksOf(name).at(-1)!.hash));
    expect(new Set(chains).size).toBe(1);
  };

  return { expectNothing, expectOrdering };
}
