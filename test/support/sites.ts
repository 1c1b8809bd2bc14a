/**
 * Runs a test cluster as several sites, and injects network faults between them without root.
 *
 * Each site has one NATS server and one orderer, and is named after the orderer. Routes, and client
 * connections from outside a site, pass through proxies in this process. HTTP is never blocked, so
 * that a test can observe a site that is cut off.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ClusterOptions, makeCluster, type TestCluster } from './cluster.ts';
import { type GuardedProcess, startGuarded } from './guarded-process.ts';
import { countPeers, readMonitor, waitForAllRoutes } from './nats-monitor.ts';
import { findNatsServer } from './nats-server.ts';
import { freePorts } from './ports.ts';
import { startTcpProxy, type TcpProxy } from './tcp-proxy.ts';
import { until } from './until.ts';

interface SitePorts {
  readonly client: number;
  readonly route: number;
  readonly monitoring: number;
}

interface Link {
  /** The site that connects, or `OUTSIDE`. */
  readonly from: string;
  readonly to: string;
  readonly kind: 'client' | 'route';
  readonly proxy: TcpProxy;
}

/** The location of clients that belong to no site. Only `isolate` affects their connections. */
export const OUTSIDE = 'outside';

/**
 * nats-server 2.9.16 and later close a silent route after about this long. Earlier versions postpone
 * their pings while they send, for an unbounded time, so the proxies close the route for them.
 */
const DEAD_ROUTE_MS = 3_000;

/** Starts three sites by default, and resolves when the cluster has settled. */
export async function startSites(options: ClusterOptions = {}): Promise<Sites> {
  const sites = new Sites(await makeCluster({ orderers: 3, ...options }));
  const { cluster } = sites;
  try {
    await sites.startNetwork();
    await Promise.all(cluster.names.map((name) => sites.startOrderer(name)));
    await cluster.found();
    return sites;
  } catch (error) {
    await sites.close();
    throw error;
  }
}

export class Sites {
  /** Its `natsUrl` is the first site's server, without a proxy. */
  readonly cluster: TestCluster;
  /** The `ping_max` of servers that start from now on. Pings are one second apart. */
  pingsMax = 2;
  readonly #ports = new Map<string, SitePorts>();
  readonly #servers = new Map<string, GuardedProcess>();
  readonly #links: Link[] = [];
  readonly #routeTimers: NodeJS.Timeout[] = [];
  /** Advertised as every route address. Otherwise gossip would rebuild routes around the proxies. */
  #deadEnd: TcpProxy | null = null;

  /** Takes the result of `makeCluster`. Call `startNetwork` next, or use `startSites`. */
  constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  /** Starts the proxies and the NATS servers, and waits for the routes. */
  async startNetwork(): Promise<void> {
    const { names, natsUrl } = this.cluster;
    const free = await freePorts(3 * names.length);
    this.#deadEnd = await startTcpProxy(() => null);
    for (const [at, to] of names.entries()) {
      const client = at === 0 ? Number(new URL(natsUrl).port) : free[3 * at]!;
      const ports = { client, route: free[3 * at + 1]!, monitoring: free[3 * at + 2]! };
      this.#ports.set(to, ports);
      for (const from of [OUTSIDE, ...this.others(to)]) {
        for (const kind of ['client', 'route'] as const) {
          this.#links.push({ from, to, kind, proxy: await startTcpProxy(() => ports[kind]) });
        }
      }
    }
    await Promise.all(names.map((name) => this.startServer(name)));
    await waitForAllRoutes([...this.#ports.values()].map(({ monitoring }) => monitoring));
  }

  others(...sites: readonly string[]): string[] {
    return this.cluster.names.filter((name) => !sites.includes(name));
  }

  /** Returns the address of a site's NATS server, as seen from another site or from outside. */
  url(site: string, from = OUTSIDE): string {
    const port = site === from ? this.#ports.get(site)!.client : this.#port(from, site, 'client');
    return `nats://127.0.0.1:${port}`;
  }

  #port(from: string, to: string, kind: Link['kind']): number {
    return this.#links.find((link) => link.from === from && link.to === to && link.kind === kind)!
      .proxy.port;
  }

  /** The number of connections that clients outside the sites have opened so far. */
  get connectionAttempts(): number {
    const outside = this.#links.filter(({ from }) => from === OUTSIDE);
    return outside.reduce((sum, { proxy }) => sum + proxy.accepted, 0);
  }

  /** Lists the site's own server first, because an orderer prefers the first local address. */
  environmentOf(site: string): NodeJS.ProcessEnv {
    const urls = [site, ...this.others(site)].map((each) => this.url(each, site));
    return { CAIRN_NATS_SERVERS: urls.join(',') };
  }

  /** Starts a site's orderer, and waits until it has connected to NATS. */
  async startOrderer(site: string, environment: NodeJS.ProcessEnv = {}): Promise<void> {
    await this.cluster.start(site, { ...this.environmentOf(site), ...environment });
    const url = `${this.cluster.place(site).operations}/metrics`;
    await until(`${site} has started`, async () => (await fetch(url)).ok, 60_000);
  }

  /** Starts or restarts a site's NATS server. Its `server_name` is `nats-<site>`. */
  async startServer(site: string): Promise<void> {
    const { client, route, monitoring } = this.#ports.get(site)!;
    const routes = this.others(site).map(
      (to) => `"nats://127.0.0.1:${this.#port(site, to, 'route')}"`,
    );
    const directory = join(this.cluster.directory, 'nats');
    const file = join(directory, `${site}.conf`);
    mkdirSync(directory, { recursive: true });
    // The timers are those of deploy/nats/nats-server.conf, apart from the shorter grace period.
    const settings = `
      server_name: nats-${site}
      listen: "127.0.0.1:${client}"
      http: "127.0.0.1:${monitoring}"
      client_advertise: "127.0.0.1:${this.#port(OUTSIDE, site, 'client')}"
      ping_interval: "1s"
      ping_max: ${this.pingsMax}
      lame_duck_duration: "30s"
      lame_duck_grace_period: "2s"
      cluster {
        name: cairn
        listen: "127.0.0.1:${route}"
        advertise: "127.0.0.1:${this.#deadEnd!.port}"
        routes: [${routes.join(', ')}]
      }
      include "users.conf"`;
    writeFileSync(file, `${settings}\n`);
    const outputFile = join(this.cluster.directory, 'logs', `nats-${site}.log`);
    const server = await startGuarded({
      command: findNatsServer(),
      parameters: ['-c', file],
      outputFile,
    });
    this.#servers.set(site, server);
    await until(`the server of ${site} is ready`, () =>
      server.output().includes('Server is ready'),
    );
  }

  /** Returns a site's NATS server: SIGSTOP freezes it, and SIGUSR2 starts lame duck mode. */
  server(site: string): GuardedProcess {
    return this.#servers.get(site)!;
  }

  /** Drops all traffic between two sites. */
  cut(one: string, other: string): void {
    for (const { from, to, kind, proxy } of this.#links) {
      if (![from, to].includes(one) || ![from, to].includes(other)) continue;
      proxy.setBlocked(true);
      if (kind === 'route')
        this.#routeTimers.push(setTimeout(() => proxy.disconnect(), DEAD_ROUTE_MS));
    }
  }

  /** Drops all traffic to and from a site. Its orderer still reaches the site's own server. */
  isolate(site: string): void {
    for (const other of [OUTSIDE, ...this.others(site)]) this.cut(site, other);
  }

  heal(): void {
    this.#routeTimers.splice(0).forEach(clearTimeout);
    for (const { proxy } of this.#links) proxy.setBlocked(false);
  }

  /** Returns the number of servers to which a site's server has routes, or null without a reply. */
  countRoutes(site: string): Promise<number | null> {
    return countPeers(this.#ports.get(site)!.monitoring);
  }

  /** Returns the sorted names of the connections to a site's server. */
  async connections(site: string): Promise<string[]> {
    const { monitoring } = this.#ports.get(site)!;
    const reply = await readMonitor<{ connections?: { name?: string }[] }>(monitoring, 'connz');
    return (reply?.connections ?? []).map(({ name = '' }) => name).sort();
  }

  async waitForMesh(): Promise<void> {
    const { names } = this.cluster;
    const isMeshed = async () => {
      const counts = await Promise.all(names.map((name) => this.countRoutes(name)));
      return counts.every((count) => count === names.length - 1);
    };
    await until('every NATS server has routes to the others', isMeshed, 60_000);
  }

  /** Stops the proxies, the NATS servers and the cluster. */
  async close(): Promise<void> {
    this.#routeTimers.splice(0).forEach(clearTimeout);
    await Promise.all([...this.#servers.values()].map((server) => server.kill()));
    for (const { proxy } of this.#links) proxy.close();
    this.#deadEnd?.close();
    await this.cluster.close();
  }
}
