/**
 * Checks the committed dashboards against their generator, the existing metrics, and the
 * conventions.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { adapterMetricNames } from '@cairn/fabric';
import { checkPanelIds, dashboardFiles } from '@cairn/grafana';
import { metricNames } from '@cairn/orderer/metrics';
import { postgresMetrics } from '@cairn/postgres';
import { problemTable } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import {
  type Dashboard,
  dashboards,
  dashboardsFolder,
  metricsIn,
  type Panel,
  panelsOf,
  rules,
  withoutComments,
} from './dashboard-files.ts';

/** The grid units of 38 pixels that fit below the header of a window that is 900 pixels high. */
const FIRST_SCREEN_UNITS = 21;

const familyOf = (name: string): string => name.replace(/_(bucket|sum|count)$/, '');

const recorded = new Set(rules.flatMap(({ record }) => record ?? []));
const ofPrometheus = new Set(['up', 'ALERTS']);
const ours: readonly string[] = [
  ...metricNames,
  ...postgresMetrics.map(({ name }) => name),
  ...adapterMetricNames,
];
/** `live.long.test.ts` checks the process metrics against a real orderer. */
const isOfProcess = (name: string): boolean => /^(nodejs|process)_/.test(name);

const expressionsOf = (dashboard: Dashboard): string[] =>
  panelsOf(dashboard).flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));

test('the dashboards are up to date (run "npm run dashboards" to update them)', () => {
  const files = dashboardFiles();
  expect(readdirSync(dashboardsFolder).sort()).toEqual([...files.keys()].sort());
  for (const [name, text] of files) {
    expect(readFileSync(join(dashboardsFolder, name), 'utf8'), name).toBe(text);
  }
  expect([...dashboardFiles()]).toEqual([...files]);
});

describe('metrics', () => {
  test('on a dashboard or in a rule all exist', () => {
    const queries = dashboards.flatMap(({ templating, annotations }) => [
      ...templating.list.flatMap(({ definition = '' }) => definition),
      ...(annotations.list ?? []).map(({ expr }) => expr),
    ]);
    const all = [
      ...dashboards.flatMap(expressionsOf),
      ...queries,
      ...rules.map(({ expr }) => expr),
    ];
    const exists = (name: string) =>
      ours.includes(name) ||
      ours.includes(familyOf(name)) ||
      isOfProcess(name) ||
      recorded.has(name) ||
      ofPrometheus.has(name);
    expect(all.flatMap(metricsIn).filter((name) => !exists(name))).toEqual([]);
  });

  test('are extracted from an expression wherever they occur in it', () => {
    expect(
      metricsIn(
        'sum by (le, job) (rate(a_bucket{code="b c"}[$__rate_interval])) > 0 or b * on (x) c',
      ),
    ).toEqual(['a_bucket', 'b', 'c']);
  });
});

describe.each(dashboards.map((each) => [each.title, each] as const))('%s', (_title, dashboard) => {
  const panels = panelsOf(dashboard);

  test('has a fixed uid, the tag, UTC and a shared crosshair', () => {
    expect(dashboard.uid).toMatch(/^cairn-(overview|channel|orderer)$/);
    expect(dashboard.tags).toEqual(['cairn']);
    expect(dashboard.timezone).toBe('utc');
    expect(dashboard.graphTooltip).toBe(1);
  });

  test('has variables to select the data source, the cluster, and the channel or orderer', () => {
    const [source, ...variables] = dashboard.templating.list;
    expect(source).toMatchObject({ name: 'datasource', type: 'datasource' });
    const chosen = variables.splice(4);
    const names = variables.map(({ name, type }) => `${name} ${type}`);
    expect(names).toEqual(['job query', 'cluster query', 'namespace query', 'filters adhoc']);
    // The channel dashboard would be unreadable with several channels.
    const isOfOne = dashboard.uid === 'cairn-channel';
    const choice = { multi: !isOfOne, includeAll: !isOfOne };
    for (const one of chosen) expect(one).toMatchObject(choice);
    const expected = dashboard.uid === 'cairn-orderer' ? ['instance'] : ['channel'];
    expect(chosen.map(({ name }) => name)).toEqual(expected);
  });

  test('gives every panel a description, a unit and the selected data source', () => {
    for (const { title, description, datasource, fieldConfig, targets } of panels) {
      expect(description, title).toMatch(/.{20,}/);
      expect(datasource?.uid).toBe(`\${datasource}`);
      expect(fieldConfig?.defaults.unit, title).toMatch(/^\w+$|^count:[\w/]+$/);
      expect(targets?.length, title).toBeGreaterThan(0);
    }
  });

  // The next tests rely on Grafana behavior that cannot be run here, because it is not part of
  // @grafana/data. A comment above each test cites the source of that behavior.

  // Grafana: prepareTimelineFields in public/app/core/components/TimelineChart/utils.ts.
  test('does not color a timeline by thresholds, because Grafana would then ignore its value mappings', () => {
    const timelines = panels.filter(({ type }) => type === 'state-timeline');
    const modes = timelines.map(({ fieldConfig }) => fieldConfig?.defaults.color?.mode);
    expect(modes.filter((mode) => mode !== 'fixed')).toEqual([]);
  });

  // Grafana: calculateRateInterval in pkg/promlib/models/query.go.
  test('computes rates over more than two scrapes of 30 s, whatever the data source declares', () => {
    const targets = panels.flatMap(({ targets = [] }) => targets);
    for (const { expr, interval = '' } of targets) {
      if (!expr.includes('$__rate_interval')) continue;
      expect(4 * Number.parseInt(interval, 10), expr).toBeGreaterThan(60);
    }
  });

  // @grafana/ui: getTextValues in BigValueLayout.
  test('has a fallback series for every stat that shows a name, because the stat would otherwise be blank', () => {
    for (const { options, targets = [], title } of panels) {
      if (options?.textMode !== 'name') continue;
      expect(targets[0]?.expr, title).toMatch(/ or on \(\) label_replace\(vector\(/);
    }
  });

  // Grafana: public/app/features/dashboard-scene/scene/DashboardLinksControls.tsx.
  test('gives its links no placement, so that they appear at the top', () => {
    expect(dashboard.links.filter((link) => 'placement' in link)).toEqual([]);
  });

  // @grafana/scenes: MultiValueVariable keeps a value from the URL, even "All" in a single-valued variable.
  test('passes the selected cluster in its links to the other dashboards, but never a channel or orderer selection such as "All"', () => {
    expect(dashboard.links.filter(({ includeVars }) => includeVars)).toEqual([]);
    const passed = ['datasource', 'job', 'cluster', 'namespace', 'filters'];
    const search = passed.map((name) => `\${${name}:queryparam}`).join('&');
    const others = dashboards.filter((other) => other !== dashboard);
    expect(dashboard.links.map(({ type, url }) => `${type} ${url}`).sort()).toEqual(
      others.map(({ uid }) => `link /d/${uid}?${search}`),
    );
  });

  test('gives every panel a unique id and position', () => {
    const all = dashboard.panels;
    const ids = [...new Set([...all, ...panels])].map(({ id }) => id);
    expect(new Set(ids).size).toBe(ids.length);
    const overlap = ({ gridPos: a }: Panel, { gridPos: b }: Panel) =>
      a.x < b.x + b.w && b.x < a.x + a.w && a.y < b.y + b.h && b.y < a.y + a.h;
    const pairs = all.flatMap((one, at) => all.slice(at + 1).map((other) => [one, other] as const));
    expect(pairs.filter(([one, other]) => overlap(one, other))).toEqual([]);
    expect(all.filter(({ gridPos: { x, w } }) => x + w > 24)).toEqual([]);
  });
});

test('every selector in panels, annotations and variables is limited to one cluster', () => {
  for (const dashboard of dashboards) {
    const marks = (dashboard.annotations.list ?? []).map(({ expr }) => expr);
    const choices = dashboard.templating.list.flatMap(({ name, definition = '' }) =>
      ['channel', 'instance'].includes(name) ? [definition] : [],
    );
    const expressions = [...expressionsOf(dashboard), ...marks, ...choices];
    expect(expressions.length).toBeGreaterThan(5);
    for (const expression of expressions) {
      const selectors = [...expression.matchAll(/\{([^}]*)\}/g)].map(([, text = '']) => text);
      // A metric without braces has no selector at all.
      expect(metricsIn(expression.replace(/[\w:]+\{[^}]*\}/g, '1')), expression).toEqual([]);
      for (const selector of selectors) {
        expect(selector, expression).toMatch(
          /^job=(~"\$job\||"\$job)",cluster=.*\$cluster.*,namespace=/,
        );
      }
    }
  }
});

test('the overview shows alerts with any name, if they belong to this cluster or to no cluster', () => {
  const overview = dashboards.find(({ uid }) => uid === 'cairn-overview')!;
  const requested = expressionsOf(overview).filter((text) => text.includes('ALERTS'));
  expect(requested.length).toBeGreaterThan(3);
  for (const text of requested) expect(text).not.toMatch(/alertname=~/);
});

test('alerts are visible on the overview without scrolling, with critical ones first', () => {
  const overview = dashboards.find(({ uid }) => uid === 'cairn-overview')!;
  const alerts = panelsOf(overview).find(({ title }) => title === 'Alerts')!;
  expect(alerts.gridPos.y + alerts.gridPos.h).toBeLessThanOrEqual(FIRST_SCREEN_UNITS);
  expect(alerts.transformations).toContainEqual({
    id: 'sortBy',
    options: { sort: [{ field: 'severity' }] },
  });
});

test("the overview has three panels that use Fabric's metric names", () => {
  const overview = dashboards.find(({ uid }) => uid === 'cairn-overview')!;
  const ofCluster = /job="\$job",cluster="\$cluster",namespace="\$namespace",?/;
  const asWritten = expressionsOf(overview).map((text) => text.replace(ofCluster, ''));
  expect(asWritten.map((text) => text.replace('{}', ''))).toEqual(
    expect.arrayContaining([
      'consensus_etcdraft_is_leader>0',
      'consensus_etcdraft_cluster_size{channel=~"$channel"}',
      'count by (channel) (consensus_etcdraft_is_leader{channel=~"$channel"})',
    ]),
  );
});

test('the channel dashboard collapses everything below its first screen', () => {
  const { panels } = dashboards.find(({ uid }) => uid === 'cairn-channel')!;
  const below = panels.filter(({ gridPos: { y, h } }) => y + h > FIRST_SCREEN_UNITS);
  expect(below.length).toBeGreaterThan(0);
  for (const panel of below) expect(panel).toMatchObject({ type: 'row', collapsed: true });
});

test('the timelines evaluate no subquery more than once a minute, which keeps zooming out cheap', () => {
  const timelines = dashboards.flatMap(panelsOf).filter(({ type }) => type === 'state-timeline');
  const text = timelines.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)).join();
  expect(new Set(text.match(/:\w*\]/g))).toEqual(new Set([':1m]']));
});

test('no graph or timeline uses timestamp(), which Prometheus 2.42 evaluates in quadratic time', () => {
  const targets = dashboards.flatMap(panelsOf).flatMap(({ targets = [] }) => targets);
  expect(targets.filter(({ instant, expr }) => !instant && /\btimestamp\(/.test(expr))).toEqual([]);
});

test('no query is too long to read, or for VictoriaMetrics, which rejects more than 16 KiB', () => {
  expect(dashboards.flatMap(expressionsOf).filter(({ length }) => length > 8_000)).toEqual([]);
  for (const dashboard of dashboards)
    expect(expressionsOf(dashboard).map(withoutComments).join('').length).toBeLessThanOrEqual(
      55_000,
    );
});

test('panels keep their ids, which saved links use', () => {
  expect(dashboards.flatMap(panelsOf).map(({ id, title }) => `${id} ${title}`)).toEqual(
    expect.arrayContaining([
      '5 Healthy',
      '20 Active nodes',
      '41 Oldest waiting row',
      '28 Access problems',
    ]),
  );
});

test.each([
  [undefined, '"New" has no id'],
  [0, '"New" has the invalid id 0'],
  [2, '"New" and "Last" both have the id 2'],
  [3, 'a removed panel and "New" both have the id 3'],
])('a new panel with the id %s is rejected, and the suggested id is accepted', (id, reason) => {
  const insert = (newId?: number) => () => {
    const panels = [
      { id: 1, title: 'First' },
      { id: newId, title: 'New' },
      { id: 2, title: 'Last' },
    ];
    checkPanelIds('cairn-channel', panels, [3]);
  };
  expect(insert(id)).toThrow(`In cairn-channel, ${reason}. Give the new panel the id 4.`);
  expect(insert(4)).not.toThrow();
});

test('no next step is longer than its raw value, by which Grafana sizes a wrapped row', () => {
  const panel = dashboards.flatMap(panelsOf).find(({ title }) => title === 'Problems')!;
  const labels = [...panel.targets![0]!.expr.matchAll(/"nextStep", "(.+)", "code", "(.+)"/g)];
  for (const [code, { nextStep }] of Object.entries(problemTable)) {
    const [, value] = labels.findLast(([, , codes]) => new RegExp(`^(${codes})$`).test(code))!;
    const raw = value!.replace('$0', code);
    expect(raw.length, code).toBeGreaterThanOrEqual(nextStep.length);
    expect(JSON.stringify(panel)).toContain(`"${raw}":{"text":${JSON.stringify(nextStep)}`);
  }
});

test('every problem links to the panel that holds its runbook', () => {
  const runbooks: Dashboard = JSON.parse(
    readFileSync(join(dashboardsFolder, 'runbooks.json'), 'utf8'),
  );
  const { expr } = dashboards.flatMap(panelsOf).find(({ title }) => title === 'Problems')!
    .targets![0]!;
  const links = [...expr.matchAll(/"runbook", "(\d+)", "code", "([^"]+)"/g)];
  for (const [code, { runbook }] of Object.entries(problemTable)) {
    const [, id] = links.findLast(([, , codes]) => new RegExp(`^(${codes})$`).test(code))!;
    const { title, options } = runbooks.panels.find((panel) => `${panel.id}` === id)!;
    expect(runbook.endsWith(title.toLowerCase()), code).toBe(true);
    expect(options?.content, code).not.toMatch(/\]\((?!\/d\/|https?:)/);
  }
});

test('leader changes are annotated on every panel of the channel dashboard', () => {
  const channel = dashboards.find(({ uid }) => uid === 'cairn-channel')!;
  expect(channel.annotations.list).toMatchObject([
    { name: 'Leader changes', enable: true, useValueForTime: true },
  ]);
});
