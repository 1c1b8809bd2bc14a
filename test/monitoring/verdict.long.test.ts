/**
 * Evaluates the dashboards' queries and the alerts' recording rule on the same series, for
 * combinations of observers that would take too long to stage.
 */
import { describe, test, vi } from 'vitest';
import { hasPromtool, PROMTOOL_TIMEOUT_MS } from './promtool.ts';
import { check, queryOf } from './synthetic.ts';

vi.setConfig({ testTimeout: PROMTOOL_TIMEOUT_MS });

const [HEALTHY, DEGRADED, UNKNOWN, UNAVAILABLE] = [0, 1, 2, 3];

/** The values of one member's series. A label follows the metric's name after a space. */
type Member = Readonly<Record<string, number>>;

const current = (leaderId: number, health: number, cause?: string): Member => ({
  cairn_raft_cluster_size: 3,
  cairn_channel_relation: 1,
  cairn_raft_leader_id: leaderId,
  'cairn_channel_info ledger="a"': 1,
  cairn_channel_health: health,
  ...(leaderId > 0 && { 'cairn_channel_leader_info leader="orderer1"': 1 }),
  ...(cause && { [`cairn_channel_health_cause code="${cause}"`]: 1 }),
});

const well = current(1, HEALTHY);
const degraded = current(1, DEGRADED, 'MEMBER_DOWN');
const uninformed = current(1, UNKNOWN, 'NOT_REPORTED');
const alone = current(0, UNAVAILABLE, 'NO_QUORUM');
const offline = {
  ...current(0, UNKNOWN, 'NATS_DISCONNECTED'),
  'cairn_channel_problem code="NATS_DISCONNECTED"': 1,
};

const seriesOf = (members: readonly Member[]) =>
  members.flatMap((member, at) =>
    Object.entries(member).map(([key, value]) => {
      const [name, label = ''] = key.split(' ');
      const labels = `job="cairn",channel="mychannel",instance="orderer${at + 1}",${label}`;
      return { series: `${name}{${labels}}`, values: `${value}` };
    }),
  );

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
  ])('is the same on both dashboards and for the alerts, with %s', (_name, members, verdict) =>
    check(seriesOf(members), { intervalSeconds: 5 }, [
      [queryOf('Health', 'health'), 0, verdict],
      [queryOf('Channels', ''), 0, verdict],
      ['cairn:channel_unhealthy', 0, verdict >= DEGRADED ? verdict : null],
    ]),
  );

  test('is unknown if no scraped member has a report', () =>
    check(seriesOf([uninformed]), { intervalSeconds: 5 }, [
      [queryOf('Health', 'health'), 0, UNKNOWN],
      [queryOf('Channels', ''), 0, UNKNOWN],
    ]));
});

test.skipIf(!hasPromtool)('"Blocks to certify" counts blocks before they are overdue', () => {
  const members = [5, 7].map((certifiedHeight) => ({
    cairn_raft_cluster_size: 3,
    cairn_ledger_height: 10,
    cairn_ledger_certified_height: certifiedHeight,
    cairn_ledger_uncertified_seconds: 0,
  }));
  return check(seriesOf(members), { intervalSeconds: 5, rulesSeconds: null }, [
    [queryOf('Blocks to certify', '{{channel}}'), 0, 3],
  ]);
});
