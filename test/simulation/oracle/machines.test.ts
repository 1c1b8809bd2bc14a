import { describe, expect, test } from 'vitest';
import { MESSAGES_PER_SECOND_MAX } from './bounds.ts';
import { A, acknowledgement, append, B, CHANNEL, memberOf, OracleFixture } from './fixture.ts';

describe('the oracle', () => {
  test('reports I-18 if a member sends a snapshot', () => {
    const fixture = OracleFixture.led();
    fixture.send(A, B, { type: 'snapshot', term: 2, snapshot: { index: 2, term: 2 } });
    expect(fixture.violated).toBe('I-18');
  });

  test('reports I-18 if a log no longer starts right after block 0', () => {
    const fixture = OracleFixture.led();
    fixture.write(B, {}, [], { first: 3 as never });
    expect(fixture.violated).toBe('I-18');
  });

  test('reports I-19 if a node floods the others', () => {
    const fixture = OracleFixture.led();
    const beat = { type: 'heartbeatResponse', term: 2, probe: 0 };
    for (let count = 0; count <= MESSAGES_PER_SECOND_MAX; count++) fixture.send(B, A, beat);
    expect(fixture.violated).toBe('I-19');
  });

  test('reports I-19 if too many appends are in flight to one member', () => {
    const fixture = OracleFixture.led();
    const progress = [{ id: memberOf(B), match: 0, inflight: 65 }];
    fixture.statuses.set(A, { term: 2, progress } as never);
    for (let leader = 0; leader < 9; leader++) fixture.view(A, { leader });
    expect(fixture.violated).toBe('I-19');
  });

  test('reports I-19 if a queue exceeds its limit', () => {
    const fixture = OracleFixture.led();
    fixture.load = { queued: 3, queuedMax: 2, queuedBytes: 0, queuedBytesMax: 9 };
    for (let leader = 0; leader < 9; leader++) fixture.view(A, { leader });
    expect(fixture.violated).toBe('I-19');
  });

  test('reports I-19 if an append exceeds the size limit', () => {
    const fixture = OracleFixture.led();
    const entries = [1, 2].map(() => ({ kind: 'data', term: 2, data: new Uint8Array(300_000) }));
    fixture.send(A, B, append(2, 2, 2, entries));
    expect(fixture.violated).toBe('I-19');
  });

  test('reports I-21 if a process sends a message after its disk has failed', () => {
    const fixture = OracleFixture.led();
    fixture.observer.diskFailed(B, 'error');
    fixture.send(B, A, { type: 'heartbeatResponse', term: 2, probe: 0 });
    expect(fixture.violated).toBe('I-21');
  });

  test('reports I-21 if a failed channel sends an acknowledgement', () => {
    const fixture = OracleFixture.led();
    const failed = { kind: 'channelFailed', channel: CHANNEL, code: 'X', message: 'x' } as const;
    fixture.observer.life(B, failed);
    fixture.send(B, A, acknowledgement(2, 2));
    expect(fixture.violated).toBe('I-21');
  });

  test('allows a failed channel to send again after a restart', () => {
    const fixture = OracleFixture.led();
    const failed = { kind: 'channelFailed', channel: CHANNEL, code: 'X', message: 'x' } as const;
    fixture.observer.life(B, failed);
    fixture.crash(B);
    fixture.start(B, 2);
    fixture.send(B, A, acknowledgement(2, 2));
    expect(fixture.violated).toBeNull();
  });

  test.each(['damaged', 'misrouted'] as const)(
    'reports I-23 if %s bytes change the state',
    (kind) => {
      const fixture = OracleFixture.led();
      fixture.observer.garbageDelivered(B, 'a subject', kind);
      fixture.event -= 1;
      fixture.view(B, { term: 3 });
      expect(fixture.violated).toBe('I-23');
    },
  );

  test('reports I-23 if a node accepts a frame from an attacker without a signing key', () => {
    const fixture = OracleFixture.led();
    fixture.observer.garbageDelivered(B, 'a subject', 'accepted');
    expect(fixture.violated).toBe('I-23');
  });

  test('allows the intact part of a damaged append to change the state', () => {
    const fixture = OracleFixture.led();
    fixture.observer.garbageDelivered(B, 'a subject', 'damagedBlock');
    fixture.event -= 1;
    fixture.view(B, { commit: 2 });
    expect(fixture.violated).toBeNull();
  });

  test('allows a later event to change the state after an invalid frame', () => {
    const fixture = OracleFixture.led();
    fixture.observer.garbageDelivered(B, 'a subject', 'damaged');
    fixture.view(B, { term: 3 });
    expect(fixture.violated).toBeNull();
  });
});
