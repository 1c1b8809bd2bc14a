/** `monitoring`: the CPU time that the dashboards and the rules cost Prometheus. */
import { metricsIn } from '../../monitoring/dashboard-files.ts';
import type { Bench } from '../bench.ts';
import { dataFolder, parseChoice, readFlags, type Values } from '../options.ts';
import { checkoutsOf, otherCheckout } from '../support/checkout.ts';
import { report, systemOf } from '../support/report.ts';
import { runRounds } from '../support/rounds.ts';
import { type Workspace, withWorkspace } from '../support/workspace.ts';
import { type Line, type Past, scrapeCluster, withChannels } from './history.ts';
import { dashboardIn, startMeasured } from './prometheus.ts';
import { runRules } from './rules.ts';

const flags = {
  parts: { value: 'timelines,channels,rules', meaning: 'the parts to run' },
  channels: { value: 1_000, meaning: 'the number of channels of the parts "channels" and "rules"' },
  rounds: { value: 3, meaning: 'the number of rounds' },
  against: otherCheckout,
  folder: dataFolder,
};
type Options = Values<typeof flags>;

export const monitoringBench: Bench = {
  name: 'monitoring',
  summary: "Prometheus's CPU time for timelines of a week, many channels, and the rules",
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    const parts = { timelines: runTimelines, channels: runChannels, rules: runRules };
    const names = options.parts.split(',');
    for (const name of names.map((each) =>
      parseChoice('parts', each, ['timelines', 'channels', 'rules'] as const),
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
  const view = { channel: 'mychannel', end, seconds: 7 * DAY_SECONDS, stepSeconds: HOUR_SECONDS };
  const outage = end - 3 * DAY_SECONDS - 1_000;
  const pasts = (await scrapeCluster(5))
    .filter(({ name }) => used.has(name))
    .map((line) => ({
      line,
      seconds: view.seconds + HOUR_SECONDS,
      intervalSeconds: SCRAPE_SECONDS,
      valueAt: (time: number) =>
        time === outage && line.name === 'cairn_channel_health' ? UNAVAILABLE : Number(line.value),
    }));
  const prometheus = await startMeasured(end, pasts, workspace);
  const trials = checkouts.map(({ system, panels }) => ({
    system,
    load: 'timelines of a week',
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
  const recorded = (name: string, labels: Partial<Line>): Past => ({
    ...past(name, VIEW_SECONDS, 15),
    line: { ...line, ...labels, name },
  });
  switch (line.name) {
    case 'cairn_build_info':
      return [
        past(line.name, DAY_SECONDS),
        ...['cairn:seen', 'cairn:last_seen'].map((name) => recorded(name, { labels: '' })),
      ];
    case 'cairn_channel_relation':
      return [
        ...[line.name, 'cairn:member'].map((name) => past(name, RATE_SECONDS)),
        ...(line.instance === 'orderer1'
          ? [recorded('cairn:channel_known', { instance: '' })]
          : []),
      ];
    case 'cairn_ledger_transactions_total':
      return [
        past(line.name, VIEW_SECONDS),
        past('cairn:submit_failures:rate2m', VIEW_SECONDS, 15),
      ];
    case 'cairn_raft_cluster_size':
      return [
        past(line.name, line.labels.includes('mychannel') ? DAY_SECONDS : HOUR_SECONDS),
        past('consensus_etcdraft_cluster_size', VIEW_SECONDS),
      ];
    case 'cairn_raft_is_leader':
      return [past(line.name, VIEW_SECONDS), past('consensus_etcdraft_is_leader', VIEW_SECONDS)];
    case 'cairn_channel_health':
    case 'cairn_raft_leader_id':
    case 'cairn_raft_active_nodes':
    case 'cairn_ledger_behind_blocks':
    case 'cairn_ledger_block_transactions_sum':
      return [past(line.name, VIEW_SECONDS)];
    default:
      return [past(line.name, /channel="c\d/.test(line.labels) ? RATE_SECONDS : VIEW_SECONDS)];
  }
}

async function runChannels(options: Options, workspace: Workspace): Promise<void> {
  const { channels, rounds, against } = options;
  const checkouts = checkoutsOf(against);
  const readBy = (name: string) =>
    new Set(
      checkouts
        .flatMap(({ path }) => dashboardIn(path, name).panels)
        .flatMap(({ targets = [] }) => targets)
        .flatMap(({ expr }) => metricsIn(expr)),
    );
  const [ofAll, ofOne] = [readBy('overview'), readBy('channel')];
  const lines = await scrapeCluster(3);
  const end = nowSeconds();
  const pasts = lines
    .filter(({ name }) => ofAll.has(name) || ofOne.has(name))
    .flatMap((line) => withChannels(line, ofAll.has(line.name) ? channels : 1))
    .flatMap(pastsOf);
  const prometheus = await startMeasured(end, pasts, workspace);
  const view = { end, seconds: VIEW_SECONDS, stepSeconds: SCRAPE_SECONDS };
  const trials = checkouts.map((checkout) => ({
    system: systemOf('Cairn', checkout),
    load: `${channels} channels`,
    async measure() {
      const refresh = (name: string, channel: string) =>
        prometheus.cpuSecondsOf(() =>
          prometheus.refresh(dashboardIn(checkout.path, name).panels, { ...view, channel }),
        );
      return {
        'Overview (CPU s/refresh)': await refresh('overview', '.*'),
        'Channel (CPU s/refresh)': await refresh('channel', 'mychannel'),
      };
    },
  }));
  report('Many channels', await runRounds(trials, rounds));
}
