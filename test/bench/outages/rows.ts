/** The outages of the `outages` benchmark. In each, two of three orderers fail. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { natsServerEnvironment } from '@cairn/cli';
import { connectNatsBus } from '@cairn/transport';
import { startNatsServer } from '../../support/nats-server.ts';
import { startTcpProxy } from '../../support/tcp-proxy.ts';
import { until } from '../../support/until.ts';
import { type CairnCluster, type Orderer, startCairn } from '../support/cairn-cluster.ts';
import type { Checkout } from '../support/checkout.ts';
import { CHANNEL } from '../support/load.ts';
import type { Workspace } from '../support/workspace.ts';

export interface Row {
  readonly fault: 'stopped' | 'paused' | 'partitioned';
  /** With its default pings, NATS keeps sending requests to a silent orderer for minutes. */
  readonly pings: 'supplied' | 'default';
  /** Otherwise, the leader is one of the orderers that fail. */
  readonly isSurvivorLeader?: true;
  /** A subscriber to all subjects keeps NATS from reporting that a request has no responders. */
  readonly hasSubscriber?: true;
}

export const ROWS = {
  stopped: { fault: 'stopped', pings: 'supplied' },
  paused: { fault: 'paused', pings: 'supplied' },
  partitioned: { fault: 'partitioned', pings: 'supplied' },
  'default-stopped': { fault: 'stopped', pings: 'default' },
  'default-paused-followers': { fault: 'paused', pings: 'default', isSurvivorLeader: true },
  'default-partitioned-followers': {
    fault: 'partitioned',
    pings: 'default',
    isSurvivorLeader: true,
  },
  'default-paused-leader': { fault: 'paused', pings: 'default' },
  'default-partitioned-leader': { fault: 'partitioned', pings: 'default' },
  'stopped-subscriber': { fault: 'stopped', pings: 'supplied', hasSubscriber: true },
} as const satisfies Record<string, Row>;

/** The settings of `deploy/nats` and of `cairn up`. */
const SUPPLIED_PINGS = 'ping_interval: "1s"\nping_max: 2\n';

export interface Stage {
  readonly cluster: CairnCluster;
  readonly survivor: Orderer;
  startOutage(): Promise<void>;
}

/** Starts a cluster with one channel, whose leader is the one that the row requires. */
export async function startStage(
  workspace: Workspace,
  checkout: Checkout,
  row: Row,
): Promise<Stage> {
  const server = await startNatsServer({
    configuration: row.pings === 'supplied' ? SUPPLIED_PINGS : '',
    environment: natsServerEnvironment(process.env),
  });
  workspace.defer(() => server.stop());
  const link = row.fault === 'partitioned' ? await startTcpProxy(server.url) : null;
  workspace.defer(() => link?.close());
  const remote = { ...server, url: link?.url ?? server.url };
  const folder = mkdtempSync(join(workspace.folder, 'outage-'));
  const brokers = [server, remote, remote];
  const cluster = await startCairn({ ...workspace, folder }, checkout, { brokers });
  await cluster.addChannel(CHANNEL);
  const [survivor, ...majority] = cluster.orderers as [Orderer, Orderer, Orderer];
  await makeLeader(cluster, row.isSurvivorLeader ? survivor : majority[0]);
  if (row.hasSubscriber) await subscribeToAll(workspace, server.url);
  const startOutage = async () => {
    if (row.fault === 'stopped') await Promise.all(majority.map((orderer) => orderer.stop()));
    if (row.fault === 'paused') for (const { pid } of majority) process.kill(pid, 'SIGSTOP');
    link?.setBlocked(true);
  };
  return { cluster, survivor, startOutage };
}

async function makeLeader(cluster: CairnCluster, orderer: Orderer): Promise<void> {
  const isLeader = async () => (await cluster.findRoles(CHANNEL)).leader[0] === orderer;
  if (await isLeader()) return;
  await cluster.cli('member', 'transfer-leader', orderer.name, '-c', CHANNEL);
  await until(`${orderer.name} leads`, isLeader);
}

async function subscribeToAll(workspace: Workspace, url: string): Promise<void> {
  const bus = await connectNatsBus({
    servers: [url],
    credentials: { kind: 'none' },
    name: 'watch',
  });
  workspace.defer(() => bus.close());
  bus.subscribe('cairn.>', () => {});
  await new Promise<void>((done) => bus.ping!(done));
}
