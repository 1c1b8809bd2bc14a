/** Tests inputs that arrive in the same event loop iteration in which leadership is won or lost. */

import { encodeBodyTransaction, parseTxId, utf8 } from '@cairn/ledger';
import type { Index, MemberId, Message, Term } from '@cairn/raft';
import { encodeHeartbeatFrames } from '@cairn/test/support/heartbeat-frames';
import { describe, expect, test } from 'vitest';
import type { Channel } from '../../src/channel/channel.ts';
import { bestSuccessor, successorPenalties } from '../../src/channel/leadership.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const me = 1 as MemberId;
const other = 2 as MemberId;
const calm = { isBelowDiskReserve: false, leads: 0, isDrained: false };

function grant(term: number, pre: boolean): Message {
  return { type: 'voteResponse', from: other, to: me, term: term as Term, pre, granted: true };
}

/** Returns an isolated candidate that is one vote away from leading term 2. */
function candidate(): { cluster: MemoryCluster; channel: Channel } {
  const cluster = new MemoryCluster({ seed: 1, orderers: 3 });
  cluster.start('orderer1');
  cluster.world.runFor(10);
  // A leader can timestamp blocks only once it knows the clocks of a majority.
  const sender = { wallMs: cluster.wallMs, ...calm, directory: 2 };
  const [clock] = encodeHeartbeatFrames(sender, [], 1024);
  cluster.clientBus.publish(
    subjects.heartbeat({ to: 'orderer1', from: 'orderer2' }),
    cluster.coded(clock!, 'orderer2', 'orderer1'),
  );
  cluster.world.runFor(10);
  const channel = cluster.channelOf('orderer1');
  channel.receive(grant(2, true));
  cluster.world.runFor(20);
  expect(channel.status).toMatchObject({ role: 'candidate', term: 2 });
  return { cluster, channel };
}

describe('in the event loop iteration that wins an election', () => {
  test('a submission that arrives with the deciding vote is queued after the no-op', () => {
    const { cluster, channel } = candidate();
    const bytes = encodeBodyTransaction({ id: parseTxId('first'), payload: utf8('x') });
    channel.receive(grant(2, false));
    channel.submit({ bytes, bounds: Uint32Array.of(0, bytes.length) }, 60_000, () => {});
    cluster.world.runFor(20);
    expect(channel.problem).toBeNull();
    expect(channel.isLeader).toBe(true);
    expect(channel.log.blocksInTail).toBe(1);
  });

  test('the no-op keeps its term even if leadership is lost again immediately', () => {
    const { cluster, channel } = candidate();
    channel.receive(grant(2, false));
    channel.receive({
      type: 'heartbeat',
      from: other,
      to: me,
      term: 3 as Term,
      commit: 1 as Index,
      probe: 0,
    });
    cluster.world.runFor(20);
    expect(channel.problem).toBeNull();
    expect(channel.status).toMatchObject({ role: 'follower', term: 3, last: 2 });
  });
});

describe('the best successor', () => {
  const heard = (id: number, match: number) => ({ id: id as MemberId, match: match as Index });

  const full = 4;
  const drained = 5;
  const busy = 6;

  function successorAmong(voters: number[], ...others: ReturnType<typeof heard>[]) {
    const progress = [heard(me, 9), ...others];
    const conf = { voters: voters as MemberId[] };
    return bestSuccessor({ id: me, conf, progress }, (id) => ({
      burden:
        id === full
          ? successorPenalties.diskFull
          : id === drained
            ? successorPenalties.drained
            : successorPenalties.none,
      leads: id === busy ? 1 : 0,
    }));
  }

  test('has free disk space, if any voter does', () => {
    expect(successorAmong([1, 2, 4], heard(2, 7), heard(4, 8))).toBe(2);
    expect(successorAmong([1, 2, 4], heard(4, 8))).toBe(4);
  });

  test('is not a drained member, if another member can lead', () => {
    expect(successorAmong([1, 2, 5], heard(2, 7), heard(5, 8))).toBe(2);
    expect(successorAmong([1, 4, 5], heard(4, 8), heard(5, 7))).toBe(5);
  });

  test('leads fewer channels than the other voters with the same log', () => {
    expect(successorAmong([1, 6, 7], heard(6, 8), heard(7, 8))).toBe(7);
  });

  test('has the longest known log, with ties broken by the lowest id', () => {
    expect(successorAmong([1, 2, 3], heard(2, 7), heard(3, 8))).toBe(3);
    expect(successorAmong([1, 2, 3], heard(3, 8), heard(2, 8))).toBe(2);
  });

  test('is a voter', () => {
    expect(successorAmong([1, 2], heard(2, 7), heard(3, 8))).toBe(2);
  });

  test('does not exist if no other voter is active', () => {
    expect(successorAmong([1, 2], heard(3, 8))).toBeNull();
    expect(successorAmong([1])).toBeNull();
  });
});
