/** Applies a call's deadline and retries to administrative procedures of several requests. */
import { type Bus, CairnError, cairnError, type Subjects } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import { throwIfAborted, untilDoneOrAborted } from '../call/signals.ts';
import { backoffMs } from '../retry/backoff.ts';
import type { RequestPorts } from '../retry/retry.ts';
import type { AdministrationPorts } from './requests.ts';
import type { SurveyPorts } from './survey.ts';

/** An orderer that exits never replies. The wait grows with each attempt, in case it is only slow. */
const REPLY_TIMEOUT_MS = 2_000;

export interface AttemptPorts extends SurveyPorts, Omit<AdministrationPorts, 'bus'> {
  /** Sends nothing once the call has ended. Use it for every request that changes an orderer. */
  readonly guardedBus: Pick<Bus, 'request' | 'flush'>;
}

/** Repeats an idempotent procedure after retryable errors. Rejects with the last of them. */
export async function retryAttempts<T>(
  ports: RequestPorts & { readonly subjects: Subjects },
  deadline: Deadline,
  work: (ports: AttemptPorts) => Promise<T>,
): Promise<T> {
  const { bus, clock, closed, connection, random, subjects } = ports;
  let failure = cairnError('NO_ANSWER');
  const throwIfEnded = (): void => {
    throwIfAborted(closed);
    throwIfAborted(deadline.signal);
    if (!deadline.hasExpired()) return;
    throw connection.connected ? failure : new CairnError(connection.disconnection);
  };
  const requireConnectionSince = (reconnects: number): void => {
    if (connection.connected && connection.reconnects === reconnects) return;
    throw new CairnError(connection.disconnection);
  };
  const request: Bus['request'] = (...parameters) => {
    throwIfEnded();
    return bus.request(...parameters);
  };
  const guardedBus = { request, flush: () => bus.flush() };
  for (let attempt = 1; ; attempt++) {
    throwIfEnded();
    const timeoutMs = Math.min(attempt * REPLY_TIMEOUT_MS, deadline.remainingMs());
    try {
      const { reconnects } = connection;
      requireConnectionSince(reconnects);
      const result = await deadline.wait(work({ bus, guardedBus, clock, subjects, timeoutMs }));
      // A closed or disconnected client misses replies, which the work may mistake for silent orderers.
      throwIfAborted(closed);
      requireConnectionSince(reconnects);
      return result;
    } catch (error) {
      throwIfAborted(closed);
      if (!(error instanceof CairnError) || !error.retryable) throw error;
      // An attempt that the deadline cuts short explains less than the previous one.
      if (!deadline.hasExpired()) failure = error;
    }
    const pauseMs = Math.min(backoffMs(random, attempt, null), deadline.remainingMs());
    const signals = [closed, deadline.signal ?? closed];
    await untilDoneOrAborted(signals, (done) => clock.after(pauseMs, done));
  }
}
