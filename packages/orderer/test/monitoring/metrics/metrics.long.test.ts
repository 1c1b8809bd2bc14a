import { parsePrometheus, readingOf } from '@cairn/test/support/prometheus-text';
import { describe, expect, test } from 'vitest';
import { Metrics } from '../../../src/monitoring/metrics/metrics.ts';
import { metricNames, metricTable, metricType } from '../../../src/monitoring/metrics/table.ts';
import { MemoryCluster, subjects } from '../../support/memory-cluster.ts';
import { followerIn, remove, started } from '../../support/removal.ts';
import { changeTo } from '../../support/settings.ts';

/** The metric names that users' dashboards can rely on. */
const PROMISED = [
  ...['is_leader', 'leader_id', 'term', 'cluster_size', 'active_nodes'].map(
    (each) => `cairn_raft_${each}`,
  ),
  ...['leader_changes_total', 'elections_total', 'commit_index', 'applied_index'].map(
    (each) => `cairn_raft_${each}`,
  ),
  ...['follower_lag_blocks', 'blocks_in_flight', 'proposals_total', 'proposals_failed_total'].map(
    (each) => `cairn_raft_${each}`,
  ),
  ...['height', 'transactions_total', 'duplicates_total', 'block_transactions'].map(
    (each) => `cairn_ledger_${each}`,
  ),
  ...['block_bytes', 'block_fill_seconds', 'verify_failures_total'].map(
    (each) => `cairn_ledger_${each}`,
  ),
  ...['seconds', 'refused_total', 'queue_transactions', 'queue_bytes'].map(
    (each) => `cairn_submit_${each}`,
  ),
  ...['persist_seconds', 'disk_bytes', 'disk_free_bytes', 'index_lag_blocks'].map(
    (each) => `cairn_store_${each}`,
  ),
  ...['messages_total', 'bytes_total', 'dropped_total', 'connected'].map(
    (each) => `cairn_transport_${each}`,
  ),
  ...['cairn_channel_status', 'cairn_channel_relation', 'cairn_build_info'],
];

test('metric names use base units, and only counters end in _total', () => {
  for (const name of metricNames) {
    expect(name).toMatch(/^cairn(_[a-z]+)+$/);
    expect(name).not.toMatch(/_(ms|millis|milliseconds|minutes|hours|kb|mb|percent)(_|$)/);
    if (metricType(name) === 'histogram') expect(name).not.toMatch(/_total$/);
  }
});

const surroundings = {
  diskFreeBytes: () => 1e9,
  credentialsExpireSeconds: 2e9,
  certificatesExpireSeconds: { server: 2e9 },
};

/** Creates an in-memory cluster with a separate metrics registry for each orderer. */
function watchedCluster() {
  const cluster = new MemoryCluster({ seed: 7, orderers: 3 });
  const metrics = new Map(cluster.nodes.map((node) => [node.name, new Metrics()]));
  cluster.observe = (name) => {
    const own = metrics.get(name)!;
    return {
      channelObserver: (channel) => own.channelObserver(channel),
      storeObserver: own.storeObserver,
    };
  };
  const scrape = async (name: string) => {
    const { orderer, bus } = cluster.node(name);
    metrics.get(name)!.watch(orderer!, bus!, surroundings);
    return parsePrometheus(await metrics.get(name)!.text());
  };
  const sum = async (metric: string) => {
    const scrapes = await Promise.all(cluster.alive.map((node) => scrape(node.name)));
    return scrapes.reduce((total, each) => total + readingOf(each, metric, 'mychannel'), 0);
  };
  return { cluster, scrape, sum };
}

describe('the table of metrics', () => {
  test('has every guaranteed name', () => {
    for (const name of PROMISED) expect(metricNames).toContain(name);
  });

  test('follows the naming rules: prefix, unit, no id as a label', () => {
    for (const name of metricNames) {
      const { labels, help } = metricTable[name];
      expect(name).toMatch(
        /^cairn_(raft|ledger|submit|read|store|index|archive|transport|http|channel|build)_[a-z_]+$/,
      );
      if (metricType(name) === 'histogram') expect(name).toMatch(/_(seconds|bytes|transactions)$/);
      for (const label of labels) expect(label).not.toMatch(/id$/);
      expect(help).toMatch(/[.]$/);
    }
  });
});

describe('a scrape', () => {
  test('reports 0 for events that never happened, so that the first occurrence counts', async () => {
    const { cluster, scrape } = watchedCluster();
    cluster.start();
    const samples = await scrape(cluster.awaitLeader());
    const value = (name: string, labels: Readonly<Record<string, string>>) =>
      samples.find(
        (each) =>
          each.name === name &&
          Object.entries(labels).every(([label, text]) => each.labels[label] === text),
      )?.value;
    expect(value('cairn_ledger_verify_failures_total', { reason: 'SIGNATURE' })).toBe(0);
    expect(value('cairn_raft_proposals_failed_total', { reason: 'transferring' })).toBe(0);
    expect(value('cairn_submit_refused_total', { code: 'OVERLOADED' })).toBe(0);
    expect(value('cairn_transport_dropped_total', { reason: 'disconnected' })).toBe(0);
    expect(value('cairn_transport_dropped_total', { reason: 'checksum' })).toBe(0);
    expect(value('cairn_submit_refused_total', { code: 'CHANNEL_REMOVED' })).toBe(0);
    for (const reason of ['CONFIG_APPROVAL', 'FROZEN', 'REMOVED']) {
      expect(value('cairn_ledger_verify_failures_total', { reason })).toBe(0);
    }
    expect(value('cairn_transport_messages_total', { kind: 'snapshot', direction: 'out' })).toBe(0);
    expect(value('cairn_store_disk_free_bytes', {})).toBe(1e9);
  });

  test('is well-formed and has the process metrics before any channel runs', async () => {
    const samples = parsePrometheus(await new Metrics().text());
    expect(samples.some(({ name }) => name === 'process_cpu_seconds_total')).toBe(true);
    expect(samples.some(({ name }) => name === 'nodejs_eventloop_lag_seconds')).toBe(true);
  });

  test('shows the event loop lag since the previous scrape, in seconds', async () => {
    const metrics = new Metrics();
    const lag = async (kind: string) =>
      parsePrometheus(await metrics.text()).find(
        ({ name }) => name === `nodejs_eventloop_lag_${kind}_seconds`,
      )?.value;
    for (let tick = 0; tick < 98; tick++) metrics.eventLoopLag.recordLag(1);
    for (let tick = 0; tick < 2; tick++) metrics.eventLoopLag.recordLag(400);
    expect(await lag('p99')).toBeCloseTo(0.4, 2);
    metrics.eventLoopLag.recordLag(2);
    expect(await lag('p99')).toBeCloseTo(0.002, 4);
    metrics.eventLoopLag.recordLag(3);
    expect(await lag('max')).toBeCloseTo(0.003, 4);
  });

  test('of a working cluster shows every metric in the table', async () => {
    const { cluster, scrape } = watchedCluster();
    cluster.start();
    const leader = cluster.awaitLeader();
    expect(cluster.call(subjects.submit('mychannel'), 'one', { 'Nats-Msg-Id': 'a' }).status).toBe(
      200,
    );
    expect(cluster.call(subjects.submit('mychannel'), 'one', { 'Nats-Msg-Id': 'a' }).status).toBe(
      200,
    );
    cluster.awaitHeight(2);
    const samples = await scrape(leader);
    const shown = new Set(samples.map(({ metric }) => metric));
    // The only metric that may be absent is the one that reports a peer with an incompatible
    // release.
    const missing = metricNames.filter((name) => !shown.has(name));
    // This orderer has neither an archive nor a REST API.
    const expected = missing.filter((name) => !/^cairn_(archive|http)_/.test(name));
    // The in-memory bus has no NATS server.
    const ofNats = ['cairn_transport_server_info', 'cairn_transport_reachable_servers'];
    expect(expected).toEqual([
      'cairn_raft_unread_peer_version',
      ...ofNats,
      'cairn_channel_health_cause',
      'cairn_channel_problem',
      'cairn_channel_abandoned_blocks',
    ]);
    const value = (metric: string) => readingOf(samples, metric, 'mychannel');
    expect(value('cairn_raft_is_leader')).toBe(1);
    expect(value('cairn_channel_health')).toBe(0);
    expect(value('cairn_channel_leader_info')).toBe(1);
    const sinceMs = value('cairn_raft_leader_since_timestamp_seconds') * 1000;
    expect(sinceMs).toBeGreaterThan(0);
    expect(value('cairn_raft_cluster_size')).toBe(3);
    expect(value('cairn_raft_active_nodes')).toBe(3);
    expect(value('cairn_ledger_height')).toBe(2);
    expect(value('cairn_ledger_duplicates_total')).toBe(1);
    expect(value('cairn_submit_seconds_count')).toBe(1);
    expect(value('cairn_ledger_block_transactions_sum')).toBe(1);
    expect(value('cairn_channel_status')).toBe(1);
    expect(value('cairn_channel_relation')).toBe(1);
    const lags = samples.filter(({ name }) => name === 'cairn_raft_follower_lag_blocks');
    expect(lags).toHaveLength(2);
  });

  test('reports exactly one leader throughout a stop and a start', async () => {
    const { cluster, scrape, sum } = watchedCluster();
    cluster.start();
    const first = cluster.awaitLeader();
    expect(await sum('cairn_raft_is_leader')).toBe(1);
    expect(await sum('cairn_raft_active_nodes')).toBe(3);
    cluster.kill(first);
    const second = cluster.awaitLeader();
    expect(second).not.toBe(first);
    cluster.world.runFor(3_000);
    expect(await sum('cairn_raft_is_leader')).toBe(1);
    expect(await sum('cairn_raft_active_nodes')).toBe(2);
    const own = await scrape(second);
    expect(readingOf(own, 'cairn_raft_leader_changes_total', 'mychannel')).toBeGreaterThanOrEqual(
      1,
    );
    cluster.start(first);
    cluster.world.runFor(3_000);
    expect(await sum('cairn_raft_is_leader')).toBe(1);
    const back = await scrape(first);
    expect(readingOf(back, 'cairn_raft_is_leader', 'mychannel')).toBe(0);
    expect(readingOf(back, 'cairn_raft_cluster_size', 'mychannel')).toBe(3);
    expect(readingOf(back, 'cairn_raft_active_nodes', 'mychannel')).toBe(0);
  });

  test('counts the members that can reach each other while there is no leader', async () => {
    const { cluster, scrape } = watchedCluster();
    cluster.start();
    const leader = cluster.awaitLeader();
    const [first, second] = cluster.nodes.filter(({ name }) => name !== leader);
    cluster.kill(leader);
    cluster.kill(first!.name);
    cluster.world.runFor(5_000);
    for (let step = 0; step < 30; step++) {
      cluster.world.runFor(100);
      const alone = await scrape(second!.name);
      expect(readingOf(alone, 'cairn_raft_leader_id', 'mychannel')).toBe(0);
      expect(readingOf(alone, 'cairn_raft_active_nodes', 'mychannel')).toBe(1);
    }
  });

  test('does not show a member as lacking all blocks after it missed the election', async () => {
    const { cluster, scrape } = watchedCluster();
    cluster.start();
    const down = cluster.awaitLeader();
    for (let block = 0; block < 5; block++) cluster.call(subjects.submit('mychannel'), `${block}`);
    cluster.kill(down);
    const lags = async () => {
      const samples = await scrape(cluster.awaitLeader());
      return samples
        .filter(({ name }) => name === 'cairn_raft_follower_lag_blocks')
        .map(({ labels, value }) => [labels.peer, value]);
    };
    cluster.awaitLeader();
    cluster.world.runFor(3_000);
    const other = cluster.alive.find(({ name }) => name !== cluster.awaitLeader())!.name;
    expect(await lags()).toEqual([[other, 0]]);
    cluster.start(down);
    cluster.world.runFor(3_000);
    expect((await lags()).toSorted()).toEqual(
      [
        [other, 0],
        [down, 0],
      ].toSorted(),
    );
  });

  test('has one lag value for an orderer that briefly has two Raft nodes after losing its data', async () => {
    const { cluster, scrape } = watchedCluster();
    cluster.start();
    const leader = cluster.awaitLeader();
    const wiped = cluster.nodes.find(({ name }) => name !== leader)!.name;
    for (let block = 0; block < 5; block++) cluster.call(subjects.submit('mychannel'), `${block}`);
    cluster.world.runFor(1_000);
    cluster.kill(wiped);
    cluster.wipe(wiped);
    cluster.start(wiped);
    let mostNodes = 0;
    const nodesOf = (name: string) => cluster.channelOf(name).status.progress.length;
    const hasMore = () => {
      const name = cluster.leader()?.name;
      return name !== undefined && nodesOf(name) > Math.max(3, mostNodes);
    };
    for (let step = 0; step < 400; step++) {
      // Both nodes exist for only a few milliseconds.
      cluster.world.runUntil(hasMore, 10);
      const now = cluster.leader()?.name;
      if (now === undefined) continue;
      mostNodes = Math.max(mostNodes, nodesOf(now));
      const samples = await scrape(now);
      const lags = samples.filter(({ name }) => name === 'cairn_raft_follower_lag_blocks');
      expect(new Set(lags.map(({ labels }) => labels.peer)).size).toBe(lags.length);
    }
    expect(mostNodes).toBe(4);
  });

  test('of a removed channel shows no voters, so that no alert reports a missing leader', async () => {
    const { cluster, scrape } = watchedCluster();
    cluster.start();
    const leader = cluster.awaitLeader();
    expect(changeTo(cluster.channelOf(leader), { removed: true })).toEqual([]);
    cluster.world.runFor(3_000);
    for (const { name } of cluster.nodes) {
      expect(readingOf(await scrape(name), 'cairn_raft_cluster_size', 'mychannel')).toBe(0);
    }
  });

  test('of a removed member shows no certification delay', async () => {
    const { cluster, scrape } = watchedCluster();
    cluster.start();
    cluster.awaitLeader();
    const removed = followerIn(cluster);
    remove(cluster, removed);
    cluster.kill(removed);
    cluster.start(removed);
    cluster.world.runFor(20_000);
    const delayOn = async (name: string) =>
      (await scrape(name)).find((each) => each.name === 'cairn_ledger_uncertified_seconds')?.value;
    expect(await delayOn(removed)).toBeUndefined();
    expect(await delayOn(cluster.awaitLeader())).toBe(0);
  });

  test('counts no dropped frames on a non-member of a busy channel', async () => {
    const cluster = started(77);
    const outside = followerIn(cluster);
    remove(cluster, outside);
    const dropped = () => {
      const counts = new Map(cluster.node(outside).orderer!.traffic.dropped);
      return [...counts].filter(([reason]) => reason !== 'notSent');
    };
    const isBusy = (from: number) => {
      for (let at = from; at < from + 20; at++) {
        expect(cluster.call(subjects.submit('mychannel'), `${at}`).status).toBe(200);
      }
    };
    const before = dropped();
    isBusy(0);
    expect(dropped(), 'it still has the blocks').toEqual(before);
    cluster.world.runFor(3_000);
    const left = cluster.call(subjects.admin(outside, 'leave'), '{"channel":"mychannel"}').json;
    expect(left).toMatchObject({ state: 'none' });
    expect(cluster.node(outside).orderer!.channel('mychannel')).toBeUndefined();
    isBusy(20);
    expect(dropped(), 'it has deleted them').toEqual(before);
  });

  test('does not show a dip in active members right after a quorum check', async () => {
    const { cluster, sum } = watchedCluster();
    cluster.start();
    cluster.awaitLeader();
    cluster.world.runFor(2_000);
    for (let step = 0; step < 40; step++) {
      cluster.world.runFor(50);
      expect(await sum('cairn_raft_active_nodes')).toBe(3);
    }
  });

  test("counts blocks whose timestamp is far from the receiver's clock", async () => {
    const { cluster, scrape } = watchedCluster();
    cluster.start();
    const leader = cluster.awaitLeader();
    const follower = cluster.nodes.find(({ name }) => name !== leader)!.name;
    cluster.clockAheadMs.set(follower, 11_000);
    cluster.call(subjects.submit('mychannel'), 'one');
    cluster.awaitHeight(2);
    const skewed = async (name: string) =>
      readingOf(await scrape(name), 'cairn_ledger_clock_skewed_total', 'mychannel');
    expect(await skewed(follower)).toBe(1);
    expect(await skewed(leader)).toBe(0);
  });

  test('does not mistake catch-up blocks for a wrong clock', async () => {
    const { cluster, scrape } = watchedCluster();
    cluster.start();
    const leader = cluster.awaitLeader();
    const late = cluster.nodes.find(({ name }) => name !== leader)!.name;
    cluster.kill(late);
    for (let block = 0; block < 5; block++) cluster.call(subjects.submit('mychannel'), `${block}`);
    cluster.world.runFor(60_000);
    cluster.start(late);
    cluster.awaitHeight(6);
    const samples = await scrape(late);
    expect(readingOf(samples, 'cairn_ledger_height', 'mychannel')).toBe(6);
    expect(readingOf(samples, 'cairn_ledger_clock_skewed_total', 'mychannel')).toBe(0);
  });

  test('reports that a failed channel does not lead', async () => {
    const { cluster, scrape } = watchedCluster();
    cluster.start();
    const leader = cluster.awaitLeader();
    cluster.channelOf(leader).fail({ code: 'INTERNAL', message: 'for this test' });
    const samples = await scrape(leader);
    expect(readingOf(samples, 'cairn_raft_is_leader', 'mychannel')).toBe(0);
    expect(readingOf(samples, 'cairn_raft_leader_id', 'mychannel')).toBe(0);
    expect(readingOf(samples, 'cairn_channel_status', 'mychannel')).toBe(3);
  });
});
