/**
 * Runs three orderers and one NATS server as separate processes, with default settings and all
 * features, exactly as `cairn orderer --config` does.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { natsServerEnvironment } from '@cairn/cli';
import { connect, foundChannel, realClock } from '@cairn/client';
import { encodeSeed } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { connectNatsBus, subjectsOf } from '@cairn/transport';
import { startLatencyProxy } from '../../support/latency-proxy.ts';
import { startNatsServer } from '../../support/nats-server.ts';
import type { NamedProcess } from '../support/cpu-time.ts';
import { type GuardedProcess, hasEnded, startGuarded } from '../support/guarded-process.ts';

export const CHANNEL = 'bench';
const NAMES = ['orderer1', 'orderer2', 'orderer3'];
const START_TIMEOUT_MS = 20_000;
const STOP_PATIENCE_MS = 10_000;
const POLL_MS = 50;
export const thisCheckout = fileURLToPath(new URL('../../../..', import.meta.url));

export interface Cluster {
  readonly url: string;
  /** Each process is named after its role, such as `leader`, `follower` or `broker`. */
  readonly processes: readonly NamedProcess[];
  /** Kills the processes, or stops them gracefully so that they can write their profiles. */
  stop(inGoodOrder?: boolean): Promise<void>;
}

type Wish = Parameters<typeof foundChannel>[0];

export interface CairnOptions {
  readonly folder: string;
  /** Returns the Node.js options for an orderer. */
  readonly nodeOptions?: (name: string) => readonly string[];
  readonly batch?: Wish['batch'];
  readonly policies?: Wish['policies'];
  /**
   * The round-trip time between orderers. A round trip has four hops, each to or from the broker.
   */
  readonly apartMs?: number;
  /** Channels in addition to the one under load. */
  readonly idleChannels?: readonly string[];
  /** The built checkout that runs the orderers. Defaults to this one. */
  readonly checkout?: string;
}

export async function startCairn(options: CairnOptions): Promise<Cluster> {
  mkdirSync(options.folder, { recursive: true });
  const broker = await startNatsServer({ environment: natsServerEnvironment(process.env) });
  const orderers: GuardedProcess[] = [];
  const { apartMs = 0 } = options;
  const distance = apartMs > 0 ? await startLatencyProxy(broker.url, apartMs / 4) : null;
  const stop = async (inGoodOrder = false) => {
    await Promise.all(
      orderers.map((orderer) => (inGoodOrder ? orderer.stop(STOP_PATIENCE_MS) : orderer.kill())),
    );
    await distance?.close();
    await broker.stop();
  };
  try {
    for (const file of writeConfigurations(options.folder, distance?.url ?? broker.url)) {
      orderers.push(await startOrderer(options, file));
    }
    const { batch = {}, policies = {}, idleChannels = [] } = options;
    for (const channel of [CHANNEL, ...idleChannels]) {
      await createChannel(broker.url, { channel, batch, policies });
    }
    const leader = await untilLed(broker.url, orderers);
    const processes = [
      ...orderers.map(({ name, pid }) => ({ name: roleOf(name, leader), pid })),
      { name: 'broker', pid: broker.pid },
    ];
    return { url: broker.url, processes, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

function roleOf(name: string, leader: string): string {
  return name === leader ? `leader ${name}` : `follower ${name}`;
}

interface OrdererFile {
  readonly name: string;
  readonly path: string;
}

function writeConfigurations(folder: string, url: string): OrdererFile[] {
  return NAMES.map((name) => {
    const seedFile = join(folder, `${name}.signing.nk`);
    const seed = encodeSeed(new Uint8Array(randomBytes(32)));
    writeFileSync(seedFile, `${seed}\n`, { mode: 0o600 });
    const path = join(folder, `${name}.yaml`);
    writeFileSync(path, configurationOf({ name, folder, url, seedFile }));
    return { name, path };
  });
}

/** Creates a channel, retrying until all of its voters are running. */
export async function createChannel(
  url: string,
  wish: Required<Pick<Wish, 'channel' | 'batch' | 'policies'>>,
  voters: readonly string[] = NAMES,
): Promise<void> {
  const bus = await connectNatsBus({
    servers: [url],
    credentials: { kind: 'none' },
    name: 'bench',
  });
  const members = voters.map((name) => ({ name, role: 'voter' as const }));
  const ports = {
    bus,
    subjects: subjectsOf(),
    crypto: nodeCrypto,
    clock: realClock,
    timeoutMs: START_TIMEOUT_MS,
    kept: null,
    keep: () => {},
  };
  const deadlineMs = performance.now() + START_TIMEOUT_MS;
  try {
    for (;;) {
      try {
        await foundChannel({ members, ...wish }, ports);
        return;
      } catch (error) {
        if (performance.now() > deadlineMs) throw error;
      }
    }
  } finally {
    await bus.close();
  }
}

interface ConfigurationInput {
  readonly name: string;
  readonly folder: string;
  readonly url: string;
  readonly seedFile: string;
}

/** Writes JSON, which is valid YAML. */
function configurationOf({ name, folder, url, seedFile }: ConfigurationInput): string {
  return JSON.stringify({
    name,
    directory: join(folder, name),
    nats: { servers: [url] },
    keys: { signingSeedFile: seedFile },
    http: { port: 0 },
    operations: { port: 0 },
    log: { file: join(folder, `${name}.log`) },
  });
}

function startOrderer(options: CairnOptions, { name, path }: OrdererFile): Promise<GuardedProcess> {
  const nodeOptions = options.nodeOptions?.(name) ?? [];
  const cairn = join(options.checkout ?? thisCheckout, 'packages/cli/bin/cairn.js');
  return startGuarded({
    name,
    words: [process.execPath, ...nodeOptions, cairn, 'orderer', '--config', path],
    outputFile: join(options.folder, `${name}.output`),
  });
}

/** Returns the leader's name, once it is in contact with every member. */
async function untilLed(url: string, orderers: readonly GuardedProcess[]): Promise<string> {
  const client = await connect({ servers: url });
  try {
    const deadlineMs = performance.now() + START_TIMEOUT_MS;
    while (performance.now() < deadlineMs) {
      const ended = orderers.find(({ pid }) => hasEnded(pid));
      if (ended !== undefined) throw new Error(`${ended.name} has ended:\n${ended.output()}`);
      const info = await client
        .channel(CHANNEL)
        .info()
        .catch(() => null);
      if (info !== null && info.leader !== null) return info.leader;
      await sleep(POLL_MS);
    }
  } finally {
    await client.close();
  }
  throw new Error(`The orderers have no leader after ${START_TIMEOUT_MS} ms.`);
}
