/** `monitoring`: the CPU time that the dashboards and the rules cost Prometheus. */
import { join } from 'node:path';
import { dashboards, metricsIn, ruleGroupsIn, rules } from '../../watch/dashboard-files.ts';
import type { Bench } from '../bench.ts';
import { dataFolder, parseChoice, readFlags, type Values } from '../options.ts';
import { checkoutsOf, otherCheckout } from '../support/checkout.ts';
import { report, systemOf } from '../support/report.ts';
import { runRounds } from '../support/rounds.ts';
import { type Workspace, withWorkspace } from '../support/workspace.ts';
import { backfill, type Line, type Past, scrapeCluster, withChannels } from './history.ts';
import { dashboardIn, startMeasured } from './prometheus.ts';

const flags = {
  parts: { value: 'timelines,channels', meaning: 'the parts to run' },
  channels: { value: 1_000, meaning: 'the number of channels of the part "channels"' },
  rounds: { value: 3, meaning: 'the number of rounds' },
  against: otherCheckout,
  folder: dataFolder,
};
type Options = Values<typeof flags>;

export const monitoringBench: Bench = {
  name: 'monitoring',
  summary: "Prometheus's CPU time for timelines of 30 days, and for many channels",
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    const parts = { timelines: runTimelines, channels: runChannels };
    const names = options.parts.split(',');
    for (const name of names.map((each) =>
      parseChoice('parts', each, ['timelines', 'channels'] as const),
    ))
      await withWorkspace(options.folder, (workspace) => parts[name](options, workspace));
  },
};

const [HOUR_SECONDS, DAY_SECONDS] = [3_600, 86_400];
const SCRAPE_SECONDS = 5;
const VIEW_SECONDS = 900;
const RATE_SECONDS = 120;
const UNAVAILABLE = 3;

const nowSeconds = (): number => Math.floor(Date.now() / 1000);

async function runTimelines({ rounds, against }: Options, workspace: Workspace): Promise<void> {
  const checkouts = checkoutsOf(against).map((checkout) => ({
    system: systemOf('Cairn', checkout),
    panels: dashboardIn(checkout.path, 'channel').panels.filter(
      ({ type }) => type === 'state-timeline',
    ),
  }));
  const targets = checkouts.flatMap(({ panels }) => panels.flatMap((each) => each.targets ?? []));
  const used = new Set(targets.flatMap(({ expr }) => metricsIn(expr)));
  const end = Math.floor(nowSeconds() / HOUR_SECONDS) * HOUR_SECONDS;
  const view = { channel: 'mychannel', end, seconds: 30 * DAY_SECONDS, stepSeconds: HOUR_SECONDS };
  const outage = end - 10 * DAY_SECONDS - 1_000;
  const pasts = (await scrapeCluster(5))
    .filter(({ name }) => used.has(name))
    .map((line) => ({
      line,
      seconds: view.seconds + HOUR_SECONDS,
      intervalSeconds: SCRAPE_SECONDS,
      valueAt: (time: number) =>
        time === outage && line.name === 'cairn_channel_health' ? UNAVAILABLE : line.value,
    }));
  const data = join(workspace.folder, 'data');
  backfill(data, end, pasts);
  const prometheus = await startMeasured(data, workspace);
  const trials = checkouts.map(({ system, panels }) => ({
    system,
    load: 'timelines of 30 days',
    async measure() {
      const seconds = await prometheus.cpuSecondsOf(async () => {
        const [verdicts] = await prometheus.refresh(panels, view);
        const shown = `${[...(verdicts?.points.values() ?? [])].filter((value) => value !== 0)}`;
        if (shown !== `${UNAVAILABLE}`) throw new Error(`Expected one outage, but got ${shown}.`);
      });
      return { 'CPU time per refresh (s)': seconds };
    },
  }));
  report('Timelines', await runRounds(trials, rounds));
}

/**
 * A day of every series would be billions of samples, so each series gets the history that is read.
 * A recorded series copies the labels of a raw one.
 */
function pastsOf(line: Line): Past[] {
  const past = (name: string, seconds: number, intervalSeconds = SCRAPE_SECONDS): Past => ({
    line: { ...line, name },
    seconds,
    intervalSeconds,
  });
  const seen = { ...past('cairn:seen', DAY_SECONDS, 15), valueAt: (time: number) => time };
  const lastSeen = { ...seen, ...past('cairn:last_seen', RATE_SECONDS, 15) };
  const cutoff = { ...past('cairn:cutoff', RATE_SECONDS), valueAt: (time: number) => time - 10 };
  const ofChannel = (name: string): Past[] =>
    line.instance === 'orderer1'
      ? [{ ...past(name, RATE_SECONDS), line: { ...line, name, instance: '' } }]
      : [];
  switch (line.name) {
    case 'cairn_build_info':
      return [
        past(line.name, DAY_SECONDS),
        ...[seen, lastSeen, cutoff].map((each) => ({
          ...each,
          line: { ...each.line, labels: '' },
        })),
      ];
    case 'cairn_channel_info':
      return [
        ...[past(line.name, RATE_SECONDS), past('cairn:member', HOUR_SECONDS), seen, lastSeen],
        ...['cairn:channel_known', 'cairn:channel_members_missing'].flatMap(ofChannel),
      ];
    case 'cairn_ledger_transactions_total':
      return [
        past(line.name, VIEW_SECONDS),
        past('cairn:submit_failures:rate2m', VIEW_SECONDS, 15),
      ];
    case 'cairn_raft_term':
      return [past(line.name, DAY_SECONDS, 30)];
    case 'cairn_raft_cluster_size':
      return [
        past(line.name, line.labels.includes('mychannel') ? DAY_SECONDS : HOUR_SECONDS),
        past('consensus_etcdraft_cluster_size', VIEW_SECONDS),
      ];
    case 'cairn_raft_is_leader':
      return [past(line.name, VIEW_SECONDS), past('consensus_etcdraft_is_leader', VIEW_SECONDS)];
    case 'cairn_channel_health':
    case 'cairn_raft_handovers_total':
    case 'cairn_raft_leader_since_timestamp_seconds':
      return [past(line.name, VIEW_SECONDS)];
    default:
      return [past(line.name, /channel="c\d/.test(line.labels) ? RATE_SECONDS : VIEW_SECONDS)];
  }
}

async function runChannels(options: Options, workspace: Workspace): Promise<void> {
  const { channels, rounds, against } = options;
  const queries = JSON.stringify([dashboards, rules]);
  const used = (await scrapeCluster(3)).filter(({ name }) => queries.includes(name));
  const data = join(workspace.folder, 'data');
  const end = nowSeconds();
  backfill(data, end, withChannels(used, channels).flatMap(pastsOf));
  const prometheus = await startMeasured(data, workspace);
  const view = { end, seconds: VIEW_SECONDS, stepSeconds: SCRAPE_SECONDS };
  const trials = checkoutsOf(against).map((checkout) => ({
    system: systemOf('Cairn', checkout),
    load: `${channels} channels`,
    async measure() {
      let rulesSeconds = 0;
      for (const group of ruleGroupsIn(join(checkout.path, 'deploy', 'prometheus'))) {
        const seconds = await prometheus.cpuSecondsOf(async () => {
          for (const { expr } of group.rules) await prometheus.evaluate(expr, end);
        });
        rulesSeconds += (seconds * 60) / Number.parseInt(group.interval ?? `${SCRAPE_SECONDS}`, 10);
      }
      const refresh = (name: string, channel: string) =>
        prometheus.cpuSecondsOf(() =>
          prometheus.refresh(dashboardIn(checkout.path, name).panels, { ...view, channel }),
        );
      const { list } = dashboardIn(checkout.path, 'channel').templating;
      const selector = /^query_result\((.+)\)$/.exec(list.at(-1)?.definition ?? '')?.[1];
      return {
        'Rules (CPU s/min)': rulesSeconds,
        'Overview (CPU s/refresh)': await refresh('overview', '.*'),
        'Channel (CPU s/refresh)': await refresh('channel', 'mychannel'),
        ...(selector && {
          'Channel selector (CPU s/load)': await prometheus.cpuSecondsOf(() =>
            prometheus.evaluate(selector, end),
          ),
        }),
      };
    },
  }));
  report('Many channels', await runRounds(trials, rounds));
}
