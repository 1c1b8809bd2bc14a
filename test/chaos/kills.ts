/** Submits transactions while injecting faults, and then checks all guarantees. */
import { type Client, connect } from '@cairn/client';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { type Sites, startSites } from '../support/sites.ts';
import { until } from '../support/until.ts';
import {
  type Chains,
  check,
  digestOf,
  type Evidence,
  type Fault,
  type Recovery,
} from './checker.ts';
import { collectChains, errorsInLogs, handoversInLogs, leadersInLogs, Reader } from './collect.ts';
import { FaultInjector, type InjectedFault, type Plan, REPLACED } from './fault-injector.ts';
import { History } from './history.ts';
import { NetworkFaults } from './network-faults.ts';
import { ReadChecker, type ReadCounts } from './read-checker.ts';
import { LAST_ID, settle } from './settle.ts';
import { Workload } from './workload.ts';

export interface KillRunOptions {
  readonly transactions: number;
  readonly seconds: number;
  readonly everySeconds: number;
  readonly plan: Plan;
  readonly orderers: number;
  /**
   * The number of blocks to create before the first fault. Each block has one transaction. The
   * "hangs" plan uses larger blocks, so that catching up takes long enough to be interrupted by a
   * pause.
   */
  readonly blocksBefore: number;
  /** The round-trip time between two orderers. */
  readonly apartMs: number;
  /** For "upgrade": the `bin/cairn.js` of the release that the orderers start with. */
  readonly program?: string;
  /** For "network": the limit of check C11. Defaults to 10 s. */
  readonly recoveryMsMax?: number;
}

export interface KillRunResult {
  readonly faults: readonly Fault[];
  readonly submitted: number;
  readonly acknowledged: number;
  readonly refused: number;
  readonly refusals: ReadonlyMap<string, number>;
  readonly unknown: number;
  readonly disturbances: readonly InjectedFault[];
  readonly healedMs: readonly number[];
  readonly recoveries: readonly Recovery[];
  /** The time without a leader during each leadership transfer. */
  readonly handoversMs: readonly number[];
  readonly height: number;
  readonly transactionsInChain: number;
  readonly leaders: number;
  readonly digests: ReadonlyMap<string, string>;
  readonly served: number;
  /** The number of reads that were checked against receipts, by interface. */
  readonly questions: ReadonlyMap<string, ReadCounts>;
  readonly longestGapMs: number;
  /** How many times the NATS server disconnected a slow consumer. */
  readonly slowConsumers: number;
  readonly loadSeconds: number;
  readonly logErrors: readonly string[];
}

const CHANNEL = 'mychannel';
const GAP_MS_MAX = 1_000;
const RECOVERY_MS_MAX = 10_000;

export async function runKills(
  options: KillRunOptions,
  say: (line: string) => void,
): Promise<KillRunResult> {
  // The "members" plan needs three spare orderers as replacements.
  const isOfMembers = options.plan === 'members';
  const members = Array.from({ length: options.orderers }, (_, at) => `orderer${at + 1}`);
  const batch =
    options.blocksBefore > 0 ? `batch: { maxTransactions: ${perBlock(options.plan)} }\n` : '';
  const definition = `channel: ${CHANNEL}\nmembers: [${members.join(', ')}]\n${batch}`;
  const setup = {
    orderers: options.orderers + (isOfMembers ? REPLACED : 0),
    channels: { [CHANNEL]: definition },
    apartMs: options.apartMs,
    ...(options.program !== undefined && { program: options.program }),
  };
  const sites = options.plan === 'network' ? await startSites(setup) : null;
  const cluster = sites?.cluster ?? (await startCluster(setup));
  const clients = sites
    ? await Promise.all([connectToSites(sites), connectToSites(sites)])
    : [await cluster.sdk()];
  try {
    say(`${options.orderers} orderers in ${cluster.directory}`);
    return await disturb({ cluster, sites, clients }, options, say);
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await (sites ?? cluster).close();
  }
}

/** Connects from outside the sites, so that losing a site also cuts the connection to its server. */
function connectToSites(sites: Sites): Promise<Client> {
  const { cluster } = sites;
  const servers = cluster.names.map((name) => sites.url(name));
  return connect({ servers, credentials: { nkeySeed: cluster.seed('client') }, user: 'client' });
}

interface Stage {
  readonly cluster: TestCluster;
  readonly sites: Sites | null;
  /** The client that submits and, with sites, a second client that consumes. */
  readonly clients: readonly Client[];
}

async function disturb(
  { cluster, sites, clients }: Stage,
  options: KillRunOptions,
  say: (line: string) => void,
): Promise<KillRunResult> {
  const bare = await cluster.bare();
  const channels = clients.map((each) => each.channel(CHANNEL, { genesis: cluster.genesis() }));
  const sdk = channels[0]!;
  const history = new History();
  const network = sites && new NetworkFaults(sites, sdk, history);
  const consumer = new AbortController();
  const following = network?.follow(channels[1]!, consumer.signal);
  const { transactions, seconds, blocksBefore } = options;
  const workload = new Workload(CHANNEL, { sdk, bare }, history);
  const reader = new Reader(bare, cluster, CHANNEL);
  const everyMs = options.everySeconds * 1000;
  const before = blocksBefore * perBlock(options.plan);
  const injector = new FaultInjector(cluster, sdk, { everyMs, plan: options.plan, network });
  const progress = setInterval(() => {
    const { submitted } = workload;
    const open = history.openCount;
    say(
      `${submitted} of ${before + transactions} submitted, ${open} open, ${injector.done.length} disturbances`,
    );
  }, 5_000);
  if (before > 0) await workload.run({ transactions: before, seconds: 1, openMax: 2_000 });
  void reader.start();
  const queries = new ReadChecker(cluster, { sdk, bare }, history);
  const request = queries.run();
  const startMs = performance.now();
  const disturbing = injector.run();
  await workload.run({ transactions, seconds });
  const loadSeconds = (performance.now() - startMs) / 1000;
  injector.stop();
  reader.stop();
  queries.stop();
  clearInterval(progress);
  await disturbing;
  await request;
  say('all submissions ended; waiting until all orderers have the same height');
  const { config } = await sdk.configuration();
  const members = config.members.map(({ name }) => `${name}`);
  const height = await settle(cluster, sdk, history, members);
  // C12 reports a consumer that does not reach the end.
  const hasAll = () => (network?.followed.length ?? height) >= height;
  await until('the consumer has every block', hasAll).catch(() => {});
  consumer.abort();
  const followError = await following;
  say(`height ${height}; reading every chain from every member and every directory`);
  const chains = await collectChains(cluster, CHANNEL, height, members);
  const evidence: Evidence = {
    history,
    chains,
    served: reader.served,
    leaders: leadersInLogs(cluster, CHANNEL),
    ...(network && {
      network: {
        recoveries: network.recoveries,
        recoveryMsMax: options.recoveryMsMax ?? RECOVERY_MS_MAX,
        followed: network.followed,
        followError,
      },
    }),
  };
  const longestGapMs = longestGap(history, startMs);
  const natsLog = sites
    ? cluster.names.map((site) => sites.server(site).output()).join('\n')
    : cluster.natsLog;
  return summary(evidence, {
    longestGapMs,
    slowConsumers: natsLog.split('Slow Consumer').length - 1,
    questions: queries.counts,
    faults: [
      ...check(evidence),
      ...queries.faults,
      // Graceful restarts must cause no errors for clients that use the library.
      ...(['restarts', 'upgrade'].includes(options.plan) ? errorsOf(history) : []),
      ...(['hangs', 'upgrade'].includes(options.plan) ? pausesOf(longestGapMs) : []),
    ],
    disturbances: injector.done,
    healedMs: injector.healedMs,
    handoversMs: handoversInLogs(cluster, CHANNEL),
    loadSeconds,
    height,
    logErrors: errorsInLogs(cluster),
  });
}

const perBlock = (plan: Plan): number => (plan === 'hangs' ? 100 : 1);

type Measured = Pick<
  KillRunResult,
  | 'faults'
  | 'questions'
  | 'disturbances'
  | 'healedMs'
  | 'handoversMs'
  | 'loadSeconds'
  | 'height'
  | 'logErrors'
  | 'longestGapMs'
  | 'slowConsumers'
>;

function summary(evidence: Evidence, measured: Measured): KillRunResult {
  const { history, chains, served, leaders } = evidence;
  return {
    ...measured,
    recoveries: evidence.network?.recoveries ?? [],
    submitted: history.attempts.size,
    acknowledged: history.count('acknowledged'),
    refused: history.count('refused'),
    refusals: rejectionsOf(history),
    unknown: history.count('unknown'),
    leaders: leaders.length,
    served: served.length,
    transactionsInChain: countTransactions(chains),
    digests: new Map([...chains].map(([name, chain]) => [name, digestOf(chain)])),
  };
}

function errorsOf({ attempts }: History): Fault[] {
  return [...attempts.values()]
    .filter(({ id, outcome }) => !id.startsWith('bare-') && outcome.kind !== 'acknowledged')
    .map(({ id, outcome }) => ({ check: 'C7', sentence: `${id} ended as ${outcome.kind}` }));
}

/** C9: an orderer that is catching up, or hangs while doing so, must not stall the others. */
function pausesOf(longestGapMs: number): Fault[] {
  if (longestGapMs <= GAP_MS_MAX) return [];
  const sentence = `no transaction was acknowledged for ${Math.round(longestGapMs)} ms`;
  return [{ check: 'C9', sentence }];
}

function rejectionsOf(history: History): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { outcome } of history.attempts.values()) {
    if (outcome.kind !== 'refused') continue;
    counts.set(outcome.code, (counts.get(outcome.code) ?? 0) + 1);
  }
  return counts;
}

function countTransactions(chains: Chains): number {
  const [chain = []] = chains.values();
  return chain.reduce((count, bytes) => count + bytes.readUInt32BE(106), 0) - 1;
}

/** Returns the longest time without a receipt since the load started at `startMs`. */
function longestGap(history: History, startMs: number): number {
  const times = [...history.attempts.values()]
    .filter(({ id, outcome }) => id !== LAST_ID && outcome.kind === 'acknowledged')
    .map(({ endedMs }) => endedMs)
    .filter((endedMs) => endedMs >= startMs)
    .sort((left, right) => left - right);
  return times.reduce((longest, time, i) => Math.max(longest, time - (times[i - 1] ?? time)), 0);
}
