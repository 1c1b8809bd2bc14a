import type { InfoRecovery, InfoReply } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { channelStatus } from '../../../src/administer/status/channel-status.ts';
import { canFormQuorum, isNeeded } from '../../../src/administer/status/guards.ts';
import type { InfoAnswer } from '../../../src/administer/status/types.ts';

const NOW_MS = 1_790_000_000_000;
const NAMES = ['orderer1', 'orderer2', 'orderer3'];
const recovery: InfoRecovery = { block: 2, orderer: 'orderer3', timestampMs: 5, isTied: false };

const members = NAMES.map((name, at) => ({
  id: at + 1,
  name,
  role: 'voter' as const,
  active: name === 'orderer3',
  height: 0,
}));

/** orderer3 has recovered the channel at block 2, and is its only voter. */
const recovered: InfoReply = {
  status: 200,
  channel: 'mychannel',
  channelId: 'ab',
  height: 4,
  certifiedHeight: 4,
  archivedHeight: 4,
  newestHash: 'cd',
  newestTimestampMs: NOW_MS,
  timeAheadMs: 0,
  leader: 'orderer3',
  state: 'leader',
  term: 1_000_002,
  configNumber: 2,
  settledBy: 'ab',
  frozen: false,
  removed: false,
  members,
  voters: [{ id: 3, name: 'orderer3' }],
  node: 3,
  problem: null,
};
const leader: InfoAnswer = { orderer: 'orderer3', info: recovered };

/** The abandoned history is longer, and has newer settings. */
const abandoned = (orderer: string, changes: Partial<InfoReply> = {}): InfoAnswer => ({
  orderer,
  info: {
    ...recovered,
    height: 8,
    certifiedHeight: 8,
    archivedHeight: 0,
    newestTimestampMs: NOW_MS + 3_600_000,
    staying: 'it has other blocks.',
    leader: null,
    state: 'follower',
    term: 2_000_000,
    configNumber: 7,
    frozen: true,
    removed: true,
    voters: members.map(({ id, name }) => ({ id, name })),
    node: NAMES.indexOf(orderer) + 1,
    ...changes,
  },
});

const stopped = {
  state: 'stopped',
  problem: { code: 'CHANNEL_FORKED', message: 'Other blocks from 2 on.' },
} as const;
const forked = (orderer: string, lacked: InfoRecovery | null = recovery): InfoAnswer =>
  abandoned(orderer, { ...stopped, fence: { forkedAt: 2, abandonedBlocks: 6, recovery: lacked } });
const waiting = (orderer: string): InfoAnswer =>
  abandoned(orderer, { height: 2, fence: { forkedAt: null, abandonedBlocks: 0, recovery } });

const surveyOf = (...answers: InfoAnswer[]) => ({ channel: 'mychannel', answers });
const statusOf = (...answers: InfoAnswer[]) =>
  channelStatus({ ...surveyOf(...answers), ownClockMs: NOW_MS });

describe('a recovered channel with a leader', () => {
  test.each<[string, (orderer: string) => InfoAnswer, string]>([
    ['forked', (name) => forked(name), 'CHANNEL_FORKED'],
    ['forked on release 0.13', (name) => abandoned(name, stopped), 'CHANNEL_FORKED'],
    ['waiting for the recovery', waiting, 'NO_VOTE'],
    ['not fenced, on release 0.13', (name) => abandoned(name), 'NO_VOTE'],
  ])('takes nothing from a majority that is %s', (_state, copyOn, code) => {
    const answers = [copyOn('orderer1'), copyOn('orderer2'), leader];
    const status = statusOf(...answers);
    expect(status).toMatchObject({
      verdict: 'degraded',
      leader: 'orderer3',
      term: 1_000_002,
      height: 4,
      certifiedHeight: 4,
      archivedHeight: 4,
      newestTimestampMs: NOW_MS,
      voters: 1,
      up: 1,
    });
    expect(status).not.toHaveProperty('frozen');
    expect(status.problems.map((each) => each.code)).toEqual([code, code]);
    expect(isNeeded(surveyOf(...answers), 'orderer3')).toBe(true);
    expect(isNeeded(surveyOf(...answers), 'orderer1')).toBe(false);
  });

  test('names the forked member, its abandoned blocks and one next step', () => {
    const status = statusOf(forked('orderer1'), leader);
    expect(status.problems[0]).toMatchObject({
      members: ['orderer1'],
      message: expect.stringMatching(/orderer1.*6 abandoned blocks \(2 to 7\).*on orderer3/),
      nextStep: expect.stringMatching(/^Run "cairn member add orderer1 -c mychannel"/),
    });
    expect(status.members[0]).toMatchObject({
      height: 8,
      lag: null,
      fence: { abandonedBlocks: 6 },
    });
  });

  test('does not simply advise adding an orderer that has been removed since', () => {
    const alone = { ...leader, info: { ...recovered, members: members.slice(2) } };
    expect(statusOf(forked('orderer1'), alone).problems[0]!.nextStep).toMatch(
      /^orderer1 is no longer a member/,
    );
  });
});

describe('two leaders', () => {
  const leading = (orderer: string, changes: Partial<InfoReply> = {}) =>
    abandoned(orderer, { leader: orderer, state: 'leader', term: 3, ...changes });
  const codesOf = (...answers: InfoAnswer[]) => statusOf(...answers).problems.map((it) => it.code);

  test.each<[string, InfoAnswer]>([
    ['an older release that does not obey the recovery', leading('orderer1')],
    ['a rival recovery', leading('orderer1', { term: 1_000_003, voters: members.slice(0, 1) })],
    ['a member that ignores the recovery', leading('orderer1', { ignores: ['orderer3'] })],
  ])('are two histories beside %s, and neither is the channel', (_, rival) => {
    const status = statusOf(rival, leader);
    expect(status).toMatchObject({ verdict: 'unavailable', leader: null, height: 0, voters: 0 });
    expect(status.problems).toMatchObject([{ code: 'TWO_HISTORIES', severity: 'error' }]);
    for (const side of ['leader orderer1, height 8', 'leader orderer3, height 4'])
      expect(status.problems[0]!.message).toContain(side);
  });

  test('leave the channel to the history that the other admits to be the approved one', () => {
    const admitting = { ...leader, info: { ...recovered, ignoredBy: ['orderer1'] } };
    const approved = leading('orderer1', { removed: false });
    expect(statusOf(approved, admitting)).toMatchObject({
      cause: 'TWO_HISTORIES',
      leader: 'orderer1',
      height: 8,
    });
    expect(isNeeded(surveyOf(approved, admitting), 'orderer3')).toBe(false);
    expect(statusOf(admitting)).toMatchObject({ cause: 'RECOVERY_IGNORED', leader: null });
  });

  test.each([3, 1_000_003])('are one history during a leader change after term %i', (term) => {
    const answers = [leading('orderer1', { term }), leading('orderer2', { term: term + 1 })];
    expect(codesOf(...answers)).not.toContain('TWO_HISTORIES');
    expect(statusOf(...answers).leader).toBe('orderer2');
  });

  test('are not two histories if the name was created again', () => {
    const codes = codesOf(leading('orderer1', { channelId: 'ef' }), leader);
    expect(codes).toContain('CHANNEL_ID_DIFFERS');
    expect(codes).not.toContain('TWO_HISTORIES');
  });
});

describe('a channel for which only fenced copies respond', () => {
  test('has an unknown verdict, and names the recovered orderer', () => {
    const answers = [forked('orderer1'), waiting('orderer2')];
    const status = statusOf(...answers);
    expect(status).toMatchObject({
      channelId: 'ab',
      verdict: 'unknown',
      cause: 'HISTORY_UNREACHABLE',
      height: 0,
      voters: 0,
    });
    expect(status.members.map(({ name, state }) => `${name} ${state}`)).toEqual([
      'orderer1 stopped',
      'orderer2 follower',
      'orderer3 down',
    ]);
    expect(status.problems.map(({ code }) => code)).toEqual([
      'CHANNEL_FORKED',
      'HISTORY_UNREACHABLE',
    ]);
    expect(status.problems[1]!.nextStep).toMatch(/^Start orderer3, /);
    expect(canFormQuorum(surveyOf(...answers))).toBe(false);
  });

  test('names no orderer if the copies have forgotten the recovery in a restart', () => {
    const { cause, problems } = statusOf(forked('orderer1', null));
    expect(cause).toBe('HISTORY_UNREACHABLE');
    expect(JSON.stringify(problems)).not.toMatch(/orderer[23]/);
  });

  test.each([1, 2])('is unavailable after a tie, of which %i sides respond', (count) => {
    const sides = [
      forked('orderer1', { ...recovery, isTied: true }),
      forked('orderer3', { ...recovery, orderer: 'orderer1', isTied: true }),
    ];
    const { verdict, cause, problems } = statusOf(...sides.slice(0, count));
    expect([verdict, cause]).toEqual(['unavailable', 'RECOVERIES_TIED']);
    expect(problems.at(-1)!.nextStep).toContain(
      '"cairn recover orderer1 -c mychannel --force" or "cairn recover orderer3 -c mychannel --force"',
    );
  });
});
