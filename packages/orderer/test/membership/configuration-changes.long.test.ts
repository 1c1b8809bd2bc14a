/**
 * Tests configuration changes in progress: queued transactions, leaving members and returning
 * members.
 */
import type { Member } from '@cairn/ledger';
import { RaftCore } from '@cairn/raft';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { RequestSlices } from '../../src/resources/request-slices.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import {
  awaitVoters,
  changeMembers,
  followerIn,
  NAMES,
  remove,
  started,
} from '../support/removal.ts';
import { changeTo } from '../support/settings.ts';

const submit = subjects.submit('mychannel');

const without =
  (...names: readonly string[]) =>
  (members: readonly Member[]) =>
    members.filter(({ name }) => !names.includes(name));

function problems(cluster: MemoryCluster) {
  return cluster.alive.map((node) => node.orderer!.channel('mychannel')!.problem);
}

function configsOf(cluster: MemoryCluster) {
  return cluster.alive.map((node) => cluster.channelOf(node.name).config);
}

/** Virtual time stands still while code runs, so a time slice would otherwise never end. */
function endSlicesWhileApplying(): void {
  const { applied } = RaftCore.prototype;
  vi.spyOn(RaftCore.prototype, 'applied').mockImplementation(function (this: RaftCore, index) {
    const hasTime = vi.spyOn(RequestSlices.prototype, 'hasTime').mockReturnValue(false);
    try {
      applied.call(this, index);
    } finally {
      hasTime.mockRestore();
    }
  });
  onTestFinished(() => void vi.restoreAllMocks());
}

describe('a change of batch settings', () => {
  test('rejects a queued transaction that the new limits make too large', () => {
    const cluster = new MemoryCluster({ seed: 3, orderers: 3 });
    cluster.start();
    const leader = cluster.channelOf(cluster.awaitLeader());
    const batch = { ...leader.config.batch, maxTransactionBytes: 1_000, preferredBytes: 10_000 };
    changeTo(leader, { batch });
    const large = cluster.request(submit, 'x'.repeat(5_000), { 'Nats-Msg-Id': 'large' });
    const small = cluster.request(submit, 'x', { 'Nats-Msg-Id': 'small' });
    cluster.world.runFor(1_000);
    expect(problems(cluster)).toEqual([null, null, null]);
    expect(small.json).toMatchObject({ status: 200 });
    expect(large.json).toMatchObject({ status: 413, error: { code: 'TRANSACTION_TOO_LARGE' } });
  });
});

describe('a membership change', () => {
  test('is completed by a new leader that is too busy to read its log', () => {
    const cluster = started(7, ['mychannel']);
    const leader = cluster.awaitLeader();
    const joining = followerIn(cluster);
    const member = cluster.channelOf(leader).config.members.find(({ name }) => name === joining)!;
    remove(cluster, joining);
    changeMembers(cluster, (members) => [...members, member]);
    const followers = NAMES.filter((name) => name !== leader && name !== joining);
    const hasUncommittedNode = (name: string): boolean => {
      const { membership, config } = cluster.channelOf(name);
      return membership.nodeNamed(joining) !== null && config.nodes.length < NAMES.length;
    };
    expect(cluster.world.runUntil(() => followers.every(hasUncommittedNode), 10_000)).toBe(true);
    cluster.kill(leader);

    endSlicesWhileApplying();
    cluster.world.runFor(5_000);
    expect(problems(cluster)).toEqual([null, null, null]);
    awaitVoters(cluster, NAMES);
  });

  test('does not complete during a leadership transfer, and completes once the transfer is aborted', () => {
    const cluster = new MemoryCluster({ seed: 6, orderers: 3 });
    cluster.start();
    const leader = cluster.awaitLeader();
    const [successor, leaving] = cluster.nodes.filter(({ name }) => name !== leader);
    cluster.isCut = (_, to) => to === successor!.name;
    changeMembers(cluster, without(leaving!.name));
    const channel = cluster.channelOf(leader);
    const isUnderWay = () => channel.config.outgoing.length > 0;
    expect(cluster.world.runUntil(isUnderWay, 2_000), 'the change is under way').toBe(true);
    channel.leadership.transferTo(channel.membership.nodeNamed(successor!.name)!);
    cluster.world.runFor(800);
    expect(isUnderWay()).toBe(true);
    expect(channel.status.transferee).not.toBe(0);
    expect([...channel.counters.proposalsFailed.keys()]).toEqual([]);
    cluster.isCut = () => false;
    cluster.world.runFor(3_000);
    expect(channel.config.outgoing).toEqual([]);
    expect(problems(cluster)).toEqual([null, null, null]);
  });

  test('is completed by a removed leader, which then steps down while the others continue', () => {
    const cluster = new MemoryCluster({ seed: 5, orderers: 5 });
    cluster.start();
    const leader = cluster.awaitLeader();
    changeMembers(cluster, without(leader));
    cluster.world.runFor(5_000);
    const successor = cluster.awaitLeader();
    expect(successor).not.toBe(leader);
    expect(cluster.channelOf(successor).config.outgoing).toEqual([]);
    expect(cluster.channelOf(successor).status.conf.voters).toHaveLength(4);
    expect(cluster.call(submit, 'after').status).toBe(200);
    expect(problems(cluster)).toEqual([null, null, null, null, null]);
  });

  test('can demote a voter to a learner, which keeps up and can be promoted again', () => {
    const cluster = new MemoryCluster({ seed: 6, orderers: 3 });
    cluster.start();
    const leader = cluster.awaitLeader();
    const other = cluster.nodes.find(({ name }) => name !== leader)!.name;
    changeMembers(cluster, (members) =>
      members.map((member) => (member.name === other ? { ...member, role: 'learner' } : member)),
    );
    cluster.world.runFor(2_000);
    const { status, height } = cluster.channelOf(cluster.awaitLeader());
    expect(status.conf).toMatchObject({ outgoing: [], learnersNext: [] });
    expect(status.conf.learners).toHaveLength(1);
    cluster.call(submit, 'to a learner too');
    cluster.awaitHeight(height + 1);
    changeMembers(cluster, (members) => members.map((member) => ({ ...member, role: 'voter' })));
    cluster.world.runFor(2_000);
    for (const config of configsOf(cluster)) {
      expect(config).toMatchObject({ outgoing: [], members: [{}, {}, { role: 'voter' }] });
    }
    expect(problems(cluster)).toEqual([null, null, null]);
  });

  test('survives a restart of leaving members whose votes it still needs', () => {
    const cluster = new MemoryCluster({ seed: 7, orderers: 3 });
    cluster.start();
    const leader = cluster.awaitLeader();
    const leaving = cluster.nodes.map(({ name }) => name).filter((name) => name !== leader);
    // The second step cannot commit, because the two leaving members are partitioned and form a
    // majority of the outgoing voters.
    const entered = () => cluster.channelOf(leader).config.outgoing.length > 0;
    changeMembers(cluster, without(...leaving));
    expect(cluster.world.runUntil(entered, 1_000)).toBe(true);
    for (const name of leaving) cluster.kill(name);
    cluster.start(...leaving);
    cluster.world.runFor(10_000);
    expect(cluster.channelOf(leader).config).toMatchObject({ outgoing: [], members: [{}] });
    expect(cluster.call(submit, 'alone now').status).toBe(200);
  });
});

describe('rejoining a channel', () => {
  test('an orderer with a lost data directory automatically becomes a voter again, under a new id', () => {
    const cluster = new MemoryCluster({ seed: 8, orderers: 3 });
    cluster.start();
    const leader = cluster.awaitLeader();
    cluster.call(submit, 'before');
    const victim = cluster.nodes.find(({ name }) => name !== leader)!.name;
    cluster.kill(victim);
    cluster.wipe(victim);
    cluster.start(victim);
    const isBack = () => cluster.leader() !== null && votersIn(cluster).includes(4);
    expect(cluster.world.runUntil(isBack, 15_000)).toBe(true);
    expect(cluster.call(submit, 'after').status).toBe(200);
    cluster.awaitHeight(cluster.channelOf(leader).height);
    expect(votersIn(cluster)).toHaveLength(3);
    const { membership, nodeId, problem } = cluster.channelOf(victim);
    expect([membership.isMember, nodeId, problem]).toEqual([true, 4, null]);
    // The rejoined orderer is now needed for a majority, which shows that its vote counts.
    cluster.kill(cluster.nodes.find(({ name }) => name !== leader && name !== victim)!.name);
    expect(cluster.call(submit, 'with its vote').status).toBe(200);
  });
});

function votersIn(cluster: MemoryCluster): readonly number[] {
  return cluster.channelOf(cluster.awaitLeader()).status.conf.voters;
}
