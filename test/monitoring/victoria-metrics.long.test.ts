/**
 * Evaluates the panels on VictoriaMetrics, whose query language differs from PromQL in details.
 * `panels.long.test.ts` also renders them from VictoriaMetrics, with a real cluster and the rules.
 */
import { queryRange, type Series } from '@cairn/grafana';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '../support/until.ts';
import { dashboards, fillVariables, panelsOf } from './dashboard-files.ts';
import { remoteWrite, type StoredSeries } from './remote-write.ts';
import { testStates } from './state-cases.ts';
import {
  ALL,
  type check as checkWithPromtool,
  type InputSeries,
  queryOf,
  type State,
  seriesOf,
} from './synthetic.ts';
import { testTimelines } from './timeline-cases.ts';
import {
  hasVictoriaMetrics,
  startVictoriaMetrics,
  type VictoriaMetrics,
} from './victoria-metrics.ts';

/** Subqueries are aligned to the Unix epoch, so the series start on a full hour, as in promtool. */
const START_SECONDS = (Math.floor(Date.now() / 3_600_000) - 24) * 3_600;

let server: VictoriaMetrics;
let jobs = 0;

function evaluate(query: string, seconds: number) {
  const time = START_SECONDS + seconds;
  return queryRange(server.url, query, { start: time, end: time, step: 5 });
}

/** Stores the series under a new job. Returns a function that points a query at that job. */
async function store(input: readonly InputSeries[], intervalSeconds: number) {
  const job = `job="cairn-${++jobs}"`;
  const inJob = (text: string): string => text.replaceAll('job="cairn"', job);
  const stored: StoredSeries[] = input.map(({ series, values }) => ({
    series: inJob(series),
    start: START_SECONDS,
    intervalSeconds,
    values: values
      .split(' ')
      .map((value) => (value === '_' || value === 'stale' ? value : Number(value))),
  }));
  await remoteWrite(server.url, stored);
  await until('every series is searchable', async () => {
    await fetch(`${server.url}/internal/force_flush`);
    return (await evaluate(`last_over_time({${job}}[1d])`, 43_200)).length === stored.length;
  });
  return inJob;
}

const check: typeof checkWithPromtool = async (input, { intervalSeconds }, checks) => {
  const inJob = await store(input, intervalSeconds);
  for (const [at, [expression, seconds, expected]] of checks.entries()) {
    const found = await evaluate(inJob(expression), seconds);
    const name = `check ${at}, at ${seconds} s`;
    if (expected === null || typeof expected === 'number') {
      const values = found.flatMap(({ points }) => [...points.values()]);
      expect.soft(values.length === 0 ? null : Math.max(...values), name).toBe(expected);
    } else {
      const [label, ...values] = expected;
      expect.soft(new Set(found.map(({ labels }) => labels[label])), name).toEqual(new Set(values));
    }
  }
};

describe.skipIf(!hasVictoriaMetrics)('on VictoriaMetrics,', () => {
  beforeAll(async () => {
    server = await startVictoriaMetrics();
  });
  afterAll(() => server?.stop());

  test('every query is accepted', async () => {
    for (const { title, targets = [] } of dashboards.flatMap(panelsOf))
      for (const { expr } of targets)
        await expect(evaluate(fillVariables(expr), 0), title).resolves.toBeDefined();
  });

  test('no graph or timeline gives a value to a series from another step', async () => {
    const states: State[] = [
      {},
      { down: [3] },
      {},
      { down: [1, 2] },
      { offline: ALL },
      { leader: 2 },
    ];
    const phases = states.map((state) => [60, state] as const);
    const inJob = await store(seriesOf(phases, { intervalSeconds: 5, marksStale: true }), 5);
    const range = { start: START_SECONDS, end: START_SECONDS + 60 * states.length, step: 5 };
    const valuesAt = (seconds: number, series: readonly Series[]) =>
      series
        .flatMap(({ labels, points }) => {
          const value = points.get(START_SECONDS + seconds);
          return value === undefined ? [] : `${JSON.stringify(labels)} ${value}`;
        })
        .sort();
    for (const { title, targets = [] } of dashboards.flatMap(panelsOf)) {
      for (const { expr } of targets.filter(({ instant }) => !instant)) {
        const query = inJob(fillVariables(expr));
        const drawn = await queryRange(server.url, query, range);
        for (const seconds of states.map((_, at) => 60 * at + 30))
          expect
            .soft(valuesAt(seconds, drawn), title)
            .toEqual(valuesAt(seconds, await evaluate(query, seconds)));
      }
    }
  });

  test('a row without a runbook has no runbook label', async () => {
    const inJob = await store(seriesOf([[60, {}]], { intervalSeconds: 5, marksStale: true }), 5);
    const rows = await evaluate(inJob(queryOf('Problems', '')), 30);
    expect(rows.map(({ labels }) => labels)).toEqual([
      { code: 'NO_PROBLEMS', message: 'NO_PROBLEMS', nextStep: expect.any(String) },
    ]);
  });

  test('the overview shows the current cause as soon as a second history ends', () => {
    const monitor = { intervalSeconds: 5, marksStale: true };
    const rival = {
      series: 'cairn:rival_leader{job="cairn",instance="orderer3",channel="mychannel"}',
      values: '1 1 1 1 0 stale',
    };
    const { targets } = dashboards.flatMap(panelsOf).find(({ title }) => title === 'Channels')!;
    const cause = fillVariables(targets!.find(({ expr }) => expr.includes('TWO_HISTORIES'))!.expr);
    return check([...seriesOf([[60, { down: [3] }]], monitor), rival], monitor, [
      [cause, 15, ['code', 'TWO_HISTORIES']],
      [cause, 20, ['code', 'MEMBER_DOWN']],
    ]);
  });

  testStates(check);
  testTimelines(check);
});
