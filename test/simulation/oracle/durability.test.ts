import { describe, expect, test } from 'vitest';
import {
  A,
  acknowledgement,
  B,
  C,
  CHANNEL,
  entry,
  grant,
  memberOf,
  OracleFixture,
  replicated,
  vote,
} from './fixture.ts';

describe('the durability checker', () => {
  test('reports I-4 if a vote is sent before it is on disk', () => {
    const fixture = OracleFixture.led();
    fixture.write(C, { term: 3, vote: 2 });
    fixture.send(C, B, grant(3));
    expect(fixture.violated).toBe('I-4');
  });

  test("reports I-4 if a vote request is sent before the candidate's own vote is on disk", () => {
    const fixture = OracleFixture.led();
    fixture.write(C, { term: 3, vote: 3 });
    fixture.send(C, B, vote(3, 2, 2));
    expect(fixture.violated).toBe('I-4');
  });

  test('reports I-4 if a candidate claims an entry that it does not hold', () => {
    const fixture = OracleFixture.led();
    fixture.store(C, { term: 3, vote: 3 });
    fixture.view(C, { term: 3, role: 'candidate' });
    fixture.send(C, B, vote(3, 3, 2));
    expect(fixture.violated).toBe('I-4');
  });

  test('reports I-4 if an acknowledgement is sent before its entry is on disk', () => {
    const fixture = OracleFixture.led();
    fixture.write(B, {}, [entry(3, 2, 'a')]);
    fixture.send(B, A, acknowledgement(2, 3));
    expect(fixture.violated).toBe('I-4');
  });

  test("reports I-4 if a follower acknowledges an entry that differs from the leader's", () => {
    const fixture = OracleFixture.led();
    fixture.store(A, {}, [entry(3, 2, 'a')]);
    fixture.store(B, { term: 3 }, [entry(3, 1, 'b')]);
    fixture.store(C, { term: 2 }, [entry(3, 1, 'b')]);
    fixture.failures.length = 0;
    fixture.send(C, A, acknowledgement(2, 3));
    expect(fixture.violated).toBe('I-4');
  });

  test('ignores a delayed message from an earlier term', () => {
    const fixture = OracleFixture.led();
    fixture.store(C, { term: 4, vote: 0 });
    fixture.send(C, A, acknowledgement(2, 3));
    fixture.send(C, B, vote(3, 9, 2));
    expect(fixture.violated).toBeNull();
  });

  test("reports I-13 if a leader's match index covers an entry that the member lacks", () => {
    const fixture = OracleFixture.led();
    for (const node of [A, B]) fixture.store(node, {}, [entry(3, 2, 'a')]);
    const member = (node: string, match: number) => ({ id: memberOf(node), match });
    const progress = [member(A, 3), member(B, 3), member(C, 3)];
    fixture.statuses.set(A, { term: 2, progress } as never);
    fixture.view(A, { last: 3, commit: 3 });
    expect(fixture.violated).toBe('I-13');
  });

  test('reports I-13 if a heartbeat commits an entry that its receiver lacks', () => {
    const fixture = OracleFixture.led();
    for (const node of [A, B]) fixture.store(node, {}, [entry(3, 2, 'a')]);
    fixture.send(A, C, { type: 'heartbeat', term: 2, commit: 2, probe: 0 });
    expect(fixture.violated).toBeNull();
    fixture.send(A, C, { type: 'heartbeat', term: 2, commit: 3, probe: 0 });
    expect(fixture.violated).toBe('I-13');
  });

  test('reports I-15 if a restarted process has fewer entries than its disk', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.crash(B);
    fixture.observer.life(B, { kind: 'started', life: 2 });
    const view = { nodeId: memberOf(B), role: 'follower', leader: memberOf(A) } as const;
    const found = { ...view, term: 2, commit: 2, applied: 2, last: 2 };
    fixture.observer.channelChanged(B, CHANNEL, found as never, null);
    expect(fixture.violated).toBe('I-15');
  });

  test('reports I-15 if a log is written with a gap', () => {
    const fixture = OracleFixture.led();
    fixture.write(B, {}, [entry(4, 2, 'b')]);
    expect(fixture.violated).toBe('I-15');
  });

  test('reports I-15 if a later write becomes durable before an earlier one', () => {
    const fixture = OracleFixture.led();
    fixture.write(B, {}, [entry(3, 2, 'a')]);
    const unknown = { seq: 999, resetChannels: [], operations: 1, channels: [{} as never] };
    fixture.observer.diskDurable(B, unknown);
    expect(fixture.violated).toBe('I-15');
  });

  test('rereads a rolled-back disk, and disregards its earlier votes and entries', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.send(C, A, acknowledgement(2, 3));
    fixture.store(C, { term: 3, vote: 2 });
    fixture.send(C, B, grant(3));
    fixture.crash(C);
    fixture.rollBack(C, { term: 2, commit: 2 }, [entry(1, 1, 'config 0'), entry(2, 2)]);
    fixture.start(C, 2);
    fixture.store(C, { term: 3, vote: 1 });
    fixture.send(C, A, grant(3));
    expect(fixture.violated).toBeNull();
    fixture.send(C, A, acknowledgement(3, 3));
    expect(fixture.violated).toBe('I-4');
  });

  test('allows flipped bits in a restored copy', () => {
    const fixture = replicated(OracleFixture.led());
    fixture.crash(C);
    const copy = [entry(1, 1, 'config 0'), entry(2, 2), entry(3, 2, 'flipped')];
    fixture.rollBack(C, { term: 2, commit: 2 }, copy);
    expect(fixture.violated).toBeNull();
  });

  test.each([
    { where: 'in the middle', terms: [1, 130, 2] },
    { where: 'at the end', terms: [1, 2, 66] },
  ])('recognizes the entries of a restored copy with a corrupted term $where', ({ terms }) => {
    const fixture = replicated(OracleFixture.led());
    fixture.crash(C);
    const copy = terms.map((term, at) => entry(at + 1, term, at === 0 ? 'config 0' : undefined));
    fixture.rollBack(C, { term: 2, commit: 2 }, copy);
    fixture.start(C, 2);
    expect(fixture.violated).toBeNull();
  });
});
