/** Panels and rules count only current members, and never show a catch-up as throughput. */
import { join } from 'node:path';
import { describe, test, vi } from 'vitest';
import { dashboards, fillVariables, panelsOf, prometheusFolder } from './dashboard-files.ts';
import { hasPromtool, PROMTOOL_TIMEOUT_MS } from './promtool.ts';
import { type Check, check, firing, queryOf } from './synthetic.ts';

vi.setConfig({ testTimeout: PROMTOOL_TIMEOUT_MS });

/** One orderer's series, in promtool's notation, with 21 scrapes that are 15 s apart. */
type Copy = Readonly<Record<string, string>>;

const NOW_SECONDS = 300;
const RATE = 2;
const growing = `0+${15 * RATE}x20`;

const follower: Copy = {
  'cairn_channel_info ledger="a"': '1x20',
  cairn_channel_health: '0x20',
  cairn_channel_relation: '1x20',
  cairn_raft_cluster_size: '3x20',
  cairn_raft_leader_id: '1x20',
  cairn_raft_is_leader: '0x20',
  cairn_raft_active_nodes: '0x20',
  cairn_ledger_height: growing,
  cairn_ledger_behind_blocks: '0x20',
  cairn_ledger_transactions_total: growing,
  cairn_ledger_block_transactions_sum: '0x20',
};
const leader: Copy = {
  ...follower,
  cairn_raft_is_leader: '1x20',
  cairn_raft_active_nodes: '3x20',
  cairn_ledger_block_transactions_sum: growing,
};
/** It was removed from a history that a recovery has since abandoned, so its height is too great. */
const former: Copy = {
  ...follower,
  cairn_channel_health: '_',
  cairn_raft_cluster_size: '0x20',
  cairn_raft_leader_id: '0x20',
  cairn_ledger_height: '9000x20',
  cairn_ledger_transactions_total: '9000x20',
};
const forked: Copy = { ...former, cairn_raft_cluster_size: '5x20', cairn_channel_forked: '1x20' };

/** These members fetch 90,000 old transactions a minute before the end. */
const fetching = { ...follower, cairn_ledger_transactions_total: `0x16 90000+${15 * RATE}x3` };
const catchUps = Object.entries<Copy>({
  'have joined': { ...fetching, cairn_raft_cluster_size: '0x16 3x3' },
  'were cut off': { ...fetching, cairn_raft_leader_id: '0x16 1x3' },
  'were slow': { ...fetching, cairn_ledger_behind_blocks: '500x16 0x3' },
});

function checkCopies(copies: readonly Copy[], checks: readonly (readonly [string, Check[2]])[]) {
  const series = copies.flatMap((copy, at) => {
    const target = `job="cairn",instance="orderer${at + 1}"`;
    return [
      ...['up', 'cairn_build_info'].map((name) => ({
        series: `${name}{${target}}`,
        values: '1x20',
      })),
      ...Object.entries(copy).map(([key, values]) => {
        const [name, label = ''] = key.split(' ');
        return { series: `${name}{${target},channel="mychannel",${label}}`, values };
      }),
    ];
  });
  return check(
    series,
    { intervalSeconds: 15, moreRuleFiles: [join(prometheusFolder, 'fabric.rules.yml')] },
    checks.map(([query, expected]) => [query, NOW_SECONDS, expected]),
  );
}

const table = dashboards.flatMap(panelsOf).find(({ title }) => title === 'Channels')!;
const column = (refId: string): string =>
  fillVariables(table.targets!.find((target) => target.refId === refId)!.expr);
const ratesAre = (expected: number | null) =>
  [
    queryOf('Transactions and blocks', 'transactions'),
    queryOf('Transactions', '{{channel}}'),
    column('G'),
  ].map((query) => [`round(${query}, 0.25)`, expected] as const);

describe.skipIf(!hasPromtool)('current members', () => {
  test.each(Object.entries({ former, forked }))('do not include %s copies', (_name, copy) =>
    checkCopies(
      [leader, copy, copy],
      [
        ...ratesAre(RATE),
        [queryOf('Height', '{{channel}}'), NOW_SECONDS * RATE],
        [column('F'), NOW_SECONDS * RATE],
        [queryOf('Active nodes', '{{channel}}'), 1],
        [queryOf('Cluster size', '{{channel}} {{instance}}'), ['instance', 'orderer1']],
        [queryOf('Knows a leader', '{{instance}}'), ['instance', 'orderer1']],
        ['cairn:member', ['instance', 'orderer1']],
      ],
    ),
  );

  test('are reported as out of reach if only a removed orderer is scraped', () =>
    checkCopies([former], [[queryOf('Problems', ''), ['code', 'MEMBER_REMOVED']]]));

  test('have no leader even if a former member still names one', () =>
    checkCopies(
      [
        { ...follower, cairn_raft_leader_id: '0x20' },
        { ...former, cairn_raft_leader_id: '1x20' },
      ],
      [[firing(), ['alertname', 'CairnNoLeader']]],
    ));

  test.each(catchUps)('that %s do not add their catch-up to the rate', async (_name, copy) => {
    await checkCopies([leader, copy, copy], ratesAre(RATE));
    await checkCopies([copy], ratesAre(null));
  });

  test('give the rate if only a follower is scraped, even across a leader change', () =>
    checkCopies([{ ...follower, cairn_raft_leader_id: '1x17 2x2' }], ratesAre(RATE)));

  test('give the rate just after all of them were replaced', () =>
    checkCopies(
      [
        {
          ...former,
          cairn_raft_cluster_size: '1x17 0x2',
          cairn_ledger_block_transactions_sum: '0+30x17 510x2',
        },
        {
          ...leader,
          ...fetching,
          cairn_raft_cluster_size: '0x16 1x3',
          cairn_raft_active_nodes: '0x17 1x2',
          cairn_ledger_block_transactions_sum: '0x17 30+30x2',
        },
      ],
      ratesAre(RATE),
    ));

  test('give a rate of 0 during an outage', () =>
    checkCopies(
      [{ ...follower, cairn_raft_leader_id: '0x20', cairn_raft_active_nodes: '1x20' }],
      ratesAre(0),
    ));
});
