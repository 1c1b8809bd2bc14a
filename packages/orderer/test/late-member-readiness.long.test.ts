/** Tests readiness on a channel whose founders, and therefore all of its keys, have been replaced. */
import { encodeKey, type Member, parseOrdererName } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { renumberData, withLmdbDisk } from '@cairn/store';
import { temporaryFolder } from '@cairn/test/support/folder';
import { NORMAL_LAG_MAX } from '@cairn/transport';
import { beforeEach, expect, test } from 'vitest';
import { channelFacts, readinessOf } from '../src/monitoring/readiness.ts';
import { MemoryCluster, subjects } from './support/memory-cluster.ts';
import { awaitVoters, changeMembers, propose, remove, restart } from './support/removal.ts';

const BLOCKS = 600;
const LATE = 'orderer7';
let cluster: MemoryCluster;

function startEmpty(name: string): void {
  cluster.nodes.push({
    ...cluster.nodes[0]!,
    name,
    signer: nodeCrypto.createSigner(cluster.world.random.bytes(32)),
    content: new Map(),
    directory: cluster.nodes.length + 1,
  });
  cluster.start(name);
}

function add(name: string, role: Member['role'] = 'voter'): void {
  const key = encodeKey(cluster.node(name).signer.publicKey);
  changeMembers(cluster, (members) => [...members, { name: parseOrdererName(name), key, role }]);
}

function writeBlocks(): void {
  for (let at = 0; at < BLOCKS; at++)
    cluster.call(subjects.submit('mychannel'), `${at}`.repeat(4_000));
}

function readiness() {
  const orderer = cluster.node(LATE).orderer!;
  const channel = orderer.channel('mychannel');
  return readinessOf({
    wanted: ['mychannel'],
    channel: () => channel && channelFacts(channel, orderer.blocksBehind(channel)),
    whyUnopened: () => undefined,
    open: true,
    connected: true,
    stopping: false,
  });
}

const height = (): number => cluster.channelOf(LATE)?.height ?? 0;
const runUntil = (isDone: () => boolean) =>
  expect(cluster.world.runUntil(isDone, 30_000)).toBe(true);

function beginSlowJoin(): void {
  cluster.delayMsOf = ({ to }) => (to === LATE ? 100 : 0);
  add(LATE);
  runUntil(() => height() > 1);
}

/** Cuts off the new member while it replays the blocks of the founders. */
function interruptJoin(): void {
  beginSlowJoin();
  cluster.isCut = (from, to) => from === LATE || to === LATE;
  cluster.world.runFor(3_000);
  expect(height()).toBeLessThan(BLOCKS);
}

/** Gives the data a new identity, as a restore does. */
async function renumber(content: Map<string, Uint8Array>, directoryId: number): Promise<void> {
  const options = { directory: temporaryFolder(), fatal: () => expect.unreachable() };
  const puts = Array.from(content, ([key, value]) => ({
    type: 'put' as const,
    key: Buffer.from(key, 'latin1'),
    value,
  }));
  await withLmdbDisk(options, (disk) => new Promise<void>((done) => disk.commit(puts, done)));
  await renumberData(options.directory, directoryId);
  await withLmdbDisk(options, (disk) => {
    for (const { key } of puts) content.set(key.toString('latin1'), disk.get(key)!);
  });
}

beforeEach(() => {
  cluster = new MemoryCluster({ seed: 31, orderers: 3 });
  cluster.start();
  cluster.awaitLeader();
  writeBlocks();
  const voters = cluster.nodes.map(({ name }) => name);
  for (const name of ['orderer4', 'orderer5', 'orderer6']) {
    startEmpty(name);
    add(name);
    voters.push(name);
    awaitVoters(cluster, voters);
    const founder = voters.shift()!;
    remove(cluster, founder);
    awaitVoters(cluster, voters);
    cluster.kill(founder);
  }
  startEmpty(LATE);
}, 60_000);

test.each(['voter', 'learner'] as const)(
  'a %s is not ready before it has caught up, even after losing its disk',
  (role) => {
    add(LATE, role);
    for (const disk of ['first disk', 'second disk']) {
      runUntil(() => readiness().ready);
      expect(height(), disk).toBeGreaterThan(BLOCKS);
      expect(cluster.channelOf(LATE).membership).toMatchObject({
        isMember: true,
        lacksVote: false,
      });
      cluster.kill(LATE);
      cluster.wipe(LATE);
      cluster.start(LATE);
    }
  },
);

test('a member that loses its leader during the replay stays unready, even after a restart', () => {
  interruptJoin();
  const leaderless = { ready: false, channels: [{ code: 'NO_LEADER' }] };
  expect(readiness()).toMatchObject(leaderless);
  restart(cluster, LATE);
  expect(readiness()).toMatchObject(leaderless);
});

test.each([
  ['cut off', interruptJoin],
  ['connected', beginSlowJoin],
])(
  'a member that is %s and removed during the replay is ready until it is added again',
  (_, join) => {
    join();
    propose(cluster, LATE, 'mychannel');
    cluster.world.runFor(5_000);
    cluster.isCut = () => false;
    runUntil(() => readiness().ready);
    const stoppedAt = height();
    expect(stoppedAt).toBeLessThan(BLOCKS);
    add(LATE);
    runUntil(() => height() > stoppedAt);
    runUntil(() => readiness().ready);
    expect(cluster.channelOf(LATE).membership.isMember).toBe(true);
  },
);

test('a removed member is ready, except while it catches up after its return', () => {
  add(LATE);
  runUntil(() => readiness().ready);
  cluster.world.runFor(1_000);
  remove(cluster, LATE);
  writeBlocks();
  restart(cluster, LATE);
  expect(readiness().ready).toBe(true);
  const stoppedAt = height();
  add(LATE);
  runUntil(() => height() > stoppedAt);
  runUntil(() => readiness().ready);
  expect(height()).toBeGreaterThan(stoppedAt + BLOCKS - NORMAL_LAG_MAX);
});

test('a member that knows no current member is unready until it is removed', () => {
  interruptJoin();
  // Requests pass, but no frames do.
  cluster.between = (to, frame) => (to === LATE ? [] : [frame]);
  cluster.isCut = () => false;
  restart(cluster, LATE);
  cluster.world.runFor(20_000);
  expect(readiness().ready).toBe(false);
  propose(cluster, LATE, 'mychannel');
  cluster.delayMsOf = ({ to }) => (to === LATE ? 8_000 : 0);
  runUntil(() => readiness().ready);
  expect(height()).toBeLessThan(BLOCKS);
});

test('a former member is ready after a restore, even if it cannot reach the channel', async () => {
  add(LATE);
  runUntil(() => readiness().ready);
  cluster.world.runFor(1_000);
  remove(cluster, LATE);
  cluster.kill(LATE);
  await renumber(cluster.node(LATE).content, 777);
  writeBlocks();
  cluster.isCut = (from, to) => from === LATE || to === LATE;
  cluster.start(LATE);
  runUntil(() => readiness().ready);

  const stoppedAt = height();
  cluster.isCut = () => false;
  add(LATE);
  runUntil(() => height() > stoppedAt);
  runUntil(() => readiness().ready);
  expect(cluster.channelOf(LATE).membership).toMatchObject({ isMember: true, directory: 777 });
});

test('a backup does not report a joining member without a leader as a former member', () => {
  interruptJoin();
  cluster.isCut = (from, to) => [from, to].includes(LATE) && ![from, to].includes('client');
  expect(cluster.call(subjects.admin(LATE, 'backup'), '').json).toMatchObject({
    channels: [{ state: 'unconfirmed' }],
  });
});
