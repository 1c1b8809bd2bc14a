/**
 * The overview dashboard shows every channel's leader, members, height, throughput and problems. It
 * also has the blog's three panels, which use Fabric's metric names.
 */
import { always, bad, badFromOne, good, plain, warning, words } from './colors.ts';
import type { Frame } from './frame.ts';
import type { Section } from './layout.ts';
import { channelsLed, channelsWithoutLeader, currentLeader } from './leaders.ts';
import { type Column, graph, stat, table } from './panels.ts';
import {
  alertsOf,
  clusterSize,
  highestOf,
  maxBy,
  medianBy,
  neededOf,
  ofAny,
  ofChannel,
  quantileOf,
  rateOf,
  sumBy,
  votersUp,
  withoutNaN,
} from './selectors.ts';

const perChannel = (expression: string): string => maxBy(['channel'], expression);
const transactionRate = medianBy(['channel'], rateOf(ofChannel('cairn_ledger_transactions_total')));
const firing = (severity: string): string =>
  `count(${alertsOf(`alertstate="firing",severity${severity}`)}) or vector(0)`;
/** A `.*` matcher would also match alerts without a channel, so those are excluded explicitly. */
const alertsOfChannels = alertsOf('channel=~"$channel",channel!=""');
/** Counts orderers by their metrics, because other targets may share the job. */
const orderersOf = (expression: string): string => `count(group by (instance) (${expression}))`;

const glance: Section = {
  title: 'At a glance',
  height: 4,
  panels: [
    stat({
      title: 'Channels',
      description: 'Channels that at least one orderer serves.',
      width: 4,
      unit: 'short',
      queries: [[`count(${perChannel(ofChannel('cairn_raft_term'))})`, 'channels']],
      thresholds: always(plain),
      noData: '0',
    }),
    stat({
      title: 'Without a leader',
      description:
        'Channels that cannot order transactions because they have no leader. Normally 0.',
      width: 4,
      unit: 'short',
      // The panel shows a green 0 only if at least one orderer reports its channels.
      queries: [
        [`count(${channelsWithoutLeader}) or count(${clusterSize}) * 0`, 'without a leader'],
      ],
      thresholds: badFromOne,
    }),
    stat({
      title: 'Orderers',
      description:
        'Orderers that Prometheus can scrape now, and orderers seen in the last 24 hours.',
      width: 4,
      unit: 'short',
      queries: [
        [`${orderersOf(ofAny('cairn_build_info'))} or vector(0)`, 'up'],
        [orderersOf(`max_over_time(${ofAny('cairn_build_info')}[1d])`), 'known'],
      ],
      thresholds: always(plain),
      shows: 'both',
    }),
    stat({
      title: 'Alerts firing',
      description: 'Firing alerts by severity. The table below lists them.',
      width: 4,
      unit: 'short',
      queries: [
        [firing('="critical"'), 'critical'],
        [firing('!="critical"'), 'others'],
      ],
      shows: 'both',
      thresholds: badFromOne,
    }),
    stat({
      title: 'Transactions',
      description: 'Transactions ordered per second in all selected channels.',
      width: 4,
      unit: 'count:tx/s',
      decimals: 1,
      queries: [[`sum(${transactionRate})`, 'a second']],
      thresholds: always(plain),
    }),
    stat({
      title: 'Blocks',
      description: 'Total height of all selected channels.',
      width: 4,
      unit: 'none',
      queries: [[`sum(${perChannel(ofChannel('cairn_ledger_height'))})`, 'blocks']],
      thresholds: always(plain),
    }),
  ],
};

const columns: readonly Column[] = [
  { field: 'channel', title: 'Channel', opens: 'cairn-channel' },
  {
    field: 'instance',
    title: 'Leader',
    thresholds: always(good),
    mappings: [
      words({
        'no leader': { text: 'no leader', color: bad },
        unknown: { text: 'unknown', color: warning },
      }),
    ],
  },
  { field: 'Value #B', title: 'Up', unit: 'short' },
  { field: 'Value #C', title: 'Of', unit: 'short' },
  { field: 'Value #D', title: 'Needed', unit: 'short' },
  {
    field: 'Value #E',
    title: 'Failures tolerated',
    unit: 'short',
    thresholds: [
      { from: null, color: bad },
      { from: 0, color: warning },
      { from: 1, color: good },
    ],
  },
  { field: 'Value #F', title: 'Height', unit: 'none' },
  { field: 'Value #G', title: 'Transactions', unit: 'count:tx/s', decimals: 1 },
  { field: 'Value #H', title: 'p99 to commit', unit: 's', decimals: 1 },
  { field: 'Value #I', title: 'Alerts', unit: 'short', thresholds: badFromOne },
];

const channels: Section = {
  title: 'Channels',
  height: 7,
  panels: [
    table({
      title: 'Channels',
      description:
        'One row per channel. "Failures tolerated": the number of additional voters that can fail before ordering stops; negative if it has stopped. "Alerts": pending and firing alerts of the channel.',
      width: 24,
      unit: 'short',
      rowsBy: 'channel',
      sortedBy: 'Failures tolerated',
      queries: [
        [currentLeader, ''],
        [votersUp, ''],
        [clusterSize, ''],
        [neededOf(clusterSize), ''],
        [`${votersUp} - (${neededOf(clusterSize)})`, ''],
        [perChannel(ofChannel('cairn_ledger_height')), ''],
        [transactionRate, ''],
        [quantileOf(0.99, ['channel'], ofChannel('cairn_submit_seconds_bucket')), ''],
        [`count by (channel) (${alertsOfChannels}) or ${clusterSize} * 0`, ''],
      ],
      columns,
    }),
    channelsLed(24),
  ],
};

const inChannel = 'channel=~"$channel"';

const blog: Section = {
  title: "Fabric's metric names",
  height: 7,
  panels: [
    graph({
      title: 'Leader by channel',
      description: 'One line per channel, labelled with its leader.',
      width: 8,
      unit: 'short',
      queries: [[`${ofAny('consensus_etcdraft_is_leader')}>0`, '{{channel}} {{instance}}']],
      steps: true,
      decimals: 0,
    }),
    graph({
      title: 'Cluster size',
      description: 'Voters of the channel, as reported by each of them.',
      width: 8,
      unit: 'short',
      queries: [[ofAny('consensus_etcdraft_cluster_size', inChannel), '{{channel}} {{instance}}']],
      steps: true,
      decimals: 0,
    }),
    graph({
      title: 'Active nodes',
      description: 'The number of running members.',
      width: 8,
      unit: 'short',
      queries: [
        [`count by (channel) (${ofAny('consensus_etcdraft_is_leader', inChannel)})`, '{{channel}}'],
      ],
      steps: true,
      decimals: 0,
    }),
  ],
};

const work: Section = {
  title: 'Throughput',
  height: 7,
  panels: [
    graph({
      title: 'Transactions',
      description: 'Transactions ordered per second, in the ten busiest channels.',
      width: 8,
      unit: 'count:tx/s',
      queries: [[highestOf(transactionRate), '{{channel}}']],
    }),
    graph({
      title: 'Submit to commit, p99',
      description:
        'Time from arrival at the leader until a quorum has the block on disk, in the ten slowest channels.',
      width: 8,
      unit: 's',
      queries: [
        [
          highestOf(
            withoutNaN(quantileOf(0.99, ['channel'], ofChannel('cairn_submit_seconds_bucket'))),
          ),
          '{{channel}}',
        ],
      ],
      noData: 'No submissions reported.',
    }),
    graph({
      title: 'Rejections',
      description:
        'Submissions rejected per second, in the ten channels with the most rejections. The channel dashboard shows the reasons.',
      width: 8,
      unit: 'count:tx/s',
      queries: [
        [
          highestOf(sumBy(['channel'], rateOf(ofChannel('cairn_submit_refused_total')))),
          '{{channel}}',
        ],
      ],
    }),
  ],
};

const problems: Section = {
  title: 'Problems',
  height: 6,
  panels: [
    table({
      title: 'Alerts',
      description:
        'Pending and firing alerts, including custom ones, with critical alerts first. docs/operations/alerts.md explains the built-in alerts.',
      width: 24,
      unit: 'short',
      sortedBy: 'Severity',
      queries: [[alertsOf(), '']],
      columns: [
        { field: 'severity', title: 'Severity' },
        { field: 'alertname', title: 'Alert' },
        { field: 'alertstate', title: 'State' },
        { field: 'channel', title: 'Channel' },
        { field: 'instance', title: 'Orderer' },
        { field: 'peer', title: 'Member' },
        { field: 'reason', title: 'Reason' },
      ],
      noData: 'No alerts.',
    }),
  ],
};

export const overview: Frame = {
  uid: 'cairn-overview',
  title: 'Cairn: overview',
  description: 'All channels: leader, members up, height, throughput and problems.',
  variables: ['channel'],
  sections: [glance, problems, channels, work, blog],
};
