/**
 * An orderer that was removed from a channel keeps the same state there after a restart, and its
 * other channels keep running.
 */

import { parsePrometheus, readingOf } from '@cairn/test/support/prometheus-text';
import { describe, expect, test } from 'vitest';
import { Metrics } from '../../src/monitoring/metrics/metrics.ts';
import { channelFacts, readinessOf } from '../../src/monitoring/readiness.ts';
import { type MemoryCluster, subjects } from '../support/memory-cluster.ts';
import {
  addAgain,
  demote,
  followerIn,
  NAMES,
  propose,
  remove,
  removedWhileDown,
  restart,
  started,
} from '../support/removal.ts';

const CHANNELS = ['mychannel', 'audit'];
const submit = subjects.submit('mychannel');

function readiness(
  cluster: MemoryCluster,
  orderer: string,
  blocksBehind = 0,
  wanted: readonly string[] = CHANNELS,
) {
  const channel = (name: string) => channelFacts(cluster.channelOf(orderer, name), blocksBehind);
  const whyUnopened = () => undefined;
  return readinessOf({
    wanted,
    channel,
    whyUnopened,
    open: true,
    connected: true,
    stopping: false,
  });
}

describe('an orderer that was removed from one of its channels', () => {
  test('runs its other channels after a restart, which need its vote', () => {
    const cluster = started(61);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    restart(cluster, removed);
    const other = NAMES.find((name) => name !== removed)!;
    cluster.kill(other);
    cluster.awaitLeader('audit');
    expect(cluster.call(subjects.submit('audit'), 'three of four').status).toBe(200);
    cluster.awaitHeight(2, 'audit');
    expect(cluster.problemsOf(removed)).toEqual([]);
  });

  test('still serves its blocks after a restart, but rejects submissions', () => {
    const cluster = started(62);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    cluster.call(submit, 'after', { 'Nats-Msg-Id': 'after' });
    const query = () => {
      const { json: info } = cluster.call(subjects.infoFrom('mychannel', removed), '');
      const { json: rejection } = cluster.call(subjects.submitTo('mychannel', removed), 'not here');
      const newest = cluster.call(subjects.fetchFrom('mychannel', removed), 'newest').json;
      const members = info.members.map(({ name }: { name: string }) => name);
      // Other members' signatures are not stored, and a removed orderer gets no new ones.
      const lasting = { ...info, leader: null, certifiedHeight: 0, members };
      return { info: lasting, code: rejection.error.code, newest };
    };
    const before = query();
    restart(cluster, removed);
    expect(query()).toEqual(before);
    expect(before).toMatchObject({ code: 'NOT_LEADER', info: { state: 'follower', height: 5 } });
    expect(cluster.channelOf(removed).membership.isMember).toBe(false);
  });

  test('logs one warning that names the removing block and explains the consequences', () => {
    const cluster = started(63);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    const warnings: string[] = [];
    const nothing = () => {};
    cluster.observe = () => ({
      logOf: (channel) => ({
        debug: nothing,
        info: nothing,
        warn: (_, text) => warnings.push(`${channel}: ${text}`),
        error: nothing,
      }),
    });
    restart(cluster, removed);
    expect(warnings.filter((text) => text.includes('removed'))).toEqual([
      `mychannel: Block [4] removed this orderer from channel mychannel: it has stopped ordering there and serves no block after [4]`,
    ]);
  });

  test('never campaigns in that channel, however long the members are silent', () => {
    const cluster = started(64);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    for (const { name } of cluster.alive) cluster.kill(name);
    cluster.start(removed);
    const { term } = cluster.channelOf(removed);
    cluster.world.runFor(20_000);
    expect(cluster.channelOf(removed)).toMatchObject({ term, isLeader: false });
    expect(cluster.channelOf(removed).counters.elections).toBe(0);
  });

  test('still votes for members that do not yet know that its removal has been committed', () => {
    const cluster = started(65);
    const leader = cluster.awaitLeader();
    const [removed, ...others] = NAMES.filter((name) => name !== leader);
    propose(cluster, removed!, 'mychannel');
    const channel = cluster.channelOf(leader);
    expect(cluster.world.runUntil(() => channel.config.outgoing.length > 0, 1_000)).toBe(true);
    // The final step of the removal now needs both other members. They store that entry, but the
    // leader does not yet know that they have.
    cluster.isCut = (from, to) => from === removed && to === leader;
    const hasAll = () => others.every((name) => cluster.channelOf(name).status.last === 6);
    expect(cluster.world.runUntil(hasAll, 1_000)).toBe(true);
    cluster.isCut = (from, to) => from === leader && to !== removed;
    expect(
      cluster.world.runUntil(() => !cluster.channelOf(removed!).membership.isMember, 1_000),
    ).toBe(true);
    cluster.world.runFor(300);
    cluster.kill(leader);
    cluster.kill(removed!);
    cluster.isCut = () => false;
    for (const name of others) expect(cluster.channelOf(name).config.outgoing).not.toEqual([]);
    cluster.world.runFor(5_000);
    expect(cluster.leader(), 'two of four elect nobody').toBe(null);
    restart(cluster, removed!);
    expect(cluster.channelOf(removed!).membership.isMember).toBe(false);
    expect(others).toContain(cluster.awaitLeader());
    expect(cluster.call(submit, 'two of three').status).toBe(200);
  });

  test.each(['learner', 'voter'] as const)(
    'rejoins the Raft group when it is re-added as a %s, even across a restart',
    (role) => {
      const cluster = started(70);
      const removed = followerIn(cluster);
      remove(cluster, removed);
      restart(cluster, removed);
      addAgain(cluster, removed, role);
      expect(cluster.channelOf(removed).nodeId).toBe(5);
      const leading = cluster.channelOf(cluster.awaitLeader());
      expect(cluster.call(submit, 'again').status).toBe(200);
      cluster.awaitHeight(leading.height);
      restart(cluster, removed);
      const { membership, nodeId, problem } = cluster.channelOf(removed);
      expect({ isMember: membership.isMember, nodeId, problem }).toEqual({
        isMember: true,
        nodeId: 5,
        problem: null,
      });
      expect(cluster.call(submit, 'and again').status).toBe(200);
      cluster.awaitHeight(leading.height);
    },
  );

  test('receives every block immediately after it is added again', () => {
    const cluster = started(71);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    addAgain(cluster, removed);
    const added = cluster.channelOf(removed);
    const lagsMs = ['one', 'two', 'three'].map((payload) => {
      const { block } = cluster.call(submit, payload).json;
      const committedAtMs = cluster.world.nowMs;
      cluster.world.runUntil(() => added.visible.height > block, 5_000);
      return cluster.world.nowMs - committedAtMs;
    });
    const { tickMs, heartbeatTicks } = added.config.raft;
    // It receives blocks like any follower, without waiting for a heartbeat to reveal the gap.
    expect(Math.max(...lagsMs)).toBeLessThan((tickMs * heartbeatTicks) / 2);
  });

  test('can, after being re-added, lead members that still know it by its former node id', () => {
    const cluster = started(77);
    const removed = followerIn(cluster);
    const first = cluster.awaitLeader();
    const late = NAMES.find((name) => name !== removed && name !== first)!;
    // Use a learner, which never campaigns and so never forgets its leader by itself.
    demote(cluster, late);
    cluster.isCut = (from, to) => [from, to].includes(late) && from !== 'client' && to !== 'client';
    remove(cluster, removed);
    addAgain(cluster, removed);
    restart(cluster, removed);
    const leading = cluster.channelOf(cluster.awaitLeader());
    leading.leadership.transferTo(leading.membership.nodeNamed(removed)!);
    const leads = () => cluster.channelOf(removed).isLeader;
    expect(cluster.world.runUntil(leads, 5_000), 'it leads').toBe(true);
    cluster.isCut = () => false;
    cluster.world.runFor(2_000);
    expect(cluster.call(submit, 'after').status).toBe(200);
    cluster.awaitHeight(cluster.channelOf(removed).height);
    expect(cluster.channelOf(late)).toMatchObject({ problem: null, leaderName: removed });
  });

  test('is ready like any other member after being re-added', () => {
    const cluster = started(72);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    addAgain(cluster, removed);
    expect(readiness(cluster, removed).ready).toBe(true);
    expect(readiness(cluster, removed, 1_000)).toMatchObject({
      ready: false,
      channels: [{ code: 'CATCHING_UP' }, { code: 'CATCHING_UP' }],
    });
  });

  test('is ready, and is not counted in the metrics of that channel', async () => {
    const cluster = started(66);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    restart(cluster, removed);
    const { orderer, bus } = cluster.node(removed);
    expect(readiness(cluster, removed).ready).toBe(true);
    const metrics = new Metrics();
    metrics.watch(orderer!, bus!, {
      diskFreeBytes: () => 0,
      credentialsExpireSeconds: 0,
      certificatesExpireSeconds: {},
    });
    const scrape = parsePrometheus(await metrics.text());
    const sizes = CHANNELS.map((name) => readingOf(scrape, 'cairn_raft_cluster_size', name));
    const relations = CHANNELS.map((name) => readingOf(scrape, 'cairn_channel_relation', name));
    expect({ sizes, relations }).toEqual({ sizes: [0, 4], relations: [0, 1] });
  });
});

test('an orderer that was removed from all its channels still runs and serves their blocks', () => {
  const cluster = started(67);
  const removed = followerIn(cluster);
  for (const channel of CHANNELS) remove(cluster, removed, channel);
  restart(cluster, removed);
  expect(cluster.call(subjects.fetchFrom('mychannel', removed), '1').status).toBe(200);
  expect(readiness(cluster, removed).ready).toBe(true);
});

describe('an orderer that was down during its removal', () => {
  test('learns of the removal, leaves reads to the members, and rejoins if re-added', () => {
    const cluster = started(62);
    const name = removedWhileDown(cluster);
    const isTold = () => cluster.channelOf(name)?.membership.isOutdated === true;
    expect(cluster.world.runUntil(isTold, 5_000), 'it is told').toBe(true);
    const { number } = cluster.channelOf(cluster.awaitLeader()).configAt;
    for (let requested = 0; requested < 20; requested++) {
      const { configNumber } = cluster.call(subjects.info('mychannel'), '').json;
      expect(configNumber).toBe(number);
    }
    expect(readiness(cluster, name).channels[0]).toMatchObject({ problem: null });
    addAgain(cluster, name);
    const isBack = () => {
      const { leaderName, membership } = cluster.channelOf(name);
      return !membership.isOutdated && !membership.lacksVote && leaderName !== null;
    };
    expect(cluster.world.runUntil(isBack, 10_000), 'it votes again').toBe(true);
  });
});

describe('an orderer that was removed and has lost its data', () => {
  const isReadyIn = (cluster: MemoryCluster, name: string) => () =>
    readiness(cluster, name, 0, ['mychannel']).ready;

  test('is ready although it holds only block 0, which lists it', () => {
    const cluster = started(81);
    const removed = followerIn(cluster);
    remove(cluster, removed);
    cluster.kill(removed);
    cluster.wipe(removed);
    cluster.start(removed);
    cluster.found(removed, cluster.genesis.get('mychannel')!);
    cluster.world.runFor(500);
    expect(cluster.channelOf(removed).membership).toMatchObject({
      lacksVote: true,
      isNamed: false,
    });
    expect(isReadyIn(cluster, removed)()).toBe(false);
    expect(cluster.world.runUntil(isReadyIn(cluster, removed), 5_000), 'it is ready').toBe(true);
    expect(cluster.channelOf(removed).membership.whyNeeded).toBe(null);
  });

  test('is ready even with an outdated copy of its data, which would make a current member unready', () => {
    const cluster = started(82);
    const removed = removedWhileDown(cluster);
    const leader = cluster.awaitLeader();
    const member = NAMES.find((name) => name !== removed && name !== leader)!;
    const problem = { code: 'DATA_OLDER_THAN_ACKNOWLEDGED', message: 'Older.' };
    for (const name of [removed, member]) cluster.channelOf(name).fail(problem);
    expect(cluster.world.runUntil(isReadyIn(cluster, removed), 5_000), 'it is ready').toBe(true);
    expect(cluster.channelOf(removed).membership.whyNeeded).toBe(null);
    expect(cluster.channelOf(member).membership.isOutdated).toBe(false);
  });
});
