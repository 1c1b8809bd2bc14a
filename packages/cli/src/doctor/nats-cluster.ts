/** Finds the faults of a NATS cluster that the servers' greetings alone do not show. */
import { type ClusterDirectory, hasMachines } from '@cairn/cluster';
import { nullOnCairnError } from '@cairn/toolkit';
import { parseHostAndPort } from '@cairn/transport';
import { type Finding, finding } from './finding.ts';
import type { Greeting } from './nats.ts';

/** Lists the orderers that respond to a client of this server. Waits longer for `expected`. */
type Discover = (address: string, expected: readonly string[]) => Promise<readonly string[]>;

/**
 * A server that has never had a route greets like one that sets `no_advertise`, so this compares the
 * orderers that each server reaches. It looks twice, because an orderer may start or stop meanwhile.
 */
export async function findIsolatedServers(
  greetings: ReadonlyMap<string, Greeting>,
  discover: Discover,
): Promise<Finding[]> {
  const all = [...greetings.values()];
  const isOneServer = new Set(all.map(({ server_id: id }) => id)).size < 2;
  if (isOneServer || all.every(({ connect_urls: urls }) => urls !== undefined)) return [];
  const addresses = [...greetings.keys()].sort();
  const look = async (expected: readonly string[]) => {
    // The checks of the logins report a server that rejects this one.
    const views = await Promise.all(
      addresses.map((address) => discover(address, expected).catch(nullOnCairnError())),
    );
    const running = [...new Set(views.flatMap((view) => view ?? []))].sort();
    const missing = views.map((view) => running.filter((name) => view?.includes(name) === false));
    return { running, missing };
  };
  const first = await look([]);
  if (first.missing.flat().length === 0) return [];
  const second = await look(first.running);
  const remedy =
    'Give every server a route to every other server (NATS_ROUTES in cairn.env, or "routes" in its configuration), and check the route port. Do not recover a channel meanwhile: its members are only cut off.';
  return addresses.flatMap((address, at) => {
    const missing = second.missing[at]!.filter((name) => first.missing[at]!.includes(name));
    if (missing.length === 0) return [];
    const text = `It is isolated from other NATS servers: its clients cannot reach ${missing.join(', ')}, which the clients of another server can.`;
    return finding('routes', address, 'problem', text, remedy);
  });
}

/** Reports each server that has joined a deployment, although the cluster directory does not list it. */
export async function findFormerServers(
  greetings: ReadonlyMap<string, Greeting>,
  clusterDir: ClusterDirectory,
): Promise<Finding[]> {
  if (!hasMachines(clusterDir)) return [];
  const { findUnlistedAddresses, SHUTDOWN_ADVICE } = await import('@cairn/cluster/machines');
  const servers = Array.from(greetings, ([address, { connect_urls: urls = [] }]) => ({
    host: parseHostAndPort(address).host,
    advertised: urls.map(parseHostAndPort),
  }));
  const text =
    'This NATS server has joined the cluster, but "cairn deploy" does not manage it, so it may admit users that you have removed.';
  return (await findUnlistedAddresses(servers, clusterDir)).map(({ host, port }) =>
    finding('routes', `${host}:${port}`, 'problem', text, `${SHUTDOWN_ADVICE}.`),
  );
}
