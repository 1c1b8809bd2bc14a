import { describe, expect, test } from 'vitest';
import {
  A,
  acknowledgement,
  append,
  B,
  C,
  CHANNEL,
  configWith,
  entry,
  OracleFixture,
  replicated,
} from './fixture.ts';

test('a correct cluster violates no invariant', () => {
  const fixture = OracleFixture.led();
  const submission = fixture.submit('a');
  replicated(fixture);
  fixture.send(B, A, acknowledgement(2, 3));
  fixture.send(C, A, acknowledgement(2, 3));
  fixture.commitEverywhere(3);
  const place = { block: 1, index: 0, blockHash: 'hash of a' };
  fixture.observer.replied(submission, { status: 200, code: null, duplicate: false, place });
  fixture.observer.served({ node: B, channel: CHANNEL, number: 1, hash: 'hash of a' });
  fixture.crash(A);
  fixture.elect(B, 3, [C]);
  fixture.start(A, 2);
  fixture.store(B, {}, [entry(4, 3)]);
  fixture.store(C, {}, [entry(4, 3)]);
  fixture.view(B, { last: 4, commit: 4, applied: 4 });
  fixture.send(B, A, append(3, 3, 4, [entry(4, 3)]));
  expect(fixture.failures).toEqual([]);
});

describe('the commit checker', () => {
  test('reports I-9 if a member applies an entry other than the committed one', () => {
    const fixture = OracleFixture.led();
    for (const node of [A, B]) fixture.store(node, {}, [entry(3, 2, 'a')]);
    fixture.view(A, { last: 3, commit: 3 });
    fixture.store(C, { term: 3 }, [entry(3, 3)]);
    fixture.view(C, { term: 3, last: 3, commit: 3, applied: 3 });
    expect(fixture.violated).toBe('I-9');
  });

  test('reports I-9 if a leader commits a conflicting chain', () => {
    const fixture = OracleFixture.led();
    for (const node of [A, B]) fixture.store(node, {}, [entry(3, 2, 'a')]);
    fixture.view(A, { last: 3, commit: 3 });
    fixture.elect(C, 3, [B]);
    fixture.write(C, {}, [entry(3, 3), entry(4, 3)]);
    fixture.failures.length = 0;
    fixture.view(C, { last: 4, commit: 4 });
    expect(fixture.failures.map(({ invariant }) => invariant)).toContain('I-9');
  });

  test('reports I-10 if a leader commits an entry that only its own disk holds', () => {
    const fixture = OracleFixture.led();
    fixture.store(A, {}, [entry(3, 2, 'a')]);
    for (const node of [B, C]) fixture.write(node, {}, [entry(3, 2, 'a')]);
    fixture.send(A, B, append(2, 3, 3));
    expect(fixture.violated).toBe('I-10');
  });

  test('reports I-10 if a joint configuration commits without a majority of both sets', () => {
    const fixture = OracleFixture.led();
    const config = configWith(3);
    const nodes = config.nodes.map((node) => ({ ...node, votes: node.id !== 1 }));
    fixture.configs.set('config 1', { ...config, nodes, outgoing: [1, 2, 3] });
    replicated(fixture, 'config 1');
    fixture.commitEverywhere(3);
    for (const node of [A, B]) fixture.store(node, {}, [entry(4, 2, 'a')]);
    fixture.view(A, { last: 4, commit: 4 });
    expect(fixture.violated).toBe('I-10');
  });

  test('reports I-11 if a leader commits an entry from an earlier term by counting replicas', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.elect(B, 3, [C]);
    fixture.view(B, { commit: 3 });
    expect(fixture.violated).toBe('I-11');
  });

  test.each([
    ['the commit index decreases', { commit: 1 }],
    ['the applied index decreases', { applied: 1 }],
    ['the commit index is beyond the log', { commit: 9 }],
    ['the applied index is beyond the commit index', { applied: 3 }],
    ['a follower commits an entry that no leader has committed', { commit: 3, last: 3 }],
  ])('reports I-12 if %s', (_, change) => {
    const fixture = OracleFixture.led();
    fixture.view(B, change);
    expect(fixture.violated).toBe('I-12');
  });

  test('reports I-12 if a member applies an entry before it is on its own disk', () => {
    const fixture = OracleFixture.led();
    for (const node of [A, C]) fixture.store(node, {}, [entry(3, 2, 'a')]);
    fixture.view(A, { last: 3, commit: 3 });
    fixture.write(B, {}, [entry(3, 2, 'a')]);
    fixture.view(B, { last: 3, commit: 3, applied: 3 });
    expect(fixture.violated).toBe('I-12');
  });

  test('reports I-12 if the commit index decreases on disk', () => {
    const fixture = OracleFixture.led();
    fixture.write(B, { commit: 1 });
    expect(fixture.violated).toBe('I-12');
  });

  test('allows a deposed leader with a slow disk to commit an entry that is already committed', () => {
    const fixture = OracleFixture.led();
    fixture.view(A, { last: 3 });
    for (const node of [B, C]) fixture.store(node, {}, [entry(3, 2, 'a')]);
    fixture.elect(B, 3, [C]);
    for (const node of [B, C]) fixture.store(node, {}, [entry(4, 3)]);
    fixture.view(B, { last: 4, commit: 4 });
    fixture.view(A, { commit: 3 });
    expect(fixture.violated).toBeNull();
  });
});
