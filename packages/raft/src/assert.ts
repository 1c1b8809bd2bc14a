/**
 * Assertions that stay enabled in production, and constructors for the branded number types.
 *
 * A group must stop after an invariant violation, because it could otherwise lose or fork committed
 * data. A message from another member must never cause a violation, so invalid input is dropped on
 * arrival.
 */

import type { Index, MemberId, Term } from './types.ts';

/** The core's state is inconsistent. The host must stop the group and preserve its data. */
export class RaftInvariantError extends Error {
  readonly code = 'RAFT_INVARIANT';

  constructor(message: string) {
    super(message);
    this.name = 'RaftInvariantError';
  }
}

export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new RaftInvariantError(message);
}

/** Throws like `assert`. Hot paths use it so that the message is built only on failure. */
export function throwViolation(message: string): never {
  throw new RaftInvariantError(message);
}

export function unreachable(value: never): never {
  throw new RaftInvariantError(`unexpected variant ${JSON.stringify(value)}`);
}

export const toIndex = (value: number): Index => requireNatural(value, 'index') as Index;
export const toTerm = (value: number): Term => requireNatural(value, 'term') as Term;
export const toMemberId = (value: number): MemberId =>
  requireNatural(value, 'member id') as MemberId;

function requireNatural(value: number, what: string): number {
  if (Number.isSafeInteger(value) && value >= 0) return value;
  return throwViolation(`${what} ${value} is not a safe integer >= 0`);
}

export const NO_MEMBER = 0 as MemberId;
export const NO_INDEX = 0 as Index;
export const NO_TERM = 0 as Term;

export const indexAfter = (index: Index, count = 1): Index => toIndex(index + count);
export const indexBefore = (index: Index): Index => toIndex(index - 1);
export const lowerIndex = (a: Index, b: Index): Index => (a < b ? a : b);
export const higherIndex = (a: Index, b: Index): Index => (a > b ? a : b);
