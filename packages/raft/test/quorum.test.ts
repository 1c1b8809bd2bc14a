import { type Ballot, jointIndex, jointVote, majorityIndex, majorityVote } from '@cairn/raft';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';

const matches = fc.array(fc.record({ match: fc.nat(12) }), { maxLength: 40 });
const ballots = fc.array(fc.constantFrom<Ballot>(true, false, null), { maxLength: 9 });

/** The literal definition: the largest index that more than half of the members hold. */
function naive(members: readonly { readonly match: number }[]): number {
  const held = (index: number): number => members.filter(({ match }) => match >= index).length;
  const known = [0, ...members.map(({ match }) => match)].filter(
    (index) => held(index) > members.length / 2,
  );
  return members.length === 0 ? Number.POSITIVE_INFINITY : Math.max(...known);
}

describe('the committed index', () => {
  test('matches the definition for any order of members', async () => {
    await fc.assert(fc.property(matches, (members) => majorityIndex(members) === naive(members)));
  });

  test('of a joint configuration is the lower of the two halves, in either order', async () => {
    await fc.assert(
      fc.property(matches, matches, (a, b) => {
        expect(jointIndex(a, b)).toBe(Math.min(naive(a), naive(b)));
        expect(jointIndex(b, a)).toBe(jointIndex(a, b));
      }),
    );
  });

  test('is unchanged when the voters are joined with an empty set or with themselves', async () => {
    await fc.assert(
      fc.property(matches, (a) => {
        expect(jointIndex(a, [])).toBe(majorityIndex(a));
        expect(jointIndex(a, a)).toBe(majorityIndex(a));
      }),
    );
  });

  test('does not depend on how far behind the slower members are', async () => {
    await fc.assert(
      fc.property(matches, (a) => {
        const index = majorityIndex(a);
        const lowered = a.map(({ match }) => ({ match: match < index ? 0 : match }));
        expect(majorityIndex(lowered)).toBe(index);
      }),
    );
  });
});

describe('votes', () => {
  test('a final result does not depend on the missing ballots', async () => {
    await fc.assert(
      fc.property(ballots, fc.boolean(), (known, rest) => {
        const result = majorityVote(known);
        fc.pre(result !== 'pending');
        expect(majorityVote(known.map((ballot) => ballot ?? rest))).toBe(result);
      }),
    );
  });

  test('both halves of a joint configuration must win', async () => {
    await fc.assert(
      fc.property(ballots, ballots, (a, b) => {
        const won = majorityVote(a) === 'won' && majorityVote(b) === 'won';
        const lost = majorityVote(a) === 'lost' || majorityVote(b) === 'lost';
        expect(jointVote(a, b)).toBe(won ? 'won' : lost ? 'lost' : 'pending');
      }),
    );
  });
});
