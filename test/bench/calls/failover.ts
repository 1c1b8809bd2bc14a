/**
 * The `failover` part of `calls`: how long writes stop when the leader fails. Writes start at a fixed
 * rate and do not wait for each other, so a client's timeouts do not add to the result.
 */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../support/until.ts';
import { startCairn } from '../support/cairn-cluster.ts';
import type { Checkout } from '../support/checkout.ts';
import { startEtcd } from '../support/etcd-cluster.ts';
import { startJetStream } from '../support/jetstream-cluster.ts';
import { CHANNEL } from '../support/load.ts';
import { startNatsCluster } from '../support/nats-cluster.ts';
import { type Figures, type Series, systemOf } from '../support/report.ts';
import { runRounds } from '../support/rounds.ts';
import { type Workspace, withCleanUp } from '../support/workspace.ts';
import { type ClientPlan, connectClient } from './clients.ts';
import type { CallsOptions, FaultName } from './flags.ts';
import { SYSTEM_NAMES } from './targets.ts';

const WRITE_INTERVAL_MS = 50;
/** The fault follows after a random time of up to twice this, so that it is in phase with no timer. */
const HEALTHY_MS = 1_000;
const OUTAGE_MS_MAX = 60_000;
/** After the first acknowledgement, this many writes show whether the outage is really over. */
const LATER_WRITES = 20;
const SLOW_WRITE_MS = 500;

interface Fault {
  readonly load: string;
  readonly signal: 'SIGKILL' | 'SIGSTOP';
  readonly includesNats: boolean;
}

const FAULTS: Record<FaultName, Fault> = {
  kill: { load: 'leader killed', signal: 'SIGKILL', includesNats: false },
  freeze: { load: 'leader frozen', signal: 'SIGSTOP', includesNats: false },
  'kill-both': { load: 'leader and its NATS server killed', signal: 'SIGKILL', includesNats: true },
  'freeze-both': {
    load: 'leader and its NATS server frozen',
    signal: 'SIGSTOP',
    includesNats: true,
  },
};

interface Victim {
  /** The processes that fail. */
  readonly processes: readonly { readonly pid: number }[];
  /** A client of a server that survives. */
  readonly client: ClientPlan;
}

export function measureFailover({ folder }: Workspace, options: CallsOptions): Promise<Series[]> {
  const { checkouts, systems, size: sizeBytes } = options;
  const peers = systems.filter((system) => system === 'etcd' || system === 'jetstream');
  const trials = options.faults.flatMap((name) => {
    const fault = FAULTS[name];
    // Each measurement has a new cluster, so that no system is still recovering from the last fault.
    const trialOf = (system: string, start: (workspace: Workspace) => Promise<Victim>) => ({
      system,
      load: fault.load,
      measure: () =>
        withCleanUp(mkdtempSync(join(folder, 'failover-')), async (workspace) =>
          measure(workspace, await start(workspace), fault),
        ),
    });
    return [
      ...checkouts.map((checkout) =>
        trialOf(systemOf('Cairn', checkout), (workspace) =>
          startCairnVictim(workspace, checkout, fault, sizeBytes),
        ),
      ),
      // A member of etcd or JetStream is one process, so it has no separate server to lose.
      ...(fault.includesNats ? [] : peers).map((system) =>
        trialOf(SYSTEM_NAMES[system], (workspace) => startPeerVictim(workspace, system, sizeBytes)),
      ),
    ];
  });
  return runRounds(trials, options.rounds);
}

async function startCairnVictim(
  workspace: Workspace,
  checkout: Checkout,
  { includesNats }: Fault,
  sizeBytes: number,
): Promise<Victim> {
  const brokers = await startNatsCluster(workspace);
  const cluster = await startCairn(workspace, checkout, { brokers });
  await cluster.addChannel(CHANNEL);
  const [leader] = (await cluster.findRoles(CHANNEL)).leader;
  const broker = brokers[cluster.orderers.indexOf(leader)]!;
  const { url } = brokers.find((each) => each !== broker)!;
  return {
    // The server fails first, so that it cannot tell the others that the leader has disconnected.
    processes: includesNats ? [broker, leader] : [leader],
    client: { system: 'library', checkout: checkout.path, url, sizeBytes },
  };
}

async function startPeerVictim(
  workspace: Workspace,
  system: 'etcd' | 'jetstream',
  sizeBytes: number,
): Promise<Victim> {
  const { roles, followerUrl } = await (system === 'etcd'
    ? startEtcd(workspace)
    : startJetStream(workspace, { isSynced: true }));
  return { processes: roles.leader!, client: { system, url: followerUrl, sizeBytes } };
}

async function measure(workspace: Workspace, victim: Victim, { signal }: Fault): Promise<Figures> {
  const client = await connectClient(victim.client);
  workspace.defer(client.close);
  const write = await client.write!(new AbortController().signal);
  await write(0);
  const writes: { readonly startMs: number; acknowledgedMs: number }[] = [];
  const timer = setInterval(() => {
    const record = { startMs: performance.now(), acknowledgedMs: Infinity };
    writes.push(record);
    const acknowledge = () => {
      record.acknowledgedMs = performance.now();
    };
    // A write that fails is never acknowledged.
    write(0).then(acknowledge, () => {});
  }, WRITE_INTERVAL_MS);
  workspace.defer(() => clearInterval(timer));
  const writesSince = (timeMs: number) => writes.filter(({ startMs }) => startMs > timeMs);

  await sleep(HEALTHY_MS * (1 + Math.random()));
  for (const { pid } of victim.processes) process.kill(pid, signal);
  const faultMs = performance.now();
  const resumedMs = () => Math.min(...writesSince(faultMs).map((each) => each.acknowledgedMs));
  await until('a write is acknowledged', () => Number.isFinite(resumedMs()), OUTAGE_MS_MAX);
  await until('the later writes have begun', () => writesSince(resumedMs()).length >= LATER_WRITES);
  await sleep(SLOW_WRITE_MS);
  const slow = writesSince(resumedMs())
    .slice(0, LATER_WRITES)
    .filter(({ startMs, acknowledgedMs }) => acknowledgedMs - startMs > SLOW_WRITE_MS);
  return {
    'Outage, ms': resumedMs() - faultMs,
    [`Slow or failed, of the next ${LATER_WRITES} writes`]: slow.length,
  };
}
