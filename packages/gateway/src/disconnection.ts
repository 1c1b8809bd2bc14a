/** Describes the gateway's lost connection to NATS to an HTTP caller. */
import { type Rejection, rejection } from '@cairn/transport';

/**
 * The library's message contains addresses and paths, which are not meant for callers. A rejected
 * login is only the cause, because status 401 would blame the caller's token.
 */
export function disconnection(isLoginRejected: boolean): Rejection {
  if (!isLoginRejected) return rejection('DISCONNECTED');
  const message =
    "NATS refuses this gateway's login. Try another gateway, or check this gateway's credentials.";
  return rejection('DISCONNECTED', { message, cause: 'NOT_AUTHENTICATED' });
}
