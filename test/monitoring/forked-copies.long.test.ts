/** Evaluates the dashboards and the alert rules for a recovered channel whose old majority has returned. */
import { describe, test, vi } from 'vitest';
import { hasPromtool, PROMTOOL_TIMEOUT_MS } from './promtool.ts';
import { guideQueryOf } from './state-cases.ts';
import { type Check, check, firing, queryOf } from './synthetic.ts';

vi.setConfig({ testTimeout: PROMTOOL_TIMEOUT_MS });

const [DEGRADED, UNKNOWN, UNAVAILABLE] = [1, 2, 3];
const NOW_SECONDS = 180;

/** The values of one member's series. A label follows the metric's name after a space. */
type Member = Readonly<Record<string, number>>;

const verdict = (health: number, ...problems: string[]): Member => ({
  cairn_channel_health: health,
  [`cairn_channel_health_cause code="${problems[0]!.split(':')[0]}"`]: 1,
  ...Object.fromEntries(
    problems.map((problem) => {
      const [code, member = ''] = problem.split(':');
      return [`cairn_channel_problem code="${code}",severity="error",member="${member}"`, 1];
    }),
  ),
});
const forkOf = (name: string) => [`CHANNEL_FORKED:${name}`, `CHANNEL_STOPPED:${name}`];
const common = { 'cairn_channel_info ledger="a"': 1, cairn_channel_relation: 1 };

const leader: Member = {
  ...common,
  ...verdict(DEGRADED, ...forkOf('orderer1'), ...forkOf('orderer2')),
  'cairn_channel_leader_info leader="orderer3"': 1,
  cairn_channel_forked: 0,
  cairn_raft_term: 1_000_002,
  cairn_raft_is_leader: 1,
  cairn_raft_leader_id: 3,
  cairn_raft_cluster_size: 1,
  cairn_raft_active_nodes: 1,
  cairn_ledger_height: 4,
  cairn_ledger_certified_height: 3,
  cairn_ledger_uncertified_seconds: 70,
};

const abandoned: Member = {
  ...common,
  cairn_channel_forked: 1,
  cairn_raft_is_leader: 0,
  cairn_raft_leader_id: 0,
  cairn_raft_cluster_size: 3,
  cairn_raft_active_nodes: 0,
  cairn_ledger_height: 8,
  cairn_ledger_certified_height: 8,
};
const forked = (name: string, health = UNKNOWN, cause = 'HISTORY_UNREACHABLE'): Member => ({
  ...abandoned,
  ...verdict(health, cause, ...forkOf(name)),
  cairn_channel_abandoned_blocks: 6,
});
/** Release 0.13 rates the channel by the voters of the abandoned history. */
const forkedOnOldRelease = (name: string): Member => ({
  ...abandoned,
  ...verdict(UNAVAILABLE, 'NO_QUORUM', 'NO_LEADER', ...forkOf(name)),
  cairn_ledger_uncertified_seconds: 0,
});

function checkMembers(
  members: readonly Member[],
  checks: readonly (readonly [string, Check[2]])[],
) {
  const series = members.flatMap((member, at) =>
    Object.entries(member).map(([key, value]) => {
      const [name, label = ''] = key.split(' ');
      const labels = `job="cairn",channel="mychannel",instance="orderer${at + 1}",${label}`;
      return { series: `${name}{${labels}}`, values: `${value}x12` };
    }),
  );
  for (let number = 1; number <= members.length; number++)
    series.push({
      series: `cairn_build_info{job="cairn",instance="orderer${number}"}`,
      values: '1x12',
    });
  const timed = checks.map(([query, expected]): Check => [query, NOW_SECONDS, expected]);
  return check(series, { intervalSeconds: 15 }, timed);
}

const releases = [
  ['this release', (name: string) => forked(name)],
  ['release 0.13', forkedOnOldRelease],
] as const;

describe.skipIf(!hasPromtool)('two histories', () => {
  const alert = firing('alertname="CairnTwoHistories"');
  const original = (...problems: string[]): Member => ({
    ...common,
    ...verdict(DEGRADED, ...problems),
    'cairn_channel_leader_info leader="orderer1"': 1,
    cairn_channel_forked: 0,
    cairn_raft_term: 7,
    cairn_raft_is_leader: 1,
    cairn_raft_leader_id: 1,
    cairn_raft_cluster_size: 3,
    cairn_ledger_height: 3,
  });
  const following = (member: Member): Member => ({ ...member, cairn_raft_is_leader: 0 });
  const ignoring = original('RECOVERY_IGNORED:orderer3');
  const unapproved: Member = {
    ...common,
    ...verdict(UNKNOWN, 'RECOVERY_IGNORED:orderer3'),
    cairn_channel_forked: 0,
    cairn_raft_term: 1_000_002,
    cairn_raft_is_leader: 1,
    cairn_raft_leader_id: 3,
    cairn_raft_cluster_size: 0,
    cairn_ledger_height: 9,
  };
  const split: Parameters<typeof checkMembers>[1] = [
    [queryOf('Health', 'health'), UNAVAILABLE],
    [queryOf('Problems', ''), ['code', 'TWO_HISTORIES']],
    [alert, ['channel', 'mychannel']],
  ];

  test('are an outage even if no member knows of both', () => {
    const unaware = original('MEMBER_DOWN:orderer3');
    return checkMembers([unaware, following(unaware), leader], split);
  });

  test('do not show the height of an unapproved recovery', () =>
    checkMembers(
      [ignoring, following(ignoring), unapproved],
      [...split, [queryOf('Height', '{{channel}}'), 3]],
    ));

  test('raise the alert while the ignored orderer is down', () =>
    checkMembers(
      [ignoring, following(ignoring)],
      [
        [queryOf('Problems', ''), ['code', 'RECOVERY_IGNORED']],
        [alert, ['channel', 'mychannel']],
      ],
    ));

  test.each<[string, Member]>([
    ['is stale', { ...original('NO_SPARE'), cairn_raft_term: 1_000_001 }],
    ['lacks the recovery, but has no quorum', following(original('NO_SPARE'))],
  ])('are not reported if another leader %s', (_, other) =>
    checkMembers(
      [other, leader],
      [
        [queryOf('Health', 'health'), DEGRADED],
        [alert, null],
      ],
    ),
  );
});

describe.skipIf(!hasPromtool)('forked copies', () => {
  test.each(releases)('on %s do not describe a channel that has a leader', (_release, copyOn) =>
    checkMembers(
      [copyOn('orderer1'), copyOn('orderer2'), leader],
      [
        [queryOf('Health', 'health'), DEGRADED],
        [queryOf('Height', '{{channel}}'), 4],
        [queryOf('Cluster size', '{{channel}}'), 1],
        [guideQueryOf('Cluster size'), 1],
        [queryOf('Blocks to certify', '{{channel}}'), 1],
        [queryOf('Problems', ''), ['code', 'CHANNEL_FORKED']],
        [queryOf('Problems', ''), ['member', 'orderer1', 'orderer2']],
        [firing(), ['alertname', 'CairnChannelForked', 'CairnNotCertified']],
      ],
    ),
  );

  test.each(releases)('on %s report no lost quorum if they are alone', (_release, copyOn) =>
    checkMembers(
      [copyOn('orderer1'), copyOn('orderer2')],
      [
        [queryOf('Health', 'health'), UNKNOWN],
        [queryOf('Channels', ''), UNKNOWN],
        [queryOf('Height', '{{channel}}'), null],
        [queryOf('Cluster size', '{{channel}}'), null],
        [`(${queryOf('Problems', '')}) and on (code) {code="NO_QUORUM"}`, null],
        ['cairn:channel_unhealthy', UNKNOWN],
        [firing(), ['alertname', 'CairnChannelForked', 'CairnNoLeader']],
      ],
    ),
  );

  test('report an outage if two recoveries have stopped each other', () =>
    checkMembers(
      ['orderer1', 'orderer2'].map((name) => forked(name, UNAVAILABLE, 'RECOVERIES_TIED')),
      [
        [queryOf('Health', 'health'), UNAVAILABLE],
        [queryOf('Problems', ''), ['code', 'RECOVERIES_TIED', 'CHANNEL_FORKED']],
        [firing('alertname="CairnChannelUnavailable"'), ['code', 'RECOVERIES_TIED']],
      ],
    ));
});
