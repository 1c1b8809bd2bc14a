/** Panels that show leaders over time: by name for one channel, and as counts for many. */
import { leaderWords } from './colors.ts';
import { graph, type PlacedPanel, timeline } from './panels.ts';
import { clusterSize, labeled, maxBy, ofChannel, sumBy } from './selectors.ts';

const leads = ofChannel('cairn_raft_is_leader');

/** Selects channels that have not been removed and in which no member knows a leader. */
export const channelsWithoutLeader = `(${maxBy(['channel'], ofChannel('cairn_raft_leader_id'))} and ${maxBy(['channel'], ofChannel('cairn_raft_cluster_size'))} > 0) == 0`;

/**
 * One series per channel, whose `instance` is the leader's name (value 1), "no leader" (0), or
 * "unknown" (-1) if the members know a leader that Prometheus cannot scrape.
 */
export const currentLeader = [
  `${maxBy(['channel', 'instance'], leads)} == 1`,
  labeled(channelsWithoutLeader, 'instance', 'no leader'),
  labeled(`${clusterSize} * 0 - 1`, 'instance', 'unknown'),
].join(' or on (channel) ');

/** Draws one line per orderer, regardless of the number of channels. */
export const channelsLed = (width: number): PlacedPanel =>
  graph({
    title: 'Leaders',
    description:
      'Channels that each orderer leads, and channels without a leader. The channel dashboard shows leaders by name.',
    width,
    unit: 'short',
    decimals: 0,
    queries: [
      [sumBy(['instance'], leads), '{{instance}}'],
      // With no orderer up, the line ends instead of claiming that every channel has a leader.
      [`count(${channelsWithoutLeader}) or count(${clusterSize}) * 0`, 'without a leader'],
    ],
    steps: true,
  });

export const leadersOverTime = (width: number): PlacedPanel =>
  timeline({
    title: 'Leader',
    description:
      'Green while the orderer leads the channel; red while the channel has no leader and orders nothing.',
    width,
    unit: 'short',
    queries: [
      [`${maxBy(['channel', 'instance'], leads)} == 1`, '{{instance}}'],
      [channelsWithoutLeader, 'no leader'],
    ],
    mappings: [leaderWords],
  });
