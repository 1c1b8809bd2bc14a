import { NORMAL_LAG_MAX } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { CatchUp } from '../../src/channel/catch-up.ts';
import {
  type ChannelFacts,
  Health,
  type ReadinessFacts,
  readinessOf,
} from '../../src/monitoring/readiness.ts';

const well: ChannelFacts = {
  state: 'active',
  problem: null,
  isMember: true,
  lacksVote: false,
  leaderName: 'orderer1' as never,
  blocksBehind: 0,
  hasBegun: true,
  isOutdated: false,
  isJoining: false,
  incompatibleMembers: [],
};

const recovery = { code: 'DATA_UNVERIFIED', message: 'Checking every record.' };

const unknown = (): undefined => undefined;

const facts = (
  changes: Partial<ReadinessFacts>,
  channel?: Partial<ChannelFacts>,
): ReadinessFacts => ({
  wanted: ['mychannel'],
  open: true,
  connected: true,
  stopping: false,
  channel: () => ({ ...well, ...channel }),
  whyUnopened: unknown,
  ...changes,
});

const readinessWith = (changes: Partial<ReadinessFacts>, channel?: Partial<ChannelFacts>) =>
  readinessOf(facts(changes, channel));

describe('readiness', () => {
  test('waits for a fenced copy, even if it knows a leader or has never had one', () => {
    const fence = { forkedAt: null, abandonedBlocks: 0, recovery: null };
    for (const changes of [{}, { hasBegun: false, leaderName: null }]) {
      expect(readinessWith({}, { ...changes, fence })).toMatchObject({
        ready: false,
        channels: [{ code: 'CATCHING_UP', problem: expect.stringContaining('fenced') }],
      });
    }
  });

  test('requires only an open channel that has a leader and is caught up', () => {
    expect(readinessWith({})).toEqual({
      ready: true,
      channels: [{ channel: 'mychannel', problem: null }],
    });
  });

  test('reports a channel without consent, and depends only on the other channels', () => {
    const channel = (name: string) => (name === 'mychannel' ? well : undefined);
    const waiting = { channel, withoutConsent: ['trade'] };
    expect(readinessWith({ ...waiting, wanted: ['mychannel', 'trade'] })).toMatchObject({
      ready: true,
      channels: [{ problem: null }, { channel: 'trade', code: 'NO_CONSENT' }],
    });
    expect(new Health(() => facts(waiting)).problem).toBeNull();
    expect(new Health(() => facts({ ...waiting, wanted: [] })).problem).toContain('channel join');
  });

  test('reports a member with an incompatible release, even if nothing else is wrong', () => {
    const message = 'orderer3 sends frames of version 7.';
    const incompatibleMembers = [{ name: 'orderer3', version: 7, message }];
    expect(readinessWith({}, { incompatibleMembers })).toEqual({
      ready: true,
      channels: [{ channel: 'mychannel', problem: null, unread: [message] }],
    });
    const { channels } = readinessWith({}, { incompatibleMembers, leaderName: null });
    expect(channels[0]).toMatchObject({ code: 'NO_LEADER' });
    expect(channels[0]?.problem).toContain(message);
  });

  test.each([
    ['STOPPING', { stopping: true }, {}],
    ['DISCONNECTED', { connected: false }, {}],
    ['DISK_FULL', { diskFull: true }, { leaderName: null }],
    ['NOT_OPEN', { channel: unknown, open: false }, {}],
    ['NOT_FOUNDED', { channel: unknown }, {}],
    ['CHANNEL_FAILED', {}, { state: 'failed' as const }],
    ['NO_LEADER', {}, { leaderName: null }],
    ['CATCHING_UP', {}, { blocksBehind: NORMAL_LAG_MAX + 1 }],
    ['CATCHING_UP', {}, { lacksVote: true, isMember: false }],
    ['CATCHING_UP', {}, { isJoining: true, isMember: false }],
    ['NO_LEADER', {}, { isJoining: true, isMember: false, hasBegun: false, leaderName: null }],
    ['DATA_UNVERIFIED', {}, { recovery }],
  ])('fails with the reason %s', (code, changes, channel) => {
    const { ready, channels } = readinessWith(changes, channel);
    expect(ready).toBe(false);
    expect(channels).toMatchObject([{ channel: 'mychannel', code }]);
    expect(channels[0]?.problem).toMatch(/^[A-Z].+/);
  });

  test('reports why there is no connection to NATS', () => {
    const why = 'certificate has expired.';
    const { channels } = readinessWith({ connected: false, whyDisconnected: why });
    expect(channels[0]?.problem).toBe(`There is no connection to NATS. ${why}`);
  });

  test('does not wait for a channel that has never had a leader, but reports it', () => {
    const { ready, channels } = readinessWith({}, { leaderName: null, hasBegun: false });
    expect(ready).toBe(true);
    expect(channels).toMatchObject([{ code: 'NO_LEADER' }]);
    const lost = { leaderName: null, hasBegun: false, lacksVote: true, isMember: false };
    const wiped = readinessWith({}, lost);
    expect(wiped.ready, 'it was wiped').toBe(false);
    expect(wiped.channels[0]?.problem).not.toContain('not had a leader');
  });

  test('fails on an orderer without any channel', () => {
    expect(readinessWith({ wanted: [] })).toMatchObject({
      ready: false,
      code: 'NOT_FOUNDED',
      problem: expect.stringContaining('cairn channel create'),
      channels: [],
    });
    expect(readinessWith({ wanted: [], open: false })).toMatchObject({ code: 'NOT_OPEN' });
  });

  test('reports why a channel has failed', () => {
    const problem = { code: 'PREVIOUS_HASH', message: 'Block refused: other chain.' };
    const { channels } = readinessWith({}, { state: 'failed', problem });
    expect(channels[0]?.problem).toContain('Block refused: other chain.');
  });

  test('distinguishes a fork from other failures', () => {
    const problem = { code: 'CHANNEL_FORKED', message: 'Other blocks.' };
    const { ready, channels } = readinessWith({}, { state: 'failed', problem });
    expect(ready).toBe(false);
    expect(channels).toMatchObject([{ code: 'CHANNEL_FORKED' }]);
  });

  test('lists every channel, and fails if any channel is unhealthy', () => {
    const { ready, channels } = readinessWith({
      wanted: ['audit', 'mychannel'],
      channel: (name) => (name === 'audit' ? { ...well, leaderName: null } : well),
    });
    expect(ready).toBe(false);
    expect(channels.map(({ channel, problem }) => [channel, problem === null])).toEqual([
      ['audit', false],
      ['mychannel', true],
    ]);
  });

  test('ignores a channel from which this orderer was removed', () => {
    const removed = { isMember: false, leaderName: null };
    expect(readinessWith({}, removed)).toEqual({
      ready: true,
      channels: [{ channel: 'mychannel', problem: null }],
    });
    expect(readinessWith({}, { ...removed, state: 'failed' }).ready).toBe(false);
    const problem = { code: 'DATA_DAMAGED', message: 'Unreadable.' };
    expect(readinessWith({}, { ...removed, state: 'failed', problem }).ready).toBe(true);
    expect(readinessWith({}, { state: 'failed', problem }).ready).toBe(false);
    expect(readinessWith({ connected: false }, removed).ready).toBe(false);
  });

  test("lists a channel as removed if its members report this orderer's removal", () => {
    const told = { isMember: false, leaderName: null, isOutdated: true };
    expect(readinessWith({}, told)).toEqual({
      ready: true,
      channels: [{ channel: 'mychannel', problem: null, code: 'REMOVED' }],
    });
  });

  test('is not lost while a few blocks are in flight', () => {
    expect(readinessWith({}, { blocksBehind: NORMAL_LAG_MAX }).ready).toBe(true);
  });
});

describe("an orderer's lag", () => {
  const append = (commit: number, from = 2) => ({ type: 'append', from, term: 7, commit }) as never;

  function follower() {
    const clock = { nowMs: 0 };
    const channel = {
      statusSummary: { leader: 2, term: 7, applied: 10, commit: 10 } as never,
      config: { raft: { tickMs: 100, electionTicks: 10 } },
    };
    const catchUp = new CatchUp(() => clock.nowMs);
    return { clock, channel, catchUp };
  }

  test("is the leader's latest commit index minus the applied index", () => {
    const { channel, catchUp } = follower();
    expect(catchUp.behind(channel)).toBe(0);
    catchUp.received(channel, append(500));
    expect(catchUp.behind(channel)).toBe(490);
    catchUp.received(channel, append(400));
    expect(catchUp.behind(channel)).toBe(390);
    channel.statusSummary = { leader: 2, term: 7, applied: 400, commit: 600 } as never;
    expect(catchUp.behind(channel)).toBe(200);
  });

  test('is not derived from heartbeats, or from appends that a non-leader sends', () => {
    const { channel, catchUp } = follower();
    catchUp.received(channel, append(500, 3));
    catchUp.received(channel, { type: 'heartbeat', from: 2, term: 7, commit: 500 } as never);
    expect(catchUp.behind(channel)).toBe(0);
  });

  test('is reset unless the leader keeps reporting its commit index', () => {
    const { clock, channel, catchUp } = follower();
    catchUp.received(channel, append(2 ** 53 - 2));
    clock.nowMs = 1_001;
    expect(catchUp.behind(channel)).toBe(0);
  });
});

describe('health for load balancers', () => {
  const leaderless = { leaderName: null };

  /** Returns the problems that the orderer reports as its state changes. */
  function problemsOf(...states: readonly ReadinessFacts[]) {
    let now = states[0]!;
    const health = new Health(() => now);
    return states.map((state) => {
      now = state;
      return health.problem;
    });
  }

  test('does not depend on a channel that loses its leader, fails or falls behind', () => {
    const states = [{}, leaderless, { state: 'failed' as const }, { blocksBehind: 1_000 }];
    const problems = problemsOf(...states.map((channel) => facts({}, channel)));
    expect(problems).toEqual([null, null, null, null]);
  });

  test('does not wait for the check after a salvage, during which clients are served', () => {
    expect(problemsOf(facts({}, { recovery }))).toEqual([null]);
  });

  test('is good after a successful readiness probe, even without an earlier health check', () => {
    let now = facts({});
    const health = new Health(() => now);
    expect(health.checkReadiness().ready).toBe(true);
    now = facts({}, leaderless);
    expect(health.problem).toBeNull();
  });

  test('is good only after the orderer becomes ready, so that a rolling update waits', () => {
    const problems = problemsOf(
      facts({}, leaderless),
      facts({}, { blocksBehind: 1_000 }),
      facts({}),
    );
    expect(problems).toEqual([
      expect.stringContaining('mychannel: This orderer sees no leader'),
      expect.stringContaining('catching up'),
      null,
    ]);
  });

  test('fails without NATS, or when the orderer stops', () => {
    const problems = problemsOf(facts({}), facts({ connected: false }), facts({ stopping: true }));
    expect(problems).toEqual([
      null,
      'There is no connection to NATS.',
      'This orderer is stopping.',
    ]);
  });
});

describe('readiness for named channels', () => {
  const check = (channel: Partial<ChannelFacts>, changes: Partial<ReadinessFacts> = {}) =>
    new Health(() => facts(changes, channel)).checkChannels(['mychannel']);

  test('ignores other channels, and does not wait for verification', () => {
    const channel = (name: string) => (name === 'other' ? { ...well, leaderName: null } : well);
    expect(check({}, { wanted: ['mychannel', 'other'], channel }).ready).toBe(true);
    expect(check({ recovery }).ready).toBe(true);
  });

  test.each([
    ['NO_LEADER', { leaderName: null, hasBegun: false }, {}],
    ['NOT_MEMBER', { isMember: false, isOutdated: true }, {}],
    ['NOT_FOUNDED', {}, { channel: unknown }],
    ['DISCONNECTED', {}, { connected: false }],
    ['STOPPING', {}, { stopping: true }],
  ])('fails with the reason %s', (code, channel, changes) => {
    expect(check(channel, changes)).toMatchObject({ ready: false, channels: [{ code }] });
  });
});
