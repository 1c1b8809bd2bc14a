import { describe, expect, test } from 'vitest';
import { type ReadKind, ReadRoute, type Target } from '../../src/routing/read-route.ts';
import { seededRandom, VirtualTime } from '../support/virtual-time.ts';

const LEADER: Target = { name: 'leader', reason: 'leader' };

function createRoute(clock = new VirtualTime(), local: string | null = null): ReadRoute {
  const leaders = { known: LEADER.name, isSoleMember: false, refresh: () => {} };
  const rollCall = {
    standby: null,
    isLeaderless: false,
    use: () => null,
    suspect: () => ({ cancel: () => {} }),
    distrustStandby: () => {},
  };
  return new ReadRoute(clock, { leaders, rollCall, localOrderer: () => local });
}

/** Returns a route that has seen every third reply of this kind take 100 ms instead of 5. */
function afterUnevenReplies(kind: ReadKind): ReadRoute {
  const route = createRoute();
  for (let count = 1; count <= 30; count++) {
    route.noteReply(kind, null, count % 3 === 0 ? 100 : 5, 1);
  }
  return route;
}

test('a steady share of slow replies sends every kind of read to the leader', () => {
  const route = afterUnevenReplies('key');
  expect([route.targetOf('key'), route.targetOf('history')]).toEqual([LEADER, LEADER]);
});

test("slow pages of a key's history stay spread over the members", () => {
  const route = afterUnevenReplies('history');
  expect([route.targetOf('key'), route.targetOf('history')]).toEqual([null, null]);
});

test('one large download does not end a detour', () => {
  const route = afterUnevenReplies('block');
  route.startDetour(300, 1);
  route.noteReply('block', LEADER, 5_000, 1);
  expect(route.targetOf('block')).toEqual(LEADER);
});

test('reads prefer the local copy, unless it is slow', () => {
  const route = createRoute(new VirtualTime(), 'local');
  const local = route.targetOf('block');
  expect(local).toEqual({ name: 'local', reason: 'local' });
  for (let count = 1; count <= 30; count++) {
    route.noteReply('block', local, count % 3 === 0 ? 100 : 5, 1);
  }
  expect(route.targetOf('block')).toEqual(LEADER);
});

test('reads avoid the local copy for a while after a reply fails verification', async () => {
  const time = new VirtualTime();
  const route = createRoute(time, 'local');
  route.distrust('block');
  expect(route.targetOf('block')).toBeNull();
  await time.pass(30_000);
  expect(route.targetOf('block')?.name).toBe('local');
});

interface Member {
  readonly name: string;
  serviceMs: number;
  distanceMs: number;
  /** The time at which the member has served its queue. */
  idleAtMs: number;
}

/** Callers that read without a pause from three members, each of which serves one read at a time. */
function startCallers(count: number, serviceMs: number, seed = 1) {
  const random = seededRandom(seed);
  const members = ['leader', 'second', 'third'].map(
    (name): Member => ({ name, serviceMs, distanceMs: 1, idleAtMs: 0 }),
  );
  const [leader, , follower] = members as [Member, Member, Member];
  let nowMs = 0;
  // Stepping through `VirtualTime` would take seconds for this many replies.
  const clock = Object.assign(new VirtualTime(), { monotonicMs: () => nowMs });
  const route = createRoute(clock);
  const send = () => {
    const target = route.targetOf('block');
    const member = target === null ? members[random.below(3)]! : leader;
    const workMs = (member.serviceMs * (50 + random.below(101))) / 100;
    member.idleAtMs = Math.max(member.idleAtMs, nowMs) + workMs;
    return { target, member, sentAtMs: nowMs, dueAtMs: member.idleAtMs + member.distanceMs };
  };
  const reads = Array.from({ length: count }, send);
  const run = (durationMs: number) => {
    let [replies, fromLeader] = [0, 0];
    for (const endMs = nowMs + durationMs; nowMs < endMs; replies++) {
      const read = reads.reduce((first, each) => (each.dueAtMs < first.dueAtMs ? each : first));
      nowMs = read.dueAtMs;
      route.noteReply('block', read.target, nowMs - read.sentAtMs, count);
      if (read.member === leader) fromLeader++;
      Object.assign(read, send());
    }
    return { replies, leaderShare: fromLeader / replies };
  };
  return { leader, follower, run };
}

describe('under load', () => {
  test.each([
    [16, 5],
    [64, 1],
    [64, 20],
    [256, 4],
  ])('%i callers stay spread over members that need %i ms per read', (count, serviceMs) => {
    const { run } = startCallers(count, serviceMs);
    expect(run(10_000 * serviceMs).leaderShare).toBeLessThan(0.42);
  });

  test('reads stay spread although the members pause in turn', () => {
    const { leader, follower, run } = startCallers(64, 0.5);
    const shares = Array.from({ length: 20 }, (_, at) => {
      (at % 2 === 0 ? follower : leader).idleAtMs += 100;
      return run(400).leaderShare;
    });
    expect(shares.reduce((sum, share) => sum + share) / shares.length).toBeLessThan(0.42);
  });
});

describe.each([1, 64])('with %i callers', (count) => {
  const faults = [
    ['is distant', { distanceMs: 200 }],
    ['has a slow disk', { serviceMs: 50 }],
  ] as const;
  const healthy = { distanceMs: 1, serviceMs: 0.25 };

  test.each(faults)('reads avoid a follower that %s', (_, fault) => {
    const { follower, run } = startCallers(count, healthy.serviceMs);
    run(1_000);
    Object.assign(follower, fault);
    const { leaderShare, replies } = run(20_000);
    const leaderAlone = 20_000 / Math.max(healthy.serviceMs, 1.25 / count);
    expect(leaderShare).toBeGreaterThan(0.95);
    expect(replies).toBeGreaterThan(0.8 * leaderAlone);
  });

  test.each(faults)('the detour ends once the follower no longer %s', (_, fault) => {
    const { follower, run } = startCallers(count, healthy.serviceMs);
    Object.assign(follower, fault);
    expect(run(5_000).leaderShare).toBeGreaterThan(0.9);
    Object.assign(follower, healthy);
    run(30_000);
    expect(run(3_000).leaderShare).toBeLessThan(0.42);
  });

  test.each(faults)('reads are not drawn to a leader that %s', (_, fault) => {
    const { leader, run } = startCallers(count, healthy.serviceMs);
    Object.assign(leader, fault);
    expect(run(100_000).leaderShare).toBeLessThan(0.42);
  });
});
