/**
 * A cluster whose orderers can be stopped, restarted from another checkout and added one at a time.
 * Orderers run as separate processes with default settings, and keep their ports across restarts.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { natsServerEnvironment } from '@cairn/cli';
import type { Client } from '@cairn/client';
import { encodeSeed } from '@cairn/ledger';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import { type LatencyProxy, startLatencyProxy } from '../../support/latency-proxy.ts';
import type { Samples } from '../../support/metrics.ts';
import { startNatsServer, type TestNatsServer } from '../../support/nats-server.ts';
import { OrdererProcess } from '../../support/orderer-process.ts';
import { freePorts } from '../../support/ports.ts';

const STOP_TIMEOUT_MS = 30_000;
export const thisCheckout = fileURLToPath(new URL('../../../..', import.meta.url));

export const cliOf = (checkout: string): string => join(checkout, 'packages/cli/bin/cairn.js');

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
  /** The REST API users file of every orderer. */
  readonly usersFile?: string;
  /** The `limits` settings of every orderer. */
  readonly limits?: Readonly<Record<string, number>>;
  /** Returns the Node.js options for an orderer's first start. */
  readonly nodeOptions?: (name: string) => readonly string[];
  /** The round-trip time between orderers, which covers four hops to or from the broker. */
  readonly apartMs?: number;
}

export class ScaleCluster {
  readonly orderers: Orderer[] = [];
  readonly folder: string;
  readonly broker: TestNatsServer;
  readonly #options: ClusterOptions;
  #distance: LatencyProxy | null = null;
  #checkout: string;
  #created = 0;

  private constructor(options: ClusterOptions, broker: TestNatsServer) {
    this.folder = options.folder;
    this.broker = broker;
    this.#options = options;
    this.#checkout = options.checkout ?? thisCheckout;
  }

  /** Starts three orderers without channels. */
  static async start(options: ClusterOptions): Promise<ScaleCluster> {
    mkdirSync(options.folder, { recursive: true });
    const broker = await startNatsServer({ environment: natsServerEnvironment(process.env) });
    const cluster = new ScaleCluster(options, broker);
    try {
      const { apartMs = 0 } = options;
      if (apartMs > 0) cluster.#distance = await startLatencyProxy(broker.url, apartMs / 4);
      await cluster.addOrderers(3);
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  /** Runs `use` on a new cluster, and then kills the cluster. */
  static async run(options: ClusterOptions, use: (cluster: ScaleCluster) => Promise<void>) {
    const cluster = await ScaleCluster.start(options);
    await use(cluster).finally(() => cluster.close());
  }

  async close(): Promise<void> {
    await Promise.all(this.orderers.map((orderer) => orderer.kill()));
    await this.#distance?.close();
    await this.broker.stop();
  }

  async addOrderers(count: number): Promise<Orderer[]> {
    const ports = await freePorts(2 * count);
    const { url } = this.#distance ?? this.broker;
    const added = Array.from(
      { length: count },
      () => new Orderer(`orderer${++this.#created}`, url, this.#options, ports.splice(0, 2)),
    );
    this.orderers.push(...added);
    const { nodeOptions } = this.#options;
    await Promise.all(added.map((each) => each.start(this.#checkout, nodeOptions?.(each.name))));
    await Promise.all(added.map((orderer) => orderer.waitForProbe('/livez')));
    return added;
  }

  async killOrderer(orderer: Orderer): Promise<void> {
    this.orderers.splice(this.orderers.indexOf(orderer), 1);
    await orderer.kill();
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.orderers.map((orderer) => orderer.stop()));
  }

  async startAll(checkout = this.#checkout): Promise<void> {
    this.#checkout = checkout;
    await Promise.all(this.orderers.map((orderer) => orderer.start(checkout)));
    await this.waitUntilReady();
  }

  async waitUntilReady(): Promise<void> {
    await Promise.all(this.orderers.map((orderer) => orderer.waitForProbe('/readyz')));
  }

  /** Connects with the client library of the checkout that the orderers are running. */
  async connect(): Promise<Client> {
    const entry = pathToFileURL(join(this.#checkout, 'packages/client/dist/index.js'));
    const library: typeof import('@cairn/client') = await import(entry.href);
    return library.connect({ servers: this.broker.url });
  }

  /** Runs that checkout's CLI against this cluster, and returns its JSON output. */
  cli(...words: readonly string[]): Promise<Record<string, unknown>> {
    return this.offlineCli(...words, '--server', this.broker.url);
  }

  /** Runs a command that does not connect to NATS, and returns its JSON output. */
  async offlineCli(...words: readonly string[]): Promise<Record<string, unknown>> {
    return JSON.parse(await this.#outputOf([...words, '--json']));
  }

  /** Runs a command against this cluster, and writes its plain output to a file. */
  async saveOutput(file: string, ...words: readonly string[]): Promise<void> {
    writeFileSync(file, await this.#outputOf([...words, '--server', this.broker.url]));
  }

  /** Starts a command that runs until it is killed. */
  startCli(...words: readonly string[]): Promise<GuardedProcess> {
    return startGuarded({
      command: process.execPath,
      parameters: [cliOf(this.#checkout), ...words, '--dir', this.folder],
      outputFile: join(this.folder, `${words[0]}.log`),
    });
  }

  async #outputOf(words: readonly string[]): Promise<string> {
    const command = [cliOf(this.#checkout), ...words, '--dir', this.folder];
    return (await promisify(execFile)(process.execPath, command)).stdout;
  }
}
