/** Binds the servers that tests create to free loopback ports. */
import { once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';
import { onTestFinished } from 'vitest';

/** Resolves to the port. */
export async function listenOnLoopback(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Also closes the server, and the connections of an HTTP server, when the test ends. */
export function listenDuringTest(server: Server & { closeAllConnections?(): void }) {
  onTestFinished(() => void server.close().closeAllConnections?.());
  return listenOnLoopback(server);
}
