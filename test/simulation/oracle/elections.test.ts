import { describe, expect, test } from 'vitest';
import { A, B, C, grant, OracleFixture, vote } from './fixture.ts';

describe('the election checker', () => {
  test('reports I-1 if two members lead the same term', () => {
    const fixture = OracleFixture.led();
    fixture.view(B, { role: 'leader' });
    expect(fixture.violated).toBe('I-1');
  });

  test('reports I-1 if a member leads the same term again after a restart', () => {
    const fixture = OracleFixture.led();
    fixture.crash(A);
    fixture.start(A, 2);
    fixture.send(A, B, { type: 'heartbeat', term: 2, commit: 0, probe: 0 });
    expect(fixture.violated).toBe('I-1');
  });

  test('reports I-2 if a member votes for two candidates, before and after a crash', () => {
    const fixture = OracleFixture.led();
    fixture.store(C, { term: 3, vote: 1 });
    fixture.send(C, A, grant(3));
    fixture.crash(C);
    fixture.send(C, B, grant(3));
    expect(fixture.violated).toBe('I-2');
  });

  test('reports I-2 if a candidate votes for another member in the same term', () => {
    const fixture = OracleFixture.led();
    fixture.store(C, { term: 3, vote: 3 });
    fixture.send(C, A, vote(3, 2, 2));
    fixture.send(C, B, grant(3));
    expect(fixture.violated).toBe('I-2');
  });

  test('reports I-3 if the term decreases on disk', () => {
    const fixture = OracleFixture.led();
    fixture.write(B, { term: 1 });
    expect(fixture.violated).toBe('I-3');
  });

  test('reports I-3 if a vote changes within its term', () => {
    const fixture = OracleFixture.led();
    fixture.write(B, { vote: 3 });
    expect(fixture.violated).toBe('I-3');
  });

  test('reports I-3 if the term decreases in memory', () => {
    const fixture = OracleFixture.led();
    fixture.view(B, { term: 1 });
    expect(fixture.violated).toBe('I-3');
  });
});
