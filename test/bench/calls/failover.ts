/** The `failover` part of `calls`: the latency of a call that starts when the leader fails. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient } from '@cairn/client';
import type { CairnCluster } from '../support/cairn-cluster.ts';
import { CHANNEL, payloadOf, timeMs } from '../support/load.ts';
import type { Figures, Series } from '../support/report.ts';
import { runRounds } from '../support/rounds.ts';
import type { Workspace } from '../support/workspace.ts';
import type { CallsOptions } from './flags.ts';
import type { CairnSide } from './targets.ts';

const FAULTS = { 'leader killed': 'SIGKILL', 'leader paused': 'SIGSTOP' } as const;
/** Lets the orderer that failed last time catch up, so that each fault hits a healthy channel. */
const RECOVERY_MS = 1_500;

export async function measureFailover(
  workspace: Workspace,
  sides: readonly CairnSide[],
  { rounds, size }: CallsOptions,
): Promise<Series[]> {
  const clients = await Promise.all(sides.map(({ cluster }) => cluster.connect()));
  for (const client of clients) workspace.defer(() => client.close());
  const trials = Object.entries(FAULTS).flatMap(([load, signal]) =>
    sides.map(({ system, cluster }, at) => ({
      system,
      load,
      measure: () => measure(cluster, clients[at]!.channel(CHANNEL), signal, payloadOf(size)),
    })),
  );
  return runRounds(trials, rounds);
}

async function measure(
  cluster: CairnCluster,
  channel: ChannelClient,
  signal: 'SIGKILL' | 'SIGSTOP',
  payload: Uint8Array,
): Promise<Figures> {
  await channel.submit(payload);
  await sleep(RECOVERY_MS);
  const [leader] = (await cluster.findRoles(CHANNEL)).leader;
  await channel.submit(payload);
  leader.current!.signal(signal);
  const latencyMs = await timeMs(() => channel.submit(payload));
  if (signal === 'SIGSTOP') leader.current!.signal('SIGCONT');
  else {
    await leader.current!.ended;
    await leader.start(cluster.checkout);
  }
  await cluster.waitUntilReady();
  return { 'Next receipt, ms': latencyMs };
}
