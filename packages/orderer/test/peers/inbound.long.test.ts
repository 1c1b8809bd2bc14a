/**
 * Frames on the member subjects that must have no effect: unknown senders, other channels, other
 * directories and noise.
 */

import { nodeCrypto } from '@cairn/platform';
import type { Index, MemberId, Term } from '@cairn/raft';
import { frameIn } from '@cairn/test/support/forged-frames';
import { encodeHeartbeatFrames } from '@cairn/test/support/heartbeat-frames';
import { joinPieces, subjectsOf } from '@cairn/transport';
import { describe, expect, test, vi } from 'vitest';
import type { CatchUp } from '../../src/channel/catch-up.ts';
import type { Channel } from '../../src/channel/channel.ts';
import {
  decodeHeartbeats,
  encodeHeads,
  encodeRaftMessage,
  type FramedMessage,
  type FrameOrigin,
  NO_START,
  splitFrame,
} from '../../src/frames/index.ts';
import type { ChannelBootstrap } from '../../src/joining/bootstrap.ts';
import { Inbound } from '../../src/peers/inbound.ts';
import type { OrdererRecord } from '../../src/peers/orderer-record.ts';
import { Outbound } from '../../src/peers/outbound.ts';
import { PeerTable } from '../../src/peers/peer-table.ts';
import { PeerVersions } from '../../src/peers/peer-versions.ts';
import { Traffic } from '../../src/peers/traffic.ts';
import type { Ports } from '../../src/ports.ts';
import { thisRelease } from '../../src/release.ts';
import { DiskReserve } from '../../src/resources/disk-reserve.ts';
import type { LeaderSpread } from '../../src/resources/leader-spread.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const wholeFrame = (...given: Parameters<typeof encodeRaftMessage>): Uint8Array =>
  joinPieces(encodeRaftMessage(...given));

const wholeGroup = (
  origin: FrameOrigin,
  message: FramedMessage,
  members: readonly MemberId[],
): Uint8Array => wholeFrame(origin, message, { members });

/** Builds a frame as a sender without a key would. */
const withoutCode = (frame: Uint8Array): Uint8Array =>
  frame[0] === 5 ? Uint8Array.from(frame, (byte, at) => (at === 0 ? 6 : byte)) : frame;

const sender = {
  wallMs: 1_790_000_000_000,
  isBelowDiskReserve: false,
  leads: 0,
  isDrained: false,
  own: NO_START,
  known: NO_START,
};

const [me, other] = [1 as MemberId, 2 as MemberId];
const vote: FramedMessage = {
  type: 'vote',
  from: other,
  to: me,
  term: 99 as Term,
  lastIndex: 99 as Index,
  lastTerm: 98 as Term,
  pre: false,
  force: true,
};

/**
 * Runs three orderers, with the third partitioned. `say` publishes on a member's subject, as a
 * broker without permissions would allow.
 */
function running() {
  const cluster = new MemoryCluster({ seed: 32, orderers: 3, channels: ['mychannel', 'another'] });
  cluster.start();
  cluster.awaitLeader();
  cluster.awaitLeader('another');
  const node = cluster.node('orderer1');
  const say = (from: string, frame: Uint8Array, channel = 'mychannel') => {
    const isWhole = frame.length >= 48 && from !== 'orderer9';
    const payload = isWhole ? cluster.coded(frame, from, 'orderer1') : withoutCode(frame);
    cluster.clientBus.publish(subjects.raft({ channel, to: 'orderer1', from }), payload);
    cluster.world.runFor(20);
  };
  /** Returns the sender fields that this orderer would put in a frame. */
  const originOf = (name: string, channel = 'mychannel') => {
    const { directory } = cluster.node(name);
    return { channelId: cluster.genesis.get(channel)!.hash, node: 0, directory };
  };
  // Ignore drops from before the channels began, when no orderer was a member yet.
  const before = new Map(node.orderer!.traffic.dropped);
  const dropped = (reason: string) =>
    (node.orderer!.traffic.dropped.get(reason) ?? 0) - (before.get(reason) ?? 0);
  return { cluster, node, say, originOf, dropped };
}

/**
 * Runs the first orderer's peers under a separate prefix, on a broker that delivers everything to
 * them.
 */
function astray() {
  const { cluster, originOf } = running();
  const channel = cluster.channelOf('orderer1');
  const elsewhere = subjectsOf('elsewhere');
  const bus = cluster.broker.connect({ name: 'astray' });
  const subscribe = bus.subscribe.bind(bus);
  bus.subscribe = (subject, handle) => subscribe(subject.replace('.orderer1.', '.*.'), handle);
  const traffic = new Traffic();
  const versions = new PeerVersions(thisRelease, 'orderer1');
  const table = new PeerTable({
    ordererName: 'orderer1',
    crypto: nodeCrypto,
    signer: cluster.node('orderer1').signer,
    ports: { random: cluster.world.random } as Partial<Ports> as Ports,
    store: cluster.node('orderer1').orderer!.store,
    channels: () => [channel],
    catchUp: { behind: () => 0 },
  });
  vi.spyOn(table.of(channel, 'orderer2')!.arrivals, 'classify').mockReturnValue('accepted');
  const heard: string[] = [];
  const diskReserve = new DiskReserve({
    reserveBytes: 1,
    clock: { monotonicMs: () => 0 },
    reusableBytes: () => 0,
    diskBytes: () => 0,
    freeBytes: () => 1,
  });
  // Kill its orderer, so that the channel receives nothing else.
  cluster.kill('orderer1');
  channel.receive = ({ type, from }) => heard.push(`${type} of ${from}`);
  channel.certification.receive = (from, { size }) => heard.push(`head ${size} of ${from}`);
  const orderer = {
    subjects: elsewhere,
    ordererName: 'orderer1',
    traffic,
    crypto: nodeCrypto,
    diskReserve,
    ports: { memberBus: bus, random: cluster.world.random } as Partial<Ports> as Ports,
    spread: { heard: vi.fn() } as Partial<LeaderSpread> as LeaderSpread,
    catchUp: { received: vi.fn() } as Partial<CatchUp> as CatchUp,
    turns: {
      isIdle: false,
      runOrFail: (channel: Channel, work: (channel: Channel) => void) =>
        work(channel) === undefined,
      endSoon: vi.fn(),
    },
    bootstrap: {
      startIfPrepared: () => heard.push('unknown channel'),
    } as Partial<ChannelBootstrap> as ChannelBootstrap,
  } as unknown as OrdererRecord;
  const starts = { received: vi.fn(), marksFor: vi.fn(), mayPromise: () => true };
  const seal = { of: () => new Uint8Array(8) } as never;
  const outbound = new Outbound(orderer, { table, versions, starts, seal });
  const inbound = new Inbound(orderer, {
    versions,
    table,
    outbound,
    starts,
    clocks: { received: vi.fn() },
    probes: { suspectLeader: vi.fn() },
    lostData: {
      receiveProof: () => heard.push('notice'),
      acknowledged: vi.fn(),
      checkMessage: vi.fn(),
    },
    invitations: {
      received: () => heard.push('invitation'),
      receivedForUnopened: vi.fn(),
      notifyIfRemoved: vi.fn(),
    },
    unknownPeerKeys: { unauthenticated: vi.fn() },
  });
  inbound.add(channel);
  const say = (subject: string, frame: Uint8Array) => {
    cluster.clientBus.publish(subject, cluster.coded(frame, 'orderer2', 'orderer1'));
    cluster.world.runFor(20);
  };
  return { say, elsewhere, traffic, heard, channel, frame: wholeFrame(originOf('orderer2'), vote) };
}

describe('repeated heartbeats', () => {
  /** Sends the leader's heartbeat to a follower, with a number that the response must echo. */
  function beating() {
    const { cluster } = running();
    const leader = cluster.awaitLeader();
    const follower = leader === 'orderer1' ? 'orderer2' : 'orderer1';
    const channel = cluster.channelOf(follower);
    const { term, commit } = channel.statusSummary;
    const { hash: channelId } = cluster.genesis.get('mychannel')!;
    const heartbeat = { type: 'heartbeat', channelId, node: 0, term, commit, probe: 77 } as const;
    const replies: number[] = [];
    cluster.clientBus.subscribe(subjects.heartbeatFor(leader), ({ payload }) => {
      const frame = frameIn(payload);
      const decoded = typeof frame === 'string' ? frame : decodeHeartbeats(frame);
      if (typeof decoded === 'string') return;
      replies.push(...decoded.heartbeats.map(({ probe }) => probe).filter((probe) => probe === 77));
    });
    const say = (directory = cluster.node(leader).directory, from = leader) => {
      const [frame] = encodeHeartbeatFrames({ ...sender, directory }, [heartbeat], 1024);
      const payload = from === leader ? cluster.coded(frame!, from, follower) : withoutCode(frame!);
      cluster.clientBus.publish(subjects.heartbeat({ to: follower, from }), payload);
      cluster.world.runFor(20);
      return replies.length;
    };
    const { dropped } = cluster.node(follower).orderer!.traffic;
    const before = new Map(dropped);
    const since = (reason: string) => (dropped.get(reason) ?? 0) - (before.get(reason) ?? 0);
    return { say, channel, dropped: since };
  }

  test('get a reply each time', () => {
    const { say } = beating();
    expect([say(), say(), say()]).toEqual([1, 2, 3]);
  });

  test('are not accepted from another directory or another member', () => {
    const { say, dropped } = beating();
    expect([say(), say(99), say(99), say(), say(undefined, 'stranger')]).toEqual([1, 1, 1, 2, 2]);
    expect(dropped('notMember')).toBe(3);
  });

  test('get no reply from a failed channel', () => {
    const { say, channel } = beating();
    say();
    channel.fail({ code: 'INTERNAL', message: 'Made to fail.' });
    expect([say(), say()]).toEqual([1, 1]);
  });
});

describe('a frame for several members', () => {
  test('is accepted by the members that it lists, and ignored by the others', () => {
    const { cluster, originOf } = running();
    const { term } = cluster.channelOf('orderer1');
    const origin = originOf('orderer2');
    const said = { ...vote, term: (term + 7) as Term, lastTerm: 1 as Term };
    const group = cluster.coded(wholeGroup(origin, said, [3 as MemberId]), 'orderer2', 'orderer3');
    cluster.clientBus.publish(subjects.raftToMembers('mychannel', 'orderer2'), group);
    const third = cluster.channelOf('orderer3');
    expect(cluster.world.runUntil(() => third.term === term + 7, 5)).toBe(true);
    expect(cluster.channelOf('orderer1').term).toBe(term);
  });

  test('is accepted only by the listed members, even if its fragments are interleaved', () => {
    const { cluster, originOf } = running();
    const { term } = cluster.channelOf('orderer1');
    const origin = originOf('orderer2');
    const saidTo = (members: readonly number[], steps: number, frameId: number) => {
      const said = { ...vote, term: (term + steps) as Term, lastTerm: 1 as Term };
      const pieces = splitFrame(wholeGroup(origin, said, members as MemberId[]), frameId, 90);
      const names = members.map((id) => (id === 9 ? 'orderer2' : `orderer${id}`));
      return pieces.map((piece) => cluster.coded(piece, 'orderer2', ...names));
    };
    const [toThird, toBoth, toNobody] = [
      saidTo([3], 9, 1),
      saidTo([1, 3], 7, 2),
      saidTo([9], 5, 3),
    ];
    for (const [at, piece] of toThird.entries()) {
      for (const part of [toNobody[at]!, toBoth[at]!, piece]) {
        cluster.clientBus.publish(subjects.raftToMembers('mychannel', 'orderer2'), part);
      }
    }
    cluster.world.runFor(20);
    expect(cluster.channelOf('orderer1').term).toBe(term + 7);
    expect(cluster.channelOf('orderer3').term).toBe(term + 9);
  });

  test('carries blocks to all followers in one message', () => {
    const { cluster } = running();
    const subjectsSeen: string[] = [];
    cluster.clientBus.subscribe('cairn.mychannel.raft.*.*', ({ subject, payload }) => {
      if (payload.length > 5_000) subjectsSeen.push(subject);
    });
    const leader = cluster.leader()!.name;
    cluster.call(subjects.submit('mychannel'), 'x'.repeat(5_000));
    cluster.awaitHeight(2);
    expect(subjectsSeen).toEqual([subjects.raftToMembers('mychannel', leader)]);
  });
});

describe('frames have no effect if they are', () => {
  test('from a non-member', () => {
    const { cluster, say, originOf, dropped } = running();
    const { term } = cluster.channelOf('orderer1');
    say('orderer9', wholeFrame(originOf('orderer2'), vote));
    expect(dropped('notMember')).toBe(1);
    expect(cluster.channelOf('orderer1').term).toBe(term);
  });

  test('for another channel or an unknown one', () => {
    const { cluster, say, originOf, dropped } = running();
    const { term } = cluster.channelOf('orderer1');
    say('orderer2', wholeFrame(originOf('orderer2', 'another'), vote));
    expect(dropped('otherChannel')).toBe(1);
    say('orderer2', wholeFrame(originOf('orderer2'), vote), 'elsewhere');
    expect(dropped('unknownChannel')).toBe(1);
    expect(cluster.channelOf('orderer1').term).toBe(term);
    expect(cluster.channelOf('orderer1', 'another').problem).toBeNull();
  });

  test('from a data directory that is not in the configuration', () => {
    const { cluster, say, originOf, dropped } = running();
    const { term } = cluster.channelOf('orderer1');
    say('orderer2', wholeFrame({ ...originOf('orderer2'), directory: 12_345 }, vote));
    expect(dropped('notMember')).toBe(1);
    expect(cluster.channelOf('orderer1').term).toBe(term);
  });

  test('random bytes of any length', () => {
    const { cluster, say, originOf } = running();
    const { term } = cluster.channelOf('orderer1');
    const bytes = wholeFrame(originOf('orderer2'), vote);
    for (let length = 0; length < bytes.length; length++)
      say('orderer2', bytes.subarray(0, length));
    say('orderer2', Uint8Array.from([...bytes, 0]));
    say('orderer2', Uint8Array.of(0xf0, 1, 2, 3));
    say('orderer2', Uint8Array.of(0x4e));
    expect(cluster.channelOf('orderer1').term).toBe(term);
    for (const { problem } of cluster.node('orderer1').orderer!.channels)
      expect(problem).toBeNull();
  });

  test('heartbeats from non-members, for unknown channels, or with a commit beyond the log', () => {
    const { cluster, dropped } = running();
    const channelId = cluster.genesis.get('mychannel')!.hash;
    const follower = cluster.nodes.find(({ name }) => name !== cluster.leader()!.name)!.name;
    const { status } = cluster.channelOf(follower);
    const leader = cluster.leader()!.name;
    const heartbeat = (from: string, to: string, id: Uint8Array, term: number, commit: number) => {
      const type = 'heartbeat' as const;
      const heartbeats = [{ type, channelId: id, node: 0, term, commit, probe: 0 }];
      const { directory } = cluster.node(leader);
      const [frame] = encodeHeartbeatFrames({ ...sender, directory }, heartbeats, 10_000);
      const payload = from === 'orderer9' ? withoutCode(frame!) : cluster.coded(frame!, from, to);
      cluster.clientBus.publish(subjects.heartbeat({ to, from }), payload);
      cluster.world.runFor(20);
    };
    heartbeat('orderer9', 'orderer1', channelId, 99, 1);
    heartbeat('orderer2', 'orderer1', new Uint8Array(32), 99, 1);
    expect([dropped('notMember'), dropped('unknownChannel')]).toEqual([1, 1]);
    heartbeat(leader, follower, channelId, status.term, 2 ** 40);
    expect(cluster.channelOf(follower).status).toMatchObject({
      term: status.term,
      commit: status.commit,
    });
    expect(cluster.channelOf(follower).problem).toBeNull();
  });
});

describe('a frame that the server delivers to the wrong orderer', () => {
  const channel = 'mychannel';

  test('is dropped and counted, unless its subject addresses this orderer', () => {
    const { say, elsewhere, traffic, heard, frame } = astray();
    say(elsewhere.raft({ channel, to: 'orderer3', from: 'orderer2' }), frame);
    expect(heard).toEqual([]);
    expect([...traffic.dropped]).toEqual([['otherReceiver', 1]]);
    say(elsewhere.raft({ channel, to: 'orderer1', from: 'orderer2' }), frame);
    expect(heard).toEqual(['vote of 2']);
  });

  test('has no effect if it is a heartbeat between two other orderers', () => {
    const { say, elsewhere, traffic, heard, channel: own } = astray();
    const { channelId } = own;
    const beat = { type: 'heartbeat' as const, channelId, node: 0, term: 99, commit: 1, probe: 0 };
    const [frame] = encodeHeartbeatFrames({ ...sender, directory: 2 }, [beat], 10_000);
    say(elsewhere.heartbeat({ to: 'orderer3', from: 'orderer2' }), frame!);
    say(elsewhere.heartbeat({ to: 'orderer1', from: 'orderer1' }), frame!);
    expect(heard).toEqual([]);
    expect(Object.fromEntries(traffic.dropped)).toEqual({ otherReceiver: 1, ownName: 1 });
    say(elsewhere.heartbeat({ to: 'orderer1', from: 'orderer2' }), frame!);
    expect(heard).toEqual(['heartbeat of 2']);
  });

  test('has each of its signed tree heads passed to the matching channel', () => {
    const { say, elsewhere, traffic, heard, channel: own } = astray();
    const [root, signature] = [new Uint8Array(32), new Uint8Array(64)];
    const head = { channelId: own.channelId, size: 7, root, time: 1_790_000_000, signature };
    const unknown = { ...head, channelId: new Uint8Array(32).fill(9) };
    const [frame] = encodeHeads(2, [head, unknown], 10_000);
    say(elsewhere.heartbeat({ to: 'orderer1', from: 'orderer2' }), frame!);
    expect(heard).toEqual(['head 7 of orderer2']);
    expect([...traffic.dropped]).toEqual([['unknownChannel', 1]]);
  });

  test('is dropped if it claims to come from the receiver itself', () => {
    const { say, elsewhere, traffic, heard, frame } = astray();
    say(elsewhere.raft({ channel, to: 'orderer1', from: 'orderer1' }), frame);
    expect(heard).toEqual([]);
    expect([...traffic.dropped]).toEqual([['ownName', 1]]);
  });

  test('is dropped if it is a multicast that lists no receivers', () => {
    const { say, elsewhere, traffic, heard, channel: own, frame } = astray();
    say(elsewhere.raftToMembers(channel, 'orderer2'), frame);
    expect(heard).toEqual([]);
    expect(traffic.dropped.get('otherReceiver')).toBeGreaterThan(0);
    const origin = { channelId: own.channelId, node: 0, directory: 2 };
    say(elsewhere.raftToMembers(channel, 'orderer2'), wholeGroup(origin, vote, [me]));
    expect(new Set(heard)).toEqual(new Set(['vote of 2']));
  });

  test("is dropped without being counted if it is the orderer's own multicast", () => {
    const { say, elsewhere, traffic, heard, channel: own } = astray();
    const origin = { channelId: own.channelId, node: 0, directory: 2 };
    say(elsewhere.raftToMembers(channel, 'orderer1'), wholeGroup(origin, vote, [me]));
    expect(heard).toEqual([]);
    expect(traffic.dropped.size).toBe(0);
  });
});

describe('a voter with an older copy of its directory', () => {
  test('learns from the leader that it lost acknowledged data, logs this and stops voting', () => {
    const { cluster } = running();
    const victim = cluster.nodes.find(({ name }) => name !== cluster.leader()!.name)!;
    cluster.call(subjects.submit('mychannel'), 'one');
    cluster.world.runFor(500);
    const yesterday = new Map(victim.content);
    for (const text of ['two', 'three']) cluster.call(subjects.submit('mychannel'), text);
    cluster.world.runFor(500);
    cluster.kill(victim.name);
    victim.content = yesterday;
    cluster.start(victim.name);
    cluster.world.runFor(2_000);
    expect(cluster.problemsOf(victim.name)[0]).toMatch(/older than what this orderer acknowl/);
    expect(victim.orderer!.channels.map(({ state }) => state)).toEqual(['failed', 'failed']);
    expect(cluster.call(subjects.submit('mychannel'), 'four').status).toBe(200);
  });

  test('is not suspected of data loss if it was only offline', () => {
    const { cluster } = running();
    const victim = cluster.nodes.find(({ name }) => name !== cluster.leader()!.name)!;
    cluster.call(subjects.submit('mychannel'), 'one');
    cluster.world.runFor(500);
    cluster.kill(victim.name);
    cluster.call(subjects.submit('mychannel'), 'two');
    cluster.start(victim.name);
    cluster.awaitHeight(3);
    expect(cluster.problemsOf(victim.name)).toEqual([]);
  });
});

describe('a voter with an empty directory', () => {
  const wiped = () => {
    const { cluster } = running();
    cluster.call(subjects.submit('mychannel'), 'one');
    const victim = cluster.nodes.find(({ name }) => name !== cluster.leader()!.name)!.name;
    cluster.kill(victim);
    cluster.wipe(victim);
    cluster.start(victim);
    return { cluster, victim };
  };

  test('becomes a voter again automatically, and the others continue', () => {
    const { cluster, victim } = wiped();
    expect(cluster.call(subjects.submit('mychannel'), 'two').status).toBe(200);
    const isBack = () => cluster.channelOf(victim)?.membership.isMember === true;
    expect(cluster.world.runUntil(isBack, 10_000)).toBe(true);
    cluster.awaitHeight(cluster.channelOf(cluster.awaitLeader()).height);
    expect(cluster.problemsOf(victim)).toEqual([]);
  });
});

describe('a single-member channel', () => {
  test('elects its leader, orders, restarts with all its data, and stops immediately', () => {
    const cluster = new MemoryCluster({ seed: 32, orderers: 1 });
    cluster.start();
    cluster.awaitLeader();
    const headers = { 'Nats-Msg-Id': 'only' };
    const first = cluster.call(subjects.submit('mychannel'), 'x', headers).json;
    cluster.kill('orderer1');
    cluster.start('orderer1');
    cluster.awaitLeader();
    const again = cluster.call(subjects.submit('mychannel'), 'x', headers).json;
    expect(again).toEqual({ ...first, duplicate: true });
    const startedAtMs = cluster.world.nowMs;
    cluster.stop('orderer1');
    cluster.world.runUntil(() => cluster.node('orderer1').orderer === null, 5_000);
    expect(cluster.world.nowMs - startedAtMs).toBeLessThan(200);
  });
});
