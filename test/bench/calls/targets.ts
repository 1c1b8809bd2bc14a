/** Starts the clusters that `calls` compares, and the load generators for each one. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { connect } from 'nats';
import { parseMetrics } from '../../support/metrics.ts';
import { say } from '../bench.ts';
import { type CairnCluster, startCairn } from '../support/cairn-cluster.ts';
import type { Checkout } from '../support/checkout.ts';
import type { ProcessGroups } from '../support/cpu-time.ts';
import { startEtcd } from '../support/etcd-cluster.ts';
import { startGateway, writeUsersFile } from '../support/gateway.ts';
import { startJetStream } from '../support/jetstream-cluster.ts';
import { CHANNEL, numbered, STREAM, submitAll } from '../support/load.ts';
import { format, systemOf } from '../support/report.ts';
import { waitUntilQuiet } from '../support/resources.ts';
import { sum } from '../support/statistics.ts';
import type { Workspace } from '../support/workspace.ts';
import { prepareWrk } from '../support/wrk.ts';
import type { Disks } from './disks.ts';
import type { CallsOptions, System } from './flags.ts';
import { type LoadGenerator, startCallers } from './generator.ts';
import type { Load } from './loads.ts';

const WARM_UP_CHANNEL = 'small-blocks';

export const SYSTEM_NAMES: Readonly<Record<System, string>> = {
  library: 'Cairn library',
  rest: 'Cairn REST',
  etcd: 'etcd',
  jetstream: 'JetStream',
};

const SUPPORTS: Readonly<Record<System, (load: Load) => boolean>> = {
  library: () => true,
  rest: (load) => isPlain(load) && load.channels === 1 && load.processes === 1 && load.rate === 0,
  etcd: (load) => isPlain(load) && load.channels === 1,
  jetstream: (load) => isPlain(load),
};

const isPlain = ({ certified, consumer }: Load): boolean => !certified && !consumer;

/** Running totals. */
interface Counters {
  readonly leaderChanges: number;
  /** The blocks in all channels. Only Cairn has blocks. */
  readonly blocks?: number;
}

/** One kind of client of one cluster. */
export interface Target {
  readonly system: string;
  /** The requested loads that this target can run. */
  readonly loads: readonly Load[];
  readonly generator: LoadGenerator;
  /** The processes whose CPU time counts, by kind of server. */
  readonly servers: ProcessGroups;
  readCounters(): Promise<Counters>;
}

export interface CairnSide {
  readonly system: string;
  readonly cluster: CairnCluster;
  readonly servers: ProcessGroups;
  readonly targets: readonly Target[];
}

const channelCountOf = (loads: readonly Load[]): number =>
  Math.max(1, ...loads.map(({ channels }) => channels));

export async function startCairnSide(
  workspace: Workspace,
  checkout: Checkout,
  disks: Disks,
  options: CallsOptions,
): Promise<CairnSide> {
  const { size: sizeBytes, blocks } = options;
  const usersFile = join(workspace.folder, `users-${checkout.isOther ? 'other' : 'this'}.json`);
  const token = options.token ? randomBytes(32).toString('base64url') : null;
  writeUsersFile(usersFile, token);
  const directories = await disks.allocate();
  const cluster = await startCairn(workspace, checkout, {
    usersFile,
    directories,
    apartMs: options['apart-ms'],
  });
  say(`Cairn in ${checkout.path}: writing ${format(blocks)} blocks`);
  await createChannels(cluster, options);
  const servers = { orderers: cluster.orderers, NATS: [cluster.broker] };
  const describe = (system: System) => ({
    system: systemOf(SYSTEM_NAMES[system], checkout),
    loads: options.systems.includes(system) ? options.loads.filter(SUPPORTS[system]) : [],
    readCounters: () => readCairnCounters(cluster),
  });
  const [library, rest] = [describe('library'), describe('rest')];
  const plan = { url: cluster.broker.url, checkout: checkout.path, sizeBytes };
  const generator = await startCallers(workspace, { system: 'library', ...plan }, library.loads);
  const targets: Target[] = [{ ...library, generator, servers }];
  if (rest.loads.length > 0) {
    const role = options['rest-server'];
    const gateway = role === 'gateway' ? await startGateway(workspace, cluster, usersFile) : null;
    const { leader, followers } = await cluster.findRoles(CHANNEL);
    const url = gateway?.url ?? (role === 'leader' ? leader : followers)[0]!.http;
    const wrk = prepareWrk({ url: `${url}/v1/channels/${CHANNEL}`, token, folder: cluster.folder });
    targets.push({
      ...rest,
      generator: ({ callers }, seconds) => wrk({ write: sizeBytes }, callers, seconds),
      servers: { ...servers, ...(gateway && { gateway: [gateway] }) },
    });
  }
  return { system: systemOf('Cairn', checkout), cluster, servers, targets };
}

/** Also writes small blocks, to warm up the code that runs once per block. */
async function createChannels(cluster: CairnCluster, { blocks, size, loads }: CallsOptions) {
  for (let at = 0; at < channelCountOf(loads); at++) {
    await cluster.addChannel(numbered(CHANNEL, at));
  }
  await cluster.addChannel(WARM_UP_CHANNEL, { batch: { maxTransactions: 1 } });
  const client = await cluster.connect();
  await submitAll(client.channel(WARM_UP_CHANNEL), blocks, size);
  await client.close();
  await waitUntilQuiet(cluster.orderers);
}

/** Sums each metric over all channels, taking the highest value that any orderer has for each. */
async function readCairnCounters({ orderers }: CairnCluster): Promise<Counters> {
  const metrics = await Promise.all(orderers.map((orderer) => orderer.metrics()));
  const total = (metric: string): number => {
    const keys = [...metrics[0]!.keys()].filter((key) => key.startsWith(`${metric}{`));
    return sum(keys.map((key) => Math.max(...metrics.map((each) => each.get(key) ?? 0))));
  };
  return {
    leaderChanges: total('cairn_raft_leader_changes_total'),
    blocks: total('cairn_ledger_height'),
  };
}

export async function startEtcdTarget(
  workspace: Workspace,
  disks: Disks,
  options: CallsOptions,
): Promise<Target> {
  const { url, roles } = await startEtcd(workspace, await disks.allocate());
  const loads = options.loads.filter(SUPPORTS.etcd);
  const plan = { system: 'etcd', url, sizeBytes: options.size } as const;
  return {
    system: SYSTEM_NAMES.etcd,
    loads,
    generator: await startCallers(workspace, plan, loads),
    servers: { members: Object.values(roles).flat() },
    async readCounters() {
      const metrics = parseMetrics(await (await fetch(`${url}/metrics`)).text());
      return { leaderChanges: metrics.get('etcd_server_leader_changes_seen_total') ?? Number.NaN };
    },
  };
}

export async function startJetStreamTarget(
  workspace: Workspace,
  disks: Disks,
  { loads: requested, size }: CallsOptions,
): Promise<Target> {
  const loads = requested.filter(SUPPORTS.jetstream);
  const { url, roles } = await startJetStream(workspace, {
    streams: channelCountOf(loads),
    isSynced: true,
    directories: await disks.allocate(),
  });
  const connection = await connect({ servers: url });
  workspace.defer(() => connection.close());
  const { streams } = await connection.jetstreamManager();
  const plan = { system: 'jetstream', url, sizeBytes: size } as const;
  let leader: string | undefined;
  let leaderChanges = 0;
  return {
    system: SYSTEM_NAMES.jetstream,
    loads,
    generator: await startCallers(workspace, plan, loads),
    servers: { members: Object.values(roles).flat() },
    // JetStream has no counter, so this misses a leader that changes back between two calls.
    async readCounters() {
      const previous = leader;
      leader = (await streams.info(STREAM)).cluster?.leader;
      return { leaderChanges: leader === previous ? leaderChanges : ++leaderChanges };
    },
  };
}
