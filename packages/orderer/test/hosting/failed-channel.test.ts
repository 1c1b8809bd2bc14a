/**
 * A channel that has failed on one orderer stops participating, keeps serving its blocks, and
 * leaves no request waiting.
 */

import { encodeHeartbeatFrames } from '@cairn/test/support/heartbeat-frames';
import { describe, expect, test, vi } from 'vitest';
import { macTrailerBytes } from '../../src/frames/index.ts';
import type { Traffic } from '../../src/peers/traffic.ts';
import { thisRelease } from '../../src/release.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const problem = { code: 'ROOT', message: 'Block rejected: for a test.' };

function clusterWithBlock() {
  const cluster = new MemoryCluster({ seed: 11, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  cluster.call(subjects.submit('mychannel'), 'one');
  cluster.awaitHeight(2);
  return { cluster, leader };
}

describe('a failed channel', () => {
  test('fails current and later requests that wait for its next block', () => {
    const { cluster, leader } = clusterWithBlock();
    const subject = subjects.fetchFrom('mychannel', leader);
    const before = cluster.request(subject, '2', { 'Cairn-Wait-Ms': '2000' });
    cluster.world.runFor(100);
    cluster.channelOf(leader).fail(problem);
    const after = cluster.request(subject, '2', { 'Cairn-Wait-Ms': '2000' });
    cluster.world.runFor(1_000);
    expect([before.status, after.status]).toEqual([404, 404]);
    expect(cluster.call(subject, '1').json.block.number).toBe(1);
  });

  test('does not lead, even if it was the leader when it failed', () => {
    const { cluster, leader } = clusterWithBlock();
    cluster.channelOf(leader).fail(problem);
    expect(cluster.channelOf(leader).isLeader).toBe(false);
    const successor = cluster.awaitLeader();
    expect(successor).not.toBe(leader);
    expect(cluster.call(subjects.submit('mychannel'), 'two').status).toBe(200);
    const rejected = cluster.call(subjects.submitTo('mychannel', leader), 'three');
    expect(rejected.json.error.code).toBe('CHANNEL_FAILED');
  });

  test('notifies the senders of its queued transactions', () => {
    const { cluster, leader } = clusterWithBlock();
    const replies = ['a', 'b', 'c'].map((id) =>
      cluster.request(subjects.submit('mychannel'), 'x', { 'Nats-Msg-Id': id }),
    );
    cluster.world.runUntil(() => cluster.channelOf(leader).submissions.openRequests > 0, 100);
    cluster.channelOf(leader).fail(problem);
    cluster.world.runFor(100);
    const causes = replies.map(({ json }) => json.error.cause);
    expect(new Set(causes)).toEqual(new Set(['CHANNEL_FAILED']));
  });

  test('replies to a request that hit an internal error while being queued, and gives up leadership', () => {
    const { cluster, leader } = clusterWithBlock();
    const { submissions } = cluster.channelOf(leader);
    vi.spyOn(submissions.queue, 'push').mockImplementationOnce(() => {
      throw new Error('for a test');
    });
    const reply = cluster.request(subjects.submit('mychannel'), 'x', { 'Nats-Msg-Id': 'a' });
    cluster.world.runFor(100);
    expect(reply.json.error.code).toBe('OUTCOME_UNKNOWN');
    expect(cluster.awaitLeader()).not.toBe(leader);
    expect(cluster.call(subjects.submit('mychannel'), 'two').status).toBe(200);
  });

  test("sends nothing, and does not delay its orderer's shutdown", () => {
    const { cluster, leader } = clusterWithBlock();
    const channel = cluster.channelOf(leader);
    channel.fail(problem);
    const sent = () => channelBytesOut(cluster.node(leader).orderer!.traffic);
    cluster.world.runFor(10);
    const before = sent();
    cluster.world.runFor(5_000);
    expect(sent()).toBe(before);
    const startedAtMs = cluster.world.nowMs;
    let stopped = false;
    cluster.node(leader).orderer!.stop(() => {
      stopped = true;
    });
    cluster.world.runUntil(() => stopped, 5_000);
    expect(cluster.world.nowMs - startedAtMs).toBeLessThan(100);
  });
});

/** Heartbeat frames that carry only the process's clock do not belong to any channel. */
const sender = { directory: 1, wallMs: 0, isBelowDiskReserve: false, leads: 0, isDrained: false };
const [clockFrame] = encodeHeartbeatFrames(sender, [], 1024);
const fields = [...thisRelease.configFields.map(({ name }) => name), 'frames.health'];
const clockFrameBytes =
  thisRelease.frames.at(-1)!.write(clockFrame!, fields).length + macTrailerBytes(1);

/** Excludes health frames, in which a member reports that it has stopped the channel. */
function channelBytesOut({ counts }: Traffic): number {
  return counts
    .filter(({ direction, kind }) => direction === 'out' && kind !== 'health')
    .reduce((sum, { kind, frames, bytes }) => {
      return sum + bytes - (kind === 'heartbeat' ? frames * clockFrameBytes : 0);
    }, 0);
}
