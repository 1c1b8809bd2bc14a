/**
 * Finds ranges of free ports for tests and benchmarks. They are below the ephemeral range, so no
 * outgoing connection can take one before its owner binds it.
 */
import { createServer } from 'node:net';

const LOWEST = 10_000;
const RUNS = 650;
const PORTS_IN_RUN = 32;

export interface ClusterPortBases {
  readonly nats: number;
  /** Orderer i listens on base + i. */
  readonly http: number;
  readonly operations: number;
}

/** The starts of the latest ranges, whose ports may not be bound yet. */
const recent: number[] = [];

/** Finds up to 32 consecutive ports. */
export async function freePorts(count: number): Promise<number[]> {
  for (;;) {
    const first = LOWEST + PORTS_IN_RUN * Math.floor(Math.random() * RUNS);
    if (recent.includes(first)) continue;
    if (recent.push(first) > RUNS / 10) recent.shift();
    const ports = Array.from({ length: count }, (_, offset) => first + offset);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return ports;
  }
}

/** Finds enough ports for 14 orderers. */
export async function findFreePorts(): Promise<ClusterPortBases> {
  const nats = (await freePorts(PORTS_IN_RUN))[0]!;
  return { nats, http: nats, operations: nats + PORTS_IN_RUN / 2 };
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ host: '127.0.0.1', port, exclusive: true }, () =>
      server.close(() => resolve(true)),
    );
  });
}
