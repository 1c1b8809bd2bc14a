/**
 * Measures the evaluation time of the rule groups with many channels, while every channel has alerts,
 * which is the most work for the `cairn:by_target:` rules.
 *
 * The raw samples extend into the future, so that no scrape competes with the rules.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { queryInstant } from '@cairn/grafana';
import { until } from '../../support/until.ts';
import { checkoutsOf } from '../support/checkout.ts';
import { type Figures, report, systemOf } from '../support/report.ts';
import { runRounds } from '../support/rounds.ts';
import type { Workspace } from '../support/workspace.ts';
import { type Line, type Past, scrapeCluster, withChannels } from './history.ts';
import { startMeasured } from './prometheus.ts';

/** The scrape and evaluation interval of the supplied configuration. */
const INTERVAL_SECONDS = 5;
const SLOW_INTERVAL_SECONDS = 15;
/** Upper bounds, which determine how far the samples extend into the future. */
const [SETUP_SECONDS, TRIAL_SECONDS] = [300, 90];
const [MINUTE, HOUR, DAY] = [60, 3_600, 86_400];
/** CairnMembersDown and CairnOneFailureFromStopping. */
const ALERTS_PER_CHANNEL = 2;

/** The ranges above two minutes in which the rules read a raw series. */
const rangeSeconds: Readonly<Record<string, number>> = {
  cairn_build_info: DAY,
  cairn_transport_reachable_servers: DAY,
  cairn_store_disk_free_bytes: 6 * HOUR,
  cairn_raft_is_leader: 15 * MINUTE,
  cairn_raft_leader_since_timestamp_seconds: 15 * MINUTE,
  cairn_raft_handovers_total: 15 * MINUTE,
  cairn_ledger_verify_failures_total: 10 * MINUTE,
  cairn_ledger_evidence_total: 10 * MINUTE,
};

interface Group {
  readonly name: string;
  readonly interval: number;
  readonly evaluationTime: number;
  readonly lastEvaluation: string;
  readonly rules: readonly { name: string; evaluationTime: number; lastError?: string }[];
}

function ruleFilesOf(checkout: string): string[] {
  const folder = join(checkout, 'deploy', 'prometheus');
  const names = readdirSync(folder).filter((name) => name.endsWith('.rules.yml'));
  return names.map((name) => join(folder, name));
}

/** Returns a raw series, and the recorded series that copy its labels. Those end at the present. */
function pastsOf(line: Line, futureSeconds: number): Past[] {
  const recorded = (name: string, seconds: number, intervalSeconds: number, more = {}): Past => ({
    line: { ...line, name, ...more },
    seconds,
    intervalSeconds,
    endsEarlySeconds: futureSeconds,
  });
  const seen = (labels: string): Past => ({
    ...recorded('cairn:seen', DAY, SLOW_INTERVAL_SECONDS, { labels }),
    valueAt: (time) => time,
  });
  const isLeadersCount = line.name === 'cairn_raft_active_nodes' && line.value !== '0';
  const raw: Past = {
    line: isLeadersCount ? { ...line, value: '2' } : line,
    seconds: (rangeSeconds[line.name] ?? 2 * MINUTE) + futureSeconds,
    intervalSeconds: INTERVAL_SECONDS,
  };
  if (line.name === 'cairn_build_info') return [raw, seen('')];
  if (line.name !== 'cairn_channel_info') return [raw];
  const ofMember = [
    raw,
    seen(line.labels),
    recorded('cairn:member', 15 * MINUTE, INTERVAL_SECONDS),
  ];
  if (line.instance !== 'orderer1') return ofMember;
  const voters = { instance: '', value: '3' };
  const min30m = 'cairn:channel_voters:min30m';
  return [
    ...ofMember,
    recorded('cairn:channel_voters', 30 * MINUTE, INTERVAL_SECONDS, voters),
    // A rule reads one sample per hour of these three days.
    {
      ...recorded(min30m, 3 * DAY, 4 * MINUTE, voters),
      endsEarlySeconds: futureSeconds + 3 * HOUR,
    },
    recorded(min30m, 2 * HOUR, INTERVAL_SECONDS, voters),
  ];
}

/** The rules repeat one alert of each channel per evaluation. */
async function waitForAlerts(url: string, copies: number): Promise<void> {
  const isComplete = async () => {
    await sleep(INTERVAL_SECONDS * 1000);
    return (await queryInstant(url, `count(cairn:by_target:alerts) >= ${copies}`)).length > 0;
  };
  await until('every alert is repeated for each member', isComplete, 120_000);
}

/** Waits for an evaluation of each group that can read the results of all other groups. */
function waitForGroups(url: string): Promise<Group[]> {
  const warmAtMs = Date.now() + SLOW_INTERVAL_SECONDS * 1000;
  const look = async () => {
    // The reply lists every alert, so frequent polling would compete with the rules.
    await sleep(Math.max(warmAtMs - Date.now(), INTERVAL_SECONDS * 1000));
    const { data } = (await (await fetch(`${url}/api/v1/rules`)).json()) as {
      data: { groups: Group[] };
    };
    return data.groups.every((group) => Date.parse(group.lastEvaluation) > warmAtMs) && data.groups;
  };
  return until('every rule group has been evaluated', look, 300_000);
}

function figuresOf(groups: readonly Group[]): Figures {
  const rules = groups.flatMap((group) => group.rules);
  const failed = rules.find(({ lastError }) => lastError);
  if (failed !== undefined) throw new Error(`${failed.name} failed: ${failed.lastError}`);
  const totalMs = (all: readonly { evaluationTime: number }[]): number =>
    all.reduce((sum, { evaluationTime }) => sum + 1000 * evaluationTime, 0);
  const forFilters = /^cairn:(by_target:|aggregated_alerts|alert_queue)/;
  return {
    'Slowest group (% of its interval)': Math.max(
      ...groups.map(({ evaluationTime, interval }) => (100 * evaluationTime) / interval),
    ),
    'cairn:by_target and its inputs (ms)': totalMs(
      rules.filter(({ name }) => forFilters.test(name)),
    ),
    ...Object.fromEntries(
      groups.map((group) => [`${group.name}, every ${group.interval} s (ms)`, totalMs([group])]),
    ),
  };
}

export async function runRules(
  options: { readonly channels: number; readonly rounds: number; readonly against: string },
  workspace: Workspace,
): Promise<void> {
  const { channels, rounds, against } = options;
  const checkouts = checkoutsOf(against);
  const texts = checkouts.flatMap(({ path }) =>
    ruleFilesOf(path).map((file) => readFileSync(file)),
  );
  const used = new Set(texts.join('\n').match(/\w+/g));
  const futureSeconds = SETUP_SECONDS + rounds * checkouts.length * TRIAL_SECONDS;
  const pasts = (await scrapeCluster(3))
    .filter(({ name }) => used.has(name))
    .flatMap((line) => withChannels(line, channels))
    .flatMap((line) => pastsOf(line, futureSeconds));
  const end = Math.floor(Date.now() / 1000) + futureSeconds;
  const { url, configure, cpuSecondsOf } = await startMeasured(end, pasts, workspace);
  const trials = checkouts.map((checkout) => ({
    system: systemOf('Cairn', checkout),
    load: `${channels} channels`,
    async measure() {
      const global = { evaluation_interval: `${INTERVAL_SECONDS}s` };
      await configure({ global, rule_files: ruleFilesOf(checkout.path) });
      await waitForAlerts(url, 3 * ALERTS_PER_CHANNEL * channels);
      const startMs = performance.now();
      let groups: Group[] = [];
      const cpuSeconds = await cpuSecondsOf(async () => {
        groups = await waitForGroups(url);
      });
      const cpuMs = (1000 * cpuSeconds) / ((performance.now() - startMs) / 1000);
      if (Date.now() > end * 1000) throw new Error('The samples ran out. Use an idle machine.');
      return { 'CPU time (ms per second)': cpuMs, ...figuresOf(groups) };
    },
  }));
  report('Rules', await runRounds(trials, rounds));
}
