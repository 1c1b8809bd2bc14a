import { describe, expect, test } from 'vitest';
import { channelInfo } from '../../src/endpoints/info.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const ofAll = (cluster: MemoryCluster) =>
  cluster.alive.map(({ name }) => cluster.call(subjects.infoFrom('mychannel', name), '').json);

describe('channel info', () => {
  test("reports each orderer's own role: one is the leader, and the others are followers", () => {
    const cluster = new MemoryCluster({ seed: 11, orderers: 3 });
    cluster.start();
    const leader = cluster.awaitLeader();
    cluster.world.runFor(1_000);
    const states = ofAll(cluster).map((info) => info.state);
    expect(states.toSorted()).toEqual(['follower', 'follower', 'leader']);
    expect(channelInfo(cluster.channelOf(leader))).toMatchObject({ state: 'leader', leader });
  });

  test('reports pre-candidate while no voter is reachable', () => {
    const cluster = new MemoryCluster({ seed: 12, orderers: 3 });
    cluster.start('orderer1');
    cluster.world.runFor(3_000);
    expect(channelInfo(cluster.channelOf('orderer1'))).toMatchObject({
      state: 'pre-candidate',
      leader: null,
    });
  });

  test('does not report leadership of a channel that has failed locally', () => {
    const cluster = new MemoryCluster({ seed: 13, orderers: 3 });
    cluster.start();
    const leader = cluster.awaitLeader();
    cluster.channelOf(leader).fail({ code: 'INTERNAL', message: 'for this test' });
    expect(channelInfo(cluster.channelOf(leader))).toMatchObject({
      state: 'stopped',
      leader: null,
    });
  });
});
