/** Without the rule files, no panel shows a false zero, and the panels that need them say so. */
import { describe, expect, test, vi } from 'vitest';
import { dashboards, fillVariables, metricsIn, panelsOf, rules } from './dashboard-files.ts';
import { hasPromtool, PROMTOOL_TIMEOUT_MS } from './promtool.ts';
import { testStates } from './state-cases.ts';
import { ALL, check, queryOf, type State, seriesOf } from './synthetic.ts';

vi.setConfig({ testTimeout: PROMTOOL_TIMEOUT_MS });

const NO_RULES = -1;
const panels = dashboards.flatMap(panelsOf);
const recorded = new Set(['ALERTS', ...rules.flatMap(({ record }) => record ?? [])]);

/** Renames the results of the rules, so that one query can compare a panel with and without them. */
const withoutRules = (query: string): string =>
  query.replace(/[\w:]+(?=\{)/g, (name) => (recorded.has(name) ? 'missing' : name));

describe.skipIf(!hasPromtool)('without the rule files,', () => {
  const monitor = { intervalSeconds: 60, marksStale: true };

  testStates(check);

  test.each<[string, State, number]>([
    ['a stopped member', { down: [3] }, 600],
    ['a lost quorum', { down: [1, 2] }, 600],
    ['a crash of all members', { down: ALL }, 600],
    ['over an hour without targets', { unlisted: ALL }, 4_200],
  ])('no panel shows a false zero after %s', (_name, state, seconds) => {
    const queries = panels.flatMap(({ targets = [] }) =>
      targets.map(({ expr }) => fillVariables(expr)),
    );
    return check(
      seriesOf(
        [
          [120, {}],
          [seconds, state],
        ],
        monitor,
      ),
      monitor,
      queries.map((query) => [
        `(${withoutRules(query)}) == 0 unless (${query}) == 0`,
        seconds,
        null,
      ]),
    );
  });

  test('the alert counts and the alert table report that the rules are missing', () => {
    const column = panels.find(({ title }) => title === 'Channels')!.targets!.at(-1)!.expr;
    const counts = [
      queryOf('Alerts firing', 'critical'),
      queryOf('Alerts firing', 'others'),
      fillVariables(column),
    ];
    const table = queryOf('Alerts', '');
    return check(seriesOf([[180, {}]], monitor), monitor, [
      ...counts.map((query) => [query, 120, 0] as const),
      ...counts.map((query) => [withoutRules(query), 120, NO_RULES] as const),
      [table, 120, null],
      [withoutRules(table), 120, ['alertname', 'The rule files are not loaded.']],
    ]);
  });

  test('every graph that needs the rules is empty, and names them as a cause', () => {
    const graphs = panels.filter(
      ({ type, targets = [] }) =>
        type === 'timeseries' &&
        targets.some(({ expr }) => metricsIn(expr).some((name) => recorded.has(name))),
    );
    expect(graphs.length).toBeGreaterThan(0);
    for (const { title, fieldConfig } of graphs)
      expect(fieldConfig?.defaults.noValue, title).toContain('the rule files are not loaded');
    return check(
      seriesOf([[180, {}]], monitor),
      { ...monitor, rulesSeconds: null },
      graphs.flatMap(({ targets = [] }) =>
        targets.map(({ expr }) => [fillVariables(expr), 120, null] as const),
      ),
    );
  });
});
