/** Starts the benchmarks' cluster with a channel, in the same form as the systems compared with it. */
import { foundChannel, realClock } from '@cairn/client';
import { nodeCrypto } from '@cairn/platform';
import { connectNatsBus, subjectsOf } from '@cairn/transport';
import { until } from '../../support/until.ts';
import { type ClusterOptions, ScaleCluster } from '../scale/cluster.ts';
import type { NamedProcess } from '../support/cpu-time.ts';

export { thisCheckout } from '../scale/cluster.ts';

export const CHANNEL = 'bench';
const NAMES = ['orderer1', 'orderer2', 'orderer3'];
const START_TIMEOUT_MS = 20_000;

export interface Cluster {
  readonly url: string;
  /** Each process is named after its role, such as `leader`, `follower` or `broker`. */
  readonly processes: readonly NamedProcess[];
  /** Kills the processes, or stops them gracefully so that they can write their profiles. */
  stop(inGoodOrder?: boolean): Promise<void>;
}

type Wish = Parameters<typeof foundChannel>[0];

export interface CairnOptions extends ClusterOptions {
  readonly batch?: Wish['batch'];
  readonly policies?: Wish['policies'];
  /** Channels in addition to the one under load. */
  readonly idleChannels?: readonly string[];
}

export async function startCairn(options: CairnOptions): Promise<Cluster> {
  const cluster = await ScaleCluster.start(options);
  const { broker, orderers } = cluster;
  const stop = async (inGoodOrder = false) => {
    if (inGoodOrder) await cluster.stopAll();
    await cluster.close();
  };
  try {
    const { batch = {}, policies = {}, idleChannels = [] } = options;
    for (const channel of [CHANNEL, ...idleChannels]) {
      await createChannel(broker.url, { channel, batch, policies });
    }
    const client = await cluster.connect();
    const readInfo = () => client.channel(CHANNEL).info();
    const findLeader = async () => (await readInfo().catch(() => null))?.leader;
    const leader = await until('a leader is elected', findLeader, START_TIMEOUT_MS).finally(() =>
      client.close(),
    );
    const processes = [...withRoles(orderers, leader), { name: 'broker', pid: broker.pid }];
    return { url: broker.url, processes, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Prefixes each member's name with `leader` or `follower`. */
export function withRoles(members: readonly NamedProcess[], leader: string): NamedProcess[] {
  const roleOf = (name: string) => (name === leader ? 'leader' : 'follower');
  return members.map(({ name, pid }) => ({ name: `${roleOf(name)} ${name}`, pid }));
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
