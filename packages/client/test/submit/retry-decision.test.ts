import { rejection } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { decideRetry, resultOfRejection } from '../../src/submit/retry-decision.ts';
import { receiptOf } from '../support/scripted-orderer.ts';

const rejected = (code: Parameters<typeof rejection>[0], details = {}) =>
  resultOfRejection(rejection(code, details));

describe('interpreting a result', () => {
  test('a receipt settles the submission, even a duplicate', () => {
    const receipt = receiptOf('a', { duplicate: true });
    expect(decideRetry({ kind: 'receipt', receipt }, true)).toEqual({
      kind: 'settled',
      outcome: receipt,
    });
  });

  test('a permanent rejection is final if it is certain that no earlier attempt was ordered', () => {
    expect(decideRetry(rejected('TRANSACTION_TOO_LARGE'), false)).toMatchObject({
      kind: 'settled',
    });
  });

  test('a permanent rejection leaves the outcome unknown after an uncertain attempt', () => {
    expect(decideRetry(rejected('TRANSACTION_TOO_LARGE'), true)).toMatchObject({ kind: 'unknown' });
  });

  test('an id conflict is always final, because it proves that no attempt was ordered', () => {
    expect(decideRetry(rejected('ID_CONFLICT'), true)).toMatchObject({ kind: 'settled' });
  });

  test('a retryable rejection causes a retry, and does not make the outcome uncertain', () => {
    for (const code of [
      'NOT_LEADER',
      'NO_LEADER',
      'OVERLOADED',
      'STOPPING',
      'THROTTLED',
    ] as const) {
      expect(decideRetry(rejected(code), false)).toMatchObject({
        kind: 'again',
        isAmbiguous: false,
      });
    }
  });

  test('an uncertain outcome stays uncertain after later rejections', () => {
    expect(decideRetry(rejected('NOT_LEADER'), true)).toMatchObject({
      kind: 'again',
      isAmbiguous: true,
    });
  });

  test('a 504 makes the outcome uncertain, unless the transaction was never proposed', () => {
    expect(decideRetry(rejected('OUTCOME_UNKNOWN'), false)).toMatchObject({ isAmbiguous: true });
    expect(decideRetry(rejected('DEADLINE_PASSED'), false)).toMatchObject({ isAmbiguous: false });
  });

  test('a rejection with a `cause` shows that this attempt was not ordered, but says nothing about earlier uses of the id', () => {
    const result = rejected('OUTCOME_UNKNOWN', { cause: 'NOT_LEADER' });
    expect(decideRetry(result, false)).toMatchObject({ isAmbiguous: false, isOfId: false });
    expect(decideRetry(rejected('OVERLOADED'), false)).toMatchObject({ isOfId: true });
  });

  test('a missing reply makes the outcome uncertain', () => {
    const result = { kind: 'silence', rejection: rejection('NO_ANSWER') } as const;
    expect(decideRetry(result, false)).toMatchObject({ kind: 'again', isAmbiguous: true });
  });
});
