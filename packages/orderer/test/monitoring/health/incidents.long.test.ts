import { changeSettings, encodeKey, settingsOf, toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { HEALTH_HEADER, parseHealth } from '@cairn/transport';
import { expect, test } from 'vitest';
import { kindOf } from '../../../src/frames/index.ts';
import { thisRelease } from '../../../src/release.ts';
import { countReason } from '../../../src/telemetry.ts';
import { type ClusterOptions, MemoryCluster, subjects } from '../../support/memory-cluster.ts';

const MIB = 1024 * 1024;
const HEALTHY = 'healthy 1';

function startCluster(options: Partial<ClusterOptions> = {}) {
  const cluster = new MemoryCluster({ seed: 1, orderers: 3, ...options });
  cluster.start();
  const leader = cluster.awaitLeader();
  const [follower = '', other = ''] = cluster.nodes
    .map(({ name }) => name)
    .filter((name) => name !== leader);
  const roles = { [leader]: 'leader', [follower]: 'follower', [other]: 'other' };
  const readingAt = (name: string) => cluster.node(name).orderer!.healthOf('mychannel');
  /** The verdict, the failures tolerated and the problems, with members named by their first role. */
  const seenBy = (name: string): string => {
    const { verdict, failuresTolerated, problems } = readingAt(name)!.health;
    const listed = problems.map(({ code, members }) =>
      [code, ...members.map((member) => roles[member]).sort()].join(':'),
    );
    return [verdict, failuresTolerated ?? '?', ...listed].join(' ');
  };
  const run = (durationMs: number) => cluster.world.runFor(durationMs);
  const write = (durationMs: number, everyMs = 200, headers = {}): void => {
    for (let atMs = 0; atMs < durationMs; atMs += everyMs) {
      cluster.request(subjects.submit('mychannel'), `at ${cluster.world.nowMs}`, headers);
      run(everyMs);
    }
  };
  const configure = (changes: Parameters<typeof changeSettings>[1]): void => {
    const channel = cluster.channelOf(leader);
    const settings = settingsOf(changeSettings(channel.config, changes));
    const settledBy = toHex(channel.configAt.settledBy);
    channel.configure(
      { settings, settledBy, approvals: [], dryRun: false, force: false },
      () => {},
    );
    run(6_000);
  };
  const drop = (receiver: string, kind: string): void => {
    cluster.between = (to, frame) => (to === receiver && kindOf(frame) === kind ? [] : [frame]);
  };
  run(2_000);
  return { cluster, leader, follower, other, readingAt, seenBy, run, write, configure, drop };
}

const framesOf = (
  cluster: MemoryCluster,
  wanted: string,
  names = cluster.alive.map(({ name }) => name),
): number =>
  names
    .flatMap((name) => cluster.node(name).orderer!.traffic.counts)
    .filter(({ kind, direction }) => kind === wanted && direction === 'in')
    .reduce((sum, { frames }) => sum + frames, 0);

test('a channel stays healthy on every member, whether it is idle or busy', () => {
  const { cluster, leader, follower, readingAt, seenBy, write } = startCluster();
  const before = [leader, follower].map(readingAt);
  write(60_000, 7_001);
  write(2_000, 20);
  expect([leader, follower].map(readingAt)).toEqual(before);
  expect(seenBy(follower)).toBe(HEALTHY);
  for (const subject of [
    subjects.info('mychannel'),
    ...[leader, follower].map((name) => subjects.infoFrom('mychannel', name)),
  ]) {
    const { message } = cluster.call(subject, '', { [HEALTH_HEADER]: 'true' });
    expect(parseHealth(message?.header(HEALTH_HEADER))).toMatchObject({
      verdict: 'healthy',
      leader,
    });
  }
});

test.each([1, 30])('health adds under a tenth to the frames of %i idle channels', (length) => {
  const channels = Array.from({ length }, (_, at) => (at === 0 ? 'mychannel' : `c${at}`));
  const { cluster, run } = startCluster({ channels });
  run(60_000);
  const [health, heartbeats] = [framesOf(cluster, 'health'), framesOf(cluster, 'heartbeat')];
  run(60_000);
  expect(framesOf(cluster, 'health') - health).toBeLessThan(
    (framesOf(cluster, 'heartbeat') - heartbeats) / 10,
  );
});

test('a follower names the dead members, and notices their return', () => {
  const { cluster, leader, follower, other, seenBy, run } = startCluster();
  cluster.kill(leader);
  run(10_000);
  expect(seenBy(follower)).toBe('degraded 0 MEMBER_DOWN:leader NO_SPARE');
  cluster.kill(other);
  run(5_000);
  expect(seenBy(follower)).toBe('unavailable 0 NO_QUORUM NO_LEADER MEMBER_DOWN:leader:other');
  cluster.start(leader, other);
  run(5_000);
  expect(seenBy(follower)).toBe(HEALTHY);
});

test('a member without NATS blames no other member', () => {
  const { cluster, follower, other, seenBy, run } = startCluster();
  cluster.node(follower).bus!.disconnect();
  run(8_000);
  expect(seenBy(follower)).toBe('unknown ? NATS_DISCONNECTED:follower');
  expect(seenBy(other)).toBe('degraded 0 MEMBER_DOWN:follower NO_SPARE');
});

test('a broken route is neither an outage nor a dead member', () => {
  const { cluster, leader, follower, other, seenBy, run } = startCluster();
  cluster.isCut = (...ends) => ends.includes(leader) && ends.includes(follower);
  run(10_000);
  expect(seenBy(follower)).toBe('unknown ? LEADER_UNREACHABLE:leader');
  expect(seenBy(other)).toBe('degraded 0 ROUTE_DOWN:follower NO_SPARE');
  cluster.isCut = (...ends) => ends.includes(other) && ends.includes(follower);
  run(10_000);
  expect(seenBy(follower)).toBe('degraded 0 ROUTE_DOWN:follower:other NO_SPARE');
});

test('a follower sees the disks of other members fill up', () => {
  const { cluster, leader, follower, other, seenBy, run } = startCluster();
  const fill = (name: string, freeBytes: number): string => {
    cluster.freeBytes.set(name, freeBytes);
    run(6_000);
    return seenBy(follower);
  };
  expect(fill(other, 300 * MIB)).toBe('degraded 1 DISK_LOW:other');
  expect(fill(other, 0)).toBe('degraded 0 DISK_FULL:other NO_SPARE');
  expect(seenBy(other)).toBe(seenBy(follower));
  expect(fill(leader, 50 * MIB)).toBe('unavailable 0 MAJORITY_FULL DISK_FULL:leader:other');
});

test('a member that falls behind is told apart from one that is catching up', () => {
  const { cluster, follower, other, seenBy, write } = startCluster();
  let delayMs = 0;
  cluster.delayMsOf = ({ to }) => (to === other ? delayMs : 0);
  for (; delayMs < 6_000; delayMs += 100) write(200, 25);
  expect(seenBy(follower)).toBe('degraded 0 MEMBER_SLOW:other NO_SPARE');
  const seen = new Set<string>();
  for (; delayMs > 0; delayMs -= 50) {
    write(200, 50);
    seen.add(seenBy(follower));
  }
  expect(seen).toContain('degraded 0 MEMBER_LAGS:other NO_SPARE');
  expect(seenBy(follower)).toBe(HEALTHY);
});

test('a member that responds to heartbeats but receives no blocks is no spare', () => {
  const { follower, other, seenBy, write, drop } = startCluster();
  drop(other, 'append');
  write(8_000);
  expect(seenBy(follower)).toBe('degraded 0 MEMBER_APART:other NO_SPARE');
});

test('sustained rejections of writers are a problem, but a burst is not', () => {
  const keys = [encodeKey(nodeCrypto.createSigner(new Uint8Array(32)).publicKey)];
  const { follower, seenBy, write, run } = startCluster({ policies: { writers: { keys } } });
  write(1_500, 50);
  expect(seenBy(follower)).toBe(HEALTHY);
  write(5_000);
  expect(seenBy(follower)).toBe('degraded 1 SUBMISSIONS_REJECTED');
  run(8_000);
  expect(seenBy(follower)).toBe(HEALTHY);
});

test('overload is a problem, but conflicts are not', () => {
  const { cluster, leader, follower, seenBy, write } = startCluster();
  write(8_000, 200, { 'Nats-Msg-Id': 'payment-17' });
  expect(seenBy(follower)).toBe(HEALTHY);
  for (let second = 0; second < 6; second++) {
    countReason(cluster.channelOf(leader).counters.rejected, 'THROTTLED', 3);
    write(1_000);
  }
  expect(seenBy(follower)).toBe('degraded 1 OVERLOADED');
});

test('a frozen channel is unavailable', () => {
  const { follower, seenBy, configure } = startCluster();
  configure({ frozen: true });
  expect(seenBy(follower)).toBe('unavailable 1 FROZEN');
});

test('a removed member gives no verdict, and the others are healthy without a spare', () => {
  const { cluster, leader, follower, other, readingAt, seenBy, configure } = startCluster();
  configure({
    members: cluster.channelOf(leader).config.members.filter(({ name }) => name !== other),
  });
  expect(readingAt(other)).toBeNull();
  expect(seenBy(follower)).toBe('healthy 0');
});

test('a report expires when the summaries stop', () => {
  const { follower, seenBy, run, drop } = startCluster();
  drop(follower, 'health');
  run(10_100);
  expect(seenBy(follower)).toBe('unknown ? NOT_REPORTED:leader');
});

test('a member that can only listen does not keep relaying its last report', () => {
  const { cluster, follower, seenBy, run } = startCluster();
  cluster.isCut = (from) => from === follower;
  run(5_000);
  expect(seenBy(follower)).toMatch(/^unknown/);
});

test('a report expires with its term, even if the same member leads again', () => {
  const { cluster, leader, follower, other, seenBy, run, drop } = startCluster();
  drop(follower, 'health');
  cluster.channelOf(leader).leadership.transfer(other);
  run(300);
  cluster.channelOf(other).leadership.transfer(leader);
  run(300);
  expect(seenBy(follower)).toBe('unknown ? NOT_REPORTED:leader');
});

test('a member that was rolled back receives no health frames, and reports none as leader', () => {
  const { cluster, leader, follower, other, seenBy, run } = startCluster();
  cluster.kill(other);
  cluster.releases.set(other, { ...thisRelease, optionalFrames: [] });
  cluster.start(other);
  run(10_000);
  expect(seenBy(follower)).toBe(HEALTHY);
  expect(framesOf(cluster, 'health', [other])).toBe(0);
  cluster.channelOf(leader).leadership.transfer(other);
  run(2_000);
  expect(seenBy(follower)).toBe('unknown ? NOT_REPORTED:other');
});
