/**
 * Combines the verdicts that the members export into one verdict per channel.
 *
 * The members that have a leader decide, if there are any. These queries use no recording rule, so
 * they work in any Prometheus. `cairn:channel_unhealthy` applies the same rules for the alerts.
 */
import { type ProblemCode, type Verdict, verdicts } from '@cairn/transport';
import { bad, good, quiet, type Word, warning, words } from './colors.ts';
import {
  clusterSize,
  firstOf,
  neededOf,
  ofAny,
  ofChannel,
  perChannel,
  votersUp,
} from './selectors.ts';

export type ShownVerdict = Verdict | 'not reported';

/** A higher value is worse. "Not reported" hides "healthy" in a maximum, but no other verdict. */
export const rankOf = (verdict: ShownVerdict): number =>
  verdict === 'not reported' ? 0.5 : verdicts.indexOf(verdict);

export const verdictColors: readonly (Word & { readonly text: ShownVerdict })[] = [
  { text: 'unavailable', color: bad },
  { text: 'unknown', color: quiet },
  { text: 'degraded', color: warning },
  { text: 'not reported', color: quiet },
  { text: 'healthy', color: good },
];

export const verdictWords = words(
  Object.fromEntries(verdictColors.map((word) => [rankOf(word.text), word])),
);

const health = ofChannel('cairn_channel_health');
const hasLeader = `on (channel, instance) ${ofChannel('cairn_channel_leader_info')}`;
const causedBy = (code: ProblemCode): string =>
  ofChannel('cairn_channel_health_cause', `code="${code}"`);
const rated = (verdict: ShownVerdict, channels: string): string =>
  `${rankOf(verdict)} * group by (channel) (${channels})`;

const informed = `${health} != ${rankOf('unknown')} and ${hasLeader}`;
/** Members of release 0.9 that have a leader. */
const silentWithLeader = `${ofChannel('cairn_raft_leader_id')} > 0 unless ${health}`;

/** The verdicts of the members that determine the channel's verdict. */
const deciding = firstOf(
  ['channel'],
  informed,
  `${health} and ${hasLeader}`,
  `${health} unless on (channel) (${silentWithLeader})`,
);

/** Keeps the series of the members that determine the channel's verdict. */
export const ofDeciding = (series: string): string =>
  `(${series} and on (channel, instance) ${deciding})`;

/** No member can know that the others have lost NATS too, but Prometheus can count them. */
const natsOutage = `2 * count by (channel) (${causedBy('NATS_DISCONNECTED')} and on (channel, instance) ${ofChannel('cairn_channel_relation')} == 1) >= ${perChannel(ofChannel('cairn_raft_cluster_size'))}`;

/** Channels whose scraped members are all cut off, while the other members may still be ordering. */
export const outOfSight = `(${perChannel(health)} == ${rankOf('unknown')} unless ${natsOutage})`;

const served = `${ofChannel('cairn_raft_cluster_size')} > 0`;

/** The verdict of each channel that has a scraped member. */
export const reportedVerdict = firstOf(
  ['channel'],
  perChannel(informed),
  rated('not reported', `${causedBy('NOT_REPORTED')} or (${silentWithLeader})`),
  rated('unavailable', natsOutage),
  perChannel(health),
  rated('not reported', served),
);

/** Members that Prometheus has scraped within `period`, but cannot scrape now. */
export const unscraped = (period: string): string =>
  `(last_over_time(${ofChannel('cairn_raft_cluster_size')}[${period}]) > 0 and on (instance) ${ofAny('up')} == 0)`;

/** Like CairnNoLeader, the overview remembers an unreachable channel for an hour. */
export const verdictOfEach = `(${reportedVerdict} or ${rated('unknown', unscraped('1h'))})`;

/** The verdict of the selected channel. It is never empty. */
export const verdictOfOne = `(max(${reportedVerdict}) or vector(${rankOf('unknown')}))`;

const worstDeciding = `(${deciding} == on (channel) group_left () ${perChannel(deciding)})`;

/** The Unix time since which the verdict has held, or else that of the last successful scrape. */
export const verdictSince = firstOf(
  [],
  `min(${ofChannel('cairn_channel_health_since_timestamp_seconds')} and ${worstDeciding})`,
  `max(max_over_time(timestamp(${health})[1h:5s])) unless on () ${served}`,
);

export const causes = ofDeciding(ofChannel('cairn_channel_health_cause'));

/** For a leader of release 0.9, this is the number of active voters above the quorum. */
export const failuresTolerated = firstOf(
  ['channel'],
  `min by (channel) (${ofDeciding(ofChannel('cairn_channel_failures_tolerated'))})`,
  `0 * (${natsOutage})`,
  `clamp_min(${votersUp} - (${neededOf(clusterSize)}), 0) and on (channel) (${silentWithLeader})`,
);
