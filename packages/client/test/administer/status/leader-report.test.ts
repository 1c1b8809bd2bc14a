import {
  assessHealth,
  type ChannelHealth,
  type InfoReply,
  type ProblemCode,
  problemCodes,
  verdicts,
} from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { channelStatus } from '../../../src/administer/status/channel-status.ts';
import { hasVote, isNeeded } from '../../../src/administer/status/guards.ts';
import type { ChannelAnswers } from '../../../src/administer/status/types.ts';

const NAMES = ['orderer1', 'orderer2', 'orderer3'];
const HEIGHT = 1_000;

interface Situation {
  /** The problems that orderer1, the leader, reports. */
  readonly reported?: Partial<Record<ProblemCode, string[]>>;
  readonly health?: Partial<ChannelHealth>;
  /** The members that the leader lists as inactive. */
  readonly inactive?: readonly string[];
  /** The height that orderer3 has acknowledged. */
  readonly acknowledged?: number;
  readonly absent?: readonly string[];
  readonly third?: Partial<InfoReply>;
}

function surveyOf(situation: Situation): ChannelAnswers {
  const { reported = {}, inactive = [], absent = [], acknowledged = HEIGHT } = situation;
  const health = {
    ...assessHealth({
      leader: 'orderer1',
      voterSets: [NAMES.map((name) => ({ name, isUp: !reported.MEMBER_DOWN?.includes(name) }))],
      learners: [],
      problems: problemCodes.flatMap((code) =>
        reported[code] ? { code, members: reported[code] } : [],
      ),
    }),
    ...situation.health,
  };
  const members = NAMES.map((name, at) => ({
    id: at + 1,
    name,
    role: 'voter' as const,
    active: !inactive.includes(name),
    height: name === 'orderer3' ? acknowledged : HEIGHT,
  }));
  const answers = NAMES.map((orderer, at) => {
    const info: InfoReply = {
      status: 200,
      channel: 'mychannel',
      channelId: 'ab',
      height: HEIGHT,
      newestHash: 'cd',
      newestTimestampMs: 0,
      timeAheadMs: 0,
      leader: 'orderer1',
      state: at === 0 ? 'leader' : 'follower',
      term: 3,
      configNumber: 0,
      settledBy: 'ab',
      frozen: false,
      removed: false,
      members,
      voters: members.map(({ id, name }) => ({ id, name })),
      node: at + 1,
      problem: null,
      ...(orderer === 'orderer3' && situation.third),
    };
    return { orderer, info, health };
  });
  return { channel: 'mychannel', answers: answers.filter((it) => !absent.includes(it.orderer)) };
}

const codesIn = (survey: ChannelAnswers) => channelStatus(survey).problems.map(({ code }) => code);
const neededIn = (survey: ChannelAnswers) => NAMES.filter((name) => isNeeded(survey, name));

describe("a status that starts from the leader's report", () => {
  test.each(problemCodes)('is no better than a report of %s', (code) => {
    const survey = surveyOf({ reported: { [code]: ['orderer3'] } });
    const report = survey.answers[0]!.health!;
    const { verdict, failuresTolerated, problems } = channelStatus(survey);
    expect(verdicts.indexOf(verdict)).toBeGreaterThanOrEqual(verdicts.indexOf(report.verdict));
    expect(failuresTolerated ?? 0).toBeLessThanOrEqual(report.failuresTolerated ?? 0);
    expect(problems.filter(({ members }) => members.includes('orderer3'))).toHaveLength(1);
  });

  test('keeps a verdict whose cause only a later release knows', () => {
    const rating = { verdict: 'degraded', cause: null, failuresTolerated: 0 } as const;
    expect(channelStatus(surveyOf({ health: rating }))).toMatchObject(rating);
  });

  test('keeps a lost quorum that the listed voters do not show, as in a membership change', () => {
    const { cause, problems } = channelStatus(surveyOf({ reported: { NO_QUORUM: [] } }));
    expect(cause).toBe('NO_QUORUM');
    expect(problems).toMatchObject([{ message: 'Too few voters are up to order transactions.' }]);
  });

  test('adds a member that has stopped responding since the report', () => {
    const status = channelStatus(surveyOf({ absent: ['orderer3'] }));
    expect(status).toMatchObject({ cause: 'MEMBER_DOWN', failuresTolerated: 0 });
  });

  test('does not blame a follower that a new leader has not heard yet', () => {
    expect(codesIn(surveyOf({ inactive: ['orderer2', 'orderer3'] }))).toEqual([]);
  });

  test.each(['MEMBER_DOWN', 'MEMBER_APART'])('replaces %s with its cause', (code) => {
    const situation = { reported: { [code]: ['orderer3'] }, inactive: ['orderer3'] };
    const lost = { ...surveyOf({ ...situation, absent: ['orderer3'] }), without: ['orderer3'] };
    expect(codesIn(lost)).toEqual(['NO_SPARE', 'DATA_LOST']);
    const consent = new Map([['orderer3', 'unjoined' as const]]);
    expect(codesIn({ ...lost, consent })).toEqual(['NO_SPARE', 'NO_CONSENT']);
    const problem = { code: 'DATA_DAMAGED', message: 'The state is missing.' };
    const stopped = surveyOf({ ...situation, third: { state: 'stopped', problem } });
    expect(codesIn(stopped)).toEqual(['DATA_DAMAGED', 'NO_SPARE']);
  });

  test('does not advise starting a member that responds', () => {
    const survey = surveyOf({ reported: { MEMBER_DOWN: ['orderer3'] }, inactive: ['orderer3'] });
    expect(codesIn(survey)).toEqual(['NO_SPARE', 'MEMBER_APART']);
  });

  test('mentions the archive, which a member needs to replicate pruned blocks', () => {
    const survey = surveyOf({ reported: { MEMBER_APART: ['orderer3'] }, inactive: ['orderer3'] });
    const apart = channelStatus(survey).problems.find(({ code }) => code === 'MEMBER_APART');
    expect(apart?.nextStep).toContain('archive');
  });

  test('does not blame a correct clock that differs from a wrong majority', () => {
    const survey = surveyOf({ reported: { CLOCK_OFF: ['orderer3'] } });
    const answers = survey.answers.map((it, at) => ({ ...it, clockMs: at < 2 ? 3_600_000 : 0 }));
    const { problems } = channelStatus({ ...survey, answers, ownClockMs: 0 });
    expect(problems.flatMap(({ members }) => members)).toEqual(['orderer1', 'orderer2']);
  });

  test('does not add a symptom to the cause that the leader reports', () => {
    const survey = surveyOf({ reported: { ROUTE_DOWN: ['orderer3'] }, inactive: ['orderer3'] });
    expect(codesIn(survey)).toEqual(['NO_SPARE', 'ROUTE_DOWN']);
  });
});

describe('a member that is behind', () => {
  test('is healthy if the leader finds that it keeps pace', () => {
    expect(codesIn(surveyOf({ acknowledged: 800, third: { height: 800 } }))).toEqual([]);
  });

  test('lags if the leader reports so, however few blocks it lacks', () => {
    const survey = surveyOf({ reported: { MEMBER_LAGS: ['orderer3'] }, third: { height: 997 } });
    expect(channelStatus(survey).problems).toMatchObject([
      { code: 'NO_SPARE' },
      { code: 'MEMBER_LAGS', message: expect.stringMatching(/^orderer3 is 3 blocks behind/) },
    ]);
  });

  test('is judged by its blocks until it has acknowledged any to this leader', () => {
    expect(codesIn(surveyOf({ acknowledged: 0, third: { height: 800 } }))).toContain('MEMBER_LAGS');
    expect(codesIn(surveyOf({ acknowledged: 0 }))).toEqual([]);
  });
});

describe('the stop guard', () => {
  test.each([[[]], [['orderer3']]])(
    'does not count a voter that has every block but acknowledges none (inactive: %j)',
    (inactive) => {
      const survey = surveyOf({ reported: { MEMBER_APART: ['orderer3'] }, inactive });
      expect(channelStatus(survey)).toMatchObject({ cause: 'MEMBER_APART', up: 2 });
      expect(hasVote(survey, 'orderer3')).toBe(false);
      expect(neededIn(survey)).toEqual(['orderer1', 'orderer2']);
    },
  );

  describe.each(['DISK_SLOW', 'MEMBER_SLOW', 'MEMBER_LAGS'])('with a voter that has %s', (code) => {
    const slow = { [code]: ['orderer3'] };
    const withoutSecond = {
      reported: { ...slow, MEMBER_DOWN: ['orderer2'] },
      absent: ['orderer2'],
    };

    test('counts that voter toward the quorum, although it is no spare', () => {
      const survey = surveyOf({ reported: slow });
      expect(channelStatus(survey)).toMatchObject({ cause: code, up: 3, failuresTolerated: 0 });
      expect(neededIn(survey)).toEqual([]);
    });

    test('protects that voter if the quorum depends on it', () => {
      const survey = surveyOf({ ...withoutSecond, inactive: ['orderer2'] });
      expect(neededIn(survey)).toEqual(['orderer1', 'orderer3']);
    });

    test('protects that voter between two late acknowledgements', () => {
      const inactive = ['orderer2', 'orderer3'];
      const survey = surveyOf({ ...withoutSecond, inactive, third: { height: 999 } });
      expect(neededIn(survey)).toEqual(['orderer1', 'orderer3']);
    });
  });

  test('allows restarting a voter that acknowledges nothing once commits have stalled', () => {
    const reported = { MEMBER_DOWN: ['orderer2'], MEMBER_APART: ['orderer3'], COMMIT_STALLED: [] };
    const survey = surveyOf({ reported, absent: ['orderer2'], inactive: NAMES.slice(1) });
    expect(isNeeded(survey, 'orderer3')).toBe(false);
  });

  test('protects a leader whose followers could not elect a successor', () => {
    expect(neededIn(surveyOf({ reported: { ROUTE_DOWN: NAMES.slice(1) } }))).toEqual(['orderer1']);
  });
});
