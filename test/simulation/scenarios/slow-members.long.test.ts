/**
 * Tests channels with slow disks and distant members. `CAIRN_CAMPAIGN=full` tries every combination,
 * and `CAIRN_SEED` selects other random draws.
 */
import { utf8 } from '@cairn/ledger';
import { jsonIn, rejectionIn } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { subjects } from '../world/cluster.ts';
import { CHANNEL, dropping, Harness } from './harness.ts';

const SEED = Number(process.env.CAIRN_SEED ?? 1);
const WRITE_EVERY_MS = 400;
const ALL_SYNCS_MS = [10, 300, 700, 1_500, 3_000];
const SYNCS_MS_BY_VOTERS =
  process.env.CAIRN_CAMPAIGN === 'full'
    ? { 3: ALL_SYNCS_MS, 5: ALL_SYNCS_MS }
    : { 3: [300, 700, 3_000], 5: [1_500] };

/** A channel led by orderer1, with a writer that submits at a fixed rate to whichever member leads. */
function startChannel(orderers: number) {
  const harness = new Harness(SEED, { orderers });
  const { world } = harness.cluster;
  harness.begin('orderer1');
  const bus = harness.cluster.connectClient('writer');
  let sent = 0;
  let failed = 0;
  let latenciesMs: number[] = [];
  const write = (): void => {
    const sentAtMs = world.nowMs;
    bus.request(subjects.submit(CHANNEL), utf8(`${sent++}`), { timeoutMs: 15_000 }, (outcome) => {
      if (outcome.kind === 'reply' && rejectionIn(outcome.message) === null)
        latenciesMs.push(world.nowMs - sentAtMs);
      else failed += 1;
    });
    world.in(WRITE_EVERY_MS, write);
  };
  write();
  const electionsBefore = harness.leaders.length;
  return {
    harness,
    slowDown(names: readonly string[], syncMs: number): void {
      for (const name of names) harness.node(name).disk.behaviour.extraMs = syncMs;
    },
    /** Runs the cluster, requires that every write that ends gets a receipt, and returns the median. */
    measureLatencyMs(durationMs: number): number {
      [failed, latenciesMs] = [0, []];
      harness.run(durationMs);
      expect(failed).toBe(0);
      expect(latenciesMs.length).toBeGreaterThan(durationMs / WRITE_EVERY_MS / 2);
      return latenciesMs.toSorted((one, other) => one - other)[latenciesMs.length >> 1]!;
    },
    newLeaders: () => harness.leaders.slice(electionsBefore).map(({ node }) => node),
    health: () => harness.node(harness.untilLeader()).orderer!.healthOf(CHANNEL)!.health,
  };
}

const slowSets = {
  'the leader': (names) => names.slice(0, 1),
  'a follower': (names) => names.slice(1, 2),
  'the leader and a follower': (names) => names.slice(0, 2),
  'every follower': (names) => names.slice(1),
  'every voter': (names) => names,
} satisfies Record<string, (names: string[]) => string[]>;

const cases = ([3, 5] as const).flatMap((voters) =>
  SYNCS_MS_BY_VOTERS[voters].flatMap((syncMs) =>
    Object.entries(slowSets).map(([who, select]) => ({ voters, syncMs, who, select })),
  ),
);

describe.each(cases)('$voters voters, with syncs of $syncMs ms on $who', (given) => {
  const { voters, syncMs, select } = given;

  test.each(['up', 'down'])('keep committing while the last follower is %s', (state) => {
    const { harness, slowDown, measureLatencyMs, newLeaders, health } = startChannel(voters);
    const running = state === 'up' ? harness.names : harness.names.slice(0, -1);
    if (state === 'down') harness.crash(harness.names.at(-1)!);
    const normalMs = measureLatencyMs(8_000);
    const slow = select(running);
    const fast = running.filter((name) => !slow.includes(name));
    slowDown(slow, syncMs);
    harness.run(30_000);
    const latencyMs = measureLatencyMs(18_000);
    const isSlow = syncMs >= 700;
    const named = health().problems.find(({ code }) => code === 'DISK_SLOW')?.members ?? [];
    expect(named).toEqual(isSlow ? slow : []);
    expect(health().verdict).toBe(isSlow || state === 'down' ? 'degraded' : 'healthy');
    const isLeaderSlow = isSlow && slow.includes('orderer1');
    if (isLeaderSlow && fast.length > voters / 2) {
      expect(newLeaders()).toEqual([expect.toBeOneOf(fast)]);
      expect(latencyMs).toBeLessThanOrEqual(2 * normalMs);
    } else if (
      isLeaderSlow &&
      syncMs > 1_000 &&
      fast.length > 0 &&
      running.length - 1 > voters / 2
    ) {
      // A write of over a second is hung, for which any quorum of the other voters is enough.
      expect(newLeaders()).toEqual([expect.toBeOneOf(fast)]);
    } else expect(newLeaders()).toEqual([]);
  });

  test('elect one new leader after a crash', () => {
    const { harness, slowDown, measureLatencyMs, newLeaders } = startChannel(voters);
    slowDown(select(harness.names), syncMs);
    harness.run(10_000);
    const [leader, before] = [harness.untilLeader(), newLeaders().length];
    harness.crash(leader);
    harness.run(30_000);
    measureLatencyMs(18_000);
    expect(newLeaders().slice(before)).toHaveLength(1);
  });
});

describe('a leader whose write hangs', () => {
  const handOverMs = (prepare: (channel: ReturnType<typeof startChannel>) => void): number => {
    const channel = startChannel(3);
    const { harness, newLeaders } = channel;
    prepare(channel);
    harness.run(8_000);
    const startMs = harness.cluster.world.nowMs;
    harness.stall('orderer1', 25_000);
    harness.cluster.world.runUntil(() => newLeaders().length > 0, 20_000);
    return newLeaders().length > 0 ? harness.cluster.world.nowMs - startMs : Infinity;
  };

  test('hands over after a second, even if the other voters are drained', () => {
    expect(handOverMs(() => {})).toBeLessThan(1_500);
    const drainFollowers = ({ harness }: ReturnType<typeof startChannel>): void => {
      for (const name of harness.names.slice(1)) harness.node(name).orderer!.drain(true);
    };
    expect(handOverMs(drainFollowers)).toBeLessThan(1_500);
  });

  test('hands over to slow voters once they are far ahead of it', () => {
    const ms = handOverMs(({ slowDown }) => slowDown(['orderer2', 'orderer3'], 700));
    expect(ms).toBeLessThan(10_000);
  });

  test('keeps leading if no quorum exists without it', () => {
    expect(handOverMs(({ harness }) => harness.crash('orderer3'))).toBe(Infinity);
  });
});

test('a disk that has recovered is no longer reported, and leadership stays', () => {
  const { harness, slowDown, newLeaders, health } = startChannel(3);
  slowDown(['orderer1'], 700);
  harness.run(15_000);
  slowDown(['orderer1'], 0);
  harness.run(10_000);
  expect(health()).toMatchObject({ verdict: 'healthy', failuresTolerated: 1 });
  expect(newLeaders()).toHaveLength(1);
});

test.each([
  ['only the other disks', ['orderer2', 'orderer3']],
  ['all disks', ['orderer1', 'orderer2', 'orderer3']],
])('a drained leader hands over once if %s are slow', (_name, slow) => {
  const { harness, slowDown, newLeaders } = startChannel(3);
  slowDown(slow, 1_500);
  harness.run(10_000);
  harness.node('orderer1').orderer!.drain(true);
  harness.run(40_000);
  expect(newLeaders()).toEqual([expect.toBeOneOf(['orderer2', 'orderer3'])]);
});

test.each([
  ['goes silent', (harness: Harness) => harness.crash('orderer3'), 2_100],
  ['hangs', (harness: Harness) => harness.stall('orderer3', 20_000), 7_000],
])('a transfer to a slow voter that %s blocks writes only briefly', (_name, fail, limitMs) => {
  const { harness, slowDown } = startChannel(3);
  slowDown(['orderer3'], 700);
  harness.run(8_000);
  const { leadership } = harness.channel('orderer1');
  leadership.transfer('orderer3');
  fail(harness);
  harness.run(limitMs);
  expect([harness.leader, leadership.isTransferring]).toEqual(['orderer1', false]);
});

test('a slow leader that keeps leading confirms itself to readers', () => {
  const { harness, slowDown } = startChannel(3);
  for (const name of ['orderer2', 'orderer3']) harness.node(name).orderer!.drain(true);
  slowDown(['orderer1'], 700);
  harness.run(8_000);
  const bus = harness.cluster.connectClient('reader');
  const leaders: unknown[] = [];
  for (let read = 0; read < 20; read++) {
    bus.request(subjects.info(CHANNEL), utf8(''), { timeoutMs: 10_000 }, (outcome) => {
      leaders.push(outcome.kind === 'reply' && Object(jsonIn(outcome.message)).leader);
    });
    harness.run(330);
  }
  harness.run(10_000);
  expect(leaders).toEqual(Array(20).fill('orderer1'));
});

test.each([150, 500])('a member %i ms away is caught up under steady writes', (roundTripMs) => {
  const { harness, health } = startChannel(3);
  harness.changeMembers('orderer1', { orderer3: 'learner' });
  harness.cluster.network.addDelay('orderer3', roundTripMs / 2);
  const channel = harness.channel('orderer1');
  const write = (durationMs: number): void => {
    for (let atMs = 0; atMs < durationMs; atMs += 4) {
      harness.submit(`payment-${harness.submissions.length}`, 'orderer1');
      harness.run(4);
    }
  };
  write(2_000);
  harness.change('orderer1', { orderer3: 'voter' });
  write(3_000);
  expect(channel.status.conf.voters).toHaveLength(3);
  expect(channel.status.commit - channel.status.progress.at(-1)!.match).toBeGreaterThan(16);
  expect(health()).toMatchObject({ verdict: 'healthy', failuresTolerated: 1 });
});

test('a transfer to a distant voter succeeds under steady writes', () => {
  const { harness, newLeaders } = startChannel(3);
  harness.cluster.network.addDelay('orderer3', 250);
  const write = (count: number): void => {
    for (let each = 0; each < count; each++) {
      harness.submit(`payment-${harness.submissions.length}`, 'orderer1');
      harness.run(10);
    }
  };
  write(200);
  harness.channel('orderer1').leadership.transfer('orderer3');
  write(200);
  expect(newLeaders()).toEqual(['orderer3']);
});

test('a learner with a slow disk gets its vote if it keeps pace', () => {
  const { harness, slowDown } = startChannel(3);
  harness.changeMembers('orderer1', { orderer3: 'learner' });
  slowDown(['orderer3'], 1_500);
  harness.run(5_000);
  harness.change('orderer1', { orderer3: 'voter' });
  harness.run(10_000);
  expect(harness.channel('orderer1').status.conf.voters).toHaveLength(3);
});

test('a leader that stops prefers a slow voter to one that is far behind', () => {
  const { harness, slowDown, newLeaders } = startChannel(3);
  harness.interceptor.rule = dropping(
    ({ to, message }) => to === 'orderer3' && message.type === 'append',
  );
  slowDown(['orderer2'], 600);
  harness.run(8_000);
  harness.channel('orderer1').leadership.transfer(null);
  harness.run(4_000);
  expect(newLeaders()[0]).toBe('orderer2');
});

test('a restarted voter and a slow one need one election, during which recovery is refused', () => {
  const { harness, slowDown } = startChannel(3);
  harness.crash('orderer3');
  slowDown(['orderer1'], 3_000);
  harness.run(10_000);
  const term = harness.term('orderer1');
  harness.crash('orderer2');
  harness.run(3_000);
  harness.start('orderer2');
  harness.until(
    'a term has begun',
    () => harness.node('orderer2').view(CHANNEL)?.term === term + 1,
  );
  for (let atMs = 0; atMs < 20_000 && harness.leader === null; atMs += 100) {
    expect(harness.channel('orderer2').quorum.isResponding).toBe(true);
    harness.run(100);
  }
  expect(harness.term(harness.leader!)).toBe(term + 1);
});
