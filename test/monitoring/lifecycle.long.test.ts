/**
 * Takes a channel through every ordinary change of its members under a steady write rate, and compares
 * both dashboards with the truth after each step. Former members keep running, and keep their copies.
 *
 * The test does not wait for the delays of the alerts, so it treats a pending alert as firing.
 */
import { join } from 'node:path';
import { type Client, connect } from '@cairn/client';
import {
  findPrometheus,
  queryInstant,
  queryRange,
  type RunningPrometheus,
  startPrometheus,
} from '@cairn/grafana';
import { afterAll, expect, vi } from 'vitest';
import { commandsIn, type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { story } from '../docs/story.ts';
import { findFreePorts } from '../support/ports.ts';
import { settled } from '../support/settled.ts';
import { dashboards, fillVariables, panelsOf, rules } from './dashboard-files.ts';
import { SCRAPE_INTERVAL_SECONDS } from './scrape-interval.ts';

const CHANNEL = ['-c', 'mychannel'];
const ORDERERS = 8;
const WRITES_PER_SECOND = 10;
/** Limits the burst that follows a pause in ordering. */
const PENDING_WRITES_MAX = WRITES_PER_SECOND;
/** Every new member fetches these, which would dwarf the write rate if they counted. */
const OLD_TRANSACTIONS = 5_000;
/** Grafana's window of 80 s, scaled down like the scrape interval. */
const RATE_WINDOW = `${4 * SCRAPE_INTERVAL_SECONDS}s`;
/** These alerts describe the machine that runs the test. */
const MACHINE_ALERTS = 'CairnEventLoopLag|CairnSlowDisk|CairnDiskFilling';
/**
 * A new member drops the frames of its peers until it has replayed the configuration that lists them.
 * If it is slow, it also counts the blocks that waited behind its backlog as skewed. Such a burst keeps
 * an alert pending for its window of two minutes, which is shorter than its delay. The test scales that
 * window down, so that only a lasting condition counts.
 */
const BURST_ALERTS = 'CairnMessagesDropped|CairnClocksApart';
const scaledDown = (name: string): string =>
  rules.find(({ alert }) => alert === name)!.expr.replace('2m', RATE_WINDOW);

const program = findPrometheus(process.env);
let cluster: LocalCluster;
let prometheus: RunningPrometheus;
let client: Client;
let writer: NodeJS.Timeout;
let startSeconds: number;

afterAll(async () => {
  clearInterval(writer);
  await client?.close();
  await prometheus?.stop();
  await cluster?.close();
});

const done = (...words: string[]) => commandsIn(cluster.dir).done(...words);
const named = (...numbers: number[]): string[] => numbers.map((number) => `orderer${number}`);
const list = (...numbers: number[]): string => named(...numbers).join();
const member = (...words: string[]) => done('member', ...words, ...CHANNEL);

/** Panels are given by id, and their queries by letter. */
function queryOf(dashboard: string, id: number, refId = 'A', rateWindow = RATE_WINDOW): string {
  const panels = panelsOf(dashboards.find(({ uid }) => uid === `cairn-${dashboard}`)!);
  const target = panels.find((panel) => panel.id === id)!.targets!.find((it) => it.refId === refId);
  return fillVariables(target!.expr, { __rate_interval: rateWindow });
}

const ratePanels = [
  ['channel', 9, 'A'],
  ['overview', 8, 'G'],
  ['overview', 14, 'A'],
] as const;

const valuesOf = async (query: string): Promise<number[]> =>
  (await queryInstant(prometheus.url, query)).map(({ value }) => value);
const labelsOf = async (query: string, label = 'instance'): Promise<string[]> =>
  (await queryInstant(prometheus.url, query)).map(({ labels }) => labels[label] ?? '').sort();

async function readStatus(): Promise<{ leader: string; height: number }> {
  const { stdout } = await commandsIn(cluster.dir).here('status', ...CHANNEL, '--json');
  return JSON.parse(stdout).channels[0];
}

/** Writes by the clock, so that a late timer does not lower the rate. */
function startWriter(): NodeJS.Timeout {
  const channel = client.channel('mychannel');
  const startMs = performance.now();
  let [due, pending] = [0, 0];
  return setInterval(() => {
    for (; due < ((performance.now() - startMs) * WRITES_PER_SECOND) / 1000; due++) {
      if (pending >= PENDING_WRITES_MAX) continue;
      pending++;
      // Writes fail while the channel has no quorum.
      void channel
        .submit('payment', { timeoutMs: 2_000 })
        .catch(() => {})
        .finally(() => pending--);
    }
  }, 50);
}

interface Truth {
  readonly voters: readonly number[];
  readonly learners?: readonly number[];
  readonly tolerated: number;
  readonly forked?: readonly number[];
  readonly alerts?: readonly string[];
}

async function expectDashboards(truth: Truth): Promise<void> {
  const { voters, learners = [], tolerated, forked = [], alerts = [] } = truth;
  const members = named(...voters, ...learners).sort();
  const { height: heightMin } = await settled(cluster.dir, { except: named(...forked) });
  const compare = async () => {
    const shown = {
      leader: [
        await labelsOf(queryOf('channel', 3)),
        await labelsOf(queryOf('overview', 8, 'C')),
        await labelsOf(
          `${queryOf('overview', 18)} and on (channel) cairn_raft_term{channel="mychannel"}`,
        ),
      ],
      size: [await valuesOf(queryOf('channel', 5)), await valuesOf(queryOf('overview', 8, 'D'))],
      sizeByMember: await valuesOf(queryOf('overview', 19)),
      activeVoters: await valuesOf(queryOf('channel', 19)),
      activeNodes: await valuesOf(queryOf('overview', 20)),
      withLeader: await labelsOf(`(${queryOf('channel', 18)}) == 1`),
      withoutLeader: await labelsOf(`(${queryOf('channel', 18)}) != 1`),
      tolerated: [
        await valuesOf(queryOf('channel', 6)),
        await valuesOf(queryOf('overview', 8, 'E')),
      ],
      height: [await valuesOf(queryOf('channel', 7)), await valuesOf(queryOf('overview', 8, 'F'))],
      rate: await Promise.all(
        ratePanels.map(([name, id, ref]) => valuesOf(queryOf(name, id, ref))),
      ),
      dropReasons: await labelsOf(scaledDown('CairnMessagesDropped'), 'reason'),
      withClockSkew: await labelsOf(scaledDown('CairnClocksApart')),
      alerts: await labelsOf(
        `group by (alertname) (ALERTS{alertname!~"${MACHINE_ALERTS}|${BURST_ALERTS}"})`,
        'alertname',
      ),
    };
    const { leader, height: heightMax } = await readStatus();
    // The height rises between the scrape and the status. Only a scrape after the step can exceed
    // the height at its end.
    const height = expect.toSatisfy((value: number) => value > heightMin && value <= heightMax);
    const rate = expect.toSatisfy(
      (value: number) => Math.abs(value / WRITES_PER_SECOND - 1) < 0.15,
    );
    expect(shown).toEqual({
      leader: [[leader], [leader], [leader]],
      size: [[voters.length], [voters.length]],
      sizeByMember: members.map(() => voters.length),
      activeVoters: [voters.length],
      activeNodes: [members.length],
      withLeader: members,
      withoutLeader: [],
      tolerated: [[tolerated], [tolerated]],
      height: [[height], [height]],
      rate: [[rate], [rate], [rate]],
      dropReasons: [],
      withClockSkew: [],
      alerts,
    });
  };
  await vi.waitFor(compare, { timeout: 60_000, interval: 500 });
}

const step = story('both dashboards show the truth throughout the life of a channel', {
  skip: program === null,
});

step('one member', async () => {
  cluster = await startLocalCluster(1);
  for (let number = 2; number <= ORDERERS; number++) await done('orderer', 'add', list(number));
  const { nats: servers, orderers } = cluster.clusterJson();
  client = await connect({ servers, credentials: join(cluster.dir, 'keys', 'client.nk') });
  const channel = client.channel('mychannel');
  await Promise.all(Array.from({ length: OLD_TRANSACTIONS }, () => channel.submit('old')));
  prometheus = await startPrometheus({
    program: program!,
    directory: join(cluster.dir, '..', 'prometheus'),
    port: (await findFreePorts()).nats,
    intervalSeconds: SCRAPE_INTERVAL_SECONDS,
    orderers,
  });
  startSeconds = Math.floor(Date.now() / 1000);
  writer = startWriter();
  await expectDashboards({ voters: [1], tolerated: 0 });
  // CairnFewerVoters compares with the fewest voters of the last 30 minutes. Its group is evaluated
  // only every 15 s, and would otherwise take the next step's three voters for the channel's past.
  const recorded = () => valuesOf('cairn:channel_voters{channel="mychannel"}');
  await expect.poll(recorded, { timeout: 60_000 }).toEqual([1]);
});

step('three members', async () => {
  await member('add', list(2, 3));
  await expectDashboards({ voters: [1, 2, 3], tolerated: 1 });
});

step('a learner', async () => {
  await member('add', list(4), '--learner');
  await expectDashboards({ voters: [1, 2, 3], learners: [4], tolerated: 1 });
});

step('its promotion', async () => {
  await member('add', list(4));
  await expectDashboards({ voters: [1, 2, 3, 4], tolerated: 1 });
});

step('a replacement', async () => {
  await member('replace', list(1), list(5));
  await expectDashboards({ voters: [2, 3, 4, 5], tolerated: 1 });
});

step('all members moved', async () => {
  await member('replace', list(2, 3, 4, 5), list(1, 6, 7, 8));
  await expectDashboards({ voters: [1, 6, 7, 8], tolerated: 1 });
});

step('a removal', async () => {
  await member('remove', list(1));
  await expectDashboards({ voters: [6, 7, 8], tolerated: 1 });
});

step('a key rotation', async () => {
  await done('orderer', 'rotate-key', list(6));
  await expectDashboards({ voters: [6, 7, 8], tolerated: 1 });
});

step('a recovery, after which the old majority returns with abandoned blocks', async () => {
  const { startUnready } = commandsIn(cluster.dir);
  await done('orderer', 'stop', list(8));
  await done('submit', ...CHANNEL, 'abandoned');
  await settled(cluster.dir);
  for (const name of named(6, 7)) await done('orderer', 'stop', name, '--force');
  await startUnready(list(8));
  await done('recover', ...CHANNEL, '--yes');
  for (const name of named(6, 7)) await startUnready(name);
  await expectDashboards({
    voters: [8],
    tolerated: 0,
    forked: [6, 7],
    alerts: ['CairnChannelForked'],
  });
});

step('a rejoin', async () => {
  await member('add', list(6, 7));
  await expectDashboards({ voters: [6, 7, 8], tolerated: 1 });
});

step('one member again', async () => {
  await member('remove', list(7, 8));
  await expectDashboards({ voters: [6], tolerated: 0 });
});

step('no catch-up has ever appeared as throughput', async () => {
  const range = { start: startSeconds, end: Math.floor(Date.now() / 1000), step: 1 };
  for (const [name, id, refId] of ratePanels) {
    for (const rateWindow of [RATE_WINDOW, '80s']) {
      const [rates] = await queryRange(prometheus.url, queryOf(name, id, refId, rateWindow), range);
      expect(Math.max(...rates!.points.values()), `${name} ${id} ${rateWindow}`).toBeLessThan(
        4 * WRITES_PER_SECOND,
      );
    }
  }
});
