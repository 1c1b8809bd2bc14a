/**
 * Tests the dashboards' ad hoc filters on synthetic series. All targets have `env="prod"`, and each
 * has its own `zone`. `live.long.test.ts` repeats the comparison with all metrics of a real cluster.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, vi } from 'vitest';
import { temporaryFolder } from '../support/folder.ts';
import { allQueries, fillVariables, prometheusFolder, withFilter } from './dashboard-files.ts';
import { hasPromtool, PROMTOOL_TIMEOUT_MS } from './promtool.ts';
import { ALL, type Check, check, firing, queryOf, type State, seriesOf } from './synthetic.ts';

vi.setConfig({ testTimeout: PROMTOOL_TIMEOUT_MS });

const NOW_SECONDS = 330;
const PROD = 'env="prod"';
const monitor = { intervalSeconds: 15, marksStale: true };

const seriesIn = (state: State, env = 'prod') =>
  seriesOf(
    [
      [90, {}],
      [300, state],
    ],
    { ...monitor, ledger: env, labelsOf: (self) => `env="${env}",zone="zone${self}",` },
  );

/** Expects the same series and values with and without the filter. */
function unchangedBy(filter: string, plain: string, seconds = NOW_SECONDS): Check {
  const [a, b] = [plain, withFilter(plain, filter)].map((each) => `(${each})`);
  // Tables use NaN as a placeholder, and NaN differs from itself.
  const same = `(${a} == ${b} or (${a} != ${a} and ${b} != ${b}))`;
  return [`count((${a} or ${b}) unless ${same})`, seconds, null];
}

const critical = queryOf('Alerts firing', 'critical');
const others = queryOf('Alerts firing', 'others');
const table = queryOf('Alerts', '');

function writeRules(rules: readonly object[]): string {
  const path = join(temporaryFolder(), 'shop.rules.yml');
  writeFileSync(path, JSON.stringify({ groups: [{ name: 'shop', rules }] }));
  return path;
}

describe.skipIf(!hasPromtool)('a filter that matches all targets', () => {
  test.each<[string, State, number]>([
    ['is healthy', {}, 0],
    ['has lost its spare', { down: [1] }, 1],
    ['has lost its quorum', { down: [1, 2] }, 2],
    ['has lost all members', { down: ALL }, 1],
    ['has left service discovery', { unlisted: ALL }, 1],
    ['was removed', { left: ALL }, 0],
  ])('changes no query for a channel that %s', (_name, state, criticalCount) =>
    check(
      seriesIn(state),
      { ...monitor, moreRuleFiles: [join(prometheusFolder, 'fabric.rules.yml')] },
      [
        ...allQueries.map(({ expr }) => unchangedBy(PROD, fillVariables(expr, { channel: '.*' }))),
        [withFilter(critical, PROD), NOW_SECONDS, criticalCount],
      ],
    ),
  );

  test('counts an alert from the evaluation in which it fires until the one in which it ends', () => {
    const series = seriesOf(
      [
        [90, {}],
        [120, { down: [1, 2] }],
        [180, {}],
      ],
      { ...monitor, labelsOf: () => `${PROD},` },
    );
    const times = Array.from({ length: 22 }, (_, step) => 60 + 15 * step);
    return check(series, monitor, [
      ...times.map((seconds) => unchangedBy(PROD, critical, seconds)),
      [withFilter(critical, PROD), 195, 2],
      [withFilter(critical, PROD), 375, 0],
    ]);
  });

  test('may also select the labels that differ between members', () =>
    check(
      seriesIn({ down: [1, 2] }),
      monitor,
      ['zone=~"zone.+"', 'instance=~"orderer.+"'].flatMap((filter) =>
        [critical, table].map((query) => unchangedBy(filter, query)),
      ),
    ));

  test('hides no custom alert, whichever labels the alert has kept', () => {
    const height = 'cairn_ledger_height';
    const rules = [
      { alert: 'OfChannel', expr: `sum by (job, cluster, namespace, channel) (${height})` },
      { alert: 'OfTeam', expr: `sum by (channel) (${height})`, labels: { team: 'shop' } },
      { alert: 'OfOrderer', expr: `sum by (instance) (${height}{instance="orderer2"})` },
      { alert: 'OfTarget', expr: `${height}{instance="orderer2"}` },
      { alert: 'OfNothing', expr: 'vector(1)' },
      { alert: 'OfUnknownChannel', expr: `absent(${height}{channel="payments"})` },
      { alert: 'OfEachZone', expr: `sum by (job, zone) (${height})` },
      { alert: 'OfOtherJob', expr: 'vector(1)', labels: { job: 'node' } },
    ];
    return check(seriesIn({}), { ...monitor, moreRuleFiles: [writeRules(rules)] }, [
      unchangedBy(PROD, table),
      [others, NOW_SECONDS, 9],
      [withFilter(others, PROD), NOW_SECONDS, 9],
    ]);
  });

  test('finds an alert that was already firing when the label was added', () => {
    const stopped = { down: [1, 2] };
    const gone = { unlisted: ALL };
    const series = [
      ...seriesOf(
        [
          [30, {}],
          [150, stopped],
          [210, gone],
        ],
        monitor,
      ),
      ...seriesOf(
        [
          [180, gone],
          [210, stopped],
        ],
        { ...monitor, labelsOf: () => `${PROD},` },
      ),
    ];
    return check(series, monitor, [[withFilter(critical, PROD), NOW_SECONDS, 2]]);
  });
});

describe.skipIf(!hasPromtool)('custom target labels', () => {
  test("neither split a channel's alerts nor reach Alertmanager through them", () =>
    check(seriesIn({ down: [1] }), monitor, [
      [`count(${firing('channel="mychannel"')})`, NOW_SECONDS, 2],
      [
        firing('channel="mychannel",env="",zone="",instance=""'),
        NOW_SECONDS,
        ['alertname', 'CairnMembersDown', 'CairnOneFailureFromStopping'],
      ],
    ]));

  test('keep the alerts of two clusters in one job apart', () =>
    check([...seriesIn({}), ...seriesIn({ down: [1, 2] }, 'staging')], monitor, [
      [withFilter(table, PROD), NOW_SECONDS, null],
      [withFilter(critical, 'env="staging"'), NOW_SECONDS, 2],
    ]));
});
