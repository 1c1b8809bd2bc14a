import type { ChannelAnswers, InfoAnswer } from '@cairn/client/administration';
import { assessHealth, type HealthProblem } from '@cairn/transport';
import { expect, test } from 'vitest';
import { catchUpProgress } from '../../src/lifecycle/survey.ts';

function channel(name: string, height: number, node: number): ChannelAnswers {
  const names = ['orderer1', 'orderer2'];
  const members = names.map((each, i) => ({
    id: i + 1,
    name: each,
    role: 'voter' as const,
    active: true,
    height: 0,
  }));
  const respond = (orderer: string, own: object): InfoAnswer => ({
    orderer,
    info: {
      status: 200,
      channel: name,
      channelId: 'ab',
      newestHash: 'cd',
      newestTimestampMs: 0,
      timeAheadMs: 0,
      leader: 'orderer2',
      state: 'follower',
      term: 3,
      configNumber: 0,
      settledBy: 'ab',
      frozen: false,
      removed: false,
      members,
      problem: null,
      voters: members.map((member) => ({ id: member.id, name: member.name })),
      height: 400,
      node: 2,
      ...own,
    } as InfoAnswer['info'],
  });
  return {
    channel: name,
    answers: [respond('orderer1', { height, node }), respond('orderer2', {})],
  };
}

test('reports the missing blocks of an orderer for each channel, with its height', () => {
  const channels = [channel('audit', 120, 0), channel('late', 300, 1), channel('well', 399, 1)];
  expect(catchUpProgress(channels, 'orderer1')?.lacking).toEqual([
    'audit: 120 of 400 blocks, no vote yet',
    'late: 300 of 400 blocks',
  ]);
  expect(catchUpProgress(channels, 'orderer2')?.lacking).toEqual([]);
  expect(catchUpProgress(channels, 'orderer3'), 'no channel names it').toBeNull();
});

test("catch-up progress is based on the blocks and votes of the orderer itself, not on the channel's height", () => {
  const channels = [channel('audit', 120, 0), channel('late', 300, 1)];
  expect(catchUpProgress(channels, 'orderer1')?.held).toBe(421);
});

/** Adds the leader's report, and the height that orderer1 has acknowledged to the leader. */
function lackingWith(height: number, acknowledged: number, ...codes: HealthProblem['code'][]) {
  const survey = channel('busy', height, 1);
  const voterSets = [['orderer1', 'orderer2'].map((name) => ({ name, isUp: true }))];
  const problems = codes.map((code) => ({ code, members: ['orderer1'] }));
  const health = assessHealth({ leader: 'orderer2', voterSets, learners: [], problems });
  const answers = survey.answers.map(({ orderer, info }) => {
    const members = info.members.map((member) => ({ ...member, height: acknowledged }));
    return { orderer, info: { ...info, members }, health };
  });
  return catchUpProgress([{ ...survey, answers }], 'orderer1')?.lacking;
}

test("the leader's report decides whether an orderer has caught up", () => {
  expect(lackingWith(200, 200), 'distant, but keeps pace').toEqual([]);
  expect(lackingWith(390, 390, 'MEMBER_LAGS')).toEqual(['busy: 390 of 400 blocks']);
  expect(lackingWith(400, 390, 'MEMBER_APART')).toEqual([
    'busy: 400 of 400 blocks, not acknowledged to the leader',
  ]);
});

test('the missing blocks decide if the report does not cover the lag of an orderer', () => {
  expect(lackingWith(200, 0), 'no acknowledgement yet').toEqual(['busy: 200 of 400 blocks']);
  expect(lackingWith(200, 200, 'DISK_SLOW')).toEqual(['busy: 200 of 400 blocks']);
  expect(lackingWith(390, 390, 'DISK_SLOW')).toEqual([]);
});
