/**
 * Generates the series of a channel with three voters for a sequence of faults, and evaluates rules
 * and panels on them with promtool. The verdicts come from the orderers' own `assessHealth`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assessHealth, type HealthProblem, problemTable, verdicts } from '@cairn/transport';
import { expect } from 'vitest';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { dashboards, fillVariables, panelsOf, prometheusFolder } from './dashboard-files.ts';
import { promtool } from './promtool.ts';

export const ALL = [1, 2, 3] as const;

/** Orderers are given by number. The first working voter leads, unless `leader` is set. */
export interface State {
  readonly leader?: number;
  readonly down?: readonly number[];
  /** Running, but without NATS. */
  readonly offline?: readonly number[];
  /** Connected to NATS, but without a route to any other member. */
  readonly isolated?: readonly number[];
  /** Running, but the scrapes fail. */
  readonly unscraped?: readonly number[];
  /** Missing from service discovery. */
  readonly unlisted?: readonly number[];
  /** Running without the channel. */
  readonly left?: readonly number[];
  /** Removed from the channel, but keeping its copy. */
  readonly removed?: readonly number[];
  /** Running on an empty disk, with the channel in its configuration. */
  readonly emptied?: readonly number[];
  /** Further problems that the leader reports. */
  readonly problems?: readonly HealthProblem[];
}

export type Phase = readonly [seconds: number, state: State];

export interface Monitor {
  readonly intervalSeconds: number;
  /** False under federation, and across a restart of Prometheus. */
  readonly marksStale: boolean;
  readonly job?: string;
  readonly ledger?: string;
  /** Returns an orderer's custom target labels, each followed by a comma. */
  readonly labelsOf?: (self: number) => string;
}

export interface InputSeries {
  readonly series: string;
  readonly values: string;
}

const nameOf = (number: number): string => `orderer${number}`;

function healthAt(self: number, state: State) {
  const { down = [], offline = [], isolated = [], problems = [] } = state;
  if (offline.includes(self)) {
    const own: HealthProblem = { code: 'NATS_DISCONNECTED', members: [nameOf(self)] };
    const health = assessHealth({ leader: null, voterSets: [], learners: [], problems: [own] });
    return { ...health, leaderId: 0, heard: 1 };
  }
  const working = ALL.filter((each) => ![...down, ...offline, ...isolated].includes(each));
  const heard: readonly number[] = isolated.includes(self) ? [self] : working;
  const leaderId = heard.length > 1 ? (state.leader ?? heard[0]!) : 0;
  const silent = ALL.filter((each) => !heard.includes(each)).map(nameOf);
  const health = assessHealth({
    leader: leaderId > 0 ? nameOf(leaderId) : null,
    voterSets: [ALL.map((each) => ({ name: nameOf(each), isUp: heard.includes(each) }))],
    learners: [],
    problems: [
      ...problems,
      ...silent.map((name) => ({ code: 'MEMBER_DOWN' as const, members: [name] })),
    ],
  });
  return { ...health, leaderId, heard: heard.length };
}

/** The values of one scrape. A label follows the metric's name after a space. */
function scrapeOf(self: number, state: State, ledger: string): Record<string, number> {
  const { down = [], offline = [], unscraped = [], unlisted = [], left = [] } = state;
  if (unlisted.includes(self)) return {};
  if (down.includes(self) || unscraped.includes(self)) return { up: 0 };
  const ofProcess = {
    up: 1,
    'cairn_build_info version="0.11.0"': 1,
    cairn_transport_connected: offline.includes(self) ? 0 : 1,
    process_start_time_seconds: 0,
  };
  if (left.includes(self)) return ofProcess;
  const channel = 'channel="mychannel",';
  if (state.emptied?.includes(self))
    return { ...ofProcess, [`cairn_channel_health ${channel}`]: verdicts.indexOf('unknown') };
  if (state.removed?.includes(self)) {
    const copy = {
      [`cairn_channel_info ${channel}ledger="${ledger}"`]: 1,
      [`cairn_raft_cluster_size ${channel}`]: 0,
    };
    return { ...ofProcess, ...copy, [`cairn_raft_leader_id ${channel}`]: 0 };
  }
  const { verdict, cause, failuresTolerated, leader, problems, leaderId, heard } = healthAt(
    self,
    state,
  );
  const ofChannel: (readonly [name: string, value: number | null, labels?: string])[] = [
    ['cairn_channel_info', 1, `ledger="${ledger}"`],
    ['cairn_channel_relation', 1],
    ['cairn_channel_status', 1],
    ['cairn_ledger_height', 7],
    ['cairn_raft_term', 1],
    ['cairn_raft_cluster_size', ALL.length],
    ['cairn_raft_is_leader', Number(leaderId === self)],
    ['cairn_raft_leader_id', leaderId],
    ['cairn_raft_active_nodes', leaderId === self || leaderId === 0 ? heard : 0],
    ['cairn_channel_health', verdicts.indexOf(verdict)],
    ['cairn_channel_failures_tolerated', failuresTolerated],
    ['cairn_channel_leader_info', leader === null ? null : 1, `leader="${leader}"`],
    ['cairn_channel_health_cause', cause === null ? null : 1, `code="${cause}"`],
    ...problems.flatMap(({ code, members }) =>
      (members.length > 0 ? members : ['']).map((member) => {
        const labels = `code="${code}",severity="${problemTable[code].severity}"`;
        return [
          'cairn_channel_problem',
          1,
          member ? `${labels},member="${member}"` : labels,
        ] as const;
      }),
    ),
  ];
  const entries = ofChannel.flatMap(([name, value, labels = '']) =>
    value === null ? [] : [[`${name} ${channel}${labels}`, value]],
  );
  return { ...ofProcess, ...Object.fromEntries(entries) };
}

/** Each phase's first scrape is at its start. */
export function seriesOf(phases: readonly Phase[], monitor: Monitor): InputSeries[] {
  const { intervalSeconds, marksStale, job = 'cairn', ledger = 'a', labelsOf = () => '' } = monitor;
  const states = phases
    .flatMap(([seconds, state]) => Array<State>(seconds).fill(state))
    .filter((_, second) => second % intervalSeconds === 0);
  return ALL.flatMap((self) => {
    const scrapes = states.map((state) => scrapeOf(self, state, ledger));
    return [...new Set(scrapes.flatMap(Object.keys))].map((key) => {
      const [name, labels = ''] = key.split(' ');
      const gapAt = (at: number) => (marksStale && key in (scrapes[at - 1] ?? {}) ? 'stale' : '_');
      return {
        series: `${name}{job="${job}",instance="${nameOf(self)}",${labelsOf(self)}${labels}}`,
        values: scrapes.map((scrape, at) => scrape[key] ?? gapAt(at)).join(' '),
      };
    });
  });
}

/** Returns the query of the panel with this title and legend, for `mychannel`. */
export function queryOf(title: string, legend: string, step = '5s', type?: string): string {
  const panels = dashboards
    .flatMap(panelsOf)
    .filter((panel) => panel.title === title && panel.type === (type ?? panel.type));
  const targets = panels.flatMap(({ targets = [] }) => targets);
  const { expr } = targets.find(({ legendFormat }) => legendFormat === legend)!;
  return fillVariables(expr, { __interval: step });
}

/**
 * An expression, a time in seconds, and the expected result: its maximum, null if it is empty, or one
 * label and all its values.
 */
export type Check = readonly [
  expression: string,
  seconds: number,
  expected: number | null | readonly [label: string, ...values: string[]],
];

function testOf([expression, seconds, expected]: Check) {
  const eval_time = `${seconds}s`;
  if (expected === null || typeof expected === 'number') {
    const exp_samples = expected === null ? [] : [{ labels: '{}', value: expected }];
    return { expr: `max(${expression})`, eval_time, exp_samples };
  }
  const [label, ...values] = expected;
  const exp_samples = values.map((value) => ({
    labels: `{${label}=${JSON.stringify(value)}}`,
    value: 1,
  }));
  return { expr: `group by (${label}) (${expression})`, eval_time, exp_samples };
}

interface Evaluation {
  readonly intervalSeconds: number;
  /** The rules' interval, which is `intervalSeconds` by default. Null loads no rules. */
  readonly rulesSeconds?: number | null;
  /** The paths of rule files to load in addition to `alerts.rules.yml`. */
  readonly moreRuleFiles?: readonly string[];
}

export async function check(
  series: readonly InputSeries[],
  { intervalSeconds, rulesSeconds = intervalSeconds, moreRuleFiles = [] }: Evaluation,
  checks: readonly Check[],
): Promise<void> {
  const file = {
    rule_files:
      rulesSeconds === null ? [] : [join(prometheusFolder, 'alerts.rules.yml'), ...moreRuleFiles],
    evaluation_interval: `${rulesSeconds ?? intervalSeconds}s`,
    // Without an order, promtool could evaluate the groups differently in each run.
    group_eval_order: ['cairn-memory', 'cairn-leadership', 'cairn-trends'],
    tests: [
      {
        interval: `${intervalSeconds}s`,
        input_series: series,
        promql_expr_test: checks.map(testOf),
      },
    ],
  };
  const place = makeGuardedDirectory('cairn-promtool-');
  try {
    writeFileSync(join(place.path, 'test.yml'), JSON.stringify(file));
    const { isContent, text } = promtool(['test', 'rules', 'test.yml'], place.path);
    expect(isContent, text.replace(/(expr: .{100}).*(.{100}, time)/g, '$1 ... $2')).toBe(true);
  } finally {
    await place.remove();
  }
}

export const firing = (more = ''): string => `ALERTS{alertstate="firing",${more}}`;
export const pages = firing('severity="critical"');
/** Selects the alerts that have fired at any time. */
export const ever = (alerts: string): string => `max_over_time(${alerts}[2d])`;
