/** Separate from `tls.ts`, whose type declarations must compile without those of Node.js. */
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';

const END_TIMEOUT_MS = 500;

/** Lets the server finish a probe's TLS handshake, because it logs an error if that is cut short. */
export const endGracefully = (socket: Socket): Promise<void> =>
  finished(socket.end().resume(), { signal: AbortSignal.timeout(END_TIMEOUT_MS) }).catch(() => {});
