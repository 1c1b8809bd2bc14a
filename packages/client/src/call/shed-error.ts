/** The error of a read or an update that an overloaded queue of the client has shed. */
import { CairnError, cairnError, libraryAdvice } from '@cairn/transport';

/** All shed calls share their cause, because an overloaded process has no time for stack traces. */
const OVERLOADED = cairnError('OVERLOADED', { message: 'A queue in this client is overloaded.' });

export function shedError(channel: string, queue: 'reads' | 'updates'): CairnError {
  const message = `Too many ${queue} of ${channel} are waiting in the queue of ${libraryAdvice.shed}`;
  return cairnError('NO_ANSWER', { channel, cause: 'OVERLOADED', message }, OVERLOADED);
}

export const wasShed = (error: unknown): boolean =>
  error instanceof CairnError && error.cause === OVERLOADED;
