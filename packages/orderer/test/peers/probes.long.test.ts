/**
 * Tests how quickly a leader is replaced after its process exits, and that nothing else is mistaken
 * for an exit.
 */
import type { Bus } from '@cairn/transport';
import { beforeEach, describe, expect, test } from 'vitest';
import type { OrdererRecord } from '../../src/peers/orderer-record.ts';
import { PROBE_PAYLOAD, Probes } from '../../src/peers/probes.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

/** The shortest election timeout. */
const ELECTION_MS = 1_000;

describe('a leader', () => {
  let cluster: MemoryCluster;

  beforeEach(() => {
    cluster = new MemoryCluster({ seed: 5, orderers: 5 });
    cluster.start();
    cluster.awaitLeader();
    cluster.world.runFor(2_000);
  });

  function msUntilReplaced(leader: string): number {
    const fromMs = cluster.world.nowMs;
    const isReplaced = () => {
      const now = cluster.leader()?.name;
      return now !== undefined && now !== leader;
    };
    expect(cluster.world.runUntil(isReplaced, 10_000)).toBe(true);
    return cluster.world.nowMs - fromMs;
  }

  test('whose process has exited is replaced long before the election timeout', () => {
    for (let round = 0; round < 10; round++) {
      const leader = cluster.awaitLeader();
      cluster.kill(leader);
      expect(msUntilReplaced(leader)).toBeLessThan(ELECTION_MS / 2);
      cluster.start(leader);
      cluster.world.runFor(2_000);
    }
  });

  test('that is only partitioned keeps its lease', () => {
    const leader = cluster.awaitLeader();
    cluster.isCut = (from, to) => from === leader || to === leader;
    expect(msUntilReplaced(leader)).toBeGreaterThan(ELECTION_MS - 300);
  });

  test('that briefly loses its connection keeps leading', () => {
    const leader = cluster.awaitLeader();
    const { term } = cluster.channelOf(leader);
    for (const other of cluster.nodes) {
      if (other.name === leader) continue;
      cluster.node(other.name).orderer!.channel('mychannel')!.campaigns.leaderExited();
      break;
    }
    cluster.world.runFor(3_000);
    expect(cluster.channelOf(leader)).toMatchObject({ isLeader: true, term });
    expect(cluster.call(subjects.submit('mychannel'), 'x').json).toMatchObject({ status: 200 });
  });
});

describe('probes', () => {
  function watched(replies: readonly ('noResponders' | 'timeout')[], isIdle = false) {
    const ended: string[] = [];
    const sent: string[] = [];
    const again: (() => void)[] = [];
    const bus = { connected: true };
    const memberBus: Pick<Bus, 'connected' | 'request'> = {
      get connected() {
        return bus.connected;
      },
      request: (subject, payload, _options, done) => {
        expect(payload).toBe(PROBE_PAYLOAD);
        sent.push(subject);
        done({ kind: replies[sent.length - 1] ?? 'noResponders' });
        return { cancel: () => {} };
      },
    };
    const after = (_delayMs: number, callback: () => void) => {
      again.push(callback);
      return { cancel: () => {} };
    };
    const channels = ['orderer1', 'orderer2', null].map((leaderName) => ({
      leaderName,
      campaigns: { leaderExited: () => ended.push(leaderName!) },
    }));
    const probes = new Probes({
      subjects,
      ordererName: 'orderer1',
      channels: () => channels,
      ports: { memberBus, clock: { after } },
      turns: { isIdle, runOrFail: (_: unknown, work: () => void) => work() },
    } as unknown as OrdererRecord);
    /** A probe that had no responders is repeated before the next tick. */
    const tick = (count: number): void => {
      for (let ticks = 0; ticks < count; ticks++) {
        probes.tick();
        for (const callback of again.splice(0)) callback();
      }
    };
    return { probes, bus, sent, ended, tick };
  }

  test('are sent to each leading orderer once per tick, starting a second after connecting', () => {
    const { sent, tick } = watched(['timeout', 'timeout']);
    tick(10);
    expect(sent).toEqual([]);
    tick(1);
    expect(sent).toEqual(['cairn.heartbeat.orderer2.orderer1']);
    tick(1);
    expect(sent).toHaveLength(2);
  });

  test('are sent every fourth tick while idle, and immediately if another voter suspects that the leader has exited', () => {
    const { probes, sent, ended, tick } = watched(['timeout', 'timeout', 'timeout'], true);
    probes.suspectLeader();
    tick(16);
    expect(sent).toHaveLength(2);
    probes.suspectLeader();
    probes.suspectLeader();
    expect(sent).toHaveLength(3);
    tick(3);
    expect(ended).toEqual([]);
    tick(1);
    expect(ended).toEqual(['orderer2']);
  });

  test('report an exit once, after two consecutive "no responders" replies', () => {
    const { ended, tick } = watched(['noResponders', 'timeout', 'noResponders']);
    tick(11);
    expect(ended).toEqual([]);
    tick(1);
    expect(ended).toEqual(['orderer2']);
    tick(5);
    expect(ended).toEqual(['orderer2']);
  });

  test('start over after each reconnection', () => {
    const { bus, sent, ended, tick } = watched([]);
    tick(10);
    bus.connected = false;
    tick(1);
    bus.connected = true;
    tick(10);
    expect([sent, ended]).toEqual([[], []]);
    tick(1);
    expect(ended).toEqual(['orderer2']);
  });
});
