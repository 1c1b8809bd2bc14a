/**
 * Combines the verdicts that the members export into one verdict per channel.
 *
 * The members that have a leader decide, if there are any. These queries need no recording rule, so
 * they work in any Prometheus. `cairn:channel_unhealthy` applies the same rules for the alerts.
 */
import { type Verdict, verdicts } from '@cairn/transport';
import { bad, good, quiet, type Word, warning, words } from './colors.ts';
import { unchecked } from './current.ts';
import { firstOf, labeled, neededOf, ofAny, ofChannel, perChannel } from './selectors.ts';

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
const size = ofChannel('cairn_raft_cluster_size');
const activeNodes = ofChannel('cairn_raft_active_nodes');
const leaderId = ofChannel('cairn_raft_leader_id');
export const leads = `${ofChannel('cairn_raft_is_leader')} == 1`;
export const disconnected = ofChannel('cairn_channel_health_cause', 'code="NATS_DISCONNECTED"');
const rated = (verdict: ShownVerdict, channels: string): string =>
  `${rankOf(verdict)} * group by (channel) (${channels})`;

/**
 * The number of voters according to the leader, or according to any member if no leader is scraped.
 * A lagging member may report an older configuration. Empty for a removed channel.
 */
export const clusterSize = `((${perChannel(`${unchecked(size)} and ${leads}`)} or ${perChannel(size)}) > 0)`;

/**
 * The number of active voters according to the leader or, without a leader, the highest count of
 * any member. Empty while there is a leader that Prometheus cannot scrape.
 */
export const votersUp = `(${perChannel(`${unchecked(activeNodes)} and ${leads}`)} or (${perChannel(activeNodes)} unless ${perChannel(leaderId)} > 0))`;

const withLeader = `${unchecked(health)} and on (channel, instance) ${ofChannel('cairn_channel_leader_info')}`;
const informed = `(${withLeader}) != ${rankOf('unknown')}`;
/** Members of release 0.9 that have a leader. */
const silentWithLeader = `${leaderId} > 0 unless ${unchecked(health)}`;

/** The verdicts of the members that determine the channel's verdict. */
const deciding = firstOf(
  ['channel'],
  informed,
  withLeader,
  `${health} unless on (channel) (${silentWithLeader})`,
);

/** Keeps the series of the members that determine the channel's verdict. */
export const ofDeciding = (series: string): string =>
  `(${series} and on (channel, instance) ${deciding})`;

/** No member can know that the others have lost NATS too, but Prometheus can count them. */
export const natsOutageOf = (members: string): string =>
  `2 * count by (channel) ((${members}) and on (channel, instance) ${unchecked(ofChannel('cairn_channel_relation'))} == 1) >= ${perChannel(unchecked(size))}`;
const natsOutage = natsOutageOf(disconnected);

/** Channels whose scraped members are all cut off, while the other members may still be ordering. */
export const outOfSight = `(${perChannel(health)} == ${rankOf('unknown')} unless ${natsOutage})`;

const served = `${size} > 0`;

/** The verdict of each channel that has a scraped member. */
export const reportedVerdict = firstOf(
  ['channel'],
  perChannel(informed),
  rated(
    'not reported',
    `${ofChannel('cairn_channel_health_cause', 'code="NOT_REPORTED"')} or (${silentWithLeader})`,
  ),
  rated('unavailable', natsOutage),
  perChannel(health),
  rated('not reported', served),
);

/** Members that Prometheus has scraped within a day, and whose scrapes are failing. */
export const unscraped = `(last_over_time(${size}[1d]) > 0 and on (instance) ${ofAny('up')} == 0)`;

/**
 * The channels that have not been removed, even if no member reports them. A day of raw samples takes
 * seconds to read for 1,000 channels, so the memory is an hour without the recording rule.
 */
const known = `${firstOf(
  ['channel'],
  perChannel(ofChannel('cairn:channel_known')),
  `last_over_time(${size}[1h]) unless on (instance) ${ofAny('up')} == 1`,
)} > 0`;

export const verdictOfEach = `(${reportedVerdict} or ${rated('unknown', known)})`;

/** The verdict of the selected channel. It is never empty. */
export const verdictOfOne = `(max(${reportedVerdict}) or vector(${rankOf('unknown')}))`;

const worstDeciding = `(${deciding} == on (channel) group_left () ${perChannel(deciding)})`;

/** The Unix time since which the verdict has held, or else that of the last successful scrape. */
export const verdictSince = firstOf(
  [],
  `min(${unchecked(ofChannel('cairn_channel_health_since_timestamp_seconds'))} and ${worstDeciding})`,
  `(max(max_over_time(timestamp(${unchecked(health)})[1h:5s])) or max(${ofChannel('cairn:last_seen')})) unless on () ${served}`,
);

export const causes = ofDeciding(ofChannel('cairn_channel_health_cause'));

/** For a leader of release 0.9, this is the number of active voters above the quorum. */
export const failuresTolerated = firstOf(
  ['channel'],
  `min by (channel) (${ofDeciding(ofChannel('cairn_channel_failures_tolerated'))})`,
  `0 * (${natsOutage})`,
  `clamp_min(${perChannel(`${unchecked(activeNodes)} - (${neededOf(unchecked(size))}) and ${leads} unless ${unchecked(health)}`)}, 0)`,
);

/** Sets `spares` to "lost" if the channel tolerates fewer failures than its size allows. */
export const ratedSpares = firstOf(
  ['channel'],
  labeled(`${failuresTolerated} < ${clusterSize} - (${neededOf(clusterSize)})`, 'spares', 'lost'),
  labeled(failuresTolerated, 'spares', 'all'),
);
