/**
 * Sends absurd values with one member's login and signing key. None may stop another orderer or the
 * channel.
 */

import type { Hash } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Index, MemberId, Term } from '@cairn/raft';
import { Store } from '@cairn/store';
import { MemoryDisk } from '@cairn/test/support/memory';
import { describe, expect, test } from 'vitest';
import {
  encodeMemberNotice,
  encodeRaftMessage,
  type FramedMessage,
  type MemberNotice,
} from '../../src/frames/index.ts';
import { AcknowledgementSeal } from '../../src/joining/acknowledgements.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

type Said = Omit<FramedMessage, 'from' | 'to'> & Readonly<Record<string, unknown>>;

/** Starts three orderers, of which one follower also sends whatever the test specifies. */
function withHostileMember() {
  const cluster = new MemoryCluster({ seed: 5, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  const [hostile, victim] = cluster.nodes.map(({ name }) => name).filter((name) => name !== leader);
  const submit = (text: string) => cluster.call(subjects.submit('mychannel'), text).status;
  expect(submit('before')).toBe(200);
  const { hash: channelId } = cluster.genesis.get('mychannel')!;
  const { directory } = cluster.node(hostile!);
  const origin = { channelId, node: cluster.nodeId(hostile!), directory };
  const say = (to: string, said: Said): void => {
    const from = cluster.nodeId(hostile!) as MemberId;
    const message = { from, to: cluster.nodeId(to) as MemberId, ...said } as FramedMessage;
    const frame = cluster.coded(encodeRaftMessage(origin, message), hostile!, to);
    cluster.clientBus.publish(subjects.raft({ channel: 'mychannel', to, from: hostile! }), frame);
    cluster.world.runFor(20);
  };
  const tell = (notice: MemberNotice): void => {
    const frame = cluster.coded(encodeMemberNotice(origin, notice), hostile!, victim!);
    const subject = subjects.raft({ channel: 'mychannel', to: victim!, from: hostile! });
    cluster.clientBus.publish(subject, frame);
    cluster.world.runFor(20);
  };
  const dropped = (name: string, reason: string) =>
    cluster.node(name).orderer!.traffic.dropped.get(reason) ?? 0;
  return { cluster, leader, hostile: hostile!, victim: victim!, submit, say, tell, dropped };
}

const vote = (term: number, force = true): Said => ({
  type: 'vote',
  term: term as Term,
  lastIndex: 1 as Index,
  lastTerm: 1 as Term,
  pre: false,
  force,
});

describe('one hostile member', () => {
  test.each([2 ** 33, 1_780_000_000_000, 2 ** 45, 2 ** 52, 2 ** 53 - 2])(
    'cannot exhaust the terms with a vote for term %d, even across a restart',
    (term) => {
      const { cluster, leader, victim, submit, say } = withHostileMember();
      for (const name of [leader, victim]) say(name, vote(term));
      cluster.awaitLeader();
      expect(submit('after')).toBe(200);
      for (const { name } of cluster.nodes) cluster.kill(name);
      cluster.start();
      cluster.awaitLeader();
      expect(submit('after a restart')).toBe(200);
    },
  );

  test("cannot make an orderer iterate up to a snapshot's index", () => {
    const { cluster, victim, submit, say, dropped } = withHostileMember();
    const { term } = cluster.channelOf(victim);
    const voters = [1, 2, 3] as MemberId[];
    const conf = { voters, outgoing: [], learners: [], learnersNext: [] };
    const snapshot = { index: 2 ** 40, term, conf, data: new Uint8Array() };
    say(victim, { type: 'snapshot', term: term as Term, snapshot });
    expect(dropped(victim, 'kindNotInUse')).toBe(1);
    expect(submit('after')).toBe(200);
    cluster.awaitHeight(3);
  });

  test('cannot make an orderer believe for long that it is far behind', () => {
    const { cluster, victim, submit, say } = withHostileMember();
    const behind = () => cluster.node(victim).orderer!.blocksBehind(cluster.channelOf(victim));
    const append = (term: number): Said => ({
      type: 'append',
      term: term as Term,
      prevIndex: 0 as Index,
      prevTerm: 0 as Term,
      commit: (2 ** 53 - 2) as Index,
      entries: [],
    });
    const absurd = { ...append(cluster.channelOf(victim).term), commit: 2 ** 50 } as Said;
    say(victim, absurd);
    expect(behind()).toBe(0);
    // In a term that the hostile member claims, it is treated as the leader until another leader is
    // elected.
    say(victim, { ...absurd, term: (cluster.channelOf(victim).term + 1) as Term });
    cluster.world.runFor(5_000);
    expect(submit('after')).toBe(200);
    expect(behind()).toBe(0);
  });
});

describe('an orderer that claims future node ids', () => {
  const newer = (name: string, node: number) => ({ name, node, directory: 77 });

  test('is ignored while a leader responds', () => {
    const { cluster, hostile, victim, leader } = withHostileMember();
    for (const name of [victim, leader]) {
      expect(cluster.channelOf(name).membership.senderOf(newer(hostile, 1_000))).toBeNull();
    }
    cluster.kill(leader);
    cluster.isCut = () => true;
    cluster.world.runFor(3_000);
    // Without a leader, the claim is accepted, because the claimant could be the only orderer that
    // knows the current voters.
    expect(cluster.channelOf(victim).membership.senderOf(newer(hostile, 1_000))).toBe(1_000);
  });

  test('costs the receiver bounded memory and time, however many ids it claims', () => {
    const { cluster, victim } = withHostileMember();
    const { peers } = cluster.channelOf(victim);
    for (let node = 1_000; node < 201_000; node++) {
      peers.received(node as MemberId, cluster.world.nowMs);
    }
    const active = Array.from({ length: 1_000 }, (_, at) => (200_000 + at) as MemberId);
    expect(active.filter((node) => peers.isActive(node)).length).toBeLessThanOrEqual(64);
  });
});

describe('a notice of removal', () => {
  test('is believed only if there is no leader and the sender has a newer configuration', () => {
    const { cluster, hostile, victim, leader } = withHostileMember();
    const channel = cluster.channelOf(victim);
    channel.receiveRemoval(hostile, 9);
    expect(channel.membership.isOutdated).toBe(false);
    for (const name of [hostile, leader]) cluster.kill(name);
    cluster.world.runFor(3_000);
    channel.receiveRemoval(hostile, channel.configAt.number);
    expect(channel.membership.isOutdated).toBe(false);
    channel.receiveRemoval(hostile, 9);
    expect(channel.membership.isOutdated).toBe(true);
    cluster.start(hostile, leader);
    cluster.awaitLeader();
    cluster.world.runFor(1_000);
    expect(channel.membership.isOutdated).toBe(false);
  });
});

describe('a member that accuses another member of having lost its data', () => {
  const position = { directory: 1_000, term: 2 ** 20, index: 2 ** 20, seal: new Uint8Array(8) };

  test('has no effect if it cites a forged acknowledgement', () => {
    const { cluster, victim, hostile, submit, tell, dropped } = withHostileMember();
    const { directory } = cluster.node(victim);
    const member = cluster.nodeId(victim);
    tell({ ...position, kind: 'acknowledged', member, directory });
    tell({ ...position, kind: 'acknowledged', member });
    tell({ kind: 'invitation', replaced: member });
    tell({ kind: 'joinRequest', replaced: member, signature: new Uint8Array(64) });
    expect(dropped(victim, 'badSeal')).toBe(2);
    expect(cluster.problemsOf(victim)).toEqual([]);
    // The victim's vote is needed now.
    cluster.kill(hostile);
    cluster.awaitLeader();
    expect(submit('after')).toBe(200);
  });

  test('has no effect if it cites an acknowledgement of entries that still exist, or one from another channel', () => {
    const { cluster, victim, tell, dropped } = withHostileMember();
    const { directory, signer } = cluster.node(victim);
    const { hash: channelId } = cluster.genesis.get('mychannel')!;
    const { term, last: index } = cluster.channelOf(victim).statusSummary;
    const own = { directory, member: cluster.nodeId(victim), term, index };
    const seal = new AcknowledgementSeal(nodeCrypto, signer);
    tell({ kind: 'acknowledged', ...own, seal: seal.of(channelId, own) });
    expect(dropped(victim, 'badSeal')).toBe(0);
    tell({ kind: 'acknowledged', ...own, seal: seal.of(new Uint8Array(32), own) });
    expect(dropped(victim, 'badSeal')).toBe(1);
    expect(cluster.problemsOf(victim)).toEqual([]);
  });
});

function enterTerm(content: Map<string, Uint8Array>, channelId: Hash): void {
  const disk = new MemoryDisk({ schedule: (action) => action() }, content);
  const store = Store.open(disk, { directory: null });
  const channel = store.channel(channelId);
  const hard = { ...channel.load().hard, term: (2 ** 52) as Term, vote: 0 as MemberId };
  const nothing = { truncateFrom: 0 as Index, entries: [], index: null };
  store.commit([{ channel, hard, ...nothing }], () => {});
}

describe('a Raft group whose term an older release allowed to grow close to the maximum', () => {
  /** Two members reached the very high term while the third member was down. */
  function drivenUp() {
    const cluster = new MemoryCluster({ seed: 6, orderers: 3 });
    cluster.start();
    cluster.awaitLeader();
    for (const { name } of cluster.nodes) cluster.kill(name);
    const { hash } = cluster.genesis.get('mychannel')!;
    for (const name of ['orderer1', 'orderer2']) enterTerm(cluster.node(name).content, hash);
    return cluster;
  }

  test('keeps working in that term, and the member that was down adopts the term', () => {
    const cluster = drivenUp();
    cluster.start('orderer1', 'orderer2');
    cluster.awaitLeader();
    expect(cluster.channelOf('orderer1').term).toBeGreaterThan(2 ** 52);
    cluster.start('orderer3');
    expect(cluster.call(subjects.submit('mychannel'), 'after').status).toBe(200);
    cluster.awaitHeight(2);
    cluster.kill('orderer1');
    cluster.awaitLeader();
    expect(cluster.call(subjects.submit('mychannel'), 'with two').status).toBe(200);
  });

  test('does not make another member adopt that term if only a single member claims it', () => {
    const cluster = drivenUp();
    cluster.start('orderer1', 'orderer3');
    cluster.world.runFor(10_000);
    expect(cluster.channelOf('orderer3').term).toBeLessThan(100);
    cluster.start('orderer2');
    cluster.awaitLeader();
    cluster.awaitHeight(1);
    expect(cluster.call(subjects.submit('mychannel'), 'after').status).toBe(200);
  });
});
