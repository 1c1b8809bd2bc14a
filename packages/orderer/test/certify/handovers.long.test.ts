/** A reader that knows only block 0 must be able to verify everything after the voters change. */
import {
  checkProof,
  LedgerError,
  nextNodes,
  orThrow,
  parseProof,
  utf8Decode,
  votersOf,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { awaitVoters, changeMembers, rotateKey } from '../support/removal.ts';
import { changeTo } from '../support/settings.ts';

const NAMES = ['orderer1', 'orderer2', 'orderer3'];
const FIVE = [...NAMES, 'orderer4', 'orderer5'];
const submit = subjects.submit('mychannel');

function started(seed: number, orderers = 3): MemoryCluster {
  const cluster = new MemoryCluster({ seed, orderers });
  cluster.start();
  cluster.awaitLeader();
  cluster.call(submit, 'first', { 'Nats-Msg-Id': 'first' });
  return cluster;
}

/**
 * Waits until the members have fetched their missing voter-change proofs (handovers) from each
 * other.
 */
function awaitHandovers(cluster: MemoryCluster): void {
  const hasAll = () =>
    NAMES.every((name) => cluster.channelOf(name).certification.handovers.missing.length === 0);
  expect(cluster.world.runUntil(hasAll, 10_000), 'no member lacks a handover').toBe(true);
}

/** Drops signatures to these orderers while `isLost` returns true. */
function loseSignatures(cluster: MemoryCluster, names: readonly string[], isLost: () => boolean) {
  for (const name of names) {
    const { certification } = cluster.channelOf(name);
    const receive = certification.receive.bind(certification);
    certification.receive = (from, head) => isLost() || receive(from, head);
  }
}

function textOf(cluster: MemoryCluster, request: string, from?: string): string {
  const subject =
    from === undefined ? subjects.fetch('mychannel') : subjects.fetchFrom('mychannel', from);
  const { message, json } = cluster.call(subject, request, { 'Cairn-Wait-Ms': '5000' });
  expect(json, request).toBeNull();
  return utf8Decode(message!.payload)!;
}

describe('the proof of a voter change (handover)', () => {
  test('links block 0 to the current voters after all keys were replaced twice', () => {
    const cluster = started(11);
    for (const name of [...NAMES, ...NAMES]) rotateKey(cluster, name, NAMES);
    awaitHandovers(cluster);
    const options = { crypto: nodeCrypto, genesis: cluster.genesis.get('mychannel')!.bytes };
    for (const name of NAMES) {
      const proof = textOf(cluster, 'proof 1 0', name);
      expect(orThrow(checkProof(proof, options)), name).toMatchObject({ id: 'first', block: 1 });
      const { content } = orThrow(parseProof(nodeCrypto, proof));
      const handovers = content.kind === 'transaction' ? content.handovers.length : 0;
      expect(handovers).toBeGreaterThan(1);
      expect(handovers).toBeLessThan(12);
    }
  }, 60_000);

  test('delays transaction proofs while it is being fetched, so that no unverifiable proof is returned', () => {
    const cluster = started(17, 5);
    const leader = cluster.leader()!.name;
    const [absent, ...others] = FIVE.filter((name) => name !== leader);
    cluster.kill(absent!);
    for (const name of others) rotateKey(cluster, name, FIVE);
    cluster.start(absent!);
    const options = { crypto: nodeCrypto, genesis: cluster.genesis.get('mychannel')!.bytes };
    const replies = new Set<string>();
    const query = () => {
      const { message, json } = cluster.call(subjects.fetchFrom('mychannel', absent!), 'proof 1 0');
      if (json === null) orThrow(checkProof(utf8Decode(message!.payload)!, options));
      replies.add(json === null ? 'proof' : json.error.code);
      return json === null;
    };
    expect(cluster.world.runUntil(query, 20_000)).toBe(true);
    expect(replies).toContain('NOT_CERTIFIED');
  }, 60_000);

  test('is on the disks of a majority before a membership change completes', () => {
    const cluster = started(12);
    const leader = cluster.leader()!.name;
    const [first, second] = NAMES.filter((name) => name !== leader);
    const channel = cluster.channelOf(leader);
    let isLost = true;
    loseSignatures(cluster, NAMES, () => isLost && channel.config.outgoing.length > 0);
    changeMembers(cluster, (members) => members.filter(({ name }) => name !== first));
    cluster.world.runFor(60_000);
    expect(channel.config.outgoing).toHaveLength(3);
    expect(cluster.call(submit, 'resumed').status).toBe(200);
    isLost = false;
    expect(cluster.world.runUntil(() => channel.config.outgoing.length === 0, 2_000)).toBe(true);
    for (const name of [leader, second!]) {
      const { handovers } = cluster.channelOf(name).certification;
      expect(handovers.from(0), name).toContain('c2sp.org/tlog-proof@v1');
    }
  });

  test('must be obtainable before the voters change, and until then the member list can still be edited', () => {
    const cluster = started(13);
    const leader = cluster.leader()!.name;
    let isLost = true;
    loseSignatures(cluster, NAMES, () => isLost);
    const [first, second] = NAMES.filter((name) => name !== leader);
    const channel = cluster.channelOf(leader);
    const { members } = channel.config;
    changeMembers(cluster, (present) => present.filter(({ name }) => name !== first));
    cluster.world.runFor(60_000);
    expect([channel.config.members.length, channel.config.outgoing]).toEqual([2, []]);
    expect(votersOf(channel.config)).toHaveLength(3);
    expect(channel.certification.delay()?.message).toContain(
      `${second} is running but has not signed`,
    );
    changeMembers(cluster, () => members);
    cluster.world.runFor(1_000);
    expect(nextNodes(channel.config, () => true)).toBeNull();
    changeMembers(cluster, (present) => present.filter(({ name }) => name !== first));
    isLost = false;
    awaitVoters(cluster, [leader, second!]);
  });

  test('that an administrator skipped is created later, when the voters that must sign it return', () => {
    // The last change would also provide a path from the five voters.
    const cluster = started(17, 6);
    const leader = cluster.leader()!.name;
    const names = cluster.nodes.map(({ name }) => name);
    const [second, third, fourth, fifth, sixth] = names.filter((name) => name !== leader);
    const channel = cluster.channelOf(leader);
    const all = channel.config.members;
    // Let the others receive all blocks, so that a majority is replaced in one step.
    const become = (...voters: string[]) => {
      changeMembers(cluster, () =>
        all.map((member) => ({
          ...member,
          role: voters.includes(member.name) ? 'voter' : 'learner',
        })),
      );
    };
    become(leader, second!, third!);
    awaitVoters(cluster, [leader, second!, third!]);
    let isLost = true;
    loseSignatures(cluster, names, () => isLost && channel.config.outgoing.length > 0);
    become(leader, fourth!, fifth!);
    cluster.world.runFor(30_000);
    const { number, config } = channel.configAt;
    expect(config.outgoing).toHaveLength(3);
    const rejected = changeTo(channel, { members: all })[0];
    expect(rejected).toMatchObject({ code: 'CHANGE_IN_PROGRESS' });
    expect(rejected).toHaveProperty('message', expect.stringContaining('--force'));
    // The same settings without `force` change nothing.
    expect(changeTo(channel, {}, { force: false })).toMatchObject([{ code: 'NO_CHANGE' }]);
    expect(changeTo(channel, {})).toMatchObject([{ status: 200, duplicate: true }]);
    awaitVoters(cluster, [leader, fourth!, fifth!]);
    const { handovers } = channel.certification;
    expect(cluster.world.runUntil(() => handovers.lost.length > 0, 20_000)).toBe(true);
    expect(handovers.lost.map((exchange) => exchange.number)).toEqual([number]);
    const options = { crypto: nodeCrypto, genesis: cluster.genesis.get('mychannel')!.bytes };
    cluster.call(submit, 'later', { 'Nats-Msg-Id': 'later' });
    cluster.world.runFor(500);
    const prove = () => checkProof(textOf(cluster, 'proof 1 0', leader), options);
    expect(prove()).toBeInstanceOf(LedgerError);
    isLost = false;
    become(leader, fourth!, sixth!);
    awaitVoters(cluster, [leader, fourth!, sixth!]);
    const isPassedOver = () => handovers.from(number) !== null;
    expect(cluster.world.runUntil(isPassedOver, 60_000), 'a lost one is passed over').toBe(true);
    become(leader, second!, fourth!, fifth!);
    awaitVoters(cluster, [leader, second!, fourth!, fifth!]);
    expect(cluster.world.runUntil(() => handovers.lost.length === 0, 20_000)).toBe(true);
    become(leader, fourth!, fifth!);
    awaitVoters(cluster, [leader, fourth!, fifth!]);
    expect(orThrow(prove())).toMatchObject({ id: 'first', block: 1 });
  });

  test("survives the loss of the leader's disk right after the membership change", () => {
    const cluster = started(17, 5);
    const lost = cluster.leader()!.name;
    const others = FIVE.filter((name) => name !== lost);
    const channel = cluster.channelOf(lost);
    // Only the leader ever receives signatures, so the other members must fetch the proof from the
    // leader.
    loseSignatures(cluster, others, () => true);
    changeMembers(cluster, (members) => members.filter(({ name }) => name !== others[0]));
    const hasEnded = () =>
      channel.config.nodes.length === 4 && channel.config.outgoing.length === 0;
    expect(cluster.world.runUntil(hasEnded, 10_000)).toBe(true);
    cluster.kill(lost);
    cluster.wipe(lost);
    cluster.awaitLeader();
    const handoverOf = (name: string) => cluster.channelOf(name).certification.handovers.from(0);
    const isKept = () => others.slice(1).every((name) => handoverOf(name) !== null);
    expect(cluster.world.runUntil(isKept, 15_000)).toBe(true);
  });

  test('is not needed when an orderer only gets a new data directory', () => {
    const cluster = started(14);
    const name = NAMES.find((each) => each !== cluster.leader()!.name)!;
    cluster.kill(name);
    cluster.wipe(name);
    cluster.start(name);
    cluster.world.runFor(15_000);
    expect(cluster.channelOf(cluster.awaitLeader()).config.nextNodeId).toBe(5);
    awaitVoters(cluster, NAMES);
    const reply = cluster.call(subjects.fetch('mychannel'), 'handover 0');
    expect(reply.json).toMatchObject({ error: { code: 'BLOCK_NOT_FOUND' } });
  });
});
