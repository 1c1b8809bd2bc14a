/** Twelve incidents and two healthy channels, with what the dashboard and the alerts must show. */
import { randomBytes } from 'node:crypto';
import type { ProblemCode, Verdict } from '@cairn/transport';
import { startTcpProxy } from '../../support/tcp-proxy.ts';
import { MIB, type Stage, type StageOptions } from './stage.ts';

export interface Diagnosis {
  readonly verdict: Verdict;
  /** The code in the first row of the Problems panel. */
  readonly cause: ProblemCode | 'NO_METRICS' | 'NO_PROBLEMS';
  /** The member in that row, by its role before the incident. */
  readonly member?: 'leader' | 'follower' | 'observer';
}

export interface Incident extends Diagnosis {
  readonly name: string;
  readonly options?: StageOptions;
  readonly isIdle?: boolean;
  /** The diagnosis if only the observer is scraped. By default, it is the same. */
  readonly fromFollower?: Diagnosis;
  /** Every critical alert, in alphabetical order. */
  readonly critical: readonly string[];
  /** The critical alerts that do not page, because another one explains them. */
  readonly inhibited?: readonly string[];
  /** Warnings that must be active. A busy machine can add others. */
  readonly warnings?: readonly string[];
  inject(stage: Stage): unknown;
}

const through = ({ port }: { port: number }) => ({
  CAIRN_NATS_SERVERS: `nats://127.0.0.1:${port}`,
});

export const incidents: readonly Incident[] = [
  {
    name: 'writers rejected',
    verdict: 'degraded',
    cause: 'SUBMISSIONS_REJECTED',
    critical: ['CairnSubmissionsFailing'],
    inject: ({ cairn }) => cairn('writer', 'add', 'billing'),
  },
  {
    name: 'overload',
    options: { environment: { CAIRN_LIMITS_QUEUE_TRANSACTIONS_MAX: '10' } },
    verdict: 'degraded',
    cause: 'OVERLOADED',
    critical: ['CairnSubmissionsFailing'],
    warnings: ['CairnOverloaded'],
    inject({ channel, repeat }) {
      const submit = () => channel.submit('burst', { timeoutMs: 500 });
      repeat(500, () => Promise.allSettled(Array.from({ length: 100 }, submit)));
    },
  },
  {
    name: 'member catching up',
    options: { channels: { mychannel: 'channel: mychannel\nbatch: { maxTransactions: 1 }\n' } },
    verdict: 'degraded',
    cause: 'MEMBER_LAGS',
    member: 'follower',
    critical: [],
    warnings: ['CairnFollowerLags'],
    async inject({ cluster, channel, follower, start, defer }) {
      await cluster.stop(follower);
      const link = await startTcpProxy(cluster.natsUrl, { kilobitsPerSecond: (8 * MIB) / 1000 });
      defer(() => link.close());
      await start(follower, through(link));
      // This burst leaves a backlog that takes the link four minutes.
      const submit = () => channel.submit(randomBytes(100_000), { timeoutMs: 60_000 });
      for (let round = 0; round < 100; round++)
        await Promise.all(Array.from({ length: 25 }, submit));
    },
  },
  {
    name: 'disks full',
    verdict: 'unavailable',
    cause: 'MAJORITY_FULL',
    critical: ['CairnChannelUnavailable', 'CairnDiskAlmostFull', 'CairnSubmissionsFailing'],
    inhibited: ['CairnSubmissionsFailing'],
    inject({ cluster, setFreeBytes }) {
      for (const name of cluster.names) setFreeBytes(name, 50 * MIB);
    },
  },
  {
    name: 'leader killed',
    verdict: 'degraded',
    cause: 'MEMBER_DOWN',
    member: 'leader',
    critical: ['CairnOneFailureFromStopping'],
    warnings: ['CairnMembersDown', 'CairnOrdererDown'],
    inject: ({ cluster, leader }) => cluster.kill(leader),
  },
  {
    name: 'quorum lost',
    verdict: 'unavailable',
    cause: 'NO_QUORUM',
    critical: ['CairnChannelUnavailable', 'CairnNoLeader'],
    inhibited: ['CairnNoLeader'],
    warnings: ['CairnOrdererDown'],
    inject: ({ cluster, leader, follower }) =>
      Promise.all([cluster.kill(leader), cluster.kill(follower)]),
  },
  {
    name: 'slow follower',
    verdict: 'degraded',
    cause: 'DISK_SLOW',
    member: 'follower',
    critical: [],
    warnings: ['CairnSlowDisk'],
    inject: ({ slowDisk, follower }) => slowDisk(follower, 8_000),
  },
  {
    name: 'NATS down',
    verdict: 'unavailable',
    cause: 'NATS_DISCONNECTED',
    fromFollower: { verdict: 'unknown', cause: 'NATS_DISCONNECTED', member: 'observer' },
    critical: ['CairnChannelUnavailable', 'CairnNatsDisconnected', 'CairnNoLeader'],
    inhibited: ['CairnNoLeader'],
    inject: ({ cluster }) => cluster.stopNats(),
  },
  {
    name: 'one member cut off',
    verdict: 'degraded',
    cause: 'NATS_DISCONNECTED',
    member: 'follower',
    fromFollower: { verdict: 'degraded', cause: 'MEMBER_DOWN', member: 'follower' },
    critical: ['CairnNatsDisconnected', 'CairnOneFailureFromStopping'],
    async inject({ cluster, follower, proxyTo, start, waitForCatchUp }) {
      const proxy = await proxyTo(cluster.natsUrl);
      await cluster.stop(follower);
      await start(follower, through(proxy));
      await waitForCatchUp(follower);
      proxy.close();
    },
  },
  {
    name: 'disk nearly full',
    verdict: 'degraded',
    cause: 'DISK_LOW',
    member: 'follower',
    critical: ['CairnDiskAlmostFull'],
    inject: ({ setFreeBytes, follower }) => setFreeBytes(follower, 300 * MIB),
  },
  {
    name: 'channel frozen',
    verdict: 'unavailable',
    cause: 'FROZEN',
    critical: [],
    inject: ({ cairn }) => cairn('channel', 'freeze'),
  },
  {
    name: 'Prometheus reaching nobody',
    verdict: 'unknown',
    cause: 'NO_METRICS',
    critical: ['CairnNoLeader'],
    warnings: ['CairnOrdererDown'],
    inject({ scrapeProxies }) {
      for (const proxy of scrapeProxies) proxy.close();
    },
  },
  {
    name: 'healthy, although most submissions conflict',
    verdict: 'healthy',
    cause: 'NO_PROBLEMS',
    critical: [],
    inject: ({ channel, repeat }) =>
      repeat(150, () => channel.submit(randomBytes(8), { id: 'payment-17' })),
  },
  {
    name: 'healthy and idle',
    options: { orderers: 5 },
    isIdle: true,
    verdict: 'healthy',
    cause: 'NO_PROBLEMS',
    critical: [],
    inject() {},
  },
];
