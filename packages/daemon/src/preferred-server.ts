/**
 * Keeps both connections of an orderer on one NATS server, normally the one in its own site, so
 * that the loss of another site does not disconnect the orderer.
 *
 * An orderer leaves that server only if the connection fails or the server shuts down. It never
 * moves because a leader is missing: NATS forwards a message over one route only, so orderers that
 * moved around a broken route would keep separating from each other.
 */
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import type { LookupAddress } from 'node:dns';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger, Orderer } from '@cairn/orderer';
import {
  addressesOf,
  type Bus,
  headerNames,
  isHeard,
  type PooledBus,
  parseServer,
  rejectionIn,
  withoutSecrets,
} from '@cairn/transport';

const PROBE_INTERVAL_MS = 15_000;
/** A server that has just started may have routes that do not last. */
const PROBES_REQUIRED = 2;
const PROBE_TIMEOUT_MS = 2_000;
const DISCARD_PORT = 9;

type OrdererView = Pick<Orderer, 'name' | 'subjects' | 'channels' | 'peerSilence' | 'stopping'>;

/** Puts the first server on this machine first. The others follow in random order. */
export async function sortLocalServerFirst(servers: readonly string[]): Promise<string[]> {
  if (servers.length === 1) return [...servers];
  const local = (await Promise.all(servers.map(isOnThisMachine))).indexOf(true);
  const ranked = servers.map((url, at) => ({ url, rank: at === local ? -1 : randomInt(2 ** 32) }));
  return ranked.sort((one, other) => one.rank - other.rank).map(({ url }) => url);
}

async function isOnThisMachine(url: string): Promise<boolean> {
  const lookup = addressesOf(withoutSecrets(url)).catch(() => []);
  const found = await Promise.race([lookup, sleep(PROBE_TIMEOUT_MS, [], { ref: false })]);
  return (await Promise.all(found.map(isOwnAddress))).includes(true);
}

/**
 * Queries the kernel for the source address that it would use, which sends nothing. Listing the
 * network interfaces needs a netlink socket, which the systemd unit forbids.
 */
async function isOwnAddress({ address, family }: LookupAddress): Promise<boolean> {
  if (address.startsWith('127.')) return true;
  const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
  try {
    socket.connect(DISCARD_PORT, address);
    await once(socket, 'connect');
    return socket.address().address === address;
  } catch {
    return false;
  } finally {
    socket.close();
  }
}

/** Returns the connections to the server at `url` whenever it is usable, until the orderer stops. */
export async function returnToServer(
  url: string,
  buses: readonly PooledBus[],
  orderer: OrdererView,
  log: Logger,
  intervalMs = PROBE_INTERVAL_MS,
): Promise<void> {
  // Compare addresses, not server names, because a load balancer leads to any server.
  const { address } = parseServer(withoutSecrets(url));
  const isAway = ({ server }: Bus) => server != null && server.address !== address;
  let successes = 0;
  while (!orderer.stopping) {
    await sleep(intervalMs, null, { ref: false });
    const { pool } = buses.find(isAway) ?? {};
    const isUsable = await pool?.probe(address, (bus) => reachesPeers(bus, orderer));
    successes = isUsable ? successes + 1 : 0;
    if (successes < PROBES_REQUIRED || orderer.stopping) continue;
    successes = 0;
    log.info({}, `Returning to the preferred NATS server at ${address}`);
    for (const bus of buses.filter(isAway)) await bus.pool.moveTo(address);
  }
}

/** An orderer without peers queries itself, which also requires a route. */
async function reachesPeers(bus: Bus, orderer: OrdererView): Promise<boolean> {
  const subjects = new Map<string, string>();
  for (const channel of orderer.channels) {
    const silence = orderer.peerSilence([channel]);
    for (const [name, seconds] of silence.size > 0 ? silence : [[orderer.name, 0] as const]) {
      if (!isHeard(seconds)) continue;
      subjects.set(name, orderer.subjects.infoFrom(channel.name, name));
    }
  }
  const options = { timeoutMs: PROBE_TIMEOUT_MS, headers: { [headerNames.waitMs]: '0' } };
  const responds = (subject: string) =>
    new Promise<boolean>((resolve) => {
      bus.request(subject, new Uint8Array(0), options, (outcome) =>
        resolve(
          outcome.kind === 'reply' && rejectionIn(outcome.message)?.error.code !== 'NOT_ALLOWED',
        ),
      );
    });
  return (await Promise.all(Array.from(subjects.values(), responds))).every(Boolean);
}
