import { expect, test } from 'vitest';
import { parseHealth } from '../../src/health/health-json.ts';
import {
  assessHealth,
  type HealthObservations,
  type ProblemCode,
  problemCodes,
  problemTable,
  verdicts,
} from '../../src/health/index.ts';

/** Each letter is a voter. A capital letter is a voter that is down. */
const votersOf = (letters: string) =>
  [...letters].map((letter) => ({ name: letter.toLowerCase(), isUp: letter >= 'a' }));

function assess(
  voters: string,
  found: { [Code in ProblemCode]?: string } = {},
  changes: Partial<HealthObservations> = {},
) {
  const problems = Object.entries(found).map(([code, names]) => ({
    code: code as ProblemCode,
    members: [...names],
  }));
  const voterSets = voters.split(' ').map(votersOf);
  return assessHealth({ leader: 'a', voterSets, learners: ['l'], problems, ...changes });
}

test.each([
  ['a', {}, 'healthy', null, 0],
  ['ab', {}, 'healthy', null, 0],
  ['abcde', {}, 'healthy', null, 2],
  ['abc', { MEMBER_DOWN: 'l', CLOCK_OFF: 'a' }, 'healthy', null, 1],
  ['abc', { CHANNEL_FORKED: 'l' }, 'degraded', 'CHANNEL_FORKED', 1],
  ['abcdE', { MEMBER_DOWN: 'e' }, 'degraded', 'MEMBER_DOWN', 1],
  ['abc', { DISK_FULL: 'c' }, 'degraded', 'DISK_FULL', 0],
  ['abc', { NO_VOTE: 'c' }, 'degraded', 'NO_VOTE', 0],
  ['abc', { MEMBER_LAGS: 'c' }, 'degraded', 'MEMBER_LAGS', 0],
  ['abc', { DISK_LOW: 'c' }, 'degraded', 'DISK_LOW', 1],
  ['abc', { DISK_FULL: 'bc' }, 'unavailable', 'MAJORITY_FULL', 0],
  ['aBC', { MEMBER_DOWN: 'bc' }, 'unavailable', 'NO_QUORUM', 0],
  ['abc', { FROZEN: '' }, 'unavailable', 'FROZEN', 1],
  ['abC', { FROZEN: '', MEMBER_DOWN: 'c' }, 'unavailable', 'FROZEN', 0],
  ['aBC', { FROZEN: '', MEMBER_DOWN: 'bc' }, 'unavailable', 'NO_QUORUM', 0],
  ['abc abD', { MEMBER_DOWN: 'd' }, 'degraded', 'MEMBER_DOWN', 0],
  ['abc aDE', { MEMBER_DOWN: 'de' }, 'unavailable', 'NO_QUORUM', 0],
])('voters %s with %o are %s', (voters, found, verdict, cause, failuresTolerated) => {
  expect(assess(voters, found)).toMatchObject({ verdict, cause, failuresTolerated });
});

test('a channel without a leader is unavailable', () => {
  expect(assess('abc', {}, { leader: null })).toMatchObject({
    verdict: 'unavailable',
    cause: 'NO_LEADER',
  });
});

test('a channel whose voters were not observed is never reported as working', () => {
  expect(assess('', {}, { voterSets: [] })).toMatchObject({
    verdict: 'unknown',
    failuresTolerated: null,
  });
});

test('the table lists worse verdicts first, because the first problem decides', () => {
  const ranks = problemCodes.map((code) => verdicts.indexOf(problemTable[code].verdict));
  expect(ranks).toEqual(ranks.toSorted((one, other) => other - one));
});

test('a report of a later release keeps its verdict, and an invalid report is rejected', () => {
  const health = assess('abC', { MEMBER_DOWN: 'c' });
  const parseWith = (changes: object) => parseHealth(JSON.stringify({ ...health, ...changes }));
  const problems = [{ code: 'constructor', members: [] }, ...health.problems];
  expect(parseWith({ problems, cause: 'NEW', extra: 1 })).toEqual({ ...health, cause: null });
  expect(parseWith({ verdict: 'fine' })).toBeNull();
  expect(parseWith({ leader: 'a"}\n' })).toBeNull();
  expect(parseWith({ extra: 'x'.repeat(20_000) })).toBeNull();
  expect(parseHealth('{')).toBeNull();
});
