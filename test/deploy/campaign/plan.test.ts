import { expect, test } from 'vitest';
import { ACTION_WEIGHTS, HOSTS, MISTAKE_WEIGHTS, planSequence } from './plan.ts';

const steps = Array.from({ length: 60 }, (_, at) => planSequence(at + 1)).flat();

test('a seed determines a sequence of eight steps', () => {
  expect(planSequence(7)).toHaveLength(8);
  expect(planSequence(7)).toEqual(planSequence(7));
  const actionsOf = (seed: number) => planSequence(seed).map(({ action }) => action);
  expect(actionsOf(7)).not.toEqual(actionsOf(8));
});

test('the sequences cover every action, mistake and machine', () => {
  expect(new Set(steps.map(({ action }) => action))).toEqual(new Set(Object.keys(ACTION_WEIGHTS)));
  expect(new Set(steps.map((it) => it.mistake))).toEqual(new Set(Object.keys(MISTAKE_WEIGHTS)));
  expect(new Set(steps.map(({ host }) => host))).toEqual(new Set(HOSTS));
});

test.each([
  'an outdated copy',
  'two simultaneous copies',
  'a machine that is off',
  'Ctrl-C',
] as const)('both kinds of revocation meet %s', (mistake) => {
  const actions = steps.filter((it) => it.mistake === mistake).map(({ action }) => action);
  expect(actions).toEqual(expect.arrayContaining(['revoke a login', 'revoke a token']));
});

test('sequences can share a cluster, because no two steps have the same id', () => {
  expect(new Set(steps.map(({ id }) => id)).size).toBe(steps.length);
});
