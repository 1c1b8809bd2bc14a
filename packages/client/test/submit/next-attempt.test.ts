import { describe, expect, test } from 'vitest';
import { ATTEMPT_TIMEOUT_MS } from '../../src/limits.ts';
import {
  attemptTimeoutMs,
  FIRST_ROUTE,
  type FrameEvent,
  nextAttempt,
  type PauseKind,
  pauseMs,
  type Route,
} from '../../src/submit/next-attempt.ts';

const route: Route = { orderer: 'one', transactionsMax: 10, bodyBytesMax: 100_000, slowestMs: 100 };
const transactionsMax = Number.POSITIVE_INFINITY;

test.each<[FrameEvent, Partial<Route>, number, PauseKind]>([
  [{ kind: 'reply', bytes: 100, tookMs: 5, isRejected: false }, { slowestMs: 95 }, 0, 'requested'],
  [
    { kind: 'reply', bytes: 100, tookMs: 300, isRejected: true },
    { orderer: null, slowestMs: 300 },
    0,
    'requested',
  ],
  [
    { kind: 'reply', bytes: 20_000, tookMs: 100, isRejected: false },
    { bodyBytesMax: 300_000 },
    0,
    'requested',
  ],
  [{ kind: 'tooLarge', transactions: 9 }, { transactionsMax: 4 }, 2, 'none'],
  [{ kind: 'tooLarge', transactions: 50 }, {}, 2, 'none'],
  [{ kind: 'noReply', orderer: 'one', leader: 'one' }, {}, 3, 'none'],
  [{ kind: 'noReply', orderer: 'one', leader: 'two' }, { orderer: 'two' }, 0, 'none'],
  [{ kind: 'noReply', orderer: 'one', leader: null }, { orderer: null }, 0, 'none'],
  [{ kind: 'newLeader', leader: 'two' }, { orderer: 'two' }, 2, 'none'],
  [
    { kind: 'disconnected', bytes: 200_000 },
    { transactionsMax, bodyBytesMax: 50_000 },
    2,
    'jitter',
  ],
  [{ kind: 'disconnected', bytes: 40_000 }, { transactionsMax, bodyBytesMax: 32_768 }, 2, 'jitter'],
  [{ kind: 'disconnected', bytes: 100 }, { transactionsMax }, 2, 'jitter'],
  [{ kind: 'noResponders' }, { ...FIRST_ROUTE, slowestMs: 100 }, 2, 'leader'],
])('the event %j changes the route by %o', (event, changed, timeouts, pause) => {
  const next = { route: { ...route, ...changed }, timeouts, pause };
  expect(nextAttempt(event, route, 2)).toEqual(next);
});

test('retryAfterMs affects only the delay that follows the reply containing it', () => {
  const least = { below: () => 0, bytes: (count: number) => new Uint8Array(count) };
  const pauses = ['none', 'jitter', 'leader', 'requested'] as const;
  expect(pauses.map((pause) => pauseMs(least, pause, 1, 900))).toEqual([0, 50, 50, 900]);
});

describe('the timeout of an attempt', () => {
  const slow = { ...route, slowestMs: 1_000 };

  test('doubles with each missing reply, up to four seconds', () => {
    const found = [0, 1, 9].map((timeouts) => attemptTimeoutMs(FIRST_ROUTE, timeouts, 60_000));
    expect(found).toEqual([ATTEMPT_TIMEOUT_MS, 2 * ATTEMPT_TIMEOUT_MS, 4_000]);
  });

  test('is three times the latency of a slow reply, if the deadline allows', () => {
    const found = [60_000, 2_500, 1].map((remainingMs) => attemptTimeoutMs(slow, 0, remainingMs));
    expect(found).toEqual([3_000, 2_500, ATTEMPT_TIMEOUT_MS]);
  });
});
