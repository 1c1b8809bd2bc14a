import { describe, expect, test } from 'vitest';
import { A, acknowledgement, B, C, entry, OracleFixture, replicated } from './fixture.ts';

describe('the log checker', () => {
  test('reports I-5 if two entries with the same index and term have different payloads', () => {
    const fixture = OracleFixture.led();
    fixture.write(A, {}, [entry(3, 2, 'a')]);
    fixture.write(B, {}, [entry(3, 2, 'another')]);
    expect(fixture.violated).toBe('I-5');
  });

  test('reports I-5 if two entries with the same index and term have different predecessors', () => {
    const fixture = OracleFixture.led();
    fixture.write(A, { term: 4 }, [entry(3, 2, 'a'), entry(4, 4)]);
    fixture.write(B, { term: 4 }, [entry(3, 3, 'b'), entry(4, 4)]);
    expect(fixture.violated).toBe('I-5');
  });

  test('reports I-5 if terms decrease along a log', () => {
    const fixture = OracleFixture.led();
    fixture.write(B, {}, [entry(3, 1, 'b')]);
    expect(fixture.violated).toBe('I-5');
  });

  test('reports I-6 if a leader removes an entry from its log', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.write(A, {}, [], { last: 2 as never });
    expect(fixture.violated).toBe('I-6');
  });

  test('reports I-7 if a follower truncates below its commit index', () => {
    const fixture = OracleFixture.led();
    fixture.write(B, { term: 3 }, [entry(2, 3)]);
    expect(fixture.violated).toBe('I-7');
  });

  test('reports I-7 if a follower truncates an entry that it acknowledged in the current term', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.send(B, A, acknowledgement(2, 3));
    fixture.write(B, {}, [], { last: 2 as never });
    expect(fixture.violated).toBe('I-7');
  });

  test('reports I-7 if a follower truncates a committed entry, even if it does not know of the commit', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.view(A, { commit: 3 });
    fixture.write(B, { term: 3 }, [entry(3, 3)]);
    expect(fixture.violated).toBe('I-7');
  });

  test('does not treat rewriting an identical entry as a truncation', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.send(B, A, acknowledgement(2, 3));
    fixture.write(B, {}, [entry(3, 2, 'a'), entry(4, 2, 'b')]);
    expect(fixture.violated).toBeNull();
  });

  test('reports I-8 if a new leader lacks a committed entry', () => {
    const fixture = OracleFixture.led();
    for (const node of [A, B]) fixture.store(node, {}, [entry(3, 2, 'a')]);
    fixture.view(A, { last: 3, commit: 3 });
    fixture.elect(C, 3, [B]);
    expect(fixture.violated).toBe('I-8');
  });
});
