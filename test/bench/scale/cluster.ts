/**
 * A cluster whose orderers can be stopped, restarted from another checkout and added one at a time.
 * Orderers run as separate processes with default settings, and keep their ports across restarts.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { natsServerEnvironment } from '@cairn/cli';
import type { Client } from '@cairn/client';
import { encodeSeed } from '@cairn/ledger';
import { parseMetrics, type Samples } from '../../support/metrics.ts';
import { startNatsServer, type TestNatsServer } from '../../support/nats-server.ts';
import { thisCheckout } from '../peers/cairn-cluster.ts';
import { freePorts } from '../support/free-ports.ts';
import { type GuardedProcess, hasEnded, startGuarded } from '../support/guarded-process.ts';

const STOP_TIMEOUT_MS = 30_000;
const WAIT_TIMEOUT_MS = 3_600_000;

const cliOf = (checkout: string): string => join(checkout, 'packages/cli/bin/cairn.js');

export class Orderer {
  readonly name: string;
  readonly directory: string;
  readonly http: string;
  readonly #operations: string;
  readonly #configFile: string;
  #process: GuardedProcess | null = null;
  #longestStallMs = 0;

  constructor(name: string, { folder, broker, usersFile }: ScaleCluster, ports: readonly number[]) {
    this.name = name;
    this.directory = join(folder, name);
    this.http = `http://127.0.0.1:${ports[0]}`;
    this.#operations = `http://127.0.0.1:${ports[1]}`;
    this.#configFile = `${this.directory}.yaml`;
    const signingSeedFile = `${this.directory}.signing.nk`;
    const seed = encodeSeed(new Uint8Array(randomBytes(32)));
    writeFileSync(signingSeedFile, `${seed}\n`, { mode: 0o600 });
    const config = {
      name,
      directory: this.directory,
      nats: { servers: [broker.url] },
      keys: { signingSeedFile },
      http: { port: ports[0], usersFile },
      operations: { port: ports[1] },
    };
    writeFileSync(this.#configFile, JSON.stringify(config));
  }

  get pid(): number {
    if (this.#process === null) throw new Error(`${this.name} is not running.`);
    return this.#process.pid;
  }

  start(checkout: string): Promise<void> {
    return this.#start(cliOf(checkout), 'orderer', '--config', this.#configFile);
  }

  /** Starts the orderer, set up to prune archived blocks after `keepMs`. */
  startPruning(archiveUrl: string, checkout = thisCheckout, keepMs = 1_000): Promise<void> {
    const script = fileURLToPath(new URL('./pruning-orderer.js', import.meta.url));
    return this.#start(script, this.#configFile, archiveUrl, checkout, `${keepMs}`);
  }

  async #start(...words: readonly string[]): Promise<void> {
    this.#process = await startGuarded({
      name: this.name,
      words: [process.execPath, ...words],
      outputFile: `${this.directory}.log`,
    });
  }

  async stop(): Promise<void> {
    await this.#process?.stop(STOP_TIMEOUT_MS);
    this.#process = null;
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
    this.#process = null;
  }

  async metrics(): Promise<Samples> {
    const response = await fetch(`${this.#operations}/metrics`);
    const samples = parseMetrics(await response.text());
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
    if (this.#process !== null) await this.metrics();
    const stallMs = this.#longestStallMs;
    this.#longestStallMs = 0;
    return stallMs;
  }

  /** Polls until `isDone` returns true. Throws with the end of the log if the orderer exits. */
  async waitFor(goal: string, isDone: () => Promise<boolean>, pollMs: number): Promise<void> {
    const deadlineMs = performance.now() + WAIT_TIMEOUT_MS;
    while (!(await isDone().catch(() => false))) {
      if (hasEnded(this.pid) || performance.now() > deadlineMs) {
        const log = this.#process?.output().slice(-2_000);
        throw new Error(`${this.name} exited or timed out before ${goal}. Its log ends:\n${log}`);
      }
      await sleep(pollMs);
    }
  }

  waitForProbe(path: '/livez' | '/readyz'): Promise<void> {
    const isPassing = async () => {
      const response = await fetch(`${this.#operations}${path}`);
      await response.arrayBuffer();
      return response.ok;
    };
    return this.waitFor(`${path} succeeded`, isPassing, 10);
  }
}

export class ScaleCluster {
  readonly orderers: Orderer[] = [];
  readonly folder: string;
  readonly broker: TestNatsServer;
  /** The REST API users file of every orderer, if any. */
  readonly usersFile: string | undefined;
  #checkout: string;
  #created = 0;

  private constructor(
    folder: string,
    broker: TestNatsServer,
    checkout: string,
    usersFile?: string,
  ) {
    this.folder = folder;
    this.broker = broker;
    this.usersFile = usersFile;
    this.#checkout = checkout;
  }

  /** Runs `use` on a new cluster of three orderers without channels, and then kills the cluster. */
  static async run(
    {
      folder,
      checkout = thisCheckout,
      usersFile,
    }: { folder: string; checkout?: string; usersFile?: string },
    use: (cluster: ScaleCluster) => Promise<void>,
  ): Promise<void> {
    mkdirSync(folder, { recursive: true });
    const broker = await startNatsServer({ environment: natsServerEnvironment(process.env) });
    const cluster = new ScaleCluster(folder, broker, checkout, usersFile);
    try {
      await cluster.addOrderers(3);
      await use(cluster);
    } finally {
      await Promise.all(cluster.orderers.map((orderer) => orderer.kill()));
      await broker.stop();
    }
  }

  async addOrderers(count: number): Promise<Orderer[]> {
    const ports = await freePorts(2 * count);
    const added = Array.from({ length: count }, () => {
      const name = `orderer${++this.#created}`;
      return new Orderer(name, this, ports.splice(0, 2));
    });
    this.orderers.push(...added);
    await Promise.all(added.map((orderer) => orderer.start(this.#checkout)));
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
      name: words[0]!,
      words: [process.execPath, cliOf(this.#checkout), ...words, '--dir', this.folder],
      outputFile: join(this.folder, `${words[0]}.log`),
    });
  }

  async #outputOf(words: readonly string[]): Promise<string> {
    const command = [cliOf(this.#checkout), ...words, '--dir', this.folder];
    return (await promisify(execFile)(process.execPath, command)).stdout;
  }
}
