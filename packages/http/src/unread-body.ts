/**
 * Discards the rest of a request after an early response. Closing a socket while bytes are arriving
 * resets it, so a client that writes its whole body before it reads would lose the response
 * (RFC 9112, section 9.6).
 */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';

const DISCARDED_BYTES_MAX = 256 * 2 ** 20;
/** Node.js emits no event for the bytes that it discards, so the limits are polled. */
const CHECKED_EVERY_MS = 20;

/** Must run before Node.js handles the `finish` event of the response. */
export function discardUnreadBody(request: IncomingMessage, timeoutMs: number): void {
  const { socket } = request;
  // After a connection's last response, Node.js calls `destroySoon`, and has no option to keep
  // reading. That call must close only the sending side.
  const { destroySoon } = socket;
  socket.destroySoon = () => void socket.end();
  process.nextTick(() => {
    socket.destroySoon = destroySoon;
  });
  request.resume();
  limitDiscarding(socket, timeoutMs, request);
}

/** Closes `socket` if it receives too many bytes, or if `request` does not end in time. */
export function limitDiscarding(socket: Socket, timeoutMs: number, request?: IncomingMessage) {
  const bytesMax = socket.bytesRead + DISCARDED_BYTES_MAX;
  const deadlineMs = performance.now() + timeoutMs;
  const timer = setInterval(() => {
    if (socket.destroyed) clearInterval(timer);
    else if (request?.complete) {
      clearInterval(timer);
      if (socket.writableEnded) socket.destroySoon();
    } else if (socket.bytesRead > bytesMax || performance.now() > deadlineMs) socket.destroy();
  }, CHECKED_EVERY_MS).unref();
}
