/**
 * After the permanent loss of a majority, one surviving orderer continues alone and the others
 * rejoin as followers.
 */
import {
  approveRecovery,
  approveSettings,
  asHash,
  type ChannelSettings,
  encodeKey,
  fromHex,
  settingsOf,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { verifyChain } from '@cairn/test/support/verify-chain';
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { changeMembers } from '../support/removal.ts';
import { changeTo } from '../support/settings.ts';

const CHANNEL = 'mychannel';

/** Starts five orderers with some blocks, and destroys three of them with their disks. */
function bereft(seed: number) {
  const cluster = new MemoryCluster({ seed, orderers: 5 });
  cluster.start();
  cluster.awaitLeader();
  for (const id of ['a', 'b', 'c']) submit(cluster, id);
  cluster.world.runFor(3_000);
  const lost = cluster.nodes.slice(0, 3).map(({ name }) => name);
  for (const name of lost) cluster.kill(name);
  cluster.world.runFor(5_000);
  expect(cluster.leader()).toBeNull();
  return { cluster, lost, left: cluster.nodes.slice(3).map(({ name }) => name) };
}

const submit = (cluster: MemoryCluster, id: string) =>
  cluster.call(subjects.submit(CHANNEL), 'x', { 'Nats-Msg-Id': id }).json;

function recover(cluster: MemoryCluster, name: string, wish: object = {}) {
  const subject = subjects.admin(name, 'recover');
  const query = (body: object) =>
    cluster.call(subject, JSON.stringify({ channel: CHANNEL, ...body })).json;
  const logSummary = query({ hash: null });
  return query({ hash: logSummary.hash, ...wish });
}

describe('after the loss of a majority', () => {
  test('one orderer continues with all its blocks, and the others follow it', () => {
    const { cluster, lost, left } = bereft(61);
    const [chosen] = left;
    expect(recover(cluster, chosen!)).toMatchObject({ recovered: true, orderer: chosen });
    expect(cluster.awaitLeader()).toBe(chosen);
    expect(submit(cluster, 'a')).toMatchObject({ duplicate: true });
    expect(submit(cluster, 'd')).toMatchObject({ status: 200, duplicate: false });
    for (const name of lost) {
      cluster.wipe(name);
      cluster.start(name);
    }
    const isWhole = () =>
      cluster.nodes.every(({ name }) => {
        const channel = cluster.node(name).orderer?.channel(CHANNEL);
        return (
          channel?.state === 'active' && channel.membership.isNamed && !channel.membership.lacksVote
        );
      });
    expect(cluster.world.runUntil(isWhole, 60_000)).toBe(true);
    expect(submit(cluster, 'e')).toMatchObject({ status: 200 });
    cluster.kill(chosen!);
    cluster.awaitLeader();
    expect(submit(cluster, 'd')).toMatchObject({ duplicate: true });
    const { visible } = cluster.channelOf(left[1]!);
    const blocks = Array.from({ length: visible.height }, (_, number) => visible.bytesOf(number));
    expect(verifyChain(nodeCrypto, blocks)).toMatchObject({ ok: true });
  });

  test('a surviving learner detects the loss, continues alone, and follows a returning voter', () => {
    const cluster = new MemoryCluster({ seed: 64, orderers: 2 });
    cluster.start();
    const voter = cluster.awaitLeader();
    const learner = cluster.nodes.find(({ name }) => name !== voter)!.name;
    changeMembers(cluster, (members) =>
      members.map((member) => (member.name === learner ? { ...member, role: 'learner' } : member)),
    );
    cluster.world.runFor(2_000);
    submit(cluster, 'a');
    cluster.world.runFor(2_000);
    cluster.kill(voter);
    cluster.world.runFor(5_000);
    const channel = cluster.channelOf(learner);
    expect([channel.leaderName, channel.quorum.isResponding]).toEqual([null, false]);
    expect(recover(cluster, learner)).toMatchObject({ recovered: true });
    expect(cluster.awaitLeader()).toBe(learner);
    expect(submit(cluster, 'a')).toMatchObject({ duplicate: true });
    cluster.wipe(voter);
    cluster.start(voter);
    const isDone = () => {
      const leader = cluster.leader();
      if (leader?.name !== voter) return false;
      return cluster.channelOf(voter).status.conf.outgoing.length === 0;
    };
    expect(cluster.world.runUntil(isDone, 60_000)).toBe(true);
    expect(submit(cluster, 'b')).toMatchObject({ status: 200 });
    expect(cluster.channelOf(voter).status.conf).toMatchObject({ voters: [4], learners: [3] });
    const blocks = cluster.blocksOf(voter).map(({ bytes }) => bytes);
    expect(verifyChain(nodeCrypto, blocks)).toMatchObject({ ok: true });
  });

  test('recovery first completes a pending membership change, even under an admin policy', () => {
    const cluster = new MemoryCluster({ seed: 65, orderers: 3 });
    cluster.start();
    const administrator = nodeCrypto.createSigner(new Uint8Array(32).fill(9));
    const key = encodeKey(administrator.publicKey);
    const left = cluster.awaitLeader();
    const channel = cluster.channelOf(left);
    const channelId = cluster.genesis.get(CHANNEL)!.hash;
    const change = (settings: Partial<ChannelSettings>) => {
      const { config, settledBy } = channel.configAt;
      const next = settingsOf({ ...config, ...settings });
      const approval = approveSettings(nodeCrypto, administrator, { channelId, settledBy }, next);
      expect(changeTo(channel, settings, { approvals: [approval] })).toEqual([]);
    };
    change({ policies: { admins: { keys: [key], required: 1 } } });
    cluster.world.runFor(1_000);
    change({ members: channel.config.members.filter(({ name }) => name === left) });
    const isUnderWay = () => channel.config.outgoing.length > 0;
    expect(cluster.world.runUntil(isUnderWay, 2_000)).toBe(true);
    for (const { name } of cluster.nodes) if (name !== left) cluster.kill(name);
    cluster.world.runFor(5_000);
    expect(channel.config.outgoing).not.toEqual([]);
    const subject = subjects.admin(left, 'recover');
    const query = JSON.stringify({ channel: CHANNEL, hash: null });
    const { hash, administrators } = cluster.call(subject, query).json;
    expect(administrators).toEqual([key]);
    const target = { channelId, previousHash: asHash(fromHex(hash)), orderer: left };
    expect(recover(cluster, left).error.code).toBe('NOT_APPROVED');
    const approvals = [approveRecovery(administrator, target)];
    expect(recover(cluster, left, { approvals })).toMatchObject({ recovered: true });
    expect(cluster.awaitLeader()).toBe(left);
    expect(submit(cluster, 'alone')).toMatchObject({ status: 200 });
    const blocks = cluster.blocksOf(left).map(({ bytes }) => bytes);
    expect(verifyChain(nodeCrypto, blocks)).toMatchObject({ ok: true });
  });

  test('an orderer with a key that the channel does not list changes nothing', () => {
    const { cluster, left } = bereft(66);
    const node = cluster.node(left[0]!);
    const { name, signer } = node;
    const restart = (next: typeof signer) => {
      cluster.kill(name);
      node.signer = next;
      cluster.start(name);
      cluster.world.runFor(5_000);
    };
    // As after a restore, no configuration lists the data directory, so any key can open it.
    node.orderer!.bootstrap.renumber(CHANNEL, cluster.channelOf(name).channelId, null, () => {});
    cluster.world.runFor(1_000);
    restart(nodeCrypto.createSigner(new Uint8Array(32).fill(8)));
    const before = new Map(node.content);
    expect(recover(cluster, name).error).toMatchObject({
      code: 'NOT_ALLOWED',
      message: expect.stringContaining(`the seed of ${encodeKey(signer.publicKey)}`),
    });
    expect(node.content).toEqual(before);
    restart(signer);
    expect(recover(cluster, name)).toMatchObject({ recovered: true });
    const blocks = cluster.blocksOf(cluster.awaitLeader()).map(({ bytes }) => bytes);
    expect(verifyChain(nodeCrypto, blocks)).toMatchObject({ ok: true });
  });

  test('a learner does not complete a membership change, which only a voter may sign', () => {
    const cluster = new MemoryCluster({ seed: 67, orderers: 4 });
    cluster.start();
    const leader = cluster.awaitLeader();
    const [learner, leaving] = cluster.nodes.map(({ name }) => name).filter((it) => it !== leader);
    changeMembers(cluster, (members) =>
      members.map((member) => (member.name === learner ? { ...member, role: 'learner' } : member)),
    );
    cluster.world.runFor(3_000);
    const channel = cluster.channelOf(leader);
    changeTo(channel, { members: channel.config.members.filter(({ name }) => name !== leaving) });
    const newest = () => cluster.channelOf(learner!).log.newest.state;
    expect(cluster.world.runUntil(() => newest().config.config.outgoing.length > 0, 2_000)).toBe(
      true,
    );
    for (const { name } of cluster.nodes) if (name !== learner) cluster.kill(name);
    cluster.world.runFor(5_000);
    const { number } = newest();
    expect(recover(cluster, learner!).error.message).toMatch(/is not a voter.*Restore this data/);
    expect(newest().number).toBe(number);
  });

  test('a second recovery request waits for the first, and does not report lost blocks', () => {
    const { cluster, left } = bereft(63);
    const [name] = left;
    const subject = subjects.admin(name!, 'recover');
    const query = JSON.stringify({ channel: CHANNEL, hash: null });
    const { hash } = cluster.call(subject, query).json;
    const wish = JSON.stringify({ channel: CHANNEL, hash });
    const [first, second] = [cluster.request(subject, wish), cluster.request(subject, wish)];
    cluster.world.runUntil(() => first.done && second.done, 10_000);
    expect(first.json).toMatchObject({ recovered: true });
    expect(second.json.error.code).toMatch(/^(MAJORITY_ANSWERS|CONFIG_STALE)$/);
  });

  test('recovery is rejected while a majority responds, or for a block hash that is stale', () => {
    const cluster = new MemoryCluster({ seed: 62, orderers: 3 });
    cluster.start();
    const leader = cluster.awaitLeader();
    for (const { name } of cluster.nodes) {
      expect(recover(cluster, name).error.code, name).toBe('MAJORITY_ANSWERS');
    }
    cluster.kill(leader);
    const [one, other] = cluster.nodes.filter(({ name }) => name !== leader);
    cluster.kill(other!.name);
    cluster.world.runFor(5_000);
    expect(recover(cluster, one!.name, { hash: 'ab'.repeat(32) }).error.code).toBe('CONFIG_STALE');
    const stranger = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
    const approval = { key: encodeKey(stranger.publicKey), signature: '00'.repeat(64) };
    expect(recover(cluster, one!.name, { approvals: [approval] }).error.code).toBe('NOT_APPROVED');
    const channelId = cluster.genesis.get(CHANNEL)!.hash;
    const target = { channelId, previousHash: channelId, orderer: one!.name };
    const signed = approveRecovery(stranger, target);
    expect(recover(cluster, one!.name, { approvals: [signed] }).error.code).toBe('NOT_APPROVED');
    expect(recover(cluster, one!.name)).toMatchObject({ recovered: true });
    cluster.awaitLeader();
  });
});
