/** The error for a submission that ends without a known outcome. */
import { parseTxId } from '@cairn/ledger';
import { type CairnError, type Rejection, rejection, unknownBecauseOf } from '@cairn/transport';
import { expect, test } from 'vitest';
import { errorOf, outcomeUnknown, pendingOf } from '../../src/submit/pending.ts';
import { CHANNEL } from '../support/sample-channel.ts';

test('the error for an unknown outcome never states that the transaction was not ordered', () => {
  const transaction = { id: parseTxId('a'), payload: Uint8Array.of(1) };
  const pending = pendingOf(transaction, 0, () => {});
  const messageAfter = (code: 'DEADLINE_PASSED' | 'NO_LEADER') => {
    pending.lastRejection = rejection(code, { channel: CHANNEL });
    return outcomeUnknown(CHANNEL, pending).error.message;
  };
  expect(messageAfter('DEADLINE_PASSED')).toMatch(/under the same id, which is always safe\.$/);
  expect(messageAfter('NO_LEADER')).toContain('Last error: The channel has no leader.');
});

test('an unknown outcome always has its reason as `cause`', () => {
  const transaction = { id: parseTxId('a'), payload: Uint8Array.of(1) };
  const pending = pendingOf(transaction, 0, () => {});
  const causeAfter = (last: Rejection | null, outcome?: Rejection) => {
    pending.lastRejection = last;
    const error = errorOf(outcome ?? outcomeUnknown(CHANNEL, pending), pending);
    const { code, message } = error.cause as CairnError;
    expect(error.toJSON()).toMatchObject({ cause: code, refusal: { error: { cause: code } } });
    return [code, message];
  };
  expect(causeAfter(null)).toEqual(['NO_ANSWER', 'No reply arrived in time.']);
  const silence = rejection('OUTCOME_UNKNOWN', { message: 'No reply arrived within 5 ms.' });
  expect(causeAfter(silence)).toEqual(['NO_ANSWER', 'No reply arrived within 5 ms.']);
  expect(causeAfter(rejection('NO_LEADER', {}))[0]).toBe('NO_LEADER');
  expect(causeAfter(rejection('OUTCOME_UNKNOWN', { cause: 'STOPPING' }))[0]).toBe('STOPPING');
  const named = unknownBecauseOf(rejection('DISCONNECTED', {}), CHANNEL, 'a');
  expect(causeAfter(null, named)[0]).toBe('DISCONNECTED');
  expect(errorOf(rejection('ID_CONFLICT', {}), pending).cause).toBeUndefined();
});
