/**
 * Holds the effects that the host has not collected yet.
 *
 * Invariants:
 * O1 A message that depends on this node's durable state is held until that state is written. This
 *    applies to vote requests, which imply the candidate's own vote, and to all vote and append
 *    responses, which carry the term. `RaftCore.take` returns these messages together with the
 *    write. Pre-votes change no state and are not held.
 * O2 If an entry is truncated before it is written, its pending acknowledgement is dropped.
 */

import type { Index, Message, RaftEvent } from './types.ts';

export interface Outbox {
  send: Message[];
  afterWrite: Message[];
  events: RaftEvent[];
}

export const isEmpty = (outbox: Outbox): boolean =>
  outbox.send.length === 0 && outbox.afterWrite.length === 0 && outbox.events.length === 0;

/** The part of the node's state that these functions need. */
interface Sender {
  readonly outbox: Outbox;
}

/**
 * Queues a message. This is the only place that decides which messages wait for the disk. Callers
 * write each message as a complete object literal, so that each message type has a single object
 * shape and nothing is copied.
 */
export function queueMessage({ outbox }: Sender, message: Message): void {
  (waitsForDisk(message) ? outbox.afterWrite : outbox.send).push(message);
}

export function emit({ outbox }: Sender, event: RaftEvent): void {
  outbox.events.push(event);
}

/** Emits a log line. The wording follows etcd's Raft library, which operators already know. */
export function trace(
  sender: Sender,
  level: 'debug' | 'info' | 'warn' | 'error',
  text: string,
): void {
  emit(sender, { type: 'trace', level, text });
}

/** Emits a log line that recurs for as long as its cause lasts, such as in each pre-vote. */
export function traceRecurring(
  sender: Sender,
  level: 'info' | 'warn' | 'error',
  text: string,
  repeatKey = text,
): void {
  emit(sender, { type: 'trace', level, text, repeatKey });
}

function waitsForDisk(message: Message): boolean {
  switch (message.type) {
    case 'vote':
    case 'voteResponse':
      return !message.pre;
    case 'appendResponse':
      return true;
    default:
      return false;
  }
}

/**
 * Drops the acknowledgements of entries that were truncated at `from` before being written (O2).
 */
export function withdrawAcknowledgements(outbox: Outbox, from: Index): void {
  outbox.afterWrite = outbox.afterWrite.filter(
    (message) => message.type !== 'appendResponse' || message.reject || message.index < from,
  );
}
