/** Starts the clusters that `reads` compares on copies of the long chain, and their clients. */
import { cpSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { freePorts } from '../../support/ports.ts';
import { say } from '../bench.ts';
import { type CairnCluster, startCairn } from '../support/cairn-cluster.ts';
import type { Checkout } from '../support/checkout.ts';
import type { ProcessGroups } from '../support/cpu-time.ts';
import { startGateway, writeUsersFile } from '../support/gateway.ts';
import { startJetStream } from '../support/jetstream-cluster.ts';
import { installLedger } from '../support/ledger/data-files.ts';
import { PAYLOAD_BYTES } from '../support/ledger/history.ts';
import { CHANNEL } from '../support/load.ts';
import { format, systemOf } from '../support/report.ts';
import { waitUntilQuiet } from '../support/resources.ts';
import { type LatencyReport, latencyReportOf } from '../support/statistics.ts';
import { startWorker } from '../support/worker.ts';
import type { Workspace } from '../support/workspace.ts';
import { prepareWrk } from '../support/wrk.ts';
import { archiveOf } from './chains.ts';
import type { ClientPlan, ClientReport, ClientRequest } from './client-process.ts';
import type { ReadsOptions } from './flags.ts';
import type { Load } from './loads.ts';

/** Background work is paced, so the limit is only a little above the use of three idle orderers. */
const SETTLED = { windowMs: 1_000, coresMax: 0.1, timeoutMs: 600_000 };
/** The profiler also samples an idle process. */
const SETTLED_WITH_PROFILER = { ...SETTLED, coresMax: 0.35 };

export interface LoadReport extends LatencyReport {
  readonly calls: number;
  readonly seconds: number;
  /** It is not measured for wrk. */
  readonly cpuUs?: number;
}

type Generator = (request: ClientRequest) => Promise<LoadReport>;

/** One kind of client of one cluster. */
export interface Target {
  readonly system: string;
  /** The requested loads that this target can run. */
  readonly loads: readonly Load[];
  readonly read: Generator;
  /** Runs in a process of its own. It is null if no load has a writer. */
  readonly write: Generator | null;
  /** The processes whose CPU time counts, by kind of server. */
  readonly servers: ProcessGroups;
  /** It is null for JetStream. */
  readonly cluster: CairnCluster | null;
}

async function startClient(
  workspace: Workspace,
  plan: Omit<ClientPlan, 'sizeBytes'>,
  nodeOptions: readonly string[] = [],
): Promise<Generator> {
  const script = new URL('./client-process.js', import.meta.url);
  const worker = await startWorker<ClientRequest, ClientReport>(
    workspace,
    script,
    { ...plan, sizeBytes: PAYLOAD_BYTES },
    nodeOptions,
  );
  if (nodeOptions.length > 0) workspace.defer(() => worker.stop());
  return async (request) => {
    const { latenciesMs, ...report } = await worker.request(request);
    return { ...report, ...latencyReportOf(Float64Array.from(latenciesMs)) };
  };
}

const hasWriter = (loads: readonly Load[]): boolean => loads.some(({ writer }) => writer > 0);

/** Orderers derive missing records in the background, which must not count as the cost of reads. */
export async function waitUntilSettled(cluster: CairnCluster, limits = SETTLED): Promise<number> {
  await cluster.waitUntilReady();
  const seconds = await waitUntilQuiet(cluster.orderers, limits);
  if (seconds * 1_000 < limits.timeoutMs) return seconds;
  throw new Error(`The orderers of ${cluster.checkout} were still busy after ${seconds} s.`);
}

export async function startCairnTargets(
  workspace: Workspace,
  checkout: Checkout,
  ledger: string,
  options: ReadsOptions,
): Promise<Target[]> {
  const { systems, loads } = options;
  const isProfiled = options.profile !== '' && !checkout.isOther;
  const nodeOptions = (name: string) =>
    isProfiled
      ? [
          '--cpu-prof',
          `--cpu-prof-dir=${resolve(options.profile)}`,
          `--cpu-prof-name=${name}.cpuprofile`,
        ]
      : [];
  const usersFile = join(workspace.folder, 'users.json');
  writeUsersFile(usersFile, null);
  const address = options.pruned ? `127.0.0.1:${(await freePorts(1))[0]}` : null;
  const cluster = await startCairn(workspace, checkout, {
    archive: address === null ? undefined : [`http://${address}`],
    usersFile,
    nodeOptions,
    prepare: (orderer) => installLedger(ledger, orderer),
  });
  const archive =
    address === null
      ? null
      : await cluster.startCli(['archive', '--to', archiveOf(ledger), '--serve', address]);
  workspace.defer(() => archive?.kill());
  // A process writes its profile only when it exits normally.
  if (isProfiled) workspace.defer(() => cluster.stopAll());
  const seconds = await waitUntilSettled(cluster, isProfiled ? SETTLED_WITH_PROFILER : SETTLED);
  const { leader, followers } = await cluster.findRoles(CHANNEL);
  say(`Cairn in ${checkout.path}: settled in ${format(seconds)} s, led by ${leader[0].name}`);
  const plan = {
    url: cluster.broker.url,
    checkout: checkout.path,
    transactions: options.transactions,
  };
  const write = hasWriter(loads) ? await startClient(workspace, plan) : null;
  const servers = {
    orderers: cluster.orderers,
    NATS: [cluster.broker],
    ...(archive && { archive: [archive] }),
  };
  const targets: Target[] = [];
  if (systems.includes('library')) {
    const read = await startClient(workspace, plan, nodeOptions('client'));
    const system = systemOf('Cairn library', checkout);
    targets.push({ system, loads, read, write, servers, cluster });
  }
  const restLoads = loads.filter(({ read }) => read === 'block');
  if (systems.includes('rest') && restLoads.length > 0) {
    const gateway =
      options['rest-server'] === 'gateway'
        ? await startGateway(workspace, cluster, usersFile, { nodeOptions: nodeOptions('gateway') })
        : null;
    if (isProfiled && gateway) workspace.defer(() => gateway.stop());
    const url = `${gateway?.url ?? followers[0]!.http}/v1/channels/${CHANNEL}`;
    // The first request opens the channel, which can take longer than a short run of wrk.
    await (await fetch(`${url}/blocks/1`)).arrayBuffer();
    const wrk = prepareWrk({ url, token: null, folder: cluster.folder });
    targets.push({
      system: systemOf('Cairn REST', checkout),
      loads: restLoads,
      read: ({ blocks, callers, seconds }) => wrk({ read: blocks }, callers!, seconds),
      write,
      servers: { ...servers, ...(gateway && { gateway: [gateway] }) },
      cluster,
    });
  }
  return targets;
}

export const isJetStreamLoad = ({ read }: Load): boolean => read === 'block';

export async function startJetStreamTarget(
  workspace: Workspace,
  stream: string,
  loads: readonly Load[],
): Promise<Target> {
  const folder = join(workspace.folder, 'jetstream');
  cpSync(stream, folder, { recursive: true });
  const { url, roles } = await startJetStream(workspace, { folder, isSynced: true });
  const start = () => startClient(workspace, { url, checkout: null, transactions: 1 });
  return {
    system: 'JetStream',
    loads,
    read: await start(),
    write: hasWriter(loads) ? await start() : null,
    servers: { members: Object.values(roles).flat() },
    cluster: null,
  };
}
