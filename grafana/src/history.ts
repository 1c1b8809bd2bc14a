/**
 * Finds the worst state in each step of a timeline, so that zooming out cannot hide an outage.
 *
 * Evaluating the channel's verdict at every scrape would take many seconds for a month. These queries
 * take each member's worst state in a window instead, and then combine the members. They prefer the
 * series of problems, which are rare and therefore cheap to read.
 */
import { unchecked } from './current.ts';
import { disconnected, natsOutageOf, rankOf } from './health.ts';
import { firstOf, ofAny, ofChannel } from './selectors.ts';

const STEP = '$__interval';
const up = ofAny('up');
const health = ofChannel('cairn_channel_health');
const problem = (more: string): string => ofChannel('cairn_channel_problem', more);

/** A step that is shorter than the scrape interval may be empty, so the last sample stands in. */
export const overStep = (extreme: 'min' | 'max', selector: string): string =>
  `(${extreme}_over_time(${selector}[${STEP}]) or ${selector})`;

/** The targets with a failed scrape in the step. */
export const failedInStep = `(min_over_time(${up}[${STEP}]) or ${unchecked(up)}) == 0`;

interface Window {
  readonly length: string;
  maxOf(selector: string): string;
}

const minute: Window = { length: '1m', maxOf: (selector) => `max_over_time(${selector}[1m])` };
const step: Window = { length: STEP, maxOf: (selector) => overStep('max', selector) };
const isLongStep = `count_over_time(vector(1)[${STEP}:1m]) > 1`;

/**
 * Divides a step of two minutes or more into windows of one minute. In a longer window, unrelated
 * faults of different members, such as a rolling restart, would add up to an outage.
 */
const worstOf = (inWindow: (window: Window) => string): string =>
  firstOf(
    [],
    `max_over_time((${inWindow(minute)})[${STEP}:1m]) and on () ${isLongStep}`,
    `(${inWindow(step)}) unless on () ${isLongStep}`,
  );

/** The members whose targets were missing. Scrapes are staggered, so counts can differ by one. */
function unlistedIn(length: string): string {
  const scrapes = `count_over_time(${health}[${length}])`;
  return `${scrapes} < on () group_left () (max(${scrapes}) - 1)`;
}

/**
 * The worst verdict of each member that was scraped throughout the window. Only these members can show
 * that the channel worked, because the last report of a killed member is usually good.
 */
const verdictsIn = ({ length, maxOf }: Window): string =>
  `(${maxOf(health)} and ${unchecked(health)} unless on (instance) (min_over_time(${up}[${length}]) == 0 or ${unlistedIn(length)}))`;

const natsOutageIn = (window: Window): string =>
  `group(${natsOutageOf(window.maxOf(disconnected))})`;

/** One member that worked throughout a window shows that the others were only cut off. */
const verdictIn = (window: Window): string =>
  firstOf(
    [],
    `min(${verdictsIn(window)} != ${rankOf('unknown')})`,
    `${rankOf('unavailable')} * ${natsOutageIn(window)}`,
    `${rankOf('not reported')} * group(${window.maxOf(problem('code="NOT_REPORTED"'))})`,
    `vector(${rankOf('unknown')})`,
  );

/** Members of release 0.9 report no verdict. */
const unreported = `group(${ofChannel('cairn_raft_cluster_size')} > 0) unless on () ${unchecked(health)}`;

export const worstVerdict = firstOf(
  [],
  `${rankOf('not reported')} * (${unreported})`,
  worstOf(verdictIn),
);

const withoutLeader = problem('code=~"NO_LEADER|NATS_DISCONNECTED"');

/** Has a value if a member missed a leader, and no member kept one. */
const leaderlessIn = (window: Window): string =>
  `group(${window.maxOf(withoutLeader)}) unless on () (${verdictsIn(window)} unless on (instance) ${window.maxOf(withoutLeader)})`;

/** 0 in each step without a leader. Members that have lost NATS cannot tell, unless many have. */
export const leaderlessInStep = `0 * ${worstOf(leaderlessIn)} and on () (${step.maxOf(problem('code="NO_LEADER"'))} or ${natsOutageIn(step)})`;

/** The excluded codes name the leader, but describe the view of the member that reports them. */
const blamed = step.maxOf(problem('member!="",code!~"NOT_REPORTED|LEADER_UNREACHABLE"'));

/** A member that is cut off reports the others as down, so the members that kept a leader decide. */
export const membersAtFaultInStep = `group by (member) (${firstOf([], `${blamed} unless on (instance) ${step.maxOf(withoutLeader)}`, blamed)})`;
