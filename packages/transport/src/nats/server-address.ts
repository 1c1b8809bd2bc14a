/**
 * Parses and resolves server URLs. The package exports this module, so its declarations must not
 * mention the types of `nats` or Node.js, which not every application can compile.
 */
import { ServerImpl } from 'nats/lib/nats-base-client/servers.js';
import { lookUp } from './name-lookup.ts';

/** Returns the `host:port` by which the pool knows a server URL, and the host. */
export function parseServer(url: string): { readonly address: string; readonly host: string } {
  const { listen, hostname } = new ServerImpl(url);
  return { address: listen, host: hostname };
}

export function addressesOf(url: string): Promise<{ address: string; family: number }[]> {
  return lookUp(parseServer(url).host);
}
