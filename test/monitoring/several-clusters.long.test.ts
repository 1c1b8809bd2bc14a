/**
 * Tests one Prometheus that watches several clusters with the same channel and orderer names. No
 * rule or panel may confuse them. Each alert's firing test is repeated with healthy clusters added.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { prometheusFolder, ruleTestsFolder } from './dashboard-files.ts';
import { hasPromtool, promtool } from './promtool.ts';

interface Series {
  readonly series: string;
  readonly values: string;
}

interface RuleTest {
  readonly name: string;
  readonly interval: string;
  readonly input_series: readonly Series[];
  readonly alert_rule_test?: readonly {
    readonly eval_time: string;
    readonly alertname: string;
    readonly exp_alerts?: readonly object[];
  }[];
}

type Labels = Readonly<Record<string, string>>;

/**
 * For each healthy cluster, the labels that distinguish it from the faulty cluster. The ledger ids
 * always differ too.
 */
const others: readonly Labels[] = [
  // A custom label. A rule that handles a custom label also handles the usual labels.
  { site: 'other' },
  // This cluster differs only in its orderers' names.
  {},
];

const labelsOf = ({ series }: Series): Labels =>
  Object.fromEntries(
    [...series.matchAll(/(\w+)="([^"]*)"/g)].map(([, name, value]) => [name, value]),
  );

const written = (metric: string, labels: Labels): string =>
  `${metric}{${Object.entries(labels).map(([name, value]) => `${name}="${value}"`)}}`;

const targetLabels = ['job', 'namespace', 'cluster', 'site', 'channel', 'instance'];

/**
 * Like a real orderer, each one reports its channels' ledger ids whenever it reports their metrics.
 */
function withLedgers(series: readonly Series[], ledger: string): readonly Series[] {
  if (series.some((one) => one.series.startsWith('cairn_channel_info'))) return series;
  const told = new Map<string, string>();
  for (const one of series) {
    const labels = labelsOf(one);
    const target = targetLabels.flatMap((name) => (labels[name] ? [[name, labels[name]]] : []));
    const name = written('cairn_channel_info', { ...Object.fromEntries(target), ledger });
    const isMember = labels.channel !== undefined && labels.instance !== undefined;
    if (isMember && !told.has(name)) told.set(name, one.values.replace(/[^ ]+?x/g, '1x'));
  }
  return [...series, ...[...told].map(([name, values]) => ({ series: name, values }))];
}

/**
 * Returns a copy of the cluster's series with different labels. The copied series last long enough
 * to cover any test.
 */
function besides(series: readonly Series[], labels: Labels, at: number): readonly Series[] {
  const moved = series.map((one) => {
    const metric = one.series.slice(0, one.series.indexOf('{'));
    const own = labelsOf(one);
    const instance = Object.keys(labels).length === 0 ? `other-${own.instance}` : own.instance!;
    return {
      series: written(metric, { ...own, ...labels, instance }),
      values: one.values.replace(/x240$/, 'x3000'),
    };
  });
  return withLedgers(moved, `b${at}`);
}

const { tests }: { tests: readonly RuleTest[] } = parse(
  readFileSync(join(ruleTestsFolder, 'alerts.test.yml'), 'utf8'),
);
const well = tests.find(({ name }) => name === 'nothing fires while all is well')!;

const isLong = ({ alert_rule_test = [] }: RuleTest): boolean =>
  alert_rule_test.some(({ eval_time }) => eval_time.includes('h'));

/** Tests that cover hours evaluate the rules less often. */
test.skipIf(!hasPromtool).each([
  ['30s', tests.filter((each) => each !== well && !isLong(each))],
  ['5m', tests.filter(isLong)],
])(
  'every alert distinguishes the faulty cluster from healthy ones, evaluated every %s',
  (interval, some) => {
    const healthy = others.flatMap((labels, at) => besides(well.input_series, labels, at));
    const file = {
      rule_files: [join(prometheusFolder, 'alerts.rules.yml')],
      evaluation_interval: interval,
      tests: some.map(({ name, interval, input_series, alert_rule_test = [] }) => ({
        name,
        interval,
        input_series: [...withLedgers(input_series, 'a'), ...healthy],
        promql_expr_test: alert_rule_test.map(({ eval_time, alertname, exp_alerts = [] }) => ({
          expr: `count(ALERTS{alertname="${alertname}",alertstate="firing"}) or vector(0)`,
          eval_time,
          exp_samples: [{ labels: '{}', value: exp_alerts.length }],
        })),
      })),
    };
    const directory = mkdtempSync(join(tmpdir(), 'cairn-rules-'));
    try {
      writeFileSync(join(directory, 'test.yml'), JSON.stringify(file));
      const { isContent, text } = promtool(['test', 'rules', 'test.yml'], directory);
      expect(isContent, text).toBe(true);
    } finally {
      rmSync(directory, { recursive: true });
    }
  },
  240_000,
);
