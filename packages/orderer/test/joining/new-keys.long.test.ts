/** Tests which keys are accepted after a rotation, and when channels disagree about a key. */
import { encodeKey, type OrdererName } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Index, MemberId, Term } from '@cairn/raft';
import { expect, test } from 'vitest';
import { addMacs, encodeRaftMessage, macKeysOf } from '../../src/frames/index.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { changeMembers, rotateKey } from '../support/removal.ts';

const submit = (cluster: MemoryCluster, id: string) =>
  cluster.call(subjects.submit('mychannel'), id, { 'Nats-Msg-Id': id }).json;

test('an orderer learns keys that were rotated while it was down, even without its data', () => {
  const cluster = new MemoryCluster({ seed: 51, orderers: 5 });
  cluster.start();
  cluster.awaitLeader();
  submit(cluster, 'before');
  cluster.world.runFor(2_000);
  cluster.kill('orderer1');
  const voters = ['orderer1', 'orderer2', 'orderer3', 'orderer4', 'orderer5'];
  for (const name of voters.slice(1)) rotateKey(cluster, name, voters);
  submit(cluster, 'meanwhile');
  const height = () => cluster.channelOf(cluster.leader()!.name).height;
  cluster.start('orderer1');
  cluster.awaitHeight(height());
  cluster.kill('orderer1');
  cluster.wipe('orderer1');
  cluster.start('orderer1');
  cluster.awaitHeight(height());
  const isVoter = () => !cluster.channelOf('orderer1').membership.lacksVote;
  expect(cluster.world.runUntil(isVoter, 30_000)).toBe(true);
  // The returning orderer is now needed for a majority.
  for (const name of ['orderer2', 'orderer3']) cluster.kill(name);
  cluster.awaitLeader();
  expect(submit(cluster, 'after')).toMatchObject({ status: 200 });
});

test('a key that one channel assigns to an orderer cannot be used to impersonate that orderer in other channels', () => {
  const cluster = new MemoryCluster({ seed: 53, orderers: 3, channels: ['mychannel', 'another'] });
  const stranger = nodeCrypto.createSigner(new Uint8Array(32).fill(0x51));
  cluster.start();
  cluster.awaitLeader();
  cluster.awaitLeader('another');
  const key = encodeKey(stranger.publicKey);
  const victim = cluster.channelOf('orderer1');
  const member = { name: 'orderer2' as OrdererName, key, role: 'learner' } as const;
  const isOther = ({ name }: { readonly name: string }) => name !== member.name;
  changeMembers(cluster, (members) => members.filter(isOther), 'another');
  cluster.world.runFor(5_000);
  changeMembers(cluster, (members) => [...members, member], 'another');
  cluster.world.runFor(3_000);
  const { term } = victim;
  const vote = {
    from: 2 as MemberId,
    to: 1 as MemberId,
    term: (term + 5) as Term,
    pre: false,
    force: true,
    type: 'vote' as const,
    lastIndex: 99 as Index,
    lastTerm: term as Term,
  };
  const { directory } = cluster.node('orderer2');
  const frame = encodeRaftMessage({ channelId: victim.channelId, node: 2, directory }, vote);
  const { sending } = macKeysOf(nodeCrypto, stranger, cluster.node('orderer1').signer.publicKey);
  const { start, count } = cluster.newestFrom('orderer2', 'orderer1');
  const numbers = { version: 6, start, count: count + 1_000, challenge: 0, response: 0 };
  const payload = addMacs(nodeCrypto, frame, [sending], numbers);
  const subject = subjects.raft({ channel: 'mychannel', to: 'orderer1', from: 'orderer2' });
  const { dropped } = cluster.node('orderer1').orderer!.traffic;
  const before = dropped.get('badCode') ?? 0;
  cluster.clientBus.publish(subject, payload);
  cluster.world.runFor(5);
  expect(dropped.get('badCode')).toBe(before + 1);
  expect(victim.term).toBe(term);
  expect(submit(cluster, 'after')).toMatchObject({ status: 200 });
});
