/** Panels and alerts stay true through a restart of Prometheus, federation, and lost targets. */
import { describe, expect, test, vi } from 'vitest';
import { dashboards, fillVariables, panelsOf } from './dashboard-files.ts';
import { hasPromtool, PROMTOOL_TIMEOUT_MS } from './promtool.ts';
import {
  ALL,
  type Check,
  check,
  ever,
  firing,
  type Phase,
  pages,
  queryOf,
  type State,
  seriesOf,
} from './synthetic.ts';

vi.setConfig({ testTimeout: PROMTOOL_TIMEOUT_MS });

const [HEALTHY, DEGRADED, UNKNOWN] = [0, 1, 2];
const HOUR_SECONDS = 3_600;

const health = queryOf('Health', 'health');
const leader = queryOf('Leader', '{{instance}}');
const problems = queryOf('Problems', '');
const overview = queryOf('Channels', '');

const monitors = [
  { intervalSeconds: 5, rulesSeconds: 10, marksStale: false },
  { intervalSeconds: 30, marksStale: false },
  { intervalSeconds: 30, marksStale: true },
];

describe.skipIf(!hasPromtool).each(monitors)(
  'with a scrape every $intervalSeconds s, and staleness markers $marksStale,',
  (monitor) => {
    const run = (phases: readonly Phase[], checks: readonly Check[]) =>
      check(seriesOf(phases, monitor), monitor, checks);

    test.each([
      ['whose scrapes fail', { down: ALL }, 70],
      ['whose targets are gone', { unlisted: ALL }, 150],
    ])('a channel %s is unknown, and pages', (_name, state, noticed) =>
      run(
        [
          [60, {}],
          [240, state],
        ],
        [
          [health, 55, HEALTHY],
          [health, noticed, UNKNOWN],
          [leader, noticed, ['instance', 'unknown']],
          [problems, noticed, ['code', 'NO_METRICS']],
          [overview, noticed, UNKNOWN],
          [queryOf('Healthy', 'healthy'), noticed, 0],
          [queryOf('Orderers', 'up'), noticed, 0],
          [queryOf('Health history', 'channel'), noticed, UNKNOWN],
          [queryOf('Unhealthy channels', 'unknown'), noticed + 30, 1],
          [pages, noticed + 120, ['alertname', 'CairnNoLeader']],
        ],
      ),
    );

    test.each([
      ['stays listed', {}, 100],
      ['leaves discovery', { unlisted: [1] }, 150],
    ])('a failover has one leader, if the killed leader %s', (_name, more, noticed) =>
      run(
        [
          [60, {}],
          [240, { down: [1], ...more }],
        ],
        [
          [leader, noticed, ['instance', 'orderer2']],
          [health, noticed, DEGRADED],
          [ever(pages), 290, ['alertname', 'CairnOneFailureFromStopping']],
        ],
      ),
    );

    test('a lost quorum pages, although the last sample of the leader is healthy', () =>
      run(
        [
          [60, {}],
          [120, { down: [1, 2] }],
        ],
        [[firing('alertname="CairnChannelUnavailable"'), 150, ['code', 'NO_QUORUM']]],
      ));

    test('a problem ends when a running orderer stops reporting it', () =>
      run(
        [
          [60, {}],
          [30, { offline: ALL }],
          [240, { leader: 2 }],
        ],
        [
          [problems, 100, ['code', 'NO_PROBLEMS']],
          [leader, 100, ['instance', 'orderer2']],
          [ever(firing('channel="mychannel"')), 300, null],
        ],
      ));

    test('an orderer that died without NATS is reported as down, not as disconnected', () =>
      run(
        [
          [60, {}],
          [5, { offline: [3] }],
          [200, { down: [3] }],
        ],
        [[firing('instance="orderer3"'), 240, ['alertname', 'CairnOrdererDown']]],
      ));

    test('a removed channel is not listed and does not page, even if its orderers stop later', () =>
      run(
        [
          [60, {}],
          [30, { down: [3] }],
          [120, { down: [3], left: ALL }],
          [300, { down: ALL }],
        ],
        [
          [overview, 200, null],
          [overview, 500, null],
          [ever(firing('alertname="CairnNoLeader"')), 500, null],
        ],
      ));
  },
);

describe.skipIf(!hasPromtool)('a silent channel', () => {
  const monitor = { intervalSeconds: 240, marksStale: true };
  const silent = seriesOf(
    [
      [480, {}],
      [480, { unlisted: ALL }],
    ],
    monitor,
  );

  test('stays listed and keeps paging for a day', () =>
    check(silent, monitor, [
      [overview, 23.9 * HOUR_SECONDS, UNKNOWN],
      [pages, 23.9 * HOUR_SECONDS, ['alertname', 'CairnNoLeader']],
      [overview, 24.5 * HOUR_SECONDS, null],
      [pages, 24.5 * HOUR_SECONDS, null],
    ]));

  test('stays in the selectors for a day, and on the overview for an hour, without rules', () => {
    const variables = dashboards.flatMap(({ templating }) => templating.list);
    const optionsOf = (wanted: string): string => {
      const { definition = '', regex = '' } = variables.find(({ name }) => name === wanted)!;
      // Grafana applies the pattern to each series as text.
      expect(new RegExp(regex.slice(1, -1)).exec(`{${wanted}="a"} 1 1000`)?.[1]).toBe('a');
      return fillVariables(definition.replace(/^query_result/, ''));
    };
    return check(silent, { ...monitor, rulesSeconds: null }, [
      [optionsOf('job'), 23.9 * HOUR_SECONDS, ['job', 'cairn']],
      [optionsOf('channel'), 23.9 * HOUR_SECONDS, ['channel', 'mychannel']],
      [overview, 0.9 * HOUR_SECONDS, UNKNOWN],
    ]);
  });

  test('pages although most of its earlier members left it hours ago', () => {
    const left = [2, 3];
    const phases: Phase[] = [
      [480, {}],
      [2 * HOUR_SECONDS, { left }],
      [1_200, { left, down: [1] }],
    ];
    return check(seriesOf(phases, monitor), monitor, [
      [pages, 2 * HOUR_SECONDS + 1_500, ['alertname', 'CairnNoLeader']],
    ]);
  });
});

describe.skipIf(!hasPromtool)('a channel is not taken for removed, or for running,', () => {
  const monitor = { intervalSeconds: 15, marksStale: true };
  const noLeader = firing('alertname="CairnNoLeader"');
  const withLabel = (phases: readonly Phase[], label: string) =>
    seriesOf(phases, monitor).map(({ series, values }) => ({
      series: series.replace('version=', 'exported_version=').replace('{', `{${label},`),
      values,
    }));

  test.each<[string, State, State]>([
    ['if most members lose their disks', { down: [3], emptied: [1, 2] }, { down: ALL }],
    ['if only a removed member keeps running', { removed: [3] }, { down: [1, 2], removed: [3] }],
  ])('%s', (_name, before, after) =>
    check(
      seriesOf(
        [
          [60, {}],
          [90, before],
          [300, after],
        ],
        monitor,
      ),
      monitor,
      [[noLeader, 420, 1]],
    ),
  );

  test('if its targets have a `version` label', () =>
    check(
      withLabel(
        [
          [60, {}],
          [300, { down: ALL }],
        ],
        'version="v1"',
      ),
      monitor,
      [[noLeader, 330, 1]],
    ));

  test('if it is removed after a rollout has changed the labels of its members', () => {
    const old = withLabel(
      [
        [60, {}],
        [420, { unlisted: ALL }],
      ],
      'revision="a"',
    );
    const current = withLabel(
      [
        [60, { unlisted: ALL }],
        [120, {}],
        [300, { left: ALL }],
      ],
      'revision="b"',
    );
    return check([...old, ...current], monitor, [[ever(noLeader), 460, null]]);
  });
});

describe.skipIf(!hasPromtool)('after a restart of Prometheus,', () => {
  const monitor = { intervalSeconds: 5, rulesSeconds: 10, marksStale: false };
  /** A sample between two evaluations, which no rule has written and none will mark as stale. */
  const once = (series: string, value = 1) => ({ series, values: `_ ${value}` });
  const channel = 'job="cairn",channel="mychannel",ledger="a"';
  const orderer = 'job="cairn",instance="orderer1"';

  test('a recorded member does not hide a silent channel', () => {
    const member = `${channel},instance="orderer1"`;
    const recorded = [`cairn:member{${member}}`, `cairn:seen{${member}}`, `cairn:seen{${orderer}}`];
    return check(
      recorded.map((series) => once(series)),
      monitor,
      [[pages, 120, ['alertname', 'CairnNoLeader']]],
    );
  });

  test('a recorded fault that has ended raises no alert', () => {
    const recorded = [
      once(`cairn:channel_unavailable{${channel},code="NO_LEADER"}`),
      once(`cairn:channel_leaderless{${channel}}`),
      once(`cairn:channel_members_missing{job="cairn",channel="audit"}`),
      once(`cairn:problem{${orderer},channel="audit",code="DATA_LOST"}`),
    ];
    return check([...seriesOf([[300, {}]], monitor), ...recorded], monitor, [
      [ever(firing()), 280, null],
    ]);
  });

  test("a dead orderer's last sample completes no alert's delay", () => {
    const last = [
      once(`cairn_transport_connected{${orderer}}`, 0),
      once(`cairn_transport_peer_silent_seconds{${orderer},peer="orderer2"}`, 31),
      once(`cairn_transport_on_fallback_server{${orderer}}`),
      once(`cairn_channel_awaiting_consent{${orderer}}`),
      once(`cairn_http_auth_unavailable{${orderer}}`),
      once(`cairn_store_disk_free_bytes{${orderer}}`),
      once(`cairn_store_damaged_records{${orderer},channel="mychannel"}`),
      once(`cairn_raft_unread_peer_version{${orderer},channel="mychannel",peer="orderer2"}`, 7),
      { series: `up{${orderer}}`, values: '_ 1 0x60' },
    ];
    return check(last, monitor, [[ever(firing()), 290, ['alertname', 'CairnOrdererDown']]]);
  });

  test('no graph continues a line of a dead orderer', () => {
    const graphs = dashboards.flatMap(panelsOf).filter(({ type }) => type === 'timeseries');
    // Fabric's names behave as they do in Fabric, and the other graph counts unknown channels.
    const queries = graphs
      .flatMap(({ targets = [] }) => targets.map(({ expr }) => fillVariables(expr)))
      .filter((expr) => !/consensus_|cairn:channel_unhealthy/.test(expr));
    expect(queries.length).toBeGreaterThan(50);
    const series = seriesOf(
      [
        [60, {}],
        [240, { down: ALL }],
      ],
      monitor,
    );
    return check(
      series,
      monitor,
      queries.map((query) => [query, 180, null]),
    );
  });
});

test.skipIf(!hasPromtool)('a sample that remote write delivers after its `up` is current', () => {
  const monitor = { intervalSeconds: 5, marksStale: false };
  const isUp = ({ series }: { series: string }) => series.startsWith('up{');
  const early = seriesOf([[65, {}]], monitor).filter(isUp);
  const late = seriesOf([[60, {}]], monitor).filter((each) => !isUp(each));
  return check([...early, ...late], monitor, [
    [health, 60, HEALTHY],
    ['cairn:member', 60, 1],
  ]);
});
