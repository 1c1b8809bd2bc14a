/**
 * A NATS server and three orderers of any built checkout, which can be stopped and restarted.
 * Orderers run as separate processes with default settings, and keep their ports across restarts.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { natsServerEnvironment } from '@cairn/cli';
import { type Client, realClock } from '@cairn/client';
import { foundChannel } from '@cairn/client/administration';
import { encodeSeed } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { connectNatsBus, subjectsOf } from '@cairn/transport';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import type { Samples } from '../../support/metrics.ts';
import { startNatsServer, type TestNatsServer } from '../../support/nats-server.ts';
import { OrdererProcess } from '../../support/orderer-process.ts';
import { freePorts } from '../../support/ports.ts';
import { type ProxyProcess, startProxyProcess } from '../../support/tcp-proxy-process.ts';
import { until } from '../../support/until.ts';
import { type Checkout, cliOf, connectWith, thisCheckout } from './checkout.ts';
import type { Workspace } from './workspace.ts';

const NAMES = ['orderer1', 'orderer2', 'orderer3'];
const STOP_TIMEOUT_MS = 30_000;
const START_TIMEOUT_MS = 20_000;
const CONCURRENT_CREATIONS = 16;

export class Orderer extends OrdererProcess {
  readonly name = this.place.name;
  readonly directory = this.place.data;
  readonly http = this.place.http;
  #longestStallMs = 0;

  constructor(name: string, url: string, options: ClusterOptions, ports: readonly number[]) {
    const data = join(options.folder, name);
    const [http, operations] = [`http://127.0.0.1:${ports[0]}`, `http://127.0.0.1:${ports[1]}`];
    super({ name, data, http, operations, config: `${data}.yaml`, log: `${data}.log` });
    const signingSeedFile = `${data}.signing.nk`;
    const seed = encodeSeed(new Uint8Array(randomBytes(32)));
    writeFileSync(signingSeedFile, `${seed}\n`, { mode: 0o600 });
    const config = {
      name,
      directory: data,
      nats: { servers: [url] },
      keys: { signingSeedFile },
      http: { port: ports[0], usersFile: options.usersFile },
      operations: { port: ports[1] },
      limits: options.limits,
      archive: options.archive,
    };
    writeFileSync(this.place.config, JSON.stringify(config));
  }

  get pid(): number {
    if (!this.current?.isRunning()) throw new Error(`${this.name} is not running.`);
    return this.current.pid;
  }

  async start(checkout: string, nodeOptions: readonly string[] = []): Promise<void> {
    await this.launch([...nodeOptions, cliOf(checkout)]);
  }

  /** Starts the orderer, set up to prune archived blocks after `keepMs`. */
  async startPruning(archiveUrl: string, checkout = thisCheckout, keepMs = 1_000): Promise<void> {
    const script = fileURLToPath(new URL('./pruning-orderer.js', import.meta.url));
    await this.launchNode([script, this.place.config, archiveUrl, checkout, `${keepMs}`]);
  }

  /** Sends SIGTERM, and SIGKILL if the orderer does not exit in time. */
  async stop(): Promise<void> {
    const timer = setTimeout(() => void this.kill(), STOP_TIMEOUT_MS);
    this.current?.signal('SIGTERM');
    await this.current?.ended;
    clearTimeout(timer);
  }

  override async metrics(): Promise<Samples> {
    const samples = await super.metrics();
    // Each scrape reports only the stalls since the previous scrape.
    const stallMs = (samples.get('nodejs_eventloop_lag_max_seconds') ?? 0) * 1_000;
    this.#longestStallMs = Math.max(this.#longestStallMs, stallMs);
    return samples;
  }

  /** Returns a metric of the orderer's only channel, or 0 if the channel is not open. */
  async gauge(name: string): Promise<number> {
    return [...(await this.metrics())].find(([key]) => key.startsWith(`${name}{`))?.[1] ?? 0;
  }

  /** Returns the longest stall of the event loop since the previous call. */
  async takeLongestStallMs(): Promise<number> {
    if (this.current?.isRunning()) await this.metrics();
    const stallMs = this.#longestStallMs;
    this.#longestStallMs = 0;
    return stallMs;
  }

  waitForProbe(path: '/livez' | '/readyz'): Promise<void> {
    const isPassing = async () => {
      const response = await fetch(`${this.place.operations}${path}`);
      await response.arrayBuffer();
      return response.ok;
    };
    return this.waitFor(`${path} succeeded`, isPassing, 10);
  }
}

export interface ClusterOptions {
  readonly folder: string;
  /** The built checkout that runs the orderers. Defaults to this one. */
  readonly checkout?: string;
  /** A NATS server for each orderer. By default, the cluster starts one that they share. */
  readonly brokers?: readonly TestNatsServer[];
  /** An existing data directory for each orderer, which `folder` links to. */
  readonly directories?: readonly string[] | undefined;
  /** The REST API users file of every orderer. */
  readonly usersFile?: string;
  /** The `limits` settings of every orderer. */
  readonly limits?: Readonly<Record<string, number>>;
  /** The URLs from which every orderer reads pruned blocks. */
  readonly archive?: readonly string[] | undefined;
  /** Returns the Node.js options for an orderer's first start. */
  readonly nodeOptions?: (name: string) => readonly string[];
  /** Runs before an orderer's first start, for example to provide its data. */
  readonly prepare?: (orderer: Orderer) => Promise<void>;
  /** The round-trip time between orderers, which covers four hops to or from the broker. */
  readonly apartMs?: number;
}

type ChannelSpec = Parameters<typeof foundChannel>[0];

export interface ChannelOptions extends Partial<Pick<ChannelSpec, 'batch' | 'policies'>> {
  /** Defaults to all orderers. */
  readonly voters?: readonly string[];
}

/** Starts a cluster that runs until the workspace is cleaned up. */
export async function startCairn(
  workspace: Workspace,
  { path, isOther }: Checkout,
  options: Omit<ClusterOptions, 'folder' | 'checkout'> = {},
): Promise<CairnCluster> {
  const folder = join(workspace.folder, isOther ? 'other' : 'this');
  const cluster = await CairnCluster.start({ ...options, folder, checkout: path });
  workspace.defer(() => cluster.close());
  return cluster;
}

export class CairnCluster {
  readonly orderers: Orderer[] = [];
  readonly folder: string;
  readonly broker: TestNatsServer;
  readonly checkout: string;
  readonly #options: ClusterOptions;
  #distance: ProxyProcess | null = null;

  private constructor(options: ClusterOptions, broker: TestNatsServer) {
    this.folder = options.folder;
    this.broker = broker;
    this.#options = options;
    this.checkout = options.checkout ?? thisCheckout;
  }

  /** Starts three orderers without channels. */
  static async start(options: ClusterOptions): Promise<CairnCluster> {
    mkdirSync(options.folder, { recursive: true });
    const environment = natsServerEnvironment(process.env);
    const broker = options.brokers?.[0] ?? (await startNatsServer({ environment }));
    const cluster = new CairnCluster(options, broker);
    try {
      const { apartMs = 0 } = options;
      if (apartMs > 0) cluster.#distance = await startProxyProcess(broker.url, apartMs / 4);
      await cluster.#startOrderers();
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  /** Runs `use` on a new cluster, and then kills the cluster. */
  static async run(options: ClusterOptions, use: (cluster: CairnCluster) => Promise<void>) {
    const cluster = await CairnCluster.start(options);
    await use(cluster).finally(() => cluster.close());
  }

  async close(): Promise<void> {
    await Promise.all(this.orderers.map((orderer) => orderer.kill()));
    await this.#distance?.close();
    await this.broker.stop();
  }

  async #startOrderers(): Promise<void> {
    const { url } = this.#distance ?? this.broker;
    const ports = await freePorts(2 * NAMES.length);
    const { orderers, checkout } = this;
    const { brokers, directories, nodeOptions, prepare } = this.#options;
    for (const [at, name] of NAMES.entries()) {
      const server = brokers?.[at]?.url ?? url;
      const orderer = new Orderer(name, server, this.#options, ports.splice(0, 2));
      orderers.push(orderer);
      if (directories !== undefined) symlinkSync(directories[at]!, orderer.directory);
      await prepare?.(orderer);
    }
    await Promise.all(orderers.map((each) => each.start(checkout, nodeOptions?.(each.name))));
    await Promise.all(orderers.map((orderer) => orderer.waitForProbe('/livez')));
  }

  /** Creates a channel, and waits until its voters are ready. */
  async addChannel(channel: string, options: ChannelOptions = {}): Promise<void> {
    const { batch = {}, policies = {} } = options;
    const voters = this.orderers.filter(({ name }) => options.voters?.includes(name) ?? true);
    const members = voters.map(({ name }) => ({ name, role: 'voter' as const }));
    await createChannels(this.broker.url, [{ channel, batch, policies, members }]);
    await Promise.all(voters.map((orderer) => orderer.waitForProbe('/readyz')));
  }

  /** Creates many channels on all orderers, faster than `cairn channel create` does. */
  async addChannels(channels: readonly string[]): Promise<void> {
    const members = this.orderers.map(({ name }) => ({ name, role: 'voter' as const }));
    const specs = channels.map((channel) => ({ channel, batch: {}, policies: {}, members }));
    await createChannels(this.broker.url, specs);
    await this.waitUntilReady();
  }

  async findRoles(channel: string): Promise<{ leader: [Orderer]; followers: Orderer[] }> {
    const findLeader = async () => {
      const metrics = await Promise.all(this.orderers.map((orderer) => orderer.metrics()));
      const key = `cairn_raft_is_leader{channel="${channel}"}`;
      return this.orderers.find((_, at) => metrics[at]!.get(key) === 1);
    };
    const leader = await until(`${channel} has a leader`, findLeader, START_TIMEOUT_MS);
    return { leader: [leader], followers: this.orderers.filter((each) => each !== leader) };
  }

  async killOrderer(orderer: Orderer): Promise<void> {
    this.orderers.splice(this.orderers.indexOf(orderer), 1);
    await orderer.kill();
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.orderers.map((orderer) => orderer.stop()));
  }

  async startAll(): Promise<void> {
    await Promise.all(this.orderers.map((orderer) => orderer.start(this.checkout)));
    await this.waitUntilReady();
  }

  async waitUntilReady(): Promise<void> {
    await Promise.all(this.orderers.map((orderer) => orderer.waitForProbe('/readyz')));
  }

  /** Connects with the client library of the checkout that the orderers are running. */
  connect(): Promise<Client> {
    return connectWith(this.checkout, this.broker.url);
  }

  /** Runs that checkout's CLI against this cluster, and returns its JSON output. */
  cli(...words: readonly string[]): Promise<Record<string, unknown>> {
    return this.offlineCli(...words, '--server', this.broker.url);
  }

  /** Runs a command that does not connect to NATS, and returns its JSON output. */
  async offlineCli(...words: readonly string[]): Promise<Record<string, unknown>> {
    return JSON.parse(await this.#outputOf([...words, '--json']));
  }

  /** Runs a command against this cluster, and returns its plain output. */
  output(...words: readonly string[]): Promise<string> {
    return this.#outputOf([...words, '--server', this.broker.url]);
  }

  /** Starts a command that runs until it is killed. */
  startCli(words: readonly string[], nodeOptions: readonly string[] = []): Promise<GuardedProcess> {
    return startGuarded({
      command: process.execPath,
      parameters: [...nodeOptions, cliOf(this.checkout), ...words, '--dir', this.folder],
      outputFile: join(this.folder, `${words[0]}.log`),
    });
  }

  async #outputOf(words: readonly string[]): Promise<string> {
    const command = [cliOf(this.checkout), ...words, '--dir', this.folder];
    return (await promisify(execFile)(process.execPath, command)).stdout;
  }
}

/** Retries until all of a channel's members have connected to NATS. */
async function createChannels(url: string, specs: readonly ChannelSpec[]): Promise<void> {
  const bus = await connectNatsBus({
    servers: [url],
    credentials: { kind: 'none' },
    name: 'bench',
  });
  const ports = {
    bus,
    subjects: subjectsOf(),
    crypto: nodeCrypto,
    clock: realClock,
    timeoutMs: START_TIMEOUT_MS,
    kept: null,
    keep: () => {},
  };
  const create = async (spec: ChannelSpec) => {
    const deadlineMs = performance.now() + START_TIMEOUT_MS;
    for (;;) {
      try {
        return await foundChannel(spec, ports);
      } catch (error) {
        if (performance.now() > deadlineMs) throw error;
      }
    }
  };
  const waiting = specs.values();
  const createWaiting = async () => {
    for (const spec of waiting) await create(spec);
  };
  try {
    await Promise.all(Array.from({ length: CONCURRENT_CREATIONS }, createWaiting));
  } finally {
    await bus.close();
  }
}
