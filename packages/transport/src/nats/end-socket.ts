/**
 * This module is separate from `tls.ts`, because the type declarations of that file must compile
 * without the Node.js types.
 */
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';

const END_TIMEOUT_MS = 500;

/**
 * Lets the server finish a probe's TLS handshake, because the server logs an error if the handshake
 * is interrupted.
 */
export const endGracefully = (socket: Socket): Promise<void> =>
  finished(socket.end().resume(), { signal: AbortSignal.timeout(END_TIMEOUT_MS) }).catch(() => {});
