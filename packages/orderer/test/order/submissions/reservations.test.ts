import { headerNames, reservationOf } from '@cairn/transport';
import { expect, test } from 'vitest';
import { KeyReservations, RESERVED_KEYS_MAX } from '../../../src/order/submissions/reservations.ts';

const since = (height: number) => ({ height, durationMs: 100 });

test('only younger batches yield, and only until the reservation expires or is released', () => {
  const keys = new KeyReservations();
  keys.reserve(['payment-17', 'shop@4'], since(5), 0);
  const yields = [since(4), since(5), since(6), undefined].map(
    (own) => keys.findOlder(['shop@5'], own, 99) !== null,
  );
  expect(yields).toEqual([false, false, true, true]);
  expect(keys.findOlder(['payment-17', 'shop', 'other@1'], undefined, 0)).toBeNull();
  expect([keys.findOlder(['shop@5'], undefined, 100), keys.isAnyActive(100)]).toEqual([
    null,
    false,
  ]);
  keys.release(since(6));
  expect(keys.isAnyActive(0)).toBe(true);
  keys.release(since(5));
  expect(keys.isAnyActive(0)).toBe(false);
});

test.each([[[5, 6]], [[6, 5]]])('the oldest of the batches %j gets a shared key', (heights) => {
  const keys = new KeyReservations();
  for (const height of heights) keys.reserve(['shop@4'], since(height), 0);
  expect(keys.findOlder(['shop@5'], undefined, 0)).toMatchObject({ key: 'shop', height: 5 });
});

test('the number of reserved keys is bounded, and expired keys make room', () => {
  const keys = new KeyReservations();
  keys.reserve(
    Array.from({ length: RESERVED_KEYS_MAX }, (_, at) => `key-${at}@1`),
    since(1),
    0,
  );
  const isReservedAt = (nowMs: number) => {
    keys.reserve(['shop@1'], since(2), nowMs);
    return keys.findOlder(['shop@1'], undefined, nowMs) !== null;
  };
  expect([99, 100].map(isReservedAt)).toEqual([false, true]);
});

test('a reservation lasts at most five seconds, and a malformed header reserves nothing', () => {
  const parse = (text: string) =>
    reservationOf({ header: (name) => (name === headerNames.reserve ? text : undefined) });
  expect(parse('7 999999')).toEqual({ height: 7, durationMs: 5_000 });
  expect(['', '7', '-1 5', '7 1e3'].filter(parse)).toEqual([]);
});
