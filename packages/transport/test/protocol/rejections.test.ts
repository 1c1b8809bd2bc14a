import { inspect } from 'node:util';
import { describe, expect, test } from 'vitest';
import {
  CairnError,
  cairnError,
  errorCodes,
  errorRow,
  exitCodeOf,
  exitCodeOfError,
  isErrorCode,
  rejection,
} from '../../src/index.ts';

describe('the error table', () => {
  test.each(errorCodes)('%s explains what happened and what to do, in sentences', (code) => {
    const row = errorRow(code);
    expect(code).toMatch(/^[A-Z][A-Z0-9]*(_[A-Z0-9]+)*$/);
    expect(row.meaning).toMatch(/^[A-Z].*\.$/);
    expect(row.whatToDo).toMatch(/^[A-Z].*\.$/);
  });

  test.each(errorCodes)('%s has a retry delay if and only if it is retryable', (code) => {
    const row = errorRow(code);
    expect(row.retryAfterMs !== undefined).toBe(row.retryable);
  });

  test('marks only transient errors as retryable', () => {
    const retryable = errorCodes.filter((code) => errorRow(code).retryable);
    expect(new Set(retryable.map((code) => errorRow(code).status))).toEqual(
      new Set([409, 429, 503, 504, 507]),
    );
  });

  test('distinguishes its codes from other strings', () => {
    expect(isErrorCode('NOT_LEADER')).toBe(true);
    expect(isErrorCode('toString')).toBe(false);
    expect(isErrorCode('NOT_A_CODE')).toBe(false);
  });
});

describe('a rejection', () => {
  test('takes status, retryability and text from the table', () => {
    expect(rejection('NOT_LEADER', { leader: 'orderer2' })).toEqual({
      status: 503,
      error: {
        code: 'NOT_LEADER',
        message: 'This orderer is not the leader of the channel.',
        retryable: true,
        retryAfterMs: 200,
        leader: 'orderer2',
      },
    });
  });

  test('includes the known details, and no others', () => {
    const details = { message: 'Block 9 is not there yet.', height: 5, leader: undefined };
    expect(
      rejection('BLOCK_NOT_FOUND', { ...details, channel: 'mychannel', id: 'payment-17' }),
    ).toEqual({
      status: 404,
      channel: 'mychannel',
      id: 'payment-17',
      error: {
        code: 'BLOCK_NOT_FOUND',
        message: 'Block 9 is not there yet.',
        retryable: false,
        height: 5,
      },
    });
  });

  test('distinguishes "there is no leader" (null) from a leader field that is omitted', () => {
    expect(rejection('NOT_LEADER', { leader: null }).error.leader).toBeNull();
    expect('leader' in rejection('NOT_LEADER').error).toBe(false);
  });

  test('with the code DEADLINE_PASSED reports that the transaction was never proposed', () => {
    expect(rejection('DEADLINE_PASSED').error.proposed).toBe(false);
    expect('proposed' in rejection('OUTCOME_UNKNOWN').error).toBe(false);
  });

  test('has no retry delay if a retry cannot succeed', () => {
    expect('retryAfterMs' in rejection('ID_CONFLICT', { retryAfterMs: 5 }).error).toBe(false);
    expect(rejection('OVERLOADED', { retryAfterMs: 5 }).error.retryAfterMs).toBe(5);
  });
});

describe('a CairnError', () => {
  test('is printed without the fields that repeat its message, but keeps them in JSON', () => {
    const error = cairnError('NO_NATS', { message: 'No NATS server answers.' });
    expect(inspect(error)).toMatch(/\{\n {2}code: 'NO_NATS'\n\}$/);
    expect(JSON.parse(JSON.stringify(error))).toEqual({
      name: 'CairnError',
      code: 'NO_NATS',
      refusal: error.refusal,
    });
  });

  test('represents a rejection as an exception', () => {
    const cause = new Error('socket');
    const error = cairnError('NO_NATS', { message: 'No NATS server answers.' }, cause);
    expect(error).toBeInstanceOf(CairnError);
    expect(error).toMatchObject({ code: 'NO_NATS', status: 503, retryable: true, cause });
    expect(error.message).toBe('No NATS server answers.');
    expect(error.refusal).toEqual(rejection('NO_NATS', { message: 'No NATS server answers.' }));
  });

  test('has the exit code for its status, except that a failed verification has its own exit code', () => {
    expect(exitCodeOfError(cairnError('CHANNEL_NOT_FOUND'))).toBe(3);
    expect(exitCodeOfError(cairnError('VERIFICATION_FAILED'))).toBe(5);
  });
});

test.each([
  [200, 0],
  [400, 1],
  [401, 1],
  [403, 1],
  [404, 3],
  [409, 1],
  [413, 1],
  [429, 4],
  [500, 1],
  [503, 4],
  [504, 4],
])('status %d maps to exit code %d', (status, exitCode) => {
  expect(exitCodeOf(status)).toBe(exitCode);
});
