/**
 * Decides whether an exception thrown by a message handler is fatal.
 *
 * A violated data invariant or a disk failure stops the process, because nothing may be
 * acknowledged afterwards. Any other exception is a bug in the handling of one message. It is
 * logged with its stack trace and the process continues, so that a single bad message cannot crash
 * every orderer. Damaged data is not fatal either: it was not used, and it concerns one channel.
 */

import { damageIn, type Logger } from '@cairn/orderer';
import { InvariantError } from '@cairn/orderer/errors';
import type { Clock } from '@cairn/orderer/ports';
import { RaftInvariantError } from '@cairn/raft';
import { StoreError } from '@cairn/store';

/** Logging is rate-limited, because a message that triggers a bug may arrive thousands of times. */
const LOG_EVERY_MS = 1_000;

function endangersData(error: unknown): error is Error {
  return (
    error instanceof InvariantError ||
    error instanceof RaftInvariantError ||
    (error instanceof StoreError && damageIn(error) === null)
  );
}

export interface HandlerFailureOptions {
  readonly log: Logger;
  readonly fatal: (error: Error) => void;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export function handlerFailures({ log, fatal, clock }: HandlerFailureOptions) {
  let loggedAtMs = Number.NEGATIVE_INFINITY;
  let notLogged = 0;
  return (error: unknown): void => {
    if (endangersData(error)) return fatal(error);
    const nowMs = clock.monotonicMs();
    if (nowMs - loggedAtMs < LOG_EVERY_MS) {
      notLogged += 1;
      return;
    }
    const { message, stack } = error instanceof Error ? error : new Error(String(error));
    const text = `A message was dropped because its handler failed, which is a bug: ${message}`;
    if (damageIn(error) === null) log.error({ code: 'INTERNAL', stack, notLogged }, text);
    else log.error({ code: 'DATA_DAMAGED', notLogged }, message);
    loggedAtMs = nowMs;
    notLogged = 0;
  };
}
