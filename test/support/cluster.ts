/**
 * A real cluster for tests: a temporary directory created by `cairn init`, a nats-server, and one
 * process of the built CLI for each orderer.
 *
 * Nothing outlives the test process, however it exits. Tests control the cluster only through
 * external interfaces: signals, NATS, HTTP and files.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect as connectClient } from '@cairn/client';
import { connect as connectNats, type NatsConnection, nkeyAuthenticator } from 'nats';
import { cairn, cairnHere, cairnProgram, environmentWithoutSettings } from './command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from './guarded-directory.ts';
import type { GuardedProcess } from './guarded-process.ts';
import type { Samples } from './metrics.ts';
import { startNatsServer, type TestNatsServer } from './nats-server.ts';
import { type OrdererPlace, OrdererProcess } from './orderer-process.ts';
import { findFreePorts } from './ports.ts';
import { type SettledChannel, type SettleOptions, waitUntilSettled } from './settled.ts';
import { type ProxyProcess, startProxyProcess } from './tcp-proxy-process.ts';
import { until } from './until.ts';

export interface ClusterOptions {
  /** Defaults to 5. */
  readonly orderers?: number;
  /** The YAML definition of each channel. Defaults to `mychannel` with all orderers. */
  readonly channels?: Readonly<Record<string, string>>;
  /** Application users in addition to `client`. */
  readonly users?: readonly string[];
  /** The round-trip time between orderers. It does not affect clients. Defaults to 0. */
  readonly apartMs?: number;
  /** Another release's `bin/cairn.js`, which creates the cluster and runs it until `upgrade`. */
  readonly program?: string;
  /**
   * Makes NATS keep sending requests to a paused orderer. By default, it disconnects the orderer
   * within seconds, after which callers get a different error.
   */
  readonly keepsPausedConnected?: boolean;
}

export interface LogLine {
  readonly time: number;
  readonly level: number;
  readonly channel?: string;
  readonly term?: number;
  readonly msg: string;
}

const readyTimeoutMs = 60_000;
/** Only a bound against hangs: a flooded orderer can take seconds to respond. */
const scrapeTimeoutMs = 15_000;

/**
 * The current CLI runs in this process, which is faster. Other releases need a separate process.
 */
const commandOf = (program: string) => (words: readonly string[]) =>
  program === cairnProgram ? cairnHere(words) : cairn(words, { program });

/** Creates and starts a cluster. Resolves when it has settled. */
export async function startCluster(options: ClusterOptions = {}): Promise<TestCluster> {
  const cluster = await makeCluster(options);
  try {
    await cluster.startNats(options.keepsPausedConnected ? 'ping_interval: "2m"' : '');
    if (options.apartMs) await cluster.separate(options.apartMs);
    await Promise.all(cluster.names.map((name) => cluster.start(name)));
    await cluster.found();
    return cluster;
  } catch (error) {
    await cluster.close();
    throw error;
  }
}

/** Creates only the keys and configuration. Start the orderers, then call `found`. */
export async function makeCluster(options: ClusterOptions = {}): Promise<TestCluster> {
  const {
    orderers = 5,
    channels = { mychannel: 'channel: mychannel\n' },
    users = [],
    program = cairnProgram,
  } = options;
  const guarded = makeGuardedDirectory('cairn-cluster-');
  const directory = join(guarded.path, 'state');
  const definitions = join(guarded.path, 'channels');
  mkdirSync(definitions);
  for (const [channel, yaml] of Object.entries(channels)) {
    writeFileSync(join(definitions, `${channel}.yaml`), yaml);
  }
  const ports = await findFreePorts();
  const words = [
    ...['init', '--json', '--dir', directory, '--orderers', `${orderers}`],
    ...['--channels-dir', definitions, '--nats-port', `${ports.nats}`],
    ...['--http-port', `${ports.http}`, '--operations-port', `${ports.operations}`],
  ];
  const command = commandOf(program);
  const made = await command(words);
  if (made.exitCode !== 0) {
    await guarded.remove();
    throw new Error(`cairn init ended with ${made.exitCode}: ${made.stderr}`);
  }
  for (const user of users) await command(['user', 'add', user, '--dir', directory]);
  return new TestCluster(guarded, directory, definitions, program);
}

interface ClusterFile {
  readonly nats: string;
  readonly creds: string;
  readonly channels: readonly string[];
  readonly orderers: readonly OrdererPlace[];
}

export class TestCluster {
  /** The value for `--dir`. */
  readonly directory: string;
  readonly natsUrl: string;
  readonly channels: readonly string[];
  readonly names: readonly string[];
  /** The directory that holds the channel definitions. */
  readonly definitions: string;
  readonly #guarded: GuardedDirectory;
  readonly #orderers = new Map<string, OrdererProcess>();
  readonly #closers: (() => Promise<unknown>)[] = [];
  /** The CLI that runs each orderer. */
  readonly #programs: Map<string, string>;
  readonly #paused = new Set<GuardedProcess | null>();
  #nats: TestNatsServer | null = null;
  /** The proxy between the broker and the orderers. */
  #distance: ProxyProcess | null = null;

  /** Use `startCluster` or `makeCluster`. */
  constructor(
    guarded: GuardedDirectory,
    directory: string,
    definitions: string,
    program = cairnProgram,
  ) {
    this.#guarded = guarded;
    this.definitions = definitions;
    this.directory = directory;
    const file: ClusterFile = JSON.parse(readFileSync(join(directory, 'cluster.json'), 'utf8'));
    this.natsUrl = file.nats;
    this.channels = file.channels;
    this.names = file.orderers.map(({ name }) => name);
    this.#programs = new Map(this.names.map((name) => [name, program]));
    mkdirSync(join(directory, 'logs'), { recursive: true });
    for (const place of file.orderers) {
      const config = join(directory, 'orderers', `${place.name}.yaml`);
      this.#orderers.set(place.name, new OrdererProcess({ ...place, config }));
    }
  }

  /** `settings` is appended to the nats-server configuration that `init` wrote. */
  async startNats(settings = ''): Promise<TestNatsServer> {
    const file = join(this.directory, 'nats', 'nats-server.conf');
    const configuration = `${readFileSync(file, 'utf8')}\n${settings}`;
    const port = Number(new URL(this.natsUrl).port);
    this.#nats = await startNatsServer({ configuration, port });
    return this.#nats;
  }

  /** Adds this round-trip time between all orderers that start from now on. */
  async separate(apartMs: number): Promise<void> {
    // A round trip between orderers passes through the proxy four times.
    this.#distance = await startProxyProcess(this.natsUrl, apartMs / 4);
  }

  /** Kills the NATS server with SIGKILL. */
  async stopNats(): Promise<void> {
    await this.#nats?.stop();
    this.#nats = null;
  }

  /**
   * Waits until the orderers have connected to NATS, which can be long after `start` resolves. Only
   * `/metrics` shows this, because the other routes respond earlier.
   */
  async waitForNats(): Promise<void> {
    for (const name of this.names) {
      const url = `${this.place(name).operations}/metrics`;
      await until(`${name} has connected`, async () => (await fetch(url)).ok, readyTimeoutMs);
    }
  }

  /**
   * Runs `cairn channel create` for every channel, and waits until the cluster has settled. All
   * orderers must have been started.
   */
  async found(): Promise<void> {
    await this.waitForNats();
    const words = ['channel', 'create', '-f', this.definitions, '--dir', this.directory];
    const [program] = this.#programs.values();
    const { exitCode, stderr } = await commandOf(program!)(words);
    if (exitCode !== 0) throw new Error(`cairn channel create ended with ${exitCode}: ${stderr}`);
    if (this.channels.length > 0) await this.settled();
  }

  /**
   * Waits until the running members of every channel know the same leader and have the same height.
   * Paused orderers do not count as running.
   */
  settled(options: SettleOptions = {}): Promise<SettledChannel> {
    const listOrderers = () =>
      this.names.map((name) => ({
        ...this.place(name),
        isRunning: this.isRunning(name) && !this.#paused.has(this.process(name)),
      }));
    return waitUntilSettled(listOrderers, this.channels, options);
  }

  #orderer(name: string): OrdererProcess {
    const orderer = this.#orderers.get(name);
    if (orderer === undefined) throw new Error(`There is no ${name} in this cluster.`);
    return orderer;
  }

  place(name: string): OrdererPlace {
    return this.#orderer(name).place;
  }

  process(name: string): GuardedProcess {
    const { current } = this.#orderer(name);
    if (current === null) throw new Error(`${name} was never started.`);
    return current;
  }

  isRunning(name: string): boolean {
    return this.#orderers.get(name)?.current?.isRunning() ?? false;
  }

  /** Runs the orderer with the current code from its next start. */
  upgrade(name: string): void {
    this.useProgram(name, cairnProgram);
  }

  /** Runs the orderer with another `bin/cairn.js` from its next start. */
  useProgram(name: string, program: string): void {
    this.#programs.set(name, program);
  }

  /** Starts an orderer without waiting for it. */
  launch(name: string, environment: NodeJS.ProcessEnv = {}): Promise<GuardedProcess> {
    return this.#orderer(name).launch([this.#programs.get(name)!], {
      ...environmentWithoutSettings(),
      ...(this.#distance !== null && { CAIRN_NATS_SERVERS: this.#distance.url }),
      ...environment,
    });
  }

  /** Starts an orderer and waits for its listeners. Call `settled` to wait for a leader. */
  async start(name: string, environment: NodeJS.ProcessEnv = {}): Promise<void> {
    await this.launch(name, environment);
    const isListening = async () => (await this.readiness(name)) !== null;
    await this.#orderer(name).waitFor('it responded', isListening, 50, readyTimeoutMs);
  }

  /** Sends SIGTERM, and resolves to the exit code. */
  async stop(name: string): Promise<number> {
    this.process(name).signal('SIGTERM');
    return this.process(name).ended;
  }

  /** Sends SIGKILL, and resolves when the process has exited. */
  async kill(name: string): Promise<void> {
    await this.process(name).kill();
  }

  pause(name: string): void {
    this.process(name).signal('SIGSTOP');
    this.#paused.add(this.process(name));
  }

  continue(name: string): void {
    this.process(name).signal('SIGCONT');
    this.#paused.delete(this.process(name));
  }

  /** Returns the body of `/readyz` regardless of its status, or null if there is no response. */
  async readiness(name: string): Promise<{ readonly ready: boolean } | null> {
    try {
      const response = await fetch(`${this.place(name).operations}/readyz`);
      return (await response.json()) as { ready: boolean };
    } catch {
      return null;
    }
  }

  /** Returns null if the orderer is paused, is not listening, or hangs for `scrapeTimeoutMs`. */
  async metrics(name: string): Promise<Samples | null> {
    if (this.#paused.has(this.#orderer(name).current)) return null;
    try {
      return await this.#orderer(name).metrics(AbortSignal.timeout(scrapeTimeoutMs));
    } catch {
      return null;
    }
  }

  /** Returns the metrics of every orderer that responds. */
  async #metricsOfAll(): Promise<ReadonlyMap<string, Samples>> {
    const replies = await Promise.all(
      this.names.map(async (name) => [name, await this.metrics(name)] as const),
    );
    return new Map(
      replies.flatMap(([name, samples]) => (samples === null ? [] : [[name, samples] as const])),
    );
  }

  /** Returns one metric from every orderer that responds, keyed by name. */
  async metricOfAll(sample: string): Promise<ReadonlyMap<string, number | undefined>> {
    const all = await this.#metricsOfAll();
    return new Map([...all].map(([name, samples]) => [name, samples.get(sample)]));
  }

  /** Returns the JSON log lines of all the orderer's processes so far, in order. */
  log(name: string): LogLine[] {
    const lines = this.#orderer(name).logLines();
    return lines.flatMap((line) => {
      try {
        return line.startsWith('{') ? [JSON.parse(line) as LogLine] : [];
      } catch {
        return [];
      }
    });
  }

  outputTail(name: string): string {
    return this.#orderer(name).logLines().slice(-20).join('\n');
  }

  /** Returns the orderer whose metrics show that it leads the highest term, or null. */
  async leader(channel = 'mychannel'): Promise<string | null> {
    const seen = [...(await this.#metricsOfAll())].map(([name, samples]) => ({
      name,
      isLeader: samples.get(`cairn_raft_is_leader{channel="${channel}"}`) === 1,
      term: samples.get(`cairn_raft_term{channel="${channel}"}`) ?? 0,
    }));
    const newestTerm = Math.max(...seen.map(({ term }) => term));
    return seen.find(({ isLeader, term }) => isLeader && term === newestTerm)?.name ?? null;
  }

  /** Waits only for the leader's own view, as during a fault. Otherwise, use `settled`. */
  waitForLeader(channel = 'mychannel', except: string | null = null): Promise<string> {
    return until(`${channel} has a leader`, async () => {
      const leader = await this.leader(channel);
      return leader !== except && leader;
    });
  }

  /** Waits until the named orderers have reached this height. */
  async waitForHeight(height: number, names = this.names, channel = 'mychannel'): Promise<void> {
    const sample = `cairn_ledger_height{channel="${channel}"}`;
    await until(`${names} have height ${height}`, async () => {
      const heights = await this.metricOfAll(sample);
      return names.every((name) => (heights.get(name) ?? 0) >= height);
    });
  }

  genesis(channel = 'mychannel'): Buffer {
    return readFileSync(join(this.directory, 'channels', `${channel}.genesis`));
  }

  seed(user: string): string {
    return readFileSync(join(this.directory, 'keys', `${user}.nk`), 'utf8').trim();
  }

  get natsPid(): number {
    return this.#nats!.pid;
  }

  /** The NATS server's output. */
  get natsLog(): string {
    return this.#nats!.log();
  }

  async sdk(user = 'client'): Promise<Client> {
    const client = await connectClient({
      servers: this.natsUrl,
      credentials: { nkeySeed: this.seed(user) },
      user,
    });
    this.#closers.push(() => client.close());
    return client;
  }

  /** Connects a plain NATS client with a user's key and inbox prefix. */
  async bare(user = 'client'): Promise<NatsConnection> {
    const seed = new TextEncoder().encode(this.seed(user));
    const connection = await connectNats({
      servers: this.natsUrl,
      authenticator: nkeyAuthenticator(seed),
      maxReconnectAttempts: -1,
      reconnectTimeWait: 100,
      inboxPrefix: `_INBOX.${user}`,
    });
    this.#closers.push(() => connection.close());
    return connection;
  }

  /** Stops all clients and processes, and removes the directory. */
  async close(): Promise<void> {
    await Promise.allSettled(this.#closers.splice(0).map((close) => close()));
    await Promise.all([...this.#orderers.values()].map((orderer) => orderer.kill()));
    await this.#distance?.close();
    await this.stopNats();
    await this.#guarded.remove();
  }
}
