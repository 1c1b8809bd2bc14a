/** Chooses the ports of a local cluster and checks them before anything is started. */
import { randomInt } from 'node:crypto';
import { type AddressInfo, createServer } from 'node:net';
import { unavailable, usageError } from '@cairn/toolkit';
import type { ClusterFile } from './cluster-file.ts';

export interface PortBases {
  readonly natsPort?: number | undefined;
  /** Orderer i listens on base + i. A base of 0 selects any free port. */
  readonly httpPort?: number | undefined;
  readonly operationsPort?: number | undefined;
}

export interface OrdererPorts {
  readonly http: number;
  readonly operations: number;
}

export interface ClusterPorts {
  readonly nats: number;
  /** The console's port, which is the base of the orderers' HTTP ports. */
  readonly console: number;
  readonly orderers: readonly OrdererPorts[];
}

export const defaultPortBases = { natsPort: 4222, httpPort: 8080, operationsPort: 9100 };

const HOST = '127.0.0.1';
const PORT_MAX = 65_535;

/** `URL` omits the default port of the scheme. */
export const portOf = (url: string): number =>
  Number(new URL(url).port || (url.startsWith('https:') ? 443 : 80));

/** Browsers block these ports: https://fetch.spec.whatwg.org/#port-blocking. */
const blockedPorts: ReadonlySet<number> = new Set([
  0, 1, 7, 9, 11, 13, 15, 17, 19, 20, 21, 22, 23, 25, 37, 42, 43, 53, 69, 77, 79, 87, 95, 101, 102,
  103, 104, 109, 110, 111, 113, 115, 117, 119, 123, 135, 137, 139, 143, 161, 179, 389, 427, 465,
  512, 513, 514, 515, 526, 530, 531, 532, 540, 548, 554, 556, 563, 587, 601, 636, 989, 990, 993,
  995, 1719, 1720, 1723, 2049, 3659, 4045, 4190, 5060, 5061, 6000, 6566, 6665, 6666, 6667, 6668,
  6669, 6679, 6697, 10_080,
]);

/** Binds a port and releases it. Returns the port that was bound, or the error. */
export function tryBind(port: number, host = HOST): Promise<number | NodeJS.ErrnoException> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', resolve);
    server.listen({ host, port, exclusive: true }, () => {
      const bound = (server.address() as AddressInfo).port;
      server.close(() => resolve(bound));
    });
  });
}

const isFree = async (port: number): Promise<boolean> => typeof (await tryBind(port)) === 'number';

/**
 * A chosen port is unbound until its orderer starts, and whenever the orderer is stopped. It must
 * therefore be below the ephemeral range, from which any outgoing connection could take it.
 */
const FREE_PORT_MIN = 20_000;
const FREE_PORT_COUNT = 10_000;

/** Two clusters are less likely to overlap with consecutive ports than with scattered ports. */
let nextOffset = randomInt(FREE_PORT_COUNT);

async function freePort(taken: ReadonlySet<number>): Promise<number> {
  for (let tried = 0; tried < FREE_PORT_COUNT; tried++) {
    const port = FREE_PORT_MIN + (nextOffset++ % FREE_PORT_COUNT);
    if (!taken.has(port) && (await isFree(port))) return port;
  }
  const range = `${FREE_PORT_MIN} to ${FREE_PORT_MIN + FREE_PORT_COUNT - 1}`;
  throw unavailable(
    'PORT_IN_USE',
    `No port from ${range} is free on ${HOST}. Specify a port instead of 0.`,
  );
}

const REPLACEMENTS: Readonly<Record<keyof PortBases, string>> = {
  natsPort: 'another port for NATS',
  httpPort: 'other ports for the REST API',
  operationsPort: 'other ports for metrics and probes',
};

/** Selects free ports in place of each default range that is in use. Given bases are kept. */
export async function avoidBusyDefaults(given: PortBases, ordererCount: number) {
  const bases: { -readonly [Option in keyof PortBases]: PortBases[Option] } = { ...given };
  const warnings: string[] = [];
  for (const option of ['natsPort', 'httpPort', 'operationsPort'] as const) {
    const [first, last] = option === 'natsPort' ? [0, 0] : [1, ordererCount];
    for (let offset = first; offset <= last && bases[option] === undefined; offset++) {
      const port = defaultPortBases[option] + offset;
      if (await isFree(port)) continue;
      bases[option] = 0;
      warnings.push(`Port ${port} is in use, so this cluster uses ${REPLACEMENTS[option]}.`);
    }
  }
  return { bases, warnings };
}

/**
 * Keeps the recorded ports unless a base is given, so that addresses stay stable across restarts.
 */
export async function choosePorts(
  given: PortBases,
  ordererCount: number,
  recorded: ClusterFile | null = null,
): Promise<ClusterPorts> {
  const taken = new Set<number>();
  const choose = async (
    option: keyof PortBases,
    offset: number,
    url?: string | null,
  ): Promise<number> => {
    const base = given[option] ?? defaultPortBases[option];
    const kept = given[option] === undefined && url != null ? portOf(url) : null;
    const port = kept ?? (base === 0 ? await freePort(taken) : base + offset);
    if (option !== 'natsPort' && kept === null && blockedPorts.has(port)) {
      const flag = option === 'httpPort' ? '--http-port' : '--operations-port';
      const message = `${flag} ${base} would use port ${port}, which browsers block. Choose another base, or 0 for any free port.`;
      throw usageError(message);
    }
    taken.add(port);
    return port;
  };
  const nats = await choose('natsPort', 0, recorded?.nats);
  const orderers: OrdererPorts[] = [];
  for (let i = 1; i <= ordererCount; i++) {
    const known = recorded?.orderers[i - 1];
    const http = await choose('httpPort', i, known?.http);
    orderers.push({ http, operations: await choose('operationsPort', i, known?.operations) });
  }
  const console = await choose('httpPort', 0, recorded?.console);
  // A busy console port must not prevent the cluster from starting.
  return { nats, console: (await isFree(console)) ? console : await freePort(taken), orderers };
}

/**
 * Chooses ports for an additional orderer: the next in sequence if they are free, otherwise any.
 */
export async function chooseNextPorts({ console, orderers }: ClusterFile): Promise<OrdererPorts> {
  const urls = [console, ...orderers.flatMap(({ http, operations }) => [http, operations])];
  const taken = new Set(urls.filter((url) => url != null).map(portOf));
  const choose = async (kind: keyof OrdererPorts): Promise<number> => {
    const next = Math.max(...orderers.map((orderer) => portOf(orderer[kind]))) + 1;
    const isAllowed = !taken.has(next) && next <= PORT_MAX && !blockedPorts.has(next);
    const port = isAllowed && (await isFree(next)) ? next : await freePort(taken);
    taken.add(port);
    return port;
  };
  return { http: await choose('http'), operations: await choose('operations') };
}

/** Throws `PORT_IN_USE` (exit code 4) if another process is using one of the ports. */
export async function requireFreePorts({ nats, orderers }: ClusterPorts): Promise<void> {
  const requireFree = async (port: number, purpose: string): Promise<void> => {
    if (await isFree(port)) return;
    const message = `Port ${port} on ${HOST} is in use, but is needed for ${purpose}. Stop the process that is using it, or choose another port (0 for any free port).`;
    throw unavailable('PORT_IN_USE', message);
  };
  await requireFree(nats, 'NATS (--nats-port)');
  for (const [i, { http, operations }] of orderers.entries()) {
    await requireFree(http, `HTTP of orderer${i + 1} (--http-port)`);
    await requireFree(operations, `operations of orderer${i + 1} (--operations-port)`);
  }
}
