/**
 * Runs a real Prometheus against a real cluster of five. Every dashboard expression must return
 * data, the variables must list the right values, and the panels must follow a failover
 * demonstration. A filter that matches all targets must change no result.
 *
 * Prometheus scrapes every second here, to keep the test short.
 */
import { join } from 'node:path';
import {
  findPrometheus,
  labelValues,
  queryInstant,
  queryRange,
  type RunningPrometheus,
  startPrometheus,
} from '@cairn/grafana';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { findFreePorts } from '../support/ports.ts';
import { steadyChannel } from '../support/steady-channel.ts';
import { until } from '../support/until.ts';
import {
  allQueries,
  dashboards,
  fillVariables,
  panelsOf,
  rules,
  withFilter,
} from './dashboard-files.ts';
import { replayFailover } from './replay/failover.ts';
import { SCRAPE_INTERVAL_SECONDS } from './scrape-interval.ts';

const program = findPrometheus(process.env);

let cluster: TestCluster;
let prometheus: RunningPrometheus;
let work: { stop(): Promise<void> };
let startedAtMs = 0;
/** A cluster whose channels have lost their quorum. */
let stopped: Awaited<ReturnType<typeof startWatchedCluster>>;
const cleanups: (() => Promise<unknown>)[] = [];

/** Selects all channels, and a short time range. */
const filledIn = (expression: string): string =>
  fillVariables(expression, { channel: '.*', __rate_interval: '20s', __range: '15s' });

const query = (expression: string, { url } = prometheus) => queryInstant(url, filledIn(expression));

/** Evaluates every query at one instant, with and without a filter that matches all targets. */
async function expectSameWithFilter(server: RunningPrometheus): Promise<void> {
  // Scrapes and rules that are in progress can still add samples with an earlier timestamp.
  const time = Date.now() / 1000;
  await until(
    'all later scrapes and rules have finished',
    async () => {
      const later = `min(timestamp(up)) > ${time} and min(timestamp(cairn:cutoff)) > ${time + 2} and max(cairn:seen) > ${time}`;
      return (await query(later, server)).length > 0;
    },
    40_000,
  );
  const evaluate = async (expression: string) => {
    const all = await queryRange(server.url, expression, { start: time, end: time, step: 1 });
    // The order of a sum can affect its last digits.
    return all
      .map(
        ({ labels, points }) =>
          `${JSON.stringify(labels)} ${[...points.values()][0]?.toPrecision(9)}`,
      )
      .sort();
  };
  for (const { title, expr } of allQueries) {
    const plain = filledIn(expr);
    expect
      .soft(await evaluate(withFilter(plain, 'env="prod"')), title)
      .toEqual(await evaluate(plain));
  }
}

/** The alerts that are pending while one of five orderers is down. */
const ofOneDown = ['CairnMembersDown', 'CairnOrdererDown'];

/** Submits to both channels, with an occasional rejected transaction and REST request. */
async function keepWorking(cluster: TestCluster) {
  const channels = await Promise.all(
    cluster.channels.map(async (name) => {
      const client = await cluster.sdk();
      return client.channel(name, { genesis: cluster.genesis(name) });
    }),
  );
  let isStopped = false;
  const unknownUrl = `${cluster.place('orderer1').http}/v1/unknown`;
  const turn = async (): Promise<void> => {
    await fetch(unknownUrl, { method: 'HEAD' }).catch(() => {});
    for (const channel of channels) {
      const { block } = await channel.submit('watched', { timeoutMs: 20_000 });
      await channel.block(block);
      await channel.submit(`conflict ${block}`, { id: 'payment-17' }).catch(() => {});
    }
  };
  const working = (async () => {
    while (!isStopped) {
      await turn();
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  })();
  return {
    stop: async () => {
      isStopped = true;
      await working;
    },
  };
}

async function startWatchedCluster(orderers: number) {
  const channels = { mychannel: steadyChannel('mychannel'), audit: 'channel: audit\n' };
  const cluster = await startCluster({ orderers, channels });
  cleanups.push(() => cluster.close());
  const prometheus = await startPrometheus({
    program: program!,
    directory: join(cluster.directory, 'prometheus'),
    port: (await findFreePorts()).nats,
    intervalSeconds: SCRAPE_INTERVAL_SECONDS,
    orderers: cluster.names.map((name, at) => ({
      ...cluster.place(name),
      labels: { env: 'prod', zone: `zone${at % 3}` },
    })),
  });
  cleanups.push(() => prometheus.stop());
  return { cluster, prometheus };
}

beforeAll(async () => {
  if (program === null) return;
  // The second cluster loses its quorum first, so that its alerts' delay passes during other tests.
  stopped = await startWatchedCluster(3);
  const earlierWork = await keepWorking(stopped.cluster);
  startedAtMs = Date.now();
  ({ cluster, prometheus } = await startWatchedCluster(5));
  work = await keepWorking(cluster);
  const known = async () => (await query('cairn:channel_known', stopped.prometheus)).length === 2;
  await until('Prometheus knows both channels', known, 60_000);
  await earlierWork.stop();
  for (const name of stopped.cluster.names.slice(0, 2)) await stopped.cluster.kill(name);
}, 180_000);

afterAll(async () => {
  await work?.stop();
  for (const cleanup of cleanups.reverse()) await cleanup();
});

describe.skipIf(program === null)('Prometheus next to a cluster', () => {
  test('finds all orderers by name', async () => {
    const up = await until('all are up', async () => {
      const samples = await query('up{job="$job"} == 1');
      return samples.length === 5 && samples;
    });
    expect(up.map(({ labels }) => labels.instance).sort()).toEqual(cluster.names);
  });

  const expressions = dashboards.flatMap((dashboard) =>
    panelsOf(dashboard).flatMap(({ title, targets = [] }) =>
      targets.map(({ expr }) => [`${dashboard.title}: ${title}`, expr] as const),
    ),
  );

  const isOfAlerts = (expression: string): boolean =>
    /^[(\s]*sum by \([^)]*\) \(ALERTS/.test(expression);
  /** These need an archive, PostgreSQL, a gateway, an incompatible release, TLS or an access log. */
  const absentHere = [
    'cairn_archive_',
    'cairn_postgres_',
    'cairn_http_waiting_channels',
    'cairn_raft_unread_peer_version',
    'cairn_transport_certificate_expire_timestamp_seconds',
    'cairn_http_certificate_expire_timestamp_seconds',
    'cairn_http_access_log_dropped_total',
  ];
  /** A healthy cluster has no alerts, problems, failed reads or silent peers. Other tests cover them. */
  const isOfTrouble = (expression: string): boolean =>
    isOfAlerts(expression) ||
    /code="NO_LEADER"|^-group by|^topk by|result!="ok"/.test(expression) ||
    /^[^{]*cairn_channel_abandoned_blocks/.test(expression) ||
    expression.includes('cairn_transport_peer_silent_seconds') ||
    absentHere.some((name) => expression.includes(name));
  /** An orderer reports its growth only an hour after its first block. */
  const isOfGrowth = (expression: string): boolean =>
    /cairn_store_(daily_growth_bytes|disk_left_days)/.test(expression);

  test.each(
    expressions.filter(([, expression]) => !isOfTrouble(expression) && !isOfGrowth(expression)),
  )('has data for %s', async (_title, expression) => {
    await until(
      `numbers for ${filledIn(expression)}`,
      async () => {
        const samples = await query(expression);
        return samples.length > 0 && samples.every(({ value }) => !Number.isNaN(value));
      },
      40_000,
    );
  });

  test('lists the values of each variable', async () => {
    const offered = new Map<string, string[]>();
    for (const { name, definition } of dashboards.flatMap(({ templating }) => templating.list)) {
      const [, expression] = /^query_result\((.+)\)$/.exec(definition ?? '') ?? [];
      if (expression === undefined) continue;
      offered.set(
        name,
        (await query(expression)).flatMap(({ labels }) => labels[name] ?? []).sort(),
      );
    }
    expect(Object.fromEntries(offered)).toEqual({
      job: ['cairn'],
      cluster: [],
      namespace: [],
      channel: ['audit', 'mychannel'],
      instance: cluster.names,
    });
  });

  test("has the leaders' start times for the annotations", async () => {
    const channel = dashboards.find(({ uid }) => uid === 'cairn-channel');
    const expression = channel?.annotations.list?.[0]?.expr ?? '';
    // A busy machine can cause more elections, and Prometheus scrapes only once per second.
    const changes = await until('both leaders are known', async () => {
      const found = await query(expression);
      const leaders = await Promise.all(found.map(({ labels }) => cluster.leader(labels.channel)));
      const isAll = found.length === cluster.channels.length;
      return isAll && found.every(({ labels }, at) => labels.instance === leaders[at]) && found;
    });
    expect(changes.map(({ labels }) => labels.channel).sort()).toEqual(['audit', 'mychannel']);
    for (const { value } of changes) {
      expect(value).toBeGreaterThan(startedAtMs);
      expect(value).toBeLessThan(Date.now() + 1_000);
    }
  });

  test("records all of Fabric's metric names", async () => {
    const names = rules.flatMap(({ record }) => record ?? []);
    const ofTrouble = /^cairn:(by_target:)?(problem|rival_leader|channel_(?!known)|\w*alert)/;
    // Some groups run every 15 s, and their first evaluation can precede the first scrape.
    for (const name of names.filter((each) => !ofTrouble.test(each)))
      await until(name, async () => (await query(name)).length > 0, 40_000);
  });

  test('has every metric that the rules use', async () => {
    const names = new Set(await labelValues(prometheus.url, '{job="cairn"}', '__name__'));
    const requested = rules.flatMap(
      ({ expr }) => expr.match(/\b(cairn|nodejs|process)_\w+/g) ?? [],
    );
    const missing = requested.filter(
      // Other tests cover causes, problems and forks, which a healthy channel does not have.
      (name) =>
        !names.has(name) &&
        !/^cairn_channel_(health_cause|problem|abandoned_blocks)$/.test(name) &&
        !absentHere.some((each) => name.startsWith(each)),
    );
    expect(missing).toEqual([]);
  });

  test(
    'returns the same with and without a filter while the channels are healthy',
    {
      timeout: 120_000,
    },
    () => expectSameWithFilter(prometheus),
  );

  test('follows a stop and a restart of the leader', {
    timeout: 120_000,
  }, async ({ onTestFinished }) => {
    const steps: string[] = [];
    const seen: string[] = [];
    const channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
    let troubles: string[] = [];
    await work.stop();
    onTestFinished(async () => {
      work = await keepWorking(cluster);
    });
    await replayFailover({
      channel: 'mychannel',
      orderers: cluster.names.map((name) => cluster.place(name)),
      queryInstant: (expression) => queryInstant(prometheus.url, expression),
      stop: (name) => cluster.stop(name),
      kill: (name) => cluster.kill(name),
      start: async (name) => {
        troubles = await troublesSeen();
        await cluster.start(name);
      },
      submit: () => channel.submit('told').then(({ block }) => block),
      step: (title) => void steps.push(title.replace(/\borderer\d\b|, term \d+/g, '').trim()),
      saw: (where, what) => void seen.push(where === 'query' ? what : what.replace(/\d+/g, '#')),
    });
    const submit = "cairn submit -c mychannel 'watched'";
    expect(steps).toEqual([
      ...['leads mychannel', submit],
      ...['cairn stop', submit, 'cairn start', submit],
      ...['cairn kill', submit, 'cairn start', submit],
    ]);
    const timesSeen = (part: string): number => seen.filter((what) => what.includes(part)).length;
    // The first block is written by five orderers. Each of the two failovers then adds ten writes:
    // four while one orderer is down, one when that orderer returns, and five for the next block.
    expect(timesSeen('Writing block [#] (Raft index: #) to ledger')).toBe(25);
    expect(timesSeen('Created block [#], there are # blocks in flight')).toBe(5);
    expect(timesSeen('became leader at term #')).toBe(3);
    expect(timesSeen('Start accepting requests as Raft leader at block [#]')).toBe(3);
    expect(timesSeen('consensus_etcdraft_is_leader>0  →  orderer')).toBe(5);
    expect(timesSeen('count(consensus_etcdraft_is_leader{channel="mychannel"})  →  4')).toBe(2);
    expect(timesSeen('count(consensus_etcdraft_is_leader{channel="mychannel"})  →  5')).toBe(3);
    expect(timesSeen('lease is not expired (remaining ticks: #)')).toBeGreaterThan(0);
    expect(troubles).toEqual(expect.arrayContaining(ofOneDown));
    // These can fire during the election, or because other tests keep the machine busy.
    const passing = [
      'CairnNoLeader',
      'CairnChannelUnavailable',
      'CairnEventLoopLag',
      'CairnSlowDisk',
      'CairnPeerSilent',
    ];
    expect([...ofOneDown, ...passing]).toEqual(expect.arrayContaining(troubles));
  });

  test('returns the same with and without a filter after the channels have stopped', {
    timeout: 180_000,
  }, async () => {
    const [, critical] = expressions.find(([title]) => title.endsWith('Alerts firing'))!;
    const filtered = withFilter(filledIn(critical), 'env="prod"');
    // CairnChannelUnavailable and CairnNoLeader fire for each of the two channels.
    await until(
      'the filtered overview counts four critical alerts',
      async () => ((await query(filtered, stopped.prometheus))[0]?.value ?? 0) >= 4,
      120_000,
    );
    await expectSameWithFilter(stopped.prometheus);
  });

  /** Returns the rows of the overview's alert table while one member is down. */
  async function troublesSeen(): Promise<string[]> {
    const [, alerts] = expressions.find(([, expression]) => isOfAlerts(expression)) ?? ['', ''];
    const names = await until('the alerts are pending', async () => {
      const samples = await query(alerts);
      const found = new Set(samples.map(({ labels }) => labels.alertname ?? ''));
      return ofOneDown.every((name) => found.has(name)) && found;
    });
    return [...names].sort();
  }
});
