import { StoreError, type StoreErrorCode } from '@cairn/store';
import { describeFailure } from '@cairn/toolkit';
import { expect, test } from 'vitest';

/**
 * This record is exhaustive, so a new error code does not compile until it is given an exit code.
 */
const exitCodes: Readonly<Record<StoreErrorCode, number>> = {
  DATA_DIRECTORY_IN_USE: 4,
  DATA_FILE_UNUSABLE: 3,
  LMDB_MISSING: 4,
  DATA_FILE_EXISTS: 1,
  STORE_MISSING: 3,
  DATA_FILE_DAMAGED: 5,
  RESTART_NEEDED: 1,
  RECORD_DAMAGED: 5,
  BLOCK_ELSEWHERE: 1,
  STORE_TOO_NEW: 1,
  STORE_TOO_OLD: 1,
  CHANNEL_EXISTS: 1,
  CHANNEL_UNKNOWN: 1,
  WRITE_FAILED: 1,
  WRITE_STALLED: 1,
  RULE_BROKEN: 1,
};

test.each(Object.entries(exitCodes))('the store error %s has exit code %i', (code, exitCode) => {
  const error = new StoreError(code as StoreErrorCode, 'A sentence.');
  expect(describeFailure(error).exitCode).toBe(exitCode);
});
