import { expect, test } from 'vitest';
import { fromSeveral } from '../../src/verify/from-several.ts';

test.each<[string, readonly string[], string, number]>([
  ['the first valid answer is returned', ['lags', 'good', 'lags'], 'good', 2],
  [
    'the last error is thrown if no answer is valid',
    ['junk', 'lags', 'is old', 'good'],
    'is old',
    3,
  ],
  [
    'a malformed reply does not hide the error from another orderer',
    ['lags', 'junk', 'junk'],
    'lags',
    3,
  ],
  [
    'a malformed reply is reported if there is no other answer',
    ['junk', 'junk', 'junk'],
    'junk',
    3,
  ],
  ['a fatal error stops further requests', ['lags', 'fork', 'good'], 'fork', 2],
])('querying several orderers: %s', async (_, replies, outcome, queries) => {
  let survey = 0;
  const query = async (): Promise<string> => {
    const reply = replies[survey++]!;
    if (reply === 'good') return reply;
    throw reply;
  };
  const found = fromSeveral(query, {
    answersMax: 3,
    isBadAnswer: (error) => error !== 'fork',
    saysLittle: (error) => error === 'junk',
  });
  await expect(found)[outcome === 'good' ? 'resolves' : 'rejects'].toBe(outcome);
  expect(survey).toBe(queries);
});
