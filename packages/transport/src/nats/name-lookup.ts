/**
 * Looks up host names with the system resolver, which needs five seconds for each name server that
 * is down. That is longer than a connection attempt may take, so a lookup outlives the attempt that
 * started it, and a later attempt uses its result.
 */
import dns, { type LookupAddress } from 'node:dns';
import { createConnection, type Socket, type TcpNetConnectOpts } from 'node:net';
import { promisify } from 'node:util';
import { getOrCreate, lookupHintsFor } from '@cairn/platform';

/**
 * A lookup's result is cached for this many times as long as the lookup took, so results from a
 * fast resolver expire quickly.
 */
const CACHE_DURATION_FACTOR = 5;

const lookups = new Map<string, Promise<LookupAddress[]>>();

export function lookUp(host: string): Promise<LookupAddress[]> {
  return getOrCreate(lookups, host, () => {
    const startMs = performance.now();
    const addresses = promisify(dns.lookup)(host, { all: true, hints: lookupHintsFor(host) });
    const forget = () => lookups.delete(host);
    const keep = () =>
      setTimeout(forget, CACHE_DURATION_FACTOR * (performance.now() - startMs)).unref();
    addresses.then(keep, forget);
    return addresses;
  });
}

/** Opens a TCP connection, trying each address of the host. */
export function connectByName(options: TcpNetConnectOpts): Socket {
  return createConnection({
    ...options,
    autoSelectFamily: true,
    lookup: (host, _, done) => {
      lookUp(host).then(
        (addresses) => done(null, addresses),
        (error) => done(error, []),
      );
    },
  });
}
