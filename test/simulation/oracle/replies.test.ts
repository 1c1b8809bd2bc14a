import { describe, expect, test } from 'vitest';
import { A, B, C, CHANNEL, entry, OracleFixture, replicated } from './fixture.ts';

describe('the oracle', () => {
  const committed = { status: 200, code: null, duplicate: false } as const;

  test.each([
    ['a block that is not committed', { block: 2, index: 0, blockHash: 'hash of b' }],
    ['another hash', { block: 1, index: 0, blockHash: 'hash of b' }],
    ['another place', { block: 1, index: 1, blockHash: 'hash of a' }],
  ])('reports I-16 if a receipt names %s', (_, place) => {
    const fixture = OracleFixture.led();
    const submission = fixture.submit('a');
    replicated(fixture);
    fixture.commitEverywhere(3);
    fixture.observer.replied(submission, { ...committed, place });
    expect(fixture.violated).toBe('I-16');
  });

  const place = { block: 1, index: 0, blockHash: 'hash of a' };

  test('accepts a receipt from a leader that crashed before it reported the commit to anyone else', () => {
    const fixture = OracleFixture.led();
    const submission = fixture.submit('a');
    replicated(fixture);
    fixture.crash(A);
    fixture.observer.replied(submission, { ...committed, place });
    expect(fixture.violated).toBeNull();
  });

  test('reports I-16 if a leader crashes after issuing a receipt for a block that only it holds', () => {
    const fixture = OracleFixture.led();
    const submission = fixture.submit('a');
    fixture.store(A, {}, [entry(3, 2, 'a')]);
    fixture.crash(A);
    fixture.observer.replied(submission, { ...committed, place });
    expect(fixture.violated).toBe('I-16');
  });

  test('reports I-16 for a receipt for an uncommitted block, even if a follower has crashed', () => {
    const fixture = OracleFixture.led();
    const submission = fixture.submit('a');
    replicated(fixture);
    fixture.crash(B);
    fixture.observer.replied(submission, { ...committed, place });
    expect(fixture.violated).toBe('I-16');
  });

  test('reports I-16 if an id is committed twice', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.commitEverywhere(3);
    for (const node of [A, B, C]) fixture.store(node, {}, [entry(4, 2, 'b a')]);
    fixture.commitEverywhere(4);
    expect(fixture.violated).toBe('I-16');
  });

  test('reports I-17 if an uncommitted block is served', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.observer.served({ node: B, channel: CHANNEL, number: 1, hash: 'hash of a' });
    expect(fixture.violated).toBe('I-17');
  });

  test('reports I-17 if a block other than the committed one is served', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.commitEverywhere(3);
    fixture.observer.served({ node: B, channel: CHANNEL, number: 1, hash: 'hash of b' });
    expect(fixture.violated).toBe('I-17');
  });

  test('reports I-17 if a block is served before its commit index is on disk', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.view(A, { commit: 3 });
    fixture.observer.served({ node: A, channel: CHANNEL, number: 1, hash: 'hash of a' });
    expect(fixture.violated).toBe('I-17');
  });

  test('reports I-24 if a rejected transaction is committed', () => {
    const fixture = OracleFixture.led();
    const rejection = { status: 503, code: 'NOT_LEADER', duplicate: false, place: null };
    fixture.observer.replied(fixture.submit('a'), rejection);
    replicated(fixture);
    fixture.view(A, { commit: 3 });
    expect(fixture.violated).toBe('I-24');
  });

  test('allows a transaction with an unknown outcome to commit', () => {
    const fixture = OracleFixture.led();
    const unknown = { status: 504, code: 'OUTCOME_UNKNOWN', duplicate: false, place: null };
    fixture.observer.replied(fixture.submit('a'), unknown);
    replicated(fixture);
    fixture.view(A, { commit: 3 });
    expect(fixture.violated).toBeNull();
  });
});
