/**
 * Holds each network fault for five minutes, while a real Prometheus evaluates the supplied rules.
 * The faults run concurrently, on separate clusters. This runs only with CAIRN_CAMPAIGN=full.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@cairn/client';
import { findPrometheus, queryInstant, startPrometheus } from '@cairn/grafana';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { cairn } from '../support/command.ts';
import { freePorts } from '../support/ports.ts';
import { type Sites, startSites } from '../support/sites.ts';
import { until } from '../support/until.ts';

const program = findPrometheus(process.env);
const isFull = process.env.CAIRN_CAMPAIGN === 'full';

const FAULT_MS = 300_000;
/** The interval in deploy/prometheus/prometheus.yml. */
const SCRAPE_SECONDS = 5;
const TIMEOUT_MS = 120_000;

interface Roles {
  readonly leader: string;
  readonly follower: string;
  readonly other: string;
}

interface Fault {
  readonly name: string;
  readonly alerts: readonly string[];
  /** Starts the fault, and returns the texts that `doctor` must print. */
  inject(sites: Sites, roles: Roles): string[];
}

const noReply = (sites: Sites, site: string) => `✗ nats ${sites.url(site)}: No reply`;

function cut(sites: Sites, one: string, other: string): string[] {
  sites.cut(one, other);
  const noRoute = (from: string, to: string) =>
    `! routes ${sites.url(from)}: It has no route to ${new URL(sites.url(to)).host}.`;
  return [noRoute(one, other), noRoute(other, one), 'receives nothing from'];
}

const faults: readonly Fault[] = [
  {
    name: "the loss of the leader's site",
    alerts: ['CairnOrdererDown', 'CairnMembersDown', 'CairnPeerSilent', 'CairnNatsServerMissing'],
    inject(sites, { leader }) {
      sites.isolate(leader);
      // No relay blocks HTTP, so this hides the orderer from Prometheus.
      sites.cluster.pause(leader);
      return [noReply(sites, leader), `${leader} does not answer`];
    },
  },
  {
    name: "the loss of a follower's site that Prometheus still reaches",
    alerts: ['CairnMembersDown', 'CairnPeerSilent', 'CairnNatsServerMissing'],
    inject(sites, { follower }) {
      sites.isolate(follower);
      return [noReply(sites, follower), `${follower} does not answer`];
    },
  },
  {
    name: 'a cut between the leader and a follower',
    alerts: ['CairnPeerSilent', 'CairnNatsServerMissing'],
    inject: (sites, { leader, follower }) => cut(sites, leader, follower),
  },
  {
    name: 'a cut between two followers',
    alerts: ['CairnPeerSilent', 'CairnNatsServerMissing'],
    inject: (sites, { follower, other }) => cut(sites, follower, other),
  },
  {
    name: 'a frozen NATS server',
    // Servers before 2.9.16 can keep their routes open, so `CairnNatsServerMissing` may not fire.
    alerts: ['CairnOnFallbackServer'],
    inject(sites, { leader }) {
      sites.server(leader).signal('SIGSTOP');
      return [noReply(sites, leader)];
    },
  },
];

const cleanups: (() => Promise<unknown>)[] = [];

/** Starts three sites with their own Prometheus, and a client outside them. */
async function startMonitoredSites(program: string) {
  const sites = await startSites();
  cleanups.push(() => sites.close());
  const { cluster } = sites;
  const prometheus = await startPrometheus({
    program,
    directory: join(cluster.directory, 'prometheus'),
    port: (await freePorts(1))[0]!,
    intervalSeconds: SCRAPE_SECONDS,
    orderers: cluster.names.map((name) => cluster.place(name)),
  });
  cleanups.push(() => prometheus.stop());
  const servers = cluster.names.map((name) => sites.url(name));
  const credentials = { nkeySeed: cluster.seed('client') };
  const client = await connect({ servers, credentials, user: 'client' });
  cleanups.push(() => client.close());
  const channel = client.channel('mychannel', { genesis: cluster.genesis() });
  const query = (expression: string) => queryInstant(prometheus.url, expression);
  const alerts = async (expression: string) => [
    ...new Set((await query(expression)).map(({ labels }) => labels.alertname!)),
  ];
  return {
    sites,
    alerts,
    /** `CairnNatsServerMissing` compares with earlier samples. */
    untilScraped: () =>
      until(
        'Prometheus has scraped the full mesh',
        async () => (await query('cairn_transport_reachable_servers == 3')).length === 3,
        TIMEOUT_MS,
      ),
    /** Returns the warnings and problems, without the warning about an old server. */
    async doctor(): Promise<string> {
      const login = ['--server', servers.join(','), '--user', 'client'];
      // Service discovery waits only half a second, which an overloaded machine can miss.
      const stdout = await vi.waitFor(async () => {
        const result = await cairn(['doctor', '--dir', cluster.directory, ...login]);
        expect(result.stdout).toContain('mychannel');
        return result.stdout;
      }, TIMEOUT_MS);
      const lines = stdout.replace(/ +/g, ' ').split('\n');
      return lines.filter((line) => /^[!✗] (?!nats \S+ Version)/.test(line)).join('\n');
    },
    /** Submits once a second for five minutes. Returns the second in which each alert first fired. */
    async observe(): Promise<Record<string, number>> {
      const firedAfterSeconds: Record<string, number> = {};
      const startMs = performance.now();
      while (performance.now() - startMs < FAULT_MS) {
        await Promise.all([channel.submit('watched', { timeoutMs: TIMEOUT_MS }), sleep(1_000)]);
        for (const name of await alerts('ALERTS{alertstate="firing"}')) {
          firedAfterSeconds[name] ??= Math.round((performance.now() - startMs) / 1000);
        }
      }
      return firedAfterSeconds;
    },
  };
}

async function restartServers(sites: Sites): Promise<void> {
  for (const site of sites.cluster.names) {
    sites.server(site).signal('SIGUSR2');
    await sites.server(site).ended;
    await sites.startServer(site);
    await sites.waitForMesh();
  }
}

describe.runIf(isFull && program !== null)('Within five minutes', () => {
  const stages: Awaited<ReturnType<typeof startMonitoredSites>>[] = [];
  const options = { concurrent: true, timeout: 3 * FAULT_MS };

  beforeAll(async () => {
    // One at a time, because starting is CPU-bound and could cause elections in the other clusters.
    while (stages.length <= faults.length) stages.push(await startMonitoredSites(program!));
    for (const stage of stages) await stage.untilScraped();
  }, 600_000);

  afterAll(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });

  // One test runs all faults, because Vitest runs at most five tests concurrently.
  test('every fault shows in doctor and raises its alerts', options, async ({ expect }) => {
    const runs = faults.map(async ({ name, alerts: expected, inject }, at) => {
      const { sites, alerts, doctor, observe } = stages[at]!;
      const leader = await sites.cluster.waitForLeader();
      const [follower, other] = sites.others(leader) as [string, string];
      const texts = inject(sites, { leader, follower, other });
      const fired = await observe();
      const firing = await alerts('ALERTS{alertstate="firing"}');
      const findings = await doctor();
      process.stdout.write(`${name}: fired after seconds ${JSON.stringify(fired)}\n${findings}\n`);
      expect.soft(firing, name).toEqual(expect.arrayContaining([...expected]));
      for (const text of texts) expect.soft(findings, name).toContain(text);
      sites.heal();
      sites.cluster.continue(leader);
      sites.server(leader).signal('SIGCONT');
      const hasEnded = async () => (await alerts('ALERTS')).every((one) => !expected.includes(one));
      await until(`the alerts end after ${name}`, hasEnded, TIMEOUT_MS);
    });
    await Promise.all(runs);
  });

  test('a rolling restart of NATS causes no alert or election', options, async ({ expect }) => {
    const { sites, alerts, doctor, observe } = stages.at(-1)!;
    const terms = () => sites.cluster.metricOfAll('cairn_raft_term{channel="mychannel"}');
    const before = await terms();
    const [fired] = await Promise.all([observe(), restartServers(sites)]);
    expect(fired).toEqual({});
    expect(await alerts('ALERTS')).toEqual([]);
    expect(await terms()).toEqual(before);
    expect(await doctor()).toBe('');
  });
});
