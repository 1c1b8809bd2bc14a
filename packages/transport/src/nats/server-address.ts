/**
 * Parses a server URL as `nats` does. The package exports this module, so its declarations must not
 * mention the types of `nats`, which do not compile without the DOM library.
 */
import { ServerImpl } from 'nats/lib/nats-base-client/servers.js';

/** Returns the `host:port` by which the pool knows a server URL, and the host. */
export function parseServer(url: string): { readonly address: string; readonly host: string } {
  const { listen, hostname } = new ServerImpl(url);
  return { address: listen, host: hostname };
}
