/**
 * One channel in detail: leader, members, the chain on every orderer, block sizes, and submissions.
 */

import { always, bad, badFromOne, good, plain, statusWords, warning, yesOrNo } from './colors.ts';
import type { Frame } from './frame.ts';
import type { Section } from './layout.ts';
import { currentLeader, leadersOverTime } from './leaders.ts';
import { graph, stat, timeline } from './panels.ts';
import {
  clusterSize,
  labeled,
  maxBy,
  medianBy,
  neededOf,
  ofAny,
  ofChannel,
  quantileOf,
  rateOf,
  sumBy,
  timesOf,
  votersUp,
  withoutNaN,
} from './selectors.ts';

const perChannel = (expression: string): string => maxBy(['channel'], expression);
const perOrderer = (expression: string): string => maxBy(['channel', 'instance'], expression);
const leads = ofChannel('cairn_raft_is_leader');
const height = ofChannel('cairn_ledger_height');
const each = '{{instance}}';
/**
 * Adds the value -1 for members that cannot be scraped. Without that value, the panel would show a
 * gap.
 */
const orDown = (expression: string): string =>
  `${maxBy(['instance'], expression)} or (${maxBy(['instance'], `${ofAny('up')} == 0`)} - 1 and on (instance) last_over_time(${height}[1d]))`;
const timesEver = (counter: Parameters<typeof ofChannel>[0]): string =>
  `sum(increase(${ofChannel(counter)}[$__range]))`;

const now: Section = {
  title: 'Now',
  height: 4,
  panels: [
    stat({
      title: 'Leader',
      description:
        'The current leader of the channel, or "unknown" if Prometheus cannot scrape it.',
      width: 6,
      unit: 'short',
      queries: [
        [`${currentLeader} or on () ${labeled('vector(-1)', 'instance', 'unknown')}`, each],
      ],
      thresholds: [
        { from: null, color: warning },
        { from: 0, color: bad },
        { from: 1, color: good },
      ],
      shows: 'name',
    }),
    stat({
      title: 'Members',
      description: 'Active voters, the quorum, and the total number of voters.',
      width: 7,
      unit: 'short',
      queries: [
        [votersUp, 'up'],
        [neededOf(clusterSize), 'needed'],
        [clusterSize, 'of'],
      ],
      thresholds: always(plain),
      shows: 'both',
    }),
    stat({
      title: 'Failures tolerated',
      description:
        'The number of additional voters that can fail before ordering stops. A negative value means that it has stopped.',
      width: 3,
      unit: 'short',
      queries: [[`${votersUp} - (${neededOf(clusterSize)})`, '{{channel}}']],
      thresholds: [
        { from: null, color: bad },
        { from: 0, color: warning },
        { from: 1, color: good },
      ],
    }),
    stat({
      title: 'Height',
      description: 'The number of committed blocks, which is the latest block number + 1.',
      width: 4,
      unit: 'none',
      queries: [[perChannel(height), '{{channel}}']],
      thresholds: always(plain),
    }),
    stat({
      title: 'Leader for',
      description: 'Time since the current leader was elected.',
      width: 4,
      unit: 'dtdurations',
      decimals: 0,
      queries: [
        [
          `time() - ${perChannel(`${ofChannel('cairn_raft_leader_since_timestamp_seconds')} * ${leads} > 0`)}`,
          '{{channel}}',
        ],
      ],
      thresholds: always(plain),
      noData: '-',
    }),
  ],
};

const leadership: Section = {
  title: 'Leadership',
  height: 6,
  panels: [
    leadersOverTime(16),
    timeline({
      title: 'Knows a leader',
      description:
        'Red while the orderer is down or knows no leader. A single red orderer is disconnected. If most are red, the channel has no leader.',
      width: 8,
      unit: 'short',
      queries: [[orDown(`${ofChannel('cairn_raft_leader_id')} > bool 0`), each]],
      mappings: [yesOrNo],
    }),
  ],
};

const members: Section = {
  title: 'Members and elections',
  height: 7,
  panels: [
    graph({
      title: 'Members up and needed',
      description: 'The channel orders transactions while "up" is at least "needed".',
      width: 12,
      unit: 'short',
      decimals: 0,
      queries: [
        [votersUp, 'up'],
        [neededOf(clusterSize), 'needed'],
        [clusterSize, 'all voters'],
      ],
      steps: true,
    }),
    graph({
      title: 'Elections',
      description:
        'Elections started (including pre-votes), leader changes, and leadership transfers in each interval.',
      width: 12,
      unit: 'short',
      queries: [
        [sumBy(['channel'], timesOf(ofChannel('cairn_raft_elections_total'))), 'campaigns'],
        [perChannel(timesOf(ofChannel('cairn_raft_leader_changes_total'))), 'leader changes'],
        [sumBy(['channel'], timesOf(ofChannel('cairn_raft_handovers_total'))), 'transfers'],
      ],
    }),
  ],
};

const chain: Section = {
  title: 'Ledger',
  height: 8,
  panels: [
    graph({
      title: 'Lag behind the leader',
      description:
        'Committed blocks that a member has not acknowledged to the current leader. A member that has been down since before the election is omitted.',
      width: 8,
      unit: 'short',
      queries: [
        [maxBy(['channel', 'peer'], ofChannel('cairn_raft_follower_lag_blocks')), '{{peer}}'],
      ],
    }),
    graph({
      title: 'Blocks to certify',
      description:
        'Committed blocks that are not yet certified, and how many seconds they have waited. Both stay near 0 while a quorum is running.',
      width: 8,
      unit: 'short',
      queries: [
        [
          `${perChannel(ofChannel('cairn_ledger_height'))} - ${perChannel(ofChannel('cairn_ledger_certified_height'))}`,
          '{{channel}}',
        ],
        [
          `min by (channel) (${ofChannel('cairn_ledger_uncertified_seconds')})`,
          '{{channel}}, seconds',
        ],
      ],
    }),
    graph({
      title: 'Transactions and blocks',
      description: 'Committed per second.',
      width: 8,
      unit: 'count:/s',
      queries: [
        [
          medianBy(['channel'], rateOf(ofChannel('cairn_ledger_transactions_total'))),
          'transactions',
        ],
        // Height is a gauge. After a restore, `rate` would mistake the drop for a counter reset.
        [medianBy(['channel'], `clamp_min(deriv(${height}[$__rate_interval]), 0)`), 'blocks'],
      ],
    }),
  ],
};

const submitBuckets = ofChannel('cairn_submit_seconds_bucket');

const submissions: Section = {
  title: 'Submissions',
  height: 8,
  panels: [
    graph({
      title: 'Submit to commit',
      description: 'Time from arrival at the leader until a quorum has the block on disk.',
      width: 6,
      unit: 's',
      queries: [
        [withoutNaN(quantileOf(0.5, ['channel'], submitBuckets)), 'p50'],
        [withoutNaN(quantileOf(0.99, ['channel'], submitBuckets)), 'p99'],
      ],
      noData: 'No submissions reported.',
    }),
    graph({
      title: 'Disk, p99',
      description:
        'Duration of a disk transaction on each orderer, including the sync. Every commit waits for it.',
      width: 6,
      unit: 's',
      queries: [
        [
          withoutNaN(quantileOf(0.99, ['instance'], ofAny('cairn_store_persist_seconds_bucket'))),
          '{{instance}}',
        ],
      ],
      noData: 'No disk writes reported.',
    }),
    graph({
      title: 'Rejections by reason',
      description: 'Submissions rejected per second. NOT_LEADER is normal after an election.',
      width: 6,
      unit: 'count:tx/s',
      queries: [
        [
          `${sumBy(['channel', 'code'], rateOf(ofChannel('cairn_submit_refused_total')))} > 0 or on (channel) ${labeled(sumBy(['channel'], rateOf(ofChannel('cairn_submit_refused_total'))), 'code', 'none')}`,
          '{{code}}',
        ],
      ],
    }),
    graph({
      title: 'Queue',
      description: 'Transactions admitted but not yet in a block.',
      width: 6,
      unit: 'short',
      queries: [[sumBy(['channel'], ofChannel('cairn_submit_queue_transactions')), '{{channel}}']],
    }),
  ],
};

const idIndex: Section = {
  title: 'Id index',
  height: 6,
  panels: [
    graph({
      title: 'Id index size',
      description: 'Disk space of the index that detects duplicate ids. It is never pruned.',
      width: 12,
      unit: 'bytes',
      queries: [[perOrderer(ofChannel('cairn_index_bytes')), each]],
    }),
    graph({
      title: 'Id index backlog',
      description:
        'Ids that background merges, or the migration after an upgrade, have yet to process. It rises when a large merge starts, and then returns to 0.',
      width: 6,
      unit: 'short',
      decimals: 0,
      queries: [[perOrderer(ofChannel('cairn_index_merge_backlog_ids')), each]],
    }),
    graph({
      title: 'Id index rebuild',
      description:
        'Blocks that the rebuild of a damaged id index has yet to read. If it stops falling, `cairn status` shows what the rebuild is waiting for.',
      width: 6,
      unit: 'short',
      decimals: 0,
      queries: [[perOrderer(ofChannel('cairn_index_rebuild_backlog_blocks')), each]],
    }),
  ],
};

const faults: Section = {
  title: 'Faults',
  height: 6,
  panels: [
    stat({
      title: 'Faults',
      description:
        'Faults in the selected time range. All are 0 on a healthy cluster. See the corresponding alert for the remedy.',
      width: 16,
      unit: 'none',
      decimals: 0,
      queries: [
        [timesEver('cairn_ledger_verify_failures_total'), 'blocks rejected'],
        [timesEver('cairn_ledger_clock_skewed_total'), 'clock skew'],
        [`sum(${ofChannel('cairn_store_damaged_records')})`, 'damaged records'],
        [`sum(${ofChannel('cairn_channel_forked')})`, 'forked orderers'],
        [timesEver('cairn_ledger_evidence_total'), 'contradictions'],
      ],
      thresholds: badFromOne,
      shows: 'both',
    }),
    timeline({
      title: 'State of the channel on each orderer',
      description: 'A failed channel still serves reads, but does not vote or order transactions.',
      width: 8,
      unit: 'short',
      queries: [[orDown(ofChannel('cairn_channel_status')), each]],
      mappings: [statusWords],
    }),
  ],
};

const archive: Section = {
  title: 'Archive and pruning',
  height: 6,
  isCollapsed: true,
  panels: [
    graph({
      title: 'Old blocks',
      description:
        'The height that all archives have reached, and the first unpruned block on each orderer.',
      width: 24,
      unit: 'short',
      queries: [
        [`min by (channel) (${ofChannel('cairn_archive_height')})`, 'archived'],
        [perOrderer(ofChannel('cairn_archive_kept_block')), '{{instance}} from'],
      ],
      noData: 'The channel reports no archive.',
    }),
  ],
};

const noConnector = 'Prometheus does not scrape "cairn postgres" for this channel.';
const tables = (metric: string): string =>
  perChannel(ofAny(`cairn_postgres_${metric}`, 'channel=~"$channel"'));

const postgres: Section = {
  title: 'Tables in PostgreSQL',
  height: 6,
  isCollapsed: true,
  panels: [
    graph({
      title: 'PostgreSQL',
      description:
        'Committed blocks that "cairn postgres" has not copied yet, and pending or rejected outbox rows.',
      width: 16,
      unit: 'short',
      queries: [
        [tables('lag_blocks'), 'blocks behind'],
        [tables('waiting_rows'), 'rows waiting'],
        [tables('refused_rows'), 'rows rejected'],
      ],
      noData: noConnector,
    }),
    graph({
      title: 'Oldest waiting row',
      description: 'Age of the oldest pending outbox row. It is normally less than one second.',
      width: 8,
      unit: 's',
      queries: [[tables('waiting_seconds'), 'waits']],
      noData: noConnector,
    }),
  ],
};

export const channel: Frame = {
  uid: 'cairn-channel',
  title: 'Cairn: channel',
  description: 'One channel in detail.',
  variables: ['channel'],
  isOfOne: true,
  sections: [now, leadership, members, chain, submissions, idIndex, faults, archive, postgres],
};
