/**
 * Evaluates the dashboards' queries and the alerts' recording rule on the same series, for
 * combinations of observers, releases and intervals that would take too long to stage.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { dashboards, panelsOf, prometheusFolder } from './dashboard-files.ts';
import { hasPromtool, promtool } from './promtool.ts';

const place = makeGuardedDirectory('cairn-verdict-');
afterAll(() => place.remove());

const [HEALTHY, NOT_REPORTED, DEGRADED, UNKNOWN, UNAVAILABLE] = [0, 0.5, 1, 2, 3];

/** The values of one member's series. A label follows the metric's name after a space. */
type Member = Readonly<Record<string, number>>;

const released = (leaderId: number): Member => ({
  cairn_raft_cluster_size: 3,
  cairn_channel_relation: 1,
  cairn_raft_leader_id: leaderId,
  'cairn_channel_info ledger="a"': 1,
});
const current = (leaderId: number, health: number, cause?: string): Member => ({
  ...released(leaderId),
  cairn_channel_health: health,
  ...(leaderId > 0 && { 'cairn_channel_leader_info leader="orderer1"': 1 }),
  ...(cause && { [`cairn_channel_health_cause code="${cause}"`]: 1 }),
});

const well = current(1, HEALTHY);
const degraded = current(1, DEGRADED, 'MEMBER_DOWN');
const uninformed = current(1, UNKNOWN, 'NOT_REPORTED');
const alone = current(0, UNAVAILABLE, 'NO_QUORUM');
const offline = current(0, UNKNOWN, 'NATS_DISCONNECTED');

/** Converts each member's successive scrapes to promtool's input. */
const seriesOf = (members: readonly (readonly Member[])[]) =>
  members.flatMap((scrapes, at) =>
    [...new Set(scrapes.flatMap(Object.keys))].map((key) => {
      const [name, label = ''] = key.split(' ');
      return {
        series: `${name}{job="cairn",channel="mychannel",instance="orderer${at + 1}",${label}}`,
        values: scrapes.map((scrape) => scrape[key] ?? 'stale').join(' '),
      };
    }),
  );

function queryOf(title: string, legend: string, step = '5s'): string {
  const values = {
    job: 'cairn',
    cluster: '',
    namespace: '',
    channel: 'mychannel',
    __interval: step,
  };
  const panels = dashboards.flatMap(panelsOf).filter((panel) => panel.title === title);
  const targets = panels.flatMap(({ targets = [] }) => targets);
  const { expr } = targets.find(({ legendFormat }) => legendFormat === legend)!;
  return expr.replace(/\$(\w+)/g, (text, name) => Object(values)[name] ?? text);
}

type Check = readonly [expression: string, time: string, value: number | null];

function check(members: readonly (readonly Member[])[], seconds: number, checks: readonly Check[]) {
  const promql_expr_test = checks.map(([expression, eval_time, value]) => ({
    expr: `max(${expression})`,
    eval_time,
    exp_samples: value === null ? [] : [{ labels: '{}', value }],
  }));
  const tests = [{ interval: `${seconds}s`, input_series: seriesOf(members), promql_expr_test }];
  const file = { rule_files: [join(prometheusFolder, 'alerts.rules.yml')], tests };
  writeFileSync(join(place.path, 'test.yml'), JSON.stringify(file));
  const { isContent, text } = promtool(['test', 'rules', 'test.yml'], place.path);
  expect(isContent, text).toBe(true);
}

describe.skipIf(!hasPromtool)("a channel's verdict", () => {
  test.each<[string, readonly Member[], number]>([
    ['one healthy follower', [well], HEALTHY],
    ['a follower that has no report yet', [well, uninformed], HEALTHY],
    ['a member that hears nobody', [degraded, degraded, alone], DEGRADED],
    ['a member without NATS', [degraded, degraded, offline], DEGRADED],
    ['only a member without NATS', [offline], UNKNOWN],
    [
      'a voter and a learner without NATS',
      [offline, { ...offline, cairn_channel_relation: 3 }],
      UNKNOWN,
    ],
    ['a majority without NATS', [offline, offline], UNAVAILABLE],
    ['a lost quorum', [alone, offline], UNAVAILABLE],
    ['release 0.9', [released(1), released(1)], NOT_REPORTED],
    ['release 0.9 without a leader', [released(0)], NOT_REPORTED],
    ['a follower of release 0.9', [well, released(1)], HEALTHY],
    ['an unscraped leader of release 0.9', [uninformed], NOT_REPORTED],
    ['a member that is cut off from a leader of 0.9', [released(1), alone], NOT_REPORTED],
  ])('is the same on both dashboards and for the alerts, with %s', (_name, members, verdict) => {
    check(
      members.map((member) => [member]),
      5,
      [
        [queryOf('Health', 'health'), '0s', verdict],
        [queryOf('Channels', ''), '0s', verdict],
        ['cairn:channel_unhealthy', '0s', verdict >= DEGRADED ? verdict : null],
      ],
    );
  });

  describe.each([5, 30])('at a scrape interval of %i s', (seconds) => {
    /** Forty minutes in which only the scrape at five minutes differs. */
    const once = (state: Member) =>
      Array.from({ length: 2400 / seconds }, (_, at) => (at * seconds === 300 ? state : well));
    const history = (step: string) => queryOf('Health history', 'channel', step);

    test('shows one bad scrape at the steps of 15 minutes and of 7 days', () => {
      check([once(alone), once(alone)], seconds, [
        [history('5s'), '4m50s', HEALTHY],
        [history('5s'), '5m', UNAVAILABLE],
        [history('20m'), '20m', UNAVAILABLE],
        [history('20m'), '40m', HEALTHY],
        [queryOf('Leader', 'no leader', '20m'), '20m', 0],
      ]);
    });

    test('does not mistake an isolated member for an outage in a long step', () => {
      check([once(degraded), once(alone)], seconds, [[history('20m'), '20m', DEGRADED]]);
    });

    test('is unknown in a step in which data is missing', () => {
      check([once({})], seconds, [[history('20m'), '20m', UNKNOWN]]);
    });
  });
});
