/** What a removed orderer's own users see, once the remaining members have disconnected it. */
import { channelStatus, surveyChannel } from '@cairn/client/administration';
import { encodeKey, parseOrdererName } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { expect, test } from 'vitest';
import { type MemoryCluster, subjects } from '../support/memory-cluster.ts';
import {
  addAgain,
  changeMembers,
  demote,
  followerIn,
  NAMES,
  propose,
  removedWhileDown,
  started,
} from '../support/removal.ts';
import { settle, simulatedClient } from '../support/simulated-client.ts';

const CHANNEL = 'mychannel';

function removeWhileCutOff(cluster: MemoryCluster, name: string): string {
  cluster.isCut = (from, to) => (from === name) !== (to === name);
  propose(cluster, name, CHANNEL);
  cluster.world.runFor(5_000);
  cluster.isCut = () => false;
  return name;
}

function removeNow(cluster: MemoryCluster, name: string): string {
  propose(cluster, name, CHANNEL);
  return name;
}

const removals: Readonly<Record<string, (cluster: MemoryCluster) => string>> = {
  'a follower': (cluster) => removeNow(cluster, followerIn(cluster)),
  'the leader': (cluster) => removeNow(cluster, cluster.awaitLeader()),
  'a voter that was down': removedWhileDown,
  'a voter that was cut off': (cluster) => removeWhileCutOff(cluster, followerIn(cluster)),
  'a learner that was cut off': (cluster) => {
    const name = followerIn(cluster);
    demote(cluster, name);
    return removeWhileCutOff(cluster, name);
  },
};

/** Without a route, NATS reports the other orderers as absent, as if they had stopped. */
function disconnect(cluster: MemoryCluster, name: string): void {
  cluster.world.runFor(10_000);
  for (const other of NAMES) if (other !== name) cluster.kill(other);
  cluster.world.runFor(10_000);
}

async function statusOf(cluster: MemoryCluster) {
  const clock = cluster.world.clockOf(() => true);
  const ports = { bus: cluster.clientBus, clock, subjects, timeoutMs: 2_000 };
  return channelStatus(await settle(cluster, surveyChannel(ports, CHANNEL, [])));
}

/** Returns the messages with which a new client's submission and read fail. */
async function failuresOf(cluster: MemoryCluster): Promise<string[]> {
  const client = simulatedClient(cluster, cluster.broker.connect({ name: 'application' }));
  const channel = client.channel(CHANNEL);
  const options = { timeoutMs: 5_000 };
  const calls = [channel.submit('x', options), channel.block(1, options)];
  const messages = calls.map((call) => call.then(String, (error: Error) => error.message));
  return await settle(cluster, Promise.all(messages));
}

test.each(Object.entries(removals))('%s reports its removal', async (_, removeOne) => {
  const cluster = started(1, [CHANNEL]);
  const name = removeOne(cluster);
  disconnect(cluster, name);
  expect(await statusOf(cluster)).toMatchObject({
    verdict: 'unknown',
    cause: 'MEMBER_REMOVED',
    problems: [{ members: [name] }],
  });
  for (const message of await failuresOf(cluster))
    expect(message).toContain(`${name} was removed from channel ${CHANNEL}`);
});

test('a member that is disconnected before its vote ends reports its removal', async () => {
  const cluster = started(4, [CHANNEL]);
  const name = followerIn(cluster);
  // The member keeps its vote, because its replacement never starts.
  const key = encodeKey(nodeCrypto.createSigner(cluster.world.random.bytes(32)).publicKey);
  const replacement = { name: parseOrdererName('orderer5'), key, role: 'voter' } as const;
  changeMembers(cluster, (members) => [...members.filter((it) => it.name !== name), replacement]);
  disconnect(cluster, name);
  const { health } = cluster.node(name).orderer!.healthOf(CHANNEL)!;
  expect([health.cause, (await statusOf(cluster)).cause]).toEqual([
    'MEMBER_REMOVED',
    'MEMBER_REMOVED',
  ]);
});

test('an orderer that was never told of its removal does not claim it', async () => {
  const cluster = started(5, [CHANNEL]);
  const name = followerIn(cluster);
  cluster.kill(name);
  propose(cluster, name, CHANNEL);
  disconnect(cluster, name);
  cluster.start(name);
  cluster.world.runFor(10_000);
  expect((await statusOf(cluster)).cause).toBe('NO_QUORUM');
});

test('a learner that was added again under the same leader reports no removal', async () => {
  const cluster = started(2, [CHANNEL]);
  const name = removals['a learner that was cut off']!(cluster);
  cluster.world.runFor(3_000);
  addAgain(cluster, name, 'learner');
  disconnect(cluster, name);
  expect((await failuresOf(cluster)).join()).not.toContain('removed');
});

test("a former member does not answer a query for the channel's own removal", () => {
  const cluster = started(3, [CHANNEL]);
  const name = removeNow(cluster, followerIn(cluster));
  cluster.world.runFor(3_000);
  const headers = { 'Cairn-Channel-Id': cluster.channelOf(name).identity.channelId };
  const outcomes: string[] = [];
  const options = { timeoutMs: 1_000, headers };
  cluster.clientBus.request(subjects.watch(CHANNEL), new Uint8Array(0), options, ({ kind }) =>
    outcomes.push(kind),
  );
  cluster.clientBus.flush();
  cluster.world.runFor(2_000);
  expect(outcomes).toEqual(['timeout']);
});
