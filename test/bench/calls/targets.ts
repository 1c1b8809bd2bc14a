/** Starts the clusters that `calls` compares, and the load generators for each one. */
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'nats';
import { parseMetrics } from '../../support/metrics.ts';
import { freePorts } from '../../support/ports.ts';
import { say } from '../bench.ts';
import { startEtcd } from '../light/etcd-cluster.ts';
import { CHANNEL, type Cluster, thisCheckout } from '../peers/cairn-cluster.ts';
import { numbered, STREAM, SUBJECT, startJetStream } from '../peers/jetstream-cluster.ts';
import { payloadOf } from '../peers/payload.ts';
import { ScaleCluster } from '../scale/cluster.ts';
import { addChannel, format, submitAll, timeSeconds } from '../scale/load.ts';
import { sum, waitUntilQuiet } from '../scale/resources.ts';
import type { NamedProcess } from '../support/cpu-time.ts';
import type { CallsOptions, Part, System } from './flags.ts';
import { type LoadGenerator, startCallers } from './load.ts';
import { prepareWrk } from './wrk.ts';

const CHANNELS = { write: CHANNEL, read: 'small-blocks' } as const;
const FILL_STEP_BLOCKS = 2_500;

/** One kind of call to one cluster. */
export interface Target {
  readonly part: Part;
  readonly system: System;
  readonly isOther: boolean;
  readonly generator: LoadGenerator;
  /** The processes whose CPU time counts, by kind of server. */
  readonly servers: Readonly<Record<string, readonly NamedProcess[]>>;
  /** Returns a running total. */
  countLeaderChanges(): Promise<number>;
  /** Returns the blocks in all channels. */
  countBlocks?(): Promise<number>;
}

/** Starts a cluster, runs `use` on its targets, and stops the cluster. */
export type Provider = (use: (targets: Target[]) => Promise<void>) => Promise<void>;

export function provideCairn(folder: string, options: CallsOptions, isOther: boolean): Provider {
  const checkout = isOther ? options.against : thisCheckout;
  const { size: sizeBytes, blocks } = options;
  return (use) => {
    const usersFile = join(folder, 'http-users.json');
    const token = options.token ? randomBytes(32).toString('base64url') : null;
    mkdirSync(folder);
    writeUsersFile(usersFile, token);
    return ScaleCluster.run({ folder, checkout, usersFile }, async (cluster) => {
      say(`Cairn in ${checkout}: writing ${format(blocks)} blocks`);
      await createChannels(cluster, options);
      const hasGateway = options.systems.includes('rest') && options['rest-server'] === 'gateway';
      const gateway = hasGateway ? await startGateway(cluster, usersFile) : null;
      const servers = {
        orderers: cluster.orderers,
        NATS: [{ name: 'NATS', pid: cluster.broker.pid }],
      };
      const common = {
        isOther,
        countLeaderChanges: () => sumOverChannels(cluster, 'cairn_raft_leader_changes_total'),
        countBlocks: () => sumOverChannels(cluster, 'cairn_ledger_height'),
      };
      const targets: Target[] = [];
      for (const part of options.parts) {
        const channel = CHANNELS[part];
        if (options.systems.includes('library')) {
          const call = part === 'write' ? 'submit' : 'block';
          const plan = {
            call,
            url: cluster.broker.url,
            checkout,
            channel,
            sizeBytes,
            blocks,
          } as const;
          const generator = await startCallers(plan, Math.max(...options.processes));
          targets.push({ ...common, part, system: 'library', generator, servers });
        }
        if (options.systems.includes('rest')) {
          const url = gateway?.url ?? (await findOrderer(cluster, channel, options['rest-server']));
          const channelUrl = `${url}/v1/channels/${channel}`;
          targets.push({
            ...common,
            part,
            system: 'rest',
            generator: prepareWrk({ part, channelUrl, token, blocks, sizeBytes, folder }),
            servers: { ...servers, ...(gateway && { gateway: [gateway.process] }) },
          });
        }
      }
      await useTargets(targets, use).finally(() => gateway?.process.kill());
    });
  };
}

/** A cluster from `cairn up` also has a users file when it requires no token. */
export function writeUsersFile(path: string, token: string | null): void {
  const users = (token === null ? [] : [token]).map((text) => ({
    name: 'bench',
    tokenSha256: createHash('sha256').update(text).digest('hex'),
    maySubmit: true,
    channels: null,
  }));
  writeFileSync(path, JSON.stringify({ tokensRequired: token !== null, users }));
}

/** The small blocks are written even if nothing reads them, to warm up the per-block code. */
async function createChannels(
  cluster: ScaleCluster,
  { blocks, size, channels }: CallsOptions,
): Promise<void> {
  for (let at = 0; at < Math.max(...channels); at++) {
    await addChannel(cluster, numbered(CHANNELS.write, at));
  }
  await addChannel(cluster, CHANNELS.read, { batch: { maxTransactions: 1 } });
  const client = await cluster.connect();
  const channel = client.channel(CHANNELS.read);
  for (let written = 0; written < blocks; ) {
    const count = Math.min(FILL_STEP_BLOCKS, blocks - written);
    const seconds = await timeSeconds(() => submitAll(channel, count, size));
    written += count;
    say(`  ${format(written)} blocks, ${format(count / seconds)} per second`);
  }
  await client.close();
  await waitUntilQuiet(cluster.orderers);
}

export async function startGateway(cluster: ScaleCluster, usersFile: string) {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const settings = ['--server', cluster.broker.url, '--users-file', usersFile];
  const process = await cluster.startCli('gateway', '--port', String(port), ...settings);
  const isSettled = async () =>
    !process.isRunning() || (await fetch(url, { method: 'HEAD' })).status > 0;
  await cluster.orderers[0]!.waitFor('the gateway started', isSettled, 50);
  if (!process.isRunning()) throw new Error(`The gateway exited:\n${process.output()}`);
  return { url, process: { name: 'gateway', ...process } };
}

/** Returns the REST URL of the channel's leader, or of a follower. */
export async function findOrderer(
  cluster: ScaleCluster,
  channel: string,
  role: string,
): Promise<string> {
  for (const orderer of cluster.orderers) {
    const isLeader = (await orderer.metrics()).get(`cairn_raft_is_leader{channel="${channel}"}`);
    if (isLeader === (role === 'leader' ? 1 : 0)) return orderer.http;
  }
  throw new Error(`The channel ${channel} has no ${role}.`);
}

/** Sums a metric over all channels, taking the highest value that any orderer has for each. */
async function sumOverChannels({ orderers }: ScaleCluster, metric: string): Promise<number> {
  const metrics = await Promise.all(orderers.map((orderer) => orderer.metrics()));
  const keys = [...metrics[0]!.keys()].filter((key) => key.startsWith(`${metric}{`));
  return sum(keys.map((key) => Math.max(...metrics.map((each) => each.get(key) ?? 0))));
}

export function provideEtcd(folder: string, options: CallsOptions): Provider {
  return async (use) => {
    const cluster = await startEtcd(folder);
    const countLeaderChanges = async () => {
      const metrics = parseMetrics(await (await fetch(`${cluster.url}/metrics`)).text());
      return metrics.get('etcd_server_leader_changes_seen_total') ?? Number.NaN;
    };
    await usePeer({ system: 'etcd', cluster, countLeaderChanges }, options, use);
  };
}

export function provideJetStream(folder: string, options: CallsOptions): Provider {
  return async (use) => {
    const cluster = await startJetStream({
      folder,
      garbagePercent: 0,
      streams: Math.max(...options.channels),
    });
    const connection = await connect({ servers: cluster.url });
    const { streams } = await connection.jetstreamManager();
    const payload = Buffer.from(payloadOf(options.size));
    for (let written = 0; options.parts.includes('read') && written < options.blocks; written++) {
      await connection.jetstream().publish(SUBJECT, payload);
    }
    // JetStream has no counter, so this misses a leader that changes back between two calls.
    let leader: string | undefined;
    let changes = 0;
    const countLeaderChanges = async () => {
      const previous = leader;
      leader = (await streams.info(STREAM)).cluster?.leader;
      return leader === previous ? changes : ++changes;
    };
    const peer = { system: 'jetstream', cluster, countLeaderChanges } as const;
    await usePeer(peer, options, use).finally(() => connection.close());
  };
}

interface Peer extends Pick<Target, 'countLeaderChanges'> {
  readonly system: 'etcd' | 'jetstream';
  readonly cluster: Cluster;
}

async function usePeer(
  { system, cluster, countLeaderChanges }: Peer,
  options: CallsOptions,
  use: Parameters<Provider>[0],
): Promise<void> {
  try {
    const servers = { members: cluster.processes };
    const targets: Target[] = [];
    for (const part of system === 'etcd' ? (['write'] as const) : options.parts) {
      const call = part === 'write' ? system : 'message';
      const plan = {
        call,
        url: cluster.url,
        sizeBytes: options.size,
        blocks: options.blocks,
      } as const;
      const generator = await startCallers(plan, Math.max(...options.processes));
      targets.push({ part, system, isOther: false, generator, servers, countLeaderChanges });
    }
    await useTargets(targets, use);
  } finally {
    await cluster.stop();
  }
}

async function useTargets(targets: Target[], use: Parameters<Provider>[0]): Promise<void> {
  try {
    await use(targets);
  } finally {
    for (const { generator } of targets) generator.stop();
  }
}
