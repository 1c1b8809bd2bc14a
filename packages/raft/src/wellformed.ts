/**
 * Validates the numbers in a member's message before they are stored, compared or used as loop
 * bounds. There are three checks:
 * - `isWellFormed`: Is the message internally consistent? The core checks every message.
 * - `faultOf`: Could a correct member have sent it to this receiver? The host checks this first.
 * - `plausibleTermAt`: Could elections have reached this term by now? This uses the host's clock.
 *
 * A message that fails a check has no effect and gets no response.
 */

import { unreachable } from './assert.ts';
import type { Index, Message, MessageOf, Role, Term } from './types.ts';

/** No counter ever reaches this limit, which guarantees that `number + 1` is a safe integer. */
const numberMax = 2 ** 53 - 2 ** 32;

/** The maximum number of entries that a follower accepts in one append. */
export const messageEntriesMax = 4096;

/** The receiver's state for the checks; `RaftCore` implements it. */
export interface Receiver {
  readonly role: Role;
  readonly term: Term;
  readonly lastIndex: Index;
}

export const messageFaults = [
  /** The message's numbers are inconsistent. */
  'badNumber',
  /** Orderers never send this type of message. */
  'kindNotInUse',
  /** The term is higher than elections could have reached. */
  'unexplainedTerm',
  /** The response refers to entries that this leader never had. */
  'beyondLog',
] as const;

export type MessageFault = (typeof messageFaults)[number];

/**
 * Returns the highest plausible term at the given time. An election takes longer than a
 * millisecond, so no group has held more elections than there have been milliseconds since 1970.
 * The bound grows with time, so even if a faulty member raises the term to the bound, the group can
 * hold its next election a millisecond later. The result has a minimum, for receivers that do not
 * know the time yet. That minimum allows one election per second for 136 years.
 */
export function plausibleTermAt(timeMs: number): number {
  return Math.min(Math.max(2 ** 32, timeMs), plausibleTermMax);
}

/** This limit corresponds to the year 2248, which even a badly wrong clock will not show. */
export const plausibleTermMax = 2 ** 43;

/** Returns null if a correct member could have sent this. `termMax` is the highest valid term. */
export function faultOf(
  message: Message,
  receiver: Receiver,
  termMax: number,
): MessageFault | null {
  // The log is never compacted, so members never send snapshots.
  if (message.type === 'snapshot') return 'kindNotInUse';
  if (!isWellFormed(message)) return 'badNumber';
  if (message.term > termMax) return 'unexplainedTerm';
  switch (message.type) {
    case 'append':
      return isPlausibleLeaderLog(message) ? null : 'badNumber';
    case 'appendResponse':
      return isPlausibleResponse(receiver, message) ? null : 'beyondLog';
    default:
      return null;
  }
}

/**
 * Checks that each new term in an append starts with a no-op, and that no-ops appear nowhere else.
 * The mapping from block numbers to log indexes relies on this. Term 1 starts without a no-op, but
 * its first entry is in every log from the beginning and is never sent.
 */
function isPlausibleLeaderLog({ entries, prevTerm }: MessageOf<'append'>): boolean {
  if (entries.length > messageEntriesMax) return false;
  let term = prevTerm;
  for (const entry of entries) {
    if ((entry.kind === 'noop') !== entry.term > term) return false;
    term = entry.term;
  }
  return true;
}

/** A member can acknowledge or reject only entries that this leader has sent in its term. */
function isPlausibleResponse(
  { role, term, lastIndex }: Receiver,
  message: MessageOf<'appendResponse'>,
): boolean {
  return role !== 'leader' || message.term !== term || message.index <= lastIndex;
}

export function isWellFormed(message: Message): boolean {
  if (!isMember(message.from) || message.from === message.to) return false;
  if (!isNatural(message.term) || message.term === 0) return false;
  switch (message.type) {
    case 'append':
      return (
        allNatural(message.prevIndex, message.prevTerm, message.commit) &&
        hasContiguousEntries(message)
      );
    case 'appendResponse':
      return isNatural(message.index) && (!message.reject || isValidHint(message));
    case 'heartbeat':
      return isNatural(message.commit);
    case 'vote':
      return allNatural(message.lastIndex, message.lastTerm) && message.lastTerm <= message.term;
    case 'snapshot':
      return false;
    case 'voteResponse':
    case 'heartbeatResponse':
    case 'timeoutNow':
      return true;
    default:
      return unreachable(message);
  }
}

/** The hint must not be above the rejected index. */
function isValidHint(message: Extract<Message, { type: 'appendResponse'; reject: true }>): boolean {
  const { index, hintIndex, hintTerm } = message;
  return allNatural(hintIndex, hintTerm) && hintIndex <= index;
}

/** Checks that entries follow prevIndex without gaps, with ascending terms up to the leader's. */
function hasContiguousEntries(message: MessageOf<'append'>): boolean {
  let index: number = message.prevIndex;
  let term: number = message.prevTerm;
  for (const entry of message.entries) {
    if (entry.index !== index + 1 || entry.term < term) return false;
    index = entry.index;
    term = entry.term;
  }
  return term <= message.term && message.entries.every((entry) => entry.term > 0);
}

const isMember = (id: number): boolean => isNatural(id) && id > 0;

const allNatural = (...values: readonly number[]): boolean => values.every(isNatural);

function isNatural(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0 && value <= numberMax;
}
