/** The collapsed rows of the channel dashboard. */
import { badFromOne, statusWords, yesOrNo } from './colors.ts';
import { unchecked } from './current.ts';
import { clusterSize, votersUp } from './health.ts';
import { failedInStep, overStep } from './history.ts';
import type { Section } from './layout.ts';
import { ofMembers, uncheckedMembers } from './membership.ts';
import { graph, stat, timeline } from './panels.ts';
import {
  countEvents,
  maxBy,
  ofAny,
  ofChannel,
  perChannel,
  quantileOf,
  quorumSize,
  rateOf,
  STATE_RESOLUTION,
  sumBy,
  withoutNaN,
} from './selectors.ts';

const perOrderer = (expression: string): string => maxBy(['channel', 'instance'], expression);
const height = ofChannel('cairn_ledger_height');
const each = '{{instance}}';
/** Each member's state, or -1 if a scrape of the member failed during the step. */
const orDown = (states: string): string =>
  `${maxBy(['instance'], failedInStep)} - 1 and on (instance) last_over_time(${ofChannel('cairn_raft_cluster_size')}[1d]) > 0 or ${maxBy(['instance'], states)}`;
const knowsLeader = `${overStep('min', ofChannel('cairn_raft_leader_id'))} > bool 0`;
const countEventsInRange = (counter: Parameters<typeof ofChannel>[0]): string =>
  `sum(increase(${ofChannel(counter)}[$__range]))`;

const members: Section = {
  row: { id: 17, title: 'Members and elections' },
  height: 7,
  panels: [
    timeline({
      id: 18,
      title: 'Knows a leader',
      description:
        'Red while a member is down or knows no leader. A single red member is disconnected. If most are red, the channel has no leader.',
      width: 8,
      unit: 'short',
      queries: [[orDown(`${knowsLeader} and ${uncheckedMembers}`), each]],
      mappings: [yesOrNo],
    }),
    graph({
      id: 19,
      title: 'Members up and needed',
      description:
        'The channel orders transactions while "up" is at least "needed". While there is a leader, only the leader reports "up".',
      width: 8,
      unit: 'short',
      decimals: 0,
      queries: [
        [`min_over_time(${votersUp}[$__interval:${STATE_RESOLUTION}])`, 'up'],
        [quorumSize(clusterSize), 'needed'],
        [clusterSize, 'all voters'],
      ],
      steps: true,
    }),
    graph({
      id: 20,
      title: 'Elections',
      description:
        'Elections started (including pre-votes), leader changes, and leadership transfers in each interval.',
      width: 8,
      unit: 'short',
      queries: [
        [sumBy(['channel'], countEvents(ofChannel('cairn_raft_elections_total'))), 'campaigns'],
        [perChannel(countEvents(ofChannel('cairn_raft_leader_changes_total'))), 'leader changes'],
        [sumBy(['channel'], countEvents(ofChannel('cairn_raft_handovers_total'))), 'transfers'],
      ],
    }),
  ],
};

const chain: Section = {
  row: { id: 21, title: 'Ledger' },
  height: 8,
  panels: [
    graph({
      id: 22,
      title: 'Lag behind the leader',
      description:
        'Committed blocks that a member has not acknowledged to the current leader. A member that has been down since before the election is omitted.',
      width: 6,
      unit: 'short',
      queries: [
        [maxBy(['channel', 'peer'], ofChannel('cairn_raft_follower_lag_blocks')), '{{peer}}'],
      ],
    }),
    graph({
      id: 23,
      title: 'Blocks to certify',
      description:
        'Committed blocks that are not yet certified, and how many seconds they have waited. Both stay near 0 while a quorum is running.',
      width: 6,
      unit: 'short',
      queries: [
        [
          `${perChannel(ofMembers(height))} - ${perChannel(`${unchecked(ofChannel('cairn_ledger_certified_height'))} and ${uncheckedMembers}`)}`,
          '{{channel}}',
        ],
        [
          `min by (channel) ${ofMembers(ofChannel('cairn_ledger_uncertified_seconds'))}`,
          '{{channel}}, seconds',
        ],
      ],
    }),
    graph({
      id: 24,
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
      id: 25,
      title: 'Queue',
      description: 'Transactions admitted but not yet in a block.',
      width: 6,
      unit: 'short',
      queries: [[sumBy(['channel'], ofChannel('cairn_submit_queue_transactions')), '{{channel}}']],
    }),
  ],
};

const reads: Section = {
  row: { id: 26, title: 'Blocks served' },
  height: 7,
  panels: [
    graph({
      id: 27,
      title: 'Blocks served',
      description:
        'Blocks per second that the scraped members send to clients, by kind of request.',
      width: 8,
      unit: 'count:/s',
      queries: [[sumBy(['kind'], rateOf(ofChannel('cairn_read_blocks_total'))), '{{kind}}']],
    }),
    graph({
      id: 28,
      title: 'Bytes served',
      description: 'Bytes per second that each member sends to readers.',
      width: 8,
      unit: 'binBps',
      queries: [[perOrderer(rateOf(ofChannel('cairn_read_bytes_total'))), each]],
    }),
    graph({
      id: 29,
      title: 'Open streams',
      description: 'Block streams that clients have open on each member.',
      width: 8,
      unit: 'short',
      decimals: 0,
      steps: true,
      queries: [[perOrderer(ofChannel('cairn_read_streams')), each]],
    }),
  ],
};

const idIndex: Section = {
  row: { id: 33, title: 'Id index' },
  height: 6,
  panels: [
    graph({
      id: 34,
      title: 'Id index size',
      description: 'Disk space of the index that detects duplicate ids. It is never pruned.',
      width: 12,
      unit: 'bytes',
      queries: [[perOrderer(ofChannel('cairn_index_bytes')), each]],
    }),
    graph({
      id: 35,
      title: 'Id index backlog',
      description:
        'Ids that background merges, or the migration after an upgrade, have yet to process. It rises when a large merge starts, and then returns to 0.',
      width: 6,
      unit: 'short',
      decimals: 0,
      queries: [[perOrderer(ofChannel('cairn_index_merge_backlog_ids')), each]],
    }),
    graph({
      id: 36,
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
  row: { id: 30, title: 'Faults' },
  height: 6,
  panels: [
    stat({
      id: 31,
      title: 'Faults',
      description:
        'Faults in the selected time range. All are 0 on a healthy cluster. See the corresponding alert for the remedy.',
      width: 16,
      unit: 'none',
      decimals: 0,
      queries: [
        [countEventsInRange('cairn_ledger_verify_failures_total'), 'blocks rejected'],
        [countEventsInRange('cairn_ledger_clock_skewed_total'), 'clock skew'],
        [`sum(${ofChannel('cairn_store_damaged_records')})`, 'damaged records'],
        [`sum(${ofChannel('cairn_channel_forked')})`, 'forked orderers'],
        [countEventsInRange('cairn_ledger_evidence_total'), 'contradictions'],
      ],
      thresholds: badFromOne,
      shows: 'both',
    }),
    timeline({
      id: 32,
      title: 'State of the channel on each orderer',
      description: 'A failed channel still serves reads, but does not vote or order transactions.',
      width: 8,
      unit: 'short',
      queries: [[orDown(overStep('max', ofChannel('cairn_channel_status'))), each]],
      mappings: [statusWords],
    }),
  ],
};

const archive: Section = {
  row: { id: 37, title: 'Archive and pruning' },
  height: 6,
  panels: [
    graph({
      id: 38,
      title: 'Old blocks',
      description:
        'The height that all archives have reached, and the first unpruned block on each orderer.',
      width: 24,
      unit: 'short',
      queries: [
        [`min by (channel) ${ofMembers(ofChannel('cairn_archive_height'))}`, 'archived'],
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
  row: { id: 39, title: 'Tables in PostgreSQL' },
  height: 6,
  panels: [
    graph({
      id: 40,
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
      id: 41,
      title: 'Oldest waiting row',
      description: 'Age of the oldest pending outbox row. It is normally less than one second.',
      width: 8,
      unit: 's',
      queries: [[tables('waiting_seconds'), 'waits']],
      noData: noConnector,
    }),
  ],
};

export const internals: readonly Section[] = [
  members,
  chain,
  reads,
  faults,
  idIndex,
  archive,
  postgres,
].map((section) => ({ ...section, isCollapsed: true }));
