/**
 * Keeps track of the servers that a connection can use, and corrects the pool of `nats` 2.29.3:
 *
 * - It drops a listed server that is down at startup.
 * - It redials the server that has just failed before any other, which wastes a timeout.
 * - It forgets a discovered server when the route to it is lost, although the client may then need
 *   that very server. Such servers are only probed, and not dialed on a reconnect, because most of
 *   them are gone for good where addresses change with every restart.
 */
import type { Server } from 'nats/lib/nats-base-client/core.js';
import { ServerImpl } from 'nats/lib/nats-base-client/servers.js';
import type { NatsProtocol } from './internals.ts';

const LOST_SERVERS_MAX = 4;

/** Returns a function that lists the servers in the pool and those that it recently lost. */
export function trackServers(protocol: NatsProtocol, listed: readonly string[]): () => Server[] {
  const { servers } = protocol;
  const pool = servers.getServers();
  const isMissing = ({ listen }: Server) => pool.every((each) => each.listen !== listen);
  const update = servers.update.bind(servers);
  let lost: Server[] = [];
  const arrange = (): void => {
    const current = servers.getCurrentServer();
    // A certificate rarely lists the IP addresses that servers advertise.
    for (const each of pool) if (each.gossiped) each.tlsName ||= Reflect.get(servers, 'tlsName');
    pool.sort((one, other) => Number(one === current) - Number(other === current));
  };
  servers.update = (...greeting) => {
    const before = [...pool, ...lost];
    const changes = update(...greeting);
    lost = [...new Set(before)].filter(isMissing).slice(0, LOST_SERVERS_MAX);
    arrange();
    return changes;
  };
  for (const server of listed.map((url) => new ServerImpl(url))) {
    const discovered = pool.find(({ listen }) => listen === server.listen);
    if (discovered === undefined) pool.push(server);
    else discovered.gossiped = false;
  }
  arrange();
  return () => [...pool, ...lost.filter(isMissing)];
}
