/** Checks that each recording and alerting rule is tested and documented. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { checkout } from '../docs/checkout.ts';
import { dashboards, metricsIn, panelsOf, rules, ruleTestsFolder } from './dashboard-files.ts';

const testFiles = readdirSync(ruleTestsFolder);

interface RuleTest {
  readonly name: string;
  readonly alert_rule_test?: readonly { alertname: string; exp_alerts?: readonly object[] }[];
  readonly promql_expr_test?: readonly { expr: string }[];
}

const ruleTests: readonly RuleTest[] = testFiles.flatMap(
  (name) => parse(readFileSync(join(ruleTestsFolder, name), 'utf8')).tests,
);

const alerts = rules.flatMap(({ alert }) => alert ?? []);

describe('in the rule tests,', () => {
  const alertTests = ruleTests.flatMap(({ alert_rule_test = [] }) => alert_rule_test);

  test.each(alerts)('%s fires at least once, and is silent in a healthy cluster', (alert) => {
    const own = alertTests.filter(({ alertname }) => alertname === alert);
    expect(own.some(({ exp_alerts = [] }) => exp_alerts.length > 0)).toBe(true);
    const well = ruleTests.find(({ name }) => name === 'nothing fires while all is well');
    const silent = well?.alert_rule_test?.find(({ alertname }) => alertname === alert);
    expect(silent).toBeDefined();
    expect(silent?.exp_alerts ?? []).toEqual([]);
  });

  test('every recording rule is evaluated, or used by another rule', () => {
    const requested = new Set([
      ...ruleTests.flatMap(({ promql_expr_test = [] }) =>
        promql_expr_test.flatMap(({ expr }) => metricsIn(expr)),
      ),
      ...rules.flatMap(({ record, expr }) => metricsIn(expr).filter((name) => name !== record)),
    ]);
    const names = rules.flatMap(({ record }) => record ?? []);
    expect(names.filter((name) => !requested.has(name))).toEqual([]);
  });
});

const page = readFileSync(join(checkout, 'docs', 'operations/alerts.md'), 'utf8');

test('docs/operations/alerts.md has a section for every alert, and none for an alert that does not exist', () => {
  const [, ...sections] = page.split('\n## ');
  const titles = sections.map((text) => text.slice(0, text.indexOf('\n')));
  expect(titles.toSorted()).toEqual(alerts.toSorted());
});

test('docs/operations/alerts.md mentions only panels that exist', () => {
  const titles = dashboards.flatMap(panelsOf).map(({ title }) => title);
  const named = [...page.matchAll(/(?<!\*)\*([A-Z][^*]+)\*(?!\*)/g)].map(([, name = '']) => name);
  expect(named).not.toEqual([]);
  expect(named.filter((name) => !titles.includes(name.replace(/\s+/g, ' ')))).toEqual([]);
});

test('every alert has a severity, and states what happened and where', () => {
  for (const { alert, labels, annotations } of rules) {
    if (alert === undefined) continue;
    expect(labels?.severity, alert).toMatch(/^(critical|warning)$/);
    expect(annotations?.summary, alert).toMatch(/\$labels\.(channel|instance|peer)/);
    expect(annotations?.description, alert).toMatch(/.{40,}/);
    expect(annotations?.runbook_url).toBe(`docs/operations/alerts.md#${alert.toLowerCase()}`);
  }
});

test("on Kubernetes, each namespace's cluster has its own job, which the alerts match", () => {
  const path = join(checkout, 'deploy', 'kubernetes', 'monitoring', 'service-monitor.yaml');
  const { endpoints } = parse(readFileSync(path, 'utf8')).spec;
  const relabelings: readonly Record<string, unknown>[] = endpoints[0].relabelings;
  expect(relabelings.find(({ targetLabel }) => targetLabel === 'job')).toEqual({
    sourceLabels: ['__meta_kubernetes_namespace'],
    targetLabel: 'job',
    replacement: '$1/cairn',
  });
});

test('a scrape may take the whole interval, because a timeout looks like a stopped orderer', () => {
  const read = (path: string) => parse(readFileSync(join(checkout, 'deploy', path), 'utf8'));
  const { global } = read('prometheus/prometheus.yml');
  const [endpoint] = read('kubernetes/monitoring/service-monitor.yaml').spec.endpoints;
  expect(global.scrape_timeout).toBe(global.scrape_interval);
  expect(endpoint.scrapeTimeout).toBe(endpoint.interval);
});
