/** Keeps a faulty `onConnectionChange` listener from terminating the application's process. */
import { warnOnce } from '../checks.ts';
import type { ConnectionListener } from '../options.ts';

export function warnOfListenerError(error: unknown): void {
  warnOnce(`An onConnectionChange listener threw ${String(error)}`, 'LISTENER_FAILED');
}

/** No call awaits an async listener, so its rejection would otherwise be unhandled. */
export function catchRejections(listener: ConnectionListener): ConnectionListener {
  return (connected, reason) => {
    Promise.resolve(listener(connected, reason)).catch(warnOfListenerError);
  };
}
