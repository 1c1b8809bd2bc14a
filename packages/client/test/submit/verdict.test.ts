import { refusal } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { answerOfRefusal, verdictOf } from '../../src/submit/verdict.ts';
import { receiptOf } from '../support/scripted-orderer.ts';

const refused = (code: Parameters<typeof refusal>[0], details = {}) =>
  answerOfRefusal(refusal(code, details));

describe('interpreting an answer', () => {
  test('a receipt settles the submission, even a duplicate', () => {
    const receipt = receiptOf('a', { duplicate: true });
    expect(verdictOf({ kind: 'receipt', receipt }, true)).toEqual({
      kind: 'settled',
      outcome: receipt,
    });
  });

  test('a permanent refusal is final if it is certain that no earlier attempt was ordered', () => {
    expect(verdictOf(refused('TRANSACTION_TOO_LARGE'), false)).toMatchObject({ kind: 'settled' });
  });

  test('a permanent refusal leaves the outcome unknown after an uncertain attempt', () => {
    expect(verdictOf(refused('TRANSACTION_TOO_LARGE'), true)).toMatchObject({ kind: 'unknown' });
  });

  test('an id conflict is always final, because it proves that no attempt was ordered', () => {
    expect(verdictOf(refused('ID_CONFLICT'), true)).toMatchObject({ kind: 'settled' });
  });

  test('a retryable refusal causes a retry, and does not make the outcome uncertain', () => {
    for (const code of [
      'NOT_LEADER',
      'NO_LEADER',
      'OVERLOADED',
      'STOPPING',
      'THROTTLED',
    ] as const) {
      expect(verdictOf(refused(code), false)).toMatchObject({ kind: 'again', inDoubt: false });
    }
  });

  test('an uncertain outcome stays uncertain after later refusals', () => {
    expect(verdictOf(refused('NOT_LEADER'), true)).toMatchObject({ kind: 'again', inDoubt: true });
  });

  test('a 504 makes the outcome uncertain, unless the transaction was never proposed', () => {
    expect(verdictOf(refused('OUTCOME_UNKNOWN'), false)).toMatchObject({ inDoubt: true });
    expect(verdictOf(refused('DEADLINE_PASSED'), false)).toMatchObject({ inDoubt: false });
  });

  test('a refusal with a `cause` shows that this attempt was not ordered, but says nothing about earlier uses of the id', () => {
    const answer = refused('OUTCOME_UNKNOWN', { cause: 'NOT_LEADER' });
    expect(verdictOf(answer, false)).toMatchObject({ inDoubt: false, isOfId: false });
    expect(verdictOf(refused('OVERLOADED'), false)).toMatchObject({ isOfId: true });
  });

  test('a missing reply makes the outcome uncertain', () => {
    const answer = { kind: 'silence', refusal: refusal('NO_ANSWER') } as const;
    expect(verdictOf(answer, false)).toMatchObject({ kind: 'again', inDoubt: true });
  });
});
