import { assessHealth, type InfoReply } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { channelStatus } from '../../../src/administer/status/channel-status.ts';
import { clusterStatus } from '../../../src/administer/status/cluster-status.ts';
import { canFormQuorum, hasVote, isNeeded } from '../../../src/administer/status/guards.ts';
import type { InfoAnswer, Problem } from '../../../src/administer/status/types.ts';

const NOW_MS = 1_790_000_000_000;
const DAY_MS = 86_400_000;
const NAMES = ['orderer1', 'orderer2', 'orderer3', 'orderer4', 'orderer5'];

function respond(orderer: string, changes: Partial<InfoReply> = {}): InfoAnswer {
  const members = NAMES.map((name, i) => ({
    id: i + 1,
    name,
    role: 'voter' as const,
    active: true,
    height: 7,
  }));
  const info = {
    status: 200 as const,
    channel: 'mychannel',
    channelId: 'ab',
    height: 10,
    newestHash: 'cd',
    newestTimestampMs: NOW_MS,
    timeAheadMs: 0,
    leader: 'orderer2',
    state: orderer === 'orderer2' ? ('leader' as const) : ('follower' as const),
    term: 3,
    configNumber: 0,
    settledBy: 'ab',
    frozen: false,
    removed: false,
    members,
    voters: members.map(({ id, name }) => ({ id, name })),
    node: NAMES.indexOf(orderer) + 1,
    problem: null,
    ...changes,
  };
  return { orderer, info };
}

const statusOf = (answers: readonly InfoAnswer[]) =>
  channelStatus({ channel: 'mychannel', answers });

const codesOf = (replies: readonly InfoAnswer[]) =>
  statusOf(replies).problems.map(({ code }) => code);

describe('the status of a channel', () => {
  test('reports a frozen channel, based on its newest settings', () => {
    const [first, ...others] = NAMES;
    const outdated = respond(first!);
    const frozen = others.map((name) => respond(name, { frozen: true, configNumber: 9 }));
    expect(statusOf([outdated, ...frozen])).toMatchObject({
      frozen: true,
      verdict: 'unavailable',
      cause: 'FROZEN',
      problems: [
        { severity: 'warning', nextStep: expect.stringContaining('unfreeze -c mychannel') },
      ],
    });
    expect(statusOf([outdated])).not.toHaveProperty('frozen');
  });

  test('does not recommend a recovery if no orderer can open the channel', () => {
    const problem = { code: 'DATA_DAMAGED', message: 'The state is missing.' };
    const unopened = { state: 'stopped' as const, leader: null, members: [], voters: [], problem };
    const { problems } = statusOf([respond('orderer1', unopened)]);
    expect(problems.find(({ code }) => code === 'MAJORITY_LOST')?.message).toMatch(
      /^No running orderer can open mychannel/,
    );
  });

  test('shows the height of an orderer that cannot open the channel as unknown', () => {
    const problem = { code: 'DATA_DAMAGED', message: 'The state is missing.' };
    const unopened = {
      state: 'stopped' as const,
      height: 0,
      configNumber: 0,
      members: [],
      problem,
    };
    const { members } = statusOf([respond('orderer2'), respond('orderer1', unopened)]);
    expect(members[0]).toMatchObject({ state: 'stopped', term: null, height: null, lag: null });
  });

  test('reports an orderer that has not verified its data', () => {
    const problem = { code: 'DATA_UNVERIFIED', message: 'Checking.' };
    const { problems } = statusOf(NAMES.map((name, at) => respond(name, at ? {} : { problem })));
    expect(problems).toMatchObject([
      { code: 'DATA_UNVERIFIED', message: 'orderer1 has unverified data. Checking.' },
    ]);
  });

  test('reports where old blocks are stored, and why they are not being pruned', () => {
    const own = respond('orderer1', { kept: 512, archivedHeight: 1_024 });
    const other = respond('orderer2', { kept: 0, archivedHeight: 768, staying: 'It is away.' });
    const status = statusOf([own, other, respond('orderer3')]);
    expect(status.archivedHeight).toBe(768);
    expect(status.members.map(({ kept }) => kept).slice(0, 3)).toEqual([512, undefined, undefined]);
    expect(status.problems).toContainEqual(
      expect.objectContaining({
        members: ['orderer2'],
        code: 'OLD_BLOCKS_STAY',
        message: 'orderer2 cannot prune old blocks: It is away.',
      }),
    );
  });

  test('counts a running but non-participating voter as down', () => {
    const members = respond('orderer2').info.members.map((member) =>
      member.name === 'orderer5' ? { ...member, active: false } : member,
    );
    const leader = respond('orderer2', { members });
    const others = ['orderer3', 'orderer4'].map((name) => respond(name));
    const apart = respond('orderer5', { leader: null, state: 'pre-candidate' });
    const channel = { channel: 'mychannel', answers: [leader, ...others, apart] };
    expect(channelStatus(channel)).toMatchObject({ up: 3, quorum: 3 });
    expect(isNeeded(channel, 'orderer3')).toBe(true);
    expect(hasVote(channel, 'orderer5')).toBe(false);
    expect(codesOf(channel.answers)).toContain('MEMBER_APART');
    // The member's own report that it has no leader is not enough to count it as down, because that
    // report may be out of date.
    expect(statusOf([leader, ...others, respond('orderer5')]).up).toBe(4);
    const told = respond('orderer2', {
      members,
      unread: [{ name: 'orderer5', version: 7, message: 'Upgrade orderer2.' }],
    });
    const { problems } = statusOf([told, ...others, apart]);
    expect(problems).toContainEqual(
      expect.objectContaining({ code: 'RELEASES_APART', message: 'Upgrade orderer2.' }),
    );
    expect(problems.map(({ code }) => code)).not.toContain('MEMBER_APART');
  });

  test('a quorum can be formed by voters that have not heard of the new leader yet', () => {
    const members = respond('orderer2').info.members.map((member) => ({
      ...member,
      active: false,
    }));
    const leader = respond('orderer2', { members });
    const voting = ['orderer1', 'orderer3'].map((name) => respond(name, { leader: null }));
    const survey = { channel: 'mychannel', answers: [leader, ...voting], without: ['orderer4'] };
    expect(channelStatus(survey).up).toBe(1);
    expect(canFormQuorum(survey)).toBe(true);
    const replaced = respond('orderer3', { node: 0 });
    expect(canFormQuorum({ ...survey, answers: [leader, voting[0]!, replaced] })).toBe(false);
  });

  test('counts a voter as down if its disk is full, or if it lags and is unreachable', () => {
    const problem = { code: 'DISK_FULL', message: 'No space.' };
    const full = respond('orderer3', { state: 'stopped', leader: null, problem });
    const members = respond('orderer2').info.members.map((member) => ({
      ...member,
      active: member.name !== 'orderer4',
    }));
    const hanging = respond('orderer4', { height: 9 });
    const replies = [respond('orderer1'), respond('orderer2', { members }), full, hanging];
    const survey = { channel: 'mychannel', answers: [...replies, respond('orderer5')] };
    expect(channelStatus(survey)).toMatchObject({ up: 3, quorum: 3 });
    expect(NAMES.filter((name) => isNeeded(survey, name))).toEqual([
      'orderer1',
      'orderer2',
      'orderer5',
    ]);
    expect(codesOf(survey.answers)).toEqual(['DISK_FULL', 'NO_SPARE', 'MEMBER_APART']);
  });

  test('never reports the leader as lagging, even if others replied one block later', () => {
    const { members } = statusOf(
      NAMES.map((name) => respond(name, { height: name === 'orderer2' ? 9 : 10 })),
    );
    expect(members.find(({ state }) => state === 'leader')).toMatchObject({ height: 9, lag: 0 });
  });

  test('includes the late signatures and missing voter-change proofs that the leader reports', () => {
    const message = 'No majority of the voters has signed block 9 yet: orderer1 does not answer.';
    const uncertified = { forMs: 9_000, message };
    const unproved = [{ block: 7, voters: ['orderer6', 'orderer7', 'orderer8'] }];
    const infoOf = (name: string) =>
      name === 'orderer2' ? { uncertified, unproved } : name === 'orderer1' ? { uncertified } : {};
    const { problems } = statusOf(NAMES.map((name) => respond(name, infoOf(name))));
    expect(problems).toMatchObject([
      { code: 'NOT_CERTIFIED', message },
      {
        code: 'EXCHANGE_UNPROVED',
        message: expect.stringMatching(/^Block 7 .* If 2 of orderer6, orderer7, orderer8 still/),
      },
    ]);
  });

  test('lists leader, term, height, quorum and all members when healthy', () => {
    const status = statusOf(NAMES.map((name) => respond(name)));
    expect(status).toMatchObject({
      channel: 'mychannel',
      channelId: 'ab',
      leader: 'orderer2',
      term: 3,
      height: 10,
      voters: 5,
      up: 5,
      quorum: 3,
      verdict: 'healthy',
      cause: null,
      failuresTolerated: 2,
      problems: [],
    });
    expect(status.members.map(({ state }) => state)).toEqual([
      'follower',
      'leader',
      'follower',
      'follower',
      'follower',
    ]);
    expect(status.members[0]).toEqual({
      name: 'orderer1',
      id: 1,
      role: 'voter',
      state: 'follower',
      term: 3,
      height: 10,
      lag: 0,
    });
  });

  test('has no leader if the leader does not reply, even if the followers still report it as their leader', () => {
    const status = statusOf(['orderer1', 'orderer3', 'orderer4'].map((name) => respond(name)));
    expect(status.leader).toBeNull();
    expect(status.problems.map(({ code }) => code)).toEqual([
      'NO_LEADER',
      'NO_SPARE',
      'MEMBER_DOWN',
      'MEMBER_DOWN',
    ]);
  });

  test('trusts the leader with the highest term', () => {
    const old = respond('orderer1', { leader: 'orderer1', term: 2 });
    const status = statusOf([old, respond('orderer2'), respond('orderer3')]);
    expect(status.leader).toBe('orderer2');
    expect(status.members[0]?.state).toBe('follower');
  });

  test('reports what the leader last knew about a member that is down, and how far others lag', () => {
    const slow = respond('orderer3', { height: 200 });
    const leader = respond('orderer2', { height: 300 });
    const status = statusOf([leader, slow]);
    expect(status.members[0]).toMatchObject({ state: 'down', term: null, height: 7, lag: 293 });
    expect(status.members[2]).toMatchObject({ state: 'follower', lag: 100 });
    expect(status.problems.map(({ code }) => code)).toContain('MEMBER_LAGS');
  });

  test('reports when too few members are up for a quorum', () => {
    const members = respond('orderer2').info.members.map((it) => ({ ...it, active: false }));
    expect(codesOf([respond('orderer2', { members })])).toContain('NO_QUORUM');
  });

  test('claims no outage if only the leader can be reached, and it hears its followers', () => {
    const status = statusOf([respond('orderer2')]);
    expect(status).toMatchObject({ up: 1, verdict: 'degraded', failuresTolerated: 0 });
  });

  test('claims no outage if a follower hears a leader that cannot be reached from here', () => {
    const afterSilence = (seconds: number) =>
      statusOf([
        { ...respond('orderer1'), network: { peerSilence: new Map([['orderer2', seconds]]) } },
      ]);
    expect(afterSilence(0)).toMatchObject({
      leader: null,
      verdict: 'unknown',
      cause: 'LEADER_UNREACHABLE',
    });
    expect(JSON.stringify(afterSilence(0))).not.toMatch(/nothing is ordered|Ordering is paused/);
    expect(afterSilence(5)).toMatchObject({ verdict: 'unavailable', cause: 'NO_QUORUM' });
  });

  test('is unavailable if most disks are full, although every voter is up', () => {
    const problem = { code: 'DISK_FULL', message: 'No space.' };
    const status = statusOf(NAMES.map((name, at) => respond(name, at < 3 ? { problem } : {})));
    expect(status).toMatchObject({ up: 5, verdict: 'unavailable', cause: 'MAJORITY_FULL' });
  });

  test('names a voter that runs on a new data directory, even if a spare remains', () => {
    const status = statusOf(NAMES.map((name, at) => respond(name, at === 0 ? { node: 0 } : {})));
    expect(status).toMatchObject({ verdict: 'degraded', cause: 'NO_VOTE', failuresTolerated: 1 });
  });

  test('does not tell an only voter with a new identity to wait for its vote', () => {
    const members = respond('orderer1').info.members.slice(0, 1);
    const alone = respond('orderer1', { members, voters: members, node: 0, leader: null });
    expect(codesOf([alone])).toEqual(['MAJORITY_LOST']);
  });

  test('includes the problems that only the leader can observe', () => {
    const problems = [{ code: 'DISK_SLOW' as const, members: ['orderer4'] }];
    const voterSets = [NAMES.map((name) => ({ name, isUp: true }))];
    const health = assessHealth({ leader: 'orderer2', voterSets, learners: [], problems });
    expect(statusOf(NAMES.map((name) => ({ ...respond(name), health })))).toMatchObject({
      verdict: 'degraded',
      failuresTolerated: 1,
      problems: [
        { message: "orderer4: Writes to the member's disk keep taking half a second or more." },
      ],
    });
  });

  test('explains every problem in a sentence', () => {
    const three = ['orderer1', 'orderer2', 'orderer3'].map((name) => respond(name));
    const sentences = statusOf(three).problems.map(({ message }) => message);
    expect(sentences[0]).toBe('3 of 5 voters are up: one more failure stops ordering.');
    expect(sentences[1]).toBe('orderer4 does not answer: it is down, or disconnected from NATS.');
    const two = [respond('orderer1', { leader: null }), respond('orderer3', { leader: null })];
    const meanings = statusOf(two).problems.map(({ message }) => message);
    expect(meanings[0]).toMatch(/no leader now: nothing is ordered until one is elected/);
    expect(meanings[1]).toMatch(/2 of 5 voters are up and 3 are needed\. Ordering is paused/);
  });

  test('reports when orderers have different channels with the same name', () => {
    expect(codesOf([respond('orderer1'), respond('orderer2', { channelId: 'ef' })])).toContain(
      'CHANNEL_ID_DIFFERS',
    );
  });

  test('has one problem and no leader if no orderer replies', () => {
    expect(statusOf([])).toMatchObject({ leader: null, voters: 0, channelId: null });
    expect(codesOf([])).toEqual(['NO_ANSWER']);
    expect(statusOf([]).problems[0]?.message).toContain('or this user may not read it');
  });
});

describe('a member whose data directory was replaced', () => {
  const voters = NAMES.slice(0, 3).map((name, i) => ({ id: i + 1, name }));
  const member = (id: number, name: string) => ({
    id,
    name,
    role: 'voter' as const,
    active: true,
    height: 0,
  });
  const members = [member(2, 'orderer2'), member(3, 'orderer3'), member(4, 'orderer1')];
  const of = (orderer: string, node: number, changes: Partial<InfoReply> = {}) =>
    respond(orderer, { voters, members, node, ...changes });
  // The member does not know yet that its new node id is 4.
  const behind = of('orderer1', 0, { height: 3, leader: null });

  test('has no vote until it has caught up, so both other voters are needed for a quorum', () => {
    const answers = [behind, of('orderer2', 2), of('orderer3', 3)];
    const survey = { channel: 'mychannel', answers };
    expect(channelStatus(survey)).toMatchObject({ voters: 3, up: 2, quorum: 2 });
    expect(codesOf(answers)).toEqual(['NO_SPARE', 'NO_VOTE']);
    expect(NAMES.slice(0, 3).map((name) => hasVote(survey, name))).toEqual([false, true, true]);
    expect(NAMES.slice(0, 3).map((name) => isNeeded(survey, name))).toEqual([false, true, true]);
  });

  test('loses the quorum if a second member also lost its data, and the remedy is shown', () => {
    const alone = of('orderer3', 3, { leader: null });
    const survey = { channel: 'mychannel', answers: [behind, alone], without: ['orderer2'] };
    const { up, problems } = channelStatus(survey);
    expect(up).toBe(1);
    expect(problems.map(({ code }) => code)).toEqual(['MAJORITY_LOST', 'DATA_LOST', 'NO_VOTE']);
    expect(problems[0]?.message).toMatch(/\(orderer1, orderer2\).*cairn recover -c mychannel/);
    expect(isNeeded(survey, 'orderer3'), 'nothing is ordered anyway').toBe(false);
    // A member that is merely down might still have its data.
    const down = channelStatus({ channel: 'mychannel', answers: [behind, alone] });
    expect(down.problems.map(({ code }) => code)).toContain('NO_QUORUM');
  });
});

test('the cluster status lists every known orderer and every member, in numeric order', () => {
  const channels = [{ channel: 'mychannel', answers: [respond('orderer2')] }];
  const status = clusterStatus(['nats://127.0.0.1:4222'], ['orderer10'], channels);
  expect(status.orderers.map(({ name, up }) => `${name} ${up}`)).toEqual([
    'orderer1 false',
    'orderer2 true',
    'orderer3 false',
    'orderer4 false',
    'orderer5 false',
    'orderer10 false',
  ]);
});

describe('problems that orderers report about themselves', () => {
  const damaged = respond('orderer4', {
    problem: { code: 'DATA_DAMAGED', message: 'Damaged on this disk: block 2.' },
  });
  const forked = respond('orderer5', {
    state: 'stopped',
    leader: null,
    problem: { code: 'CHANNEL_FORKED', message: 'Other blocks from 2 on.' },
  });

  test('are listed with the names of the orderers, forks first', () => {
    const sound = ['orderer1', 'orderer2', 'orderer3'].map((name) => respond(name));
    const { problems, up, members } = statusOf([...sound, damaged, forked]);
    expect(problems.map(({ message }) => message)).toEqual([
      'mychannel has forked on orderer5: Other blocks from 2 on.',
      'orderer4 has damaged data. Damaged on this disk: block 2.',
    ]);
    expect(up, 'a stopped member is no voter that is up').toBe(4);
    expect(members.at(-1)).toMatchObject({ name: 'orderer5', state: 'stopped' });
  });
});

describe('the time check of a channel', () => {
  /** Three orderers with these clock offsets, as seen from a machine with a correct clock. */
  function seenWith(offsMs: readonly number[], newestTimestampMs = NOW_MS) {
    const answers = offsMs.map((offMs, at) => ({
      ...respond(NAMES[at]!, { newestTimestampMs }),
      clockMs: NOW_MS + offMs,
    }));
    const survey = { channel: 'mychannel', answers, ownClockMs: NOW_MS };
    const { problems } = channelStatus(survey);
    const isOfTime = ({ code }: Problem) => code === 'TIME_AHEAD' || code === 'CLOCK_OFF';
    return problems.filter(isOfTime).map(({ message }) => message);
  }

  test('reports nothing while the clocks agree within seconds', () => {
    expect(seenWith([100, -9_000, 0])).toEqual([]);
  });

  test('reports future timestamps if a majority of the clocks is or was ahead', () => {
    const aheadMs = 400 * DAY_MS;
    const [ahead, ...clocks] = seenWith([0, aheadMs, aheadMs], NOW_MS + aheadMs);
    expect(ahead).toMatch(
      /^The timestamps of mychannel are 400 days ahead: .* Ordering continues\.$/,
    );
    expect(clocks).toEqual([
      'The clock of orderer2 is 400 days ahead.',
      'The clock of orderer3 is 400 days ahead.',
    ]);
    expect(seenWith([0, 0, 0], NOW_MS + aheadMs)).toEqual([ahead]);
  });

  test('reports one slow clock, but no problem with the timestamps', () => {
    expect(seenWith([0, -3 * DAY_MS, 0])).toEqual(['The clock of orderer2 is 3 days behind.']);
  });
});

describe('a broken route', () => {
  const hearing = (orderer: string, seconds: Record<string, number>): InfoAnswer => ({
    ...respond(orderer),
    network: { peerSilence: new Map(Object.entries(seconds)) },
  });
  const routesIn = (...replies: InfoAnswer[]) =>
    statusOf(replies).problems.filter(({ code }) => code === 'ROUTE_DOWN');
  const first = hearing('orderer1', { orderer2: 0, orderer3: 9 });
  const second = hearing('orderer2', { orderer1: 0, orderer3: 1 });
  const broken = [{ message: expect.stringMatching(/^orderer1 receives nothing from orderer3/) }];

  test('is reported once if both ends respond', () => {
    const third = hearing('orderer3', { orderer1: 9, orderer2: 0 });
    expect(routesIn(first, second, third)).toMatchObject(broken);
  });

  test('is reported if only a third member hears the far end, or the far end runs 0.7', () => {
    expect(routesIn(first, second)).toMatchObject(broken);
    expect(routesIn(first, second, respond('orderer3'))).toMatchObject(broken);
  });

  test('explains why the far end appears to be down', () => {
    const caveat = 'orderer3 only appears to be down';
    expect(routesIn(first, second)[0]!.message).toContain(caveat);
    expect(routesIn(first, second, respond('orderer3'))[0]!.message).not.toContain(caveat);
  });

  test('is not reported for a member that is down or has just restarted', () => {
    expect(routesIn(first, hearing('orderer2', { orderer1: 0, orderer3: 8 }))).toEqual([]);
    expect(routesIn(first, second, hearing('orderer3', { orderer1: 0, orderer2: 0 }))).toEqual([]);
  });
});

test('an orderer that timed out is not described as stopped, or its channel as missing', () => {
  const message = 'orderer5 does not answer in time, and may be overloaded, hung or cut off.';
  const survey = { channel: 'mychannel', overdue: ['orderer5'] };
  const answers = NAMES.slice(0, 4).map((name) => respond(name));
  expect(channelStatus({ ...survey, answers }).problems).toMatchObject([{ message }]);
  expect(channelStatus({ ...survey, answers: [], without: ['orderer1'] })).toMatchObject({
    verdict: 'unknown',
    problems: [{ code: 'NO_ANSWER', message }],
  });
});
