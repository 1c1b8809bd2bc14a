/**
 * Defines every Cairn-specific metric: its name, labels, help text and value. The registry and the
 * reference page are generated from this table.
 *
 * Names have the form `cairn_<part>_<what>_<unit>`. Only counters end in `_total`, and no label
 * contains an id. Gauges and counters are read from the core at scrape time, so they cannot
 * disagree with the orderer's state. The core records histograms directly.
 */

import { version } from '@cairn/platform/version';
import { proposalRejections } from '@cairn/raft';
import { diskDaysLeft, dropReasons, submissionCodes } from '@cairn/transport';
import type { TrafficCount } from '../../peers/traffic.ts';
import {
  countReason,
  linkDropReasons,
  readKinds,
  readResults,
  verifyReasons,
} from '../../telemetry.ts';
import { healthMetricTable } from './health-table.ts';
import { httpMetricTable } from './http-table.ts';
import {
  type ChannelRow,
  type ChannelSnapshot,
  type HistogramRow,
  histogram,
  type OrdererRow,
  perArchivedChannel,
  perChannel,
  perChannelAndLabel,
  perChannelAndReason,
  perChannelSeries,
  perHeldChannel,
  perOrderer,
  reading,
  type Source,
} from './rows.ts';
import type { Sample } from './weighted-histogram.ts';

export type MetricRow =
  OrdererRow | ChannelRow | HistogramRow | (typeof httpMetricTable)[keyof typeof httpMetricTable];

const perKindAndDirection = (help: string, read: (count: TrafficCount) => number): OrdererRow =>
  reading(['kind', 'direction'], help, ({ orderer }) =>
    orderer.traffic.counts.map((count) => ({
      labels: { kind: count.kind, direction: count.direction },
      value: read(count),
    })),
  );

const secondsBuckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];
const shortSecondsBuckets = [
  0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 5, 30,
];
const fetchSecondsBuckets = [0.001, 0.005, 0.025, 0.1, 0.5, 2.5];
const transactionsBuckets = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000];
const kibibyteBuckets = [1, 4, 16, 32, 64, 128, 256, 384, 512, 640];

/** Values of `cairn_channel_status`. */
const channelStatusValues = { stopping: 0, active: 1, failed: 3 } as const;

export const metricTable = {
  cairn_raft_is_leader: perChannel('1 if this orderer leads the channel, else 0.', ({ channel }) =>
    Number(channel.isLeader),
  ),
  cairn_raft_leader_id: perChannel(
    'Node id of the current leader, or 0 if no leader is known.',
    leaderId,
  ),
  cairn_raft_leader_since_timestamp_seconds: perChannel(
    'Unix time when this orderer learned of the current leader, or 0 if no leader is known.',
    (each) => (leaderId(each) === 0 ? 0 : each.channel.leader.sinceMs / 1000),
  ),
  cairn_raft_term: perChannel('Current Raft term.', ({ status }) => status.term),
  cairn_raft_cluster_size: perChannel(
    'Number of voters in the applied configuration, or 0 if this orderer or the channel was removed, or this copy has an unapproved recovery.',
    clusterSize,
  ),
  cairn_raft_active_nodes: perChannel(
    'Number of active voters, including this orderer. The leader counts voters that acknowledge blocks and were heard from within an election timeout, and a member with no leader counts the voters it can hear. Other members report 0, so aggregate with max.',
    activeNodes,
  ),
  cairn_raft_leader_changes_total: perChannel(
    'Number of leader changes that this orderer has seen since it started.',
    ({ channel }) => channel.counters.leaderChanges,
  ),
  cairn_raft_handovers_total: perChannel(
    'Number of times this orderer became the leader through a leadership transfer, for example because of a shutdown, a drain, a full or slow disk, or rebalancing.',
    ({ channel }) => channel.counters.transfersReceived,
  ),
  cairn_raft_elections_total: perChannel(
    'Number of elections that this orderer has started, including pre-votes.',
    ({ channel }) => channel.counters.elections,
  ),
  cairn_raft_commit_index: perChannel(
    'Highest Raft index known to be committed.',
    ({ status }) => status.commit,
  ),
  cairn_raft_applied_index: perChannel(
    'Highest Raft index applied.',
    ({ status }) => status.applied,
  ),
  cairn_raft_follower_lag_blocks: perChannelAndLabel(
    'peer',
    'Number of committed blocks that the peer has not acknowledged as persisted. Reported only by the leader. Absent for a peer that has been down since before the election.',
    followerLags,
  ),
  cairn_raft_unread_peer_version: perChannelAndLabel(
    'peer',
    'Frame version of a member whose frames this orderer cannot read because their releases are too far apart. Absent for compatible members.',
    ({ channel }) =>
      channel.incompatibleMembers.map(({ name, version }) => [name, version] as const),
  ),
  cairn_raft_blocks_in_flight: perChannel(
    'Blocks in the log beyond the commit index.',
    ({ channel }) => channel.log.blocksInTail,
  ),
  cairn_raft_proposals_total: perChannelAndLabel(
    'kind',
    'Blocks proposed as leader, by kind (data, config).',
    ({ channel: { counters } }) => [
      ['data', counters.proposalsData],
      ['config', counters.proposalsConfig],
    ],
  ),
  cairn_raft_proposals_failed_total: perChannelAndReason(
    'reason',
    'Proposals that Raft rejected. Their transactions are requeued for the next attempt.',
    proposalRejections,
    ({ channel }) => channel.counters.proposalsFailed,
  ),
  cairn_ledger_height: perChannel(
    'Number of committed blocks (the latest block number plus 1).',
    ({ channel }) => channel.height,
  ),
  cairn_ledger_behind_blocks: perChannel(
    'Blocks that the leader has committed and this orderer has not received yet.',
    ({ blocksBehind }) => blocksBehind,
  ),
  cairn_ledger_transactions_total: perChannel(
    'Transactions in blocks committed here since the process started.',
    ({ channel }) => channel.counters.transactions,
  ),
  cairn_ledger_duplicates_total: perChannel(
    'Submissions whose id was already known. Duplicates are never ordered again.',
    ({ channel }) => channel.counters.duplicates,
  ),
  cairn_ledger_block_transactions: histogram(
    'Transactions per block cut by this orderer as the leader.',
    transactionsBuckets,
  ),
  cairn_ledger_block_bytes: histogram(
    'Size in bytes of each block cut by this orderer as the leader.',
    kibibyteBuckets.map((count) => count * 1024),
  ),
  cairn_ledger_block_fill_seconds: histogram(
    'Time from the first transaction of a block until the block is cut.',
    shortSecondsBuckets,
  ),
  cairn_ledger_verify_failures_total: perChannelAndReason(
    'reason',
    'Blocks from other orderers that failed verification, by reason.',
    verifyReasons,
    ({ channel }) => channel.counters.verifyFailures,
  ),
  cairn_ledger_certified_height: perChannel(
    'Number of blocks certified by the signatures of a majority of voters, as far as this orderer knows.',
    ({ channel }) => channel.certification.height,
  ),
  cairn_ledger_uncertified_seconds: perChannelSeries(
    [],
    'How long blocks or a membership change have been waiting for signatures from a majority, or 0 if certification is keeping up. Absent if this orderer is not a member, its copy is fenced, or the channel was removed.',
    // A removed member receives no more signatures. The alert takes the members' minimum, so a zero
    // would hide a real delay.
    ({ channel }, emit) => {
      if (channel.membership.isCurrent && !channel.fence.isFenced)
        emit((channel.certification.delay()?.forMs ?? 0) / 1000);
    },
  ),
  cairn_ledger_evidence_total: perChannel(
    'Number of saved evidence files that prove that voters signed conflicting blocks.',
    ({ channel }) => channel.counters.evidence,
  ),
  cairn_ledger_clock_skewed_total: perChannel(
    "Newly proposed blocks with a timestamp more than 10 s away from this orderer's clock.",
    ({ channel }) => channel.counters.clockSkewed,
  ),
  cairn_ledger_clock_offset_seconds: perChannel(
    "This orderer's clock minus the median of the voters' clocks.",
    ({ channel }) => channel.time.ownOffsetMs / 1000,
  ),
  cairn_ledger_time_ahead_seconds: perChannel(
    "Timestamp of the newest block minus the median of the voters' clocks, if positive.",
    ({ channel }) => channel.time.aheadMs / 1000,
  ),
  cairn_submit_seconds: histogram(
    'Time from arrival to commit of each transaction ordered by this orderer as the leader.',
    secondsBuckets,
  ),
  cairn_submit_refused_total: perChannelAndReason(
    'code',
    'Transactions that ended with an error on this orderer, by error code.',
    submissionCodes,
    ({ channel }) => channel.counters.rejected,
  ),
  cairn_submit_queue_transactions: perChannel(
    'Transactions admitted but not yet in a block.',
    ({ channel }) => channel.submissions.queue.count,
  ),
  cairn_submit_queue_bytes: perChannel(
    'Bytes of the transactions admitted but not yet in a block.',
    ({ channel }) => channel.submissions.queue.bytes,
  ),
  cairn_read_requests_total: perChannelSeries(
    ['kind', 'result'],
    'Read requests from clients. The kind is fetch (a block, key, proof or transaction) or deliver (a stream, counted at its first message). The result is ok, not_found, rejected (an invalid request) or failed (status 429 or 5xx).',
    ({ channel: { counters } }, emit) => {
      for (const kind of readKinds) {
        for (const result of readResults) emit(counters.reads[kind].requests[result], kind, result);
      }
    },
  ),
  cairn_read_blocks_total: perChannelAndLabel(
    'kind',
    'Blocks and block headers sent to clients, by kind (fetch, deliver).',
    ({ channel }) => readKinds.map((kind) => [kind, channel.counters.reads[kind].blocks] as const),
  ),
  cairn_read_bytes_total: perChannel(
    'Payload bytes sent to clients in successful fetches and in streams.',
    ({ channel: { counters } }) => counters.reads.fetch.bytes + counters.reads.deliver.bytes,
  ),
  cairn_read_streams: perChannel(
    'Open block streams.',
    ({ channel: { counters } }) => counters.streamsOpened - counters.streamsClosed,
  ),
  cairn_read_fetch_seconds: histogram(
    'Time from arrival to reply of each successful fetch, except those that wait for a future block.',
    fetchSecondsBuckets,
  ),
  cairn_store_persist_seconds: {
    labels: [],
    help: 'Duration of one disk transaction for all channels, including the sync.',
    buckets: [...shortSecondsBuckets, 2, 10].sort((left, right) => left - right),
  },
  cairn_store_disk_bytes: perOrderer('Size of the data files.', ({ orderer }) => orderer.diskBytes),
  cairn_store_disk_free_bytes: perOrderer(
    'Free bytes available to this process on the file system of the data files.',
    ({ surroundings }) => surroundings.diskFreeBytes(),
  ),
  cairn_store_disk_room_bytes: perOrderer(
    'Free bytes above limits.diskReserveBytes. At 0, the orderer transfers leadership of its channels.',
    ({ orderer }) => orderer.diskOutlook.roomBytes,
  ),
  cairn_store_file_limit_bytes: perOrderer(
    'Size that the data file cannot exceed on any disk: the smaller of its memory map and the largest file that the file system supports.',
    ({ surroundings }) => surroundings.fileLimitBytes ?? Number.POSITIVE_INFINITY,
  ),
  cairn_store_daily_growth_bytes: perOrderer(
    'Data growth in bytes per day, averaged over the last seven days, or NaN if unknown.',
    ({ orderer }) => orderer.diskOutlook.bytesPerDay ?? Number.NaN,
  ),
  cairn_store_disk_left_days: perOrderer(
    'Days until free space falls to limits.diskReserveBytes at the growth rate of the last seven days, or NaN if unknown.',
    ({ orderer }) => diskDaysLeft(orderer.diskOutlook) ?? Number.NaN,
  ),
  cairn_store_last_backup_timestamp_seconds: perOrderer(
    'Unix time of the last backup of this data directory that arrived with a current copy of every channel, or 0 if none is recorded.',
    ({ surroundings }) => (surroundings.lastBackupMs?.() ?? 0) / 1000,
  ),
  cairn_store_damaged_records: perHeldChannel(
    'Damaged records that were found on this disk and are not repaired yet.',
    ({ channel }) => channel.damage.count,
    1,
  ),
  cairn_store_unverified: perHeldChannel(
    '1 while the orderer checks every record, after a salvage, a restore or repeated damage.',
    ({ channel }) => Number(channel.damage.isChecking),
    1,
  ),
  cairn_store_scrub_age_seconds: perOrderer(
    'Time since the scrub last completed a pass over all stored records, or since the orderer started.',
    ({ orderer }) => orderer.scrubAgeMs / 1000,
  ),
  cairn_store_blocks_repaired_total: perChannel(
    'Damaged blocks that were replaced with a copy from another member or an archive.',
    ({ channel }) => channel.counters.blocksRepaired,
  ),
  cairn_store_index_lag_blocks: perChannel(
    'Committed blocks whose transactions are not yet in the id index on disk.',
    ({ channel }) => channel.transactions.unindexed,
  ),
  cairn_index_ids: perChannel(
    'Number of transaction ids in the id index.',
    ({ channel }) => channel.transactions.indexStatistics.ids,
  ),
  cairn_index_bytes: perChannel(
    'Size of the id index on disk. After an upgrade from 0.5, older ids count once they are migrated.',
    ({ channel }) => channel.transactions.indexStatistics.bytes,
  ),
  cairn_index_runs: perChannel(
    'Number of runs in the id index. A lookup probes one Bloom filter per run.',
    ({ channel }) => channel.transactions.indexStatistics.runs,
  ),
  cairn_index_merge_backlog_ids: perChannel(
    'Ids that background merges and the migration from an older release have yet to process.',
    ({ channel }) => channel.transactions.indexStatistics.backlogIds,
  ),
  cairn_index_rebuild_backlog_blocks: perChannel(
    'Blocks that the rebuild of a damaged id index has yet to read.',
    ({ channel }) => channel.transactions.indexStatistics.rebuildBlocks,
  ),
  cairn_archive_kept_block: perArchivedChannel(
    'Number of the first block that has not been pruned from this disk. Older blocks are in the archives.',
    ({ kept }) => kept,
  ),
  cairn_archive_height: perArchivedChannel(
    'Number of blocks that all archives of this orderer had at the last check.',
    ({ archivedHeight = 0 }) => archivedHeight,
  ),
  cairn_archive_staying_seconds: perChannelAndLabel(
    'cause',
    'How long pruning has been blocked because an archive is unreadable or lacks blocks older than `keep`, or because local blocks are damaged, or 0 if it is not blocked. The cause label gives the reason and is empty at 0.',
    ({ pruner }) => (pruner ? [[pruner.blockedLabel, pruner.blockedMs / 1000] as const] : []),
  ),
  cairn_archive_faulty: perChannelAndLabel(
    'file',
    'Always 1. The file label identifies an archive file that is missing a block. Pruning is suspended until the file is repaired.',
    ({ pruner }) => (pruner?.faultyFiles ?? []).map((file) => [file, 1] as const),
  ),
  cairn_transport_messages_total: perKindAndDirection(
    'Frames between orderers, by kind and direction (in, out).',
    ({ frames }) => frames,
  ),
  cairn_transport_bytes_total: perKindAndDirection(
    'Bytes of the frames between orderers, by kind and direction (in, out).',
    ({ bytes }) => bytes,
  ),
  cairn_transport_dropped_total: reading(
    ['reason'],
    'Messages dropped or rejected, by reason.',
    droppedFrameSamples,
  ),
  cairn_transport_connected: perOrderer('1 while connected to NATS.', ({ bus, orderer }) =>
    bus.connected && orderer.connected ? 1 : 0,
  ),
  cairn_transport_server_info: reading(
    ['connection', 'server'],
    'Always 1. The server label names the NATS server of each connection (clients, members). Absent while disconnected.',
    ({ orderer }) =>
      Object.entries(orderer.natsServers).flatMap(([connection, server]) =>
        server === null ? [] : { labels: { connection, server: server.name }, value: 1 },
      ),
  ),
  cairn_transport_on_fallback_server: perOrderer(
    '1 while this orderer is connected to a NATS server other than its preferred one.',
    ({ orderer: { natsServers }, surroundings: { preferredServer } }) =>
      Number(Object.values(natsServers).some((used) => used && used.address !== preferredServer)),
  ),
  cairn_transport_reachable_servers: reading(
    [],
    "Number of client addresses that this orderer's NATS server advertises: its own, and those of the servers to which it has a route. Absent while disconnected.",
    ({ orderer: { natsServers } }) =>
      natsServers.members === null ? [] : [{ labels: {}, value: natsServers.members.reachable }],
  ),
  cairn_transport_peer_silent_seconds: reading(
    ['peer'],
    'Time since the last message from another member of any channel, normally 2 or less. It is 0 while this orderer is disconnected from NATS.',
    ({ orderer }) =>
      Array.from(orderer.peerSilence(), ([peer, value]) => ({ labels: { peer }, value })),
  ),
  cairn_transport_credentials_expire_timestamp_seconds: perOrderer(
    'Unix time when the NATS credentials of this orderer expire; +Inf for credentials without expiry, such as nkeys.',
    ({ surroundings }) => surroundings.credentialsExpireSeconds,
  ),
  cairn_transport_certificate_expire_timestamp_seconds: reading(
    ['certificate'],
    'Unix time when a TLS certificate expires: the earliest among the NATS servers and their CAs (server), or the certificate of this orderer (client). Absent without TLS.',
    ({ surroundings }) =>
      Object.entries(surroundings.certificatesExpireSeconds).map(([certificate, value]) => ({
        labels: { certificate },
        value,
      })),
  ),
  ...healthMetricTable,
  cairn_channel_status: perHeldChannel(
    '0 inactive, 1 active, 2 onboarding, 3 failed.',
    ({ channel }) => channelStatusValues[channel.state],
    channelStatusValues.failed,
  ),
  cairn_channel_awaiting_consent: perOrderer(
    'Number of channels whose leaders are inviting this orderer, but that its owner has not joined.',
    ({ orderer }) => orderer.consent.awaited.length,
  ),
  cairn_channel_info: perChannelAndLabel(
    'ledger',
    'Always 1. The ledger label holds the first 16 digits of the channel id, which distinguishes channels with the same name in different clusters.',
    ({ channel }) => [[channel.identity.channelId.slice(0, 16), 1]],
  ),
  cairn_channel_forked: perChannel(
    '1 if the channel has stopped here because it continued with another history, else 0. The heights and the cluster size that a forked copy reports are not those of the channel.',
    ({ channel }) => (channel.problem?.code === 'CHANNEL_FORKED' ? 1 : 0),
  ),
  cairn_channel_abandoned_blocks: perChannelSeries(
    [],
    'Number of committed blocks in this copy that the channel does not have. Absent unless the copy has forked.',
    ({ channel: { fence } }, emit) => {
      if (fence.info?.forkedAt != null) emit(fence.info.abandonedBlocks);
    },
  ),
  cairn_channel_relation: perChannel(
    '0 other, 1 voter, 2 follower or replica, 3 learner.',
    ({ channel: { nodeId }, status: { conf } }) =>
      conf.voters.includes(nodeId) ? 1 : conf.learners.includes(nodeId) ? 3 : 0,
  ),
  cairn_build_info: reading(['version'], 'Always 1; the version is in the label.', () => [
    { labels: { version }, value: 1 },
  ]),
  ...httpMetricTable,
} as const satisfies Readonly<Record<string, MetricRow>>;

export type MetricName = keyof typeof metricTable;

export type HistogramName = {
  [Name in MetricName]: (typeof metricTable)[Name] extends HistogramRow ? Name : never;
}[MetricName];

export const metricNames = Object.keys(metricTable) as readonly MetricName[];

export function metricType(name: MetricName): 'counter' | 'gauge' | 'histogram' {
  if ('buckets' in metricTable[name]) return 'histogram';
  return name.endsWith('_total') ? 'counter' : 'gauge';
}

/**
 * Returns the number of voters, or 0 if this orderer or the whole channel was removed. A removed
 * member does not learn of later changes, and a removed channel needs no leader. An unapproved history
 * also reports 0, which keeps its height and its rates out of the channel's panels.
 */
function clusterSize({ channel, status }: ChannelSnapshot): number {
  const isApproved = channel.fence.isFenced || channel.fence.unapproved.ignoredBy.length === 0;
  return channel.membership.isCurrent && isApproved ? status.conf.voters.length : 0;
}

/**
 * Only voters detect a lost leader through Raft, because only they start elections. Other members
 * check the leader's activity instead.
 */
function leaderId({ channel, status }: ChannelSnapshot): number {
  const { leader, conf } = status;
  const isKnown =
    leader === channel.nodeId ||
    conf.voters.includes(channel.nodeId) ||
    channel.peers.isActive(leader);
  return channel.state !== 'failed' && isKnown ? leader : 0;
}

/**
 * Counts the active voters. Only the leader receives messages from all members. While there is no
 * leader, each member counts the voters that it hears from.
 */
function activeNodes(each: ChannelSnapshot): number {
  const { channel } = each;
  if (channel.isLeader) return channel.peers.activeVoters;
  if (channel.fence.isFenced) return 0;
  const isSearching = leaderId(each) === 0 && clusterSize(each) > 0 && channel.state !== 'failed';
  return isSearching ? channel.peers.reachableVoters : 0;
}

/**
 * Returns one lag per orderer. An orderer that was restarted on an empty directory has two nodes
 * until the new one is promoted, and the lag of the new node is reported. A member is omitted if it
 * has acknowledged nothing to this leader, which happens if it has been down since before the
 * election or has only just returned.
 */
function followerLags({ channel, status }: ChannelSnapshot): ReadonlyMap<string, number> {
  const lags = new Map<string, number>();
  if (!channel.isLeader) return lags;
  for (const { id, match } of status.progress.toSorted((left, right) => left.id - right.id)) {
    const peer = channel.nodes.nameOf(id) ?? String(id);
    lags.delete(peer);
    if (id === channel.nodeId || match === 0) continue;
    lags.set(peer, Math.max(0, channel.height - channel.blocks.heightAtMatch(match)));
  }
  return lags;
}

/** `notSent` is omitted, because the bus counts the same messages under a more specific reason. */
function droppedFrameSamples({ orderer, busDropped }: Source): readonly Sample[] {
  const zeros = [...dropReasons, ...linkDropReasons].map((reason) => [reason, 0] as const);
  const counts = new Map<string, number>([...zeros, ...busDropped]);
  for (const [reason, value] of orderer.traffic.dropped) {
    if (reason !== 'notSent') countReason(counts, reason, value);
  }
  return Array.from(counts, ([reason, value]) => ({ labels: { reason }, value }));
}
