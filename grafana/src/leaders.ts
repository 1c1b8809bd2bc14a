/** Finds each channel's leader, even if Prometheus scrapes only a follower. */
import { leaderWords } from './colors.ts';
import { unchecked } from './current.ts';
import { leaderInfo, stopped } from './health.ts';
import { leaderlessInStep, overStep } from './history.ts';
import { type PlacedPanel, timeline } from './panels.ts';
import { copied, firstOf, labeled, maxBy, noted, ofChannel } from './selectors.ts';

const leaderAsInstance = (infos: string): string =>
  maxBy(['channel', 'instance'], copied(maxBy(['channel', 'leader'], infos), 'leader', 'instance'));

/** The leader of the latest term, as `instance`. The value is the term. */
export const namedLeader = leaderAsInstance(
  `topk by (channel) (1, ${leaderInfo} * ignoring (leader) group_left () ${unchecked(ofChannel('cairn_raft_term'))})`,
);

/** At most one series per channel, whose `instance` is the leader's name or "no leader" (value 0). */
export const currentLeader = firstOf(
  ['channel'],
  noted('The leader of the latest term.', namedLeader),
  labeled(`0 * ${stopped}`, 'instance', 'no leader'),
);

export const leadersOverTime = (width: number): PlacedPanel =>
  timeline({
    id: 16,
    title: 'Leader',
    description:
      'Every orderer that led the channel during a step. Red if the channel had no leader at any time in that step.',
    width,
    unit: 'short',
    queries: [
      [leaderAsInstance(overStep('max', leaderInfo)), '{{instance}}'],
      [leaderlessInStep, 'no leader'],
    ],
    mappings: [leaderWords],
  });
