/** Assertions for the code of a thrown or returned `LedgerError`. */
import { LedgerError, type LedgerErrorCode } from '@cairn/ledger';
import { expect } from 'vitest';

export function expectThrown(action: () => unknown, code: LedgerErrorCode): void {
  expect(codeOf(() => action())).toBe(code);
}

export function expectReturned(value: unknown, code: LedgerErrorCode): void {
  expect(value instanceof LedgerError ? value.code : value).toBe(code);
}

function codeOf(action: () => unknown): unknown {
  try {
    return action();
  } catch (error) {
    return error instanceof LedgerError ? error.code : error;
  }
}
