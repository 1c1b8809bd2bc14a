/** Finds each channel's leader, even if Prometheus scrapes only a follower. */
import { leaderWords } from './colors.ts';
import { unchecked } from './current.ts';
import { outOfSight } from './health.ts';
import { leaderlessInStep, overStep } from './history.ts';
import { type PlacedPanel, timeline } from './panels.ts';
import { copied, firstOf, labeled, maxBy, ofChannel, perChannel } from './selectors.ts';

const size = ofChannel('cairn_raft_cluster_size');
const served = `${perChannel(size)} > 0`;

/** Selects channels that have not been removed and in which no member knows a leader. */
const channelsWithoutLeader = `${perChannel(ofChannel('cairn_raft_leader_id'))} == 0 and ${perChannel(unchecked(size))} > 0 unless ${outOfSight}`;

const isLeader = ofChannel('cairn_raft_is_leader');
const leaderInfo = ofChannel('cairn_channel_leader_info');
const namedIn = (infos: string): string =>
  maxBy(['channel', 'instance'], copied(maxBy(['channel', 'leader'], infos), 'leader', 'instance'));

/**
 * One series per channel, whose `instance` is the leader's name (value 1), "no leader" (0), or
 * "unknown" (-1) if no scraped member can name the leader.
 */
export const currentLeader = firstOf(
  ['channel'],
  maxBy(['channel', 'instance'], `${isLeader} == 1`),
  namedIn(leaderInfo),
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
      [
        `${maxBy(['channel', 'instance'], `${overStep('max', isLeader)} == 1`)} or ${namedIn(overStep('max', leaderInfo))}`,
        '{{instance}}',
      ],
      [leaderlessInStep, 'no leader'],
    ],
    mappings: [leaderWords],
  });
