/** Finds each channel's leader, even if Prometheus scrapes only a follower. */
import { leaderWords } from './colors.ts';
import { outOfSight } from './health.ts';
import { type PlacedPanel, timeline } from './panels.ts';
import { copied, firstOf, labeled, maxBy, ofChannel, overStep, perChannel } from './selectors.ts';

const served = `${perChannel(ofChannel('cairn_raft_cluster_size'))} > 0`;

/** Selects channels that have not been removed and in which no member knows a leader. */
const channelsWithoutLeader = `(${perChannel(ofChannel('cairn_raft_leader_id'))} and ${served} unless ${outOfSight}) == 0`;

const leaders = maxBy(
  ['channel', 'instance'],
  firstOf(
    ['channel'],
    `${ofChannel('cairn_raft_is_leader')} == 1`,
    copied(
      maxBy(['channel', 'leader'], ofChannel('cairn_channel_leader_info')),
      'leader',
      'instance',
    ),
  ),
);

/**
 * One series per channel, whose `instance` is the leader's name (value 1), "no leader" (0), or
 * "unknown" (-1) if no scraped member can name the leader.
 */
export const currentLeader = firstOf(
  ['channel'],
  leaders,
  labeled(channelsWithoutLeader, 'instance', 'no leader'),
  labeled(`(${served}) * 0 - 1`, 'instance', 'unknown'),
);

export const leadersOverTime = (width: number): PlacedPanel =>
  timeline({
    title: 'Leader',
    description:
      'Every orderer that led the channel during a step. Red if the channel had no leader at any time in that step.',
    width,
    unit: 'short',
    queries: [
      [overStep('max', leaders), '{{instance}}'],
      [overStep('min', channelsWithoutLeader), 'no leader'],
    ],
    mappings: [leaderWords],
  });
