import { rejection } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { resultOfRejection, verdictOf } from '../../src/submit/retry-decision.ts';
import { receiptOf } from '../support/scripted-orderer.ts';

const rejected = (code: Parameters<typeof rejection>[0], details = {}) =>
  resultOfRejection(rejection(code, details));

describe('interpreting a result', () => {
  test('a receipt settles the submission, even a duplicate', () => {
    const receipt = receiptOf('a', { duplicate: true });
    expect(verdictOf({ kind: 'receipt', receipt }, true)).toEqual({
      kind: 'settled',
      outcome: receipt,
    });
  });

  test('a permanent rejection is final if it is certain that no earlier attempt was ordered', () => {
    expect(verdictOf(rejected('TRANSACTION_TOO_LARGE'), false)).toMatchObject({ kind: 'settled' });
  });

  test('a permanent rejection leaves the outcome unknown after an uncertain attempt', () => {
    expect(verdictOf(rejected('TRANSACTION_TOO_LARGE'), true)).toMatchObject({ kind: 'unknown' });
  });

  test('an id conflict is always final, because it proves that no attempt was ordered', () => {
    expect(verdictOf(rejected('ID_CONFLICT'), true)).toMatchObject({ kind: 'settled' });
  });

  test('a retryable rejection causes a retry, and does not make the outcome uncertain', () => {
    for (const code of [
      'NOT_LEADER',
      'NO_LEADER',
      'OVERLOADED',
      'STOPPING',
      'THROTTLED',
    ] as const) {
      expect(verdictOf(rejected(code), false)).toMatchObject({ kind: 'again', isAmbiguous: false });
    }
  });

  test('an uncertain outcome stays uncertain after later rejections', () => {
    expect(verdictOf(rejected('NOT_LEADER'), true)).toMatchObject({
      kind: 'again',
      isAmbiguous: true,
    });
  });

  test('a 504 makes the outcome uncertain, unless the transaction was never proposed', () => {
    expect(verdictOf(rejected('OUTCOME_UNKNOWN'), false)).toMatchObject({ isAmbiguous: true });
    expect(verdictOf(rejected('DEADLINE_PASSED'), false)).toMatchObject({ isAmbiguous: false });
  });

  test('a rejection with a `cause` shows that this attempt was not ordered, but says nothing about earlier uses of the id', () => {
    const result = rejected('OUTCOME_UNKNOWN', { cause: 'NOT_LEADER' });
    expect(verdictOf(result, false)).toMatchObject({ isAmbiguous: false, isOfId: false });
    expect(verdictOf(rejected('OVERLOADED'), false)).toMatchObject({ isOfId: true });
  });

  test('a missing reply makes the outcome uncertain', () => {
    const result = { kind: 'silence', rejection: rejection('NO_ANSWER') } as const;
    expect(verdictOf(result, false)).toMatchObject({ kind: 'again', isAmbiguous: true });
  });
});
