/**
 * Keeps the NATS connections open while the orderer opens its channels. With hundreds of channels,
 * that blocks the event loop for seconds, so the server's pings go unanswered. The server sends no
 * pings to a client that sends its own.
 */
import type { Ports } from '../ports.ts';

/** A quarter of the `ping_interval` in Cairn's server configurations. */
const PING_EVERY_MS = 250;

/** Returns a function to call between the steps of the work. */
export function createKeepAlive({ clock, bus, memberBus }: Ports): () => void {
  let pingedAtMs = clock.monotonicMs();
  return () => {
    if (clock.monotonicMs() - pingedAtMs < PING_EVERY_MS) return;
    pingedAtMs = clock.monotonicMs();
    for (const connection of [bus, memberBus]) {
      connection.ping?.(() => {});
      connection.flush();
    }
  };
}
