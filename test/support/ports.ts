/**
 * Reserves ranges of free ports for tests and benchmarks. They are below the ephemeral range and the
 * range of `--http-port 0`, so that nothing takes a port while its owner is starting or restarting.
 */
import { createServer, type Server } from 'node:net';

/** Above 10080, which `fetch` blocks. */
const LOWEST = 10_100;
const RUNS = 300;
const PORTS_IN_RUN = 32;
const RESERVATIONS_MAX = 24;

export interface ClusterPortBases {
  readonly nats: number;
  /** Orderer i listens on base + i. */
  readonly http: number;
  readonly operations: number;
}

/** A listener on the port before a range reserves that range, against other processes too. */
const reservations: Server[] = [];

/** Finds up to 32 consecutive ports. */
export async function freePorts(count: number): Promise<number[]> {
  for (;;) {
    const lock = LOWEST + (PORTS_IN_RUN + 1) * Math.floor(Math.random() * RUNS);
    const reservation = await listen(lock);
    if (reservation === null) continue;
    if (reservations.push(reservation.unref()) > RESERVATIONS_MAX) reservations.shift()?.close();
    const ports = Array.from({ length: count }, (_, offset) => lock + 1 + offset);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return ports;
  }
}

/** Finds enough ports for 14 orderers. */
export async function findFreePorts(): Promise<ClusterPortBases> {
  const nats = (await freePorts(PORTS_IN_RUN))[0]!;
  return { nats, http: nats, operations: nats + PORTS_IN_RUN / 2 };
}

function listen(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(null));
    server.listen({ host: '127.0.0.1', port, exclusive: true }, () => resolve(server));
  });
}

async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  return server !== null && new Promise((resolve) => server.close(() => resolve(true)));
}
