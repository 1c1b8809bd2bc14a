/** Runs complete orderers in this process, with real NATS, real disks and real listeners. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  decodeGenesis,
  encodeKey,
  encodeSeed,
  genesisBlock,
  initialConfig,
  orThrow,
  parseChannelName,
  parseOrdererName,
} from '@cairn/ledger';
import { channelToCreateOf } from '@cairn/orderer';
import { nodeCrypto } from '@cairn/platform';
import { openLmdbDisk, Store } from '@cairn/store';
import { fatal } from '@cairn/test/support/fatal';
import { startNatsServer, type TestNatsServer } from '@cairn/test/support/nats-server';
import { waitUntilSettled } from '@cairn/test/support/settled';
import { until } from '@cairn/test/support/until';
import type { OrdererConfig } from '../../src/config.ts';
import { ordererFileSchema } from '../../src/config-schema.ts';
import { type RunningOrderer, type RunOptions, runOrderer } from '../../src/run-orderer.ts';

export interface ClusterWish {
  readonly orderers: number;
  /** The orderers of each channel. */
  readonly channels: Readonly<Record<string, readonly string[]>>;
  readonly batch?: Parameters<typeof initialConfig>[0]['batch'];
  /** Additional nats-server configuration. */
  readonly configuration?: string;
  /** Called for each orderer's files before any orderer starts. */
  readonly prepare?: (config: OrdererConfig) => Promise<void>;
}

export class RunningCluster {
  readonly nats: TestNatsServer;
  readonly #folder: string;
  readonly #channels: readonly string[];
  readonly #configs = new Map<string, OrdererConfig>();
  readonly #running = new Map<string, RunningOrderer>();

  /** Resolves when the cluster has settled. */
  static async start(wish: ClusterWish): Promise<RunningCluster> {
    const { configuration = '' } = wish;
    const cluster = new RunningCluster(await startNatsServer({ configuration }), wish);
    try {
      for (const config of cluster.#configs.values()) {
        await foundChannels(config);
        await wish.prepare?.(config);
      }
      for (const name of cluster.#configs.keys()) await cluster.startOrderer(name);
      await cluster.settled();
      return cluster;
    } catch (error) {
      await cluster.end();
      throw error;
    }
  }

  private constructor(nats: TestNatsServer, wish: ClusterWish) {
    this.nats = nats;
    this.#channels = Object.keys(wish.channels);
    this.#folder = mkdtempSync(join(tmpdir(), 'cairn-orderers-'));
    const names = Array.from({ length: wish.orderers }, (_, at) => `orderer${at + 1}`);
    for (const [channel, members] of Object.entries(wish.channels)) {
      this.#writeGenesis(channel, members, wish);
    }
    for (const name of names) this.#configs.set(name, this.#configOf(name, wish));
  }

  #writeGenesis(channel: string, members: readonly string[], { batch }: ClusterWish): void {
    const definition = {
      channel: parseChannelName(channel),
      createdMs: 1_790_000_000_000,
      members: members.map((name) => ({
        name: parseOrdererName(name),
        key: encodeKey(nodeCrypto.createSigner(seedOf(name)).publicKey),
        role: 'voter' as const,
      })),
      ...(batch !== undefined && { batch }),
    };
    const genesis = genesisBlock(initialConfig(definition, directoryOf), nodeCrypto);
    writeFileSync(join(this.#folder, `${channel}.genesis`), genesis.bytes);
  }

  #configOf(name: string, { channels }: ClusterWish): OrdererConfig {
    const signingSeedFile = join(this.#folder, `${name}.nk`);
    writeFileSync(signingSeedFile, encodeSeed(seedOf(name)), { mode: 0o600 });
    return ordererFileSchema.parse({
      name,
      directory: join(this.#folder, name),
      nats: { servers: [this.nats.url] },
      keys: { signingSeedFile },
      channels: Object.entries(channels)
        .filter(([, members]) => members.includes(name))
        .map(([channel]) => ({
          name: channel,
          genesis: join(this.#folder, `${channel}.genesis`),
        })),
      http: { port: 0 },
      operations: { port: 0 },
      log: { file: this.logFile(name) },
    });
  }

  logFile(name: string): string {
    return join(this.#folder, `${name}.log`);
  }

  configOf(name: string): OrdererConfig {
    return this.#configs.get(name)!;
  }

  async startOrderer(
    name: string,
    config = this.configOf(name),
    options: Pick<RunOptions, 'pruning'> = {},
  ): Promise<void> {
    this.#running.set(name, await runOrderer(config, { ...options, fatal }));
  }

  async stopOrderer(name: string): Promise<void> {
    await this.#running.get(name)?.stop();
    this.#running.delete(name);
  }

  /** Returns the address of the orderer's REST API. */
  door(name: string): string {
    return `http://127.0.0.1:${this.#running.get(name)!.httpPort}`;
  }

  operations(name: string): string {
    return `http://127.0.0.1:${this.#running.get(name)!.operationsPort}`;
  }

  get names(): string[] {
    return [...this.#running.keys()];
  }

  /** Waits until the running members know the same leaders, have the same heights and are ready. */
  async settled(): Promise<void> {
    const listOrderers = () =>
      [...this.#configs.keys()].map((name) => {
        const isRunning = this.#running.has(name);
        return { name, isRunning, operations: isRunning ? this.operations(name) : '' };
      });
    await waitUntilSettled(listOrderers, this.#channels);
    const isReady = async (name: string) => (await fetch(`${this.operations(name)}/readyz`)).ok;
    for (const name of this.names) await until(`${name} is ready`, () => isReady(name));
  }

  async end(): Promise<void> {
    for (const name of this.names) await this.stopOrderer(name);
    await this.nats.stop();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Writes a configuration's channels into the orderer's directory, as channel creation does. */
async function foundChannels({ name, directory, channels }: OrdererConfig): Promise<void> {
  const disk = await openLmdbDisk({ directory, mapBytes: 2 ** 32, fatal });
  const store = Store.open(disk, { directory: () => directoryOf(name) });
  for (const { genesis: path } of channels) {
    const genesis = orThrow(decodeGenesis(nodeCrypto, new Uint8Array(readFileSync(path))));
    await new Promise<void>((done) =>
      store.createChannel(channelToCreateOf(genesis), () => done()),
    );
  }
  await disk.close();
}

const directoryOf = (name: string): number => Number(name.slice('orderer'.length));

export function seedOf(name: string): Uint8Array {
  return nodeCrypto.sha256(new TextEncoder().encode(name));
}
