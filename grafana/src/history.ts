/**
 * Finds the worst state in each step of a timeline, so that zooming out cannot hide an outage.
 *
 * Evaluating the channel's verdict at every scrape would take many seconds for a month. These queries
 * take each member's worst state in a window instead, and then combine the members.
 */
import { unchecked } from './current.ts';
import { disconnected, health, natsOutageOf, rankOf, unlessMisled } from './health.ts';
import { firstOf, noted, ofAny, ofChannel } from './selectors.ts';

const STEP = '$__interval';
const up = ofAny('up');
const problem = (more: string): string => ofChannel('cairn_channel_problem', more);

type Extreme = 'min' | 'max';

/** A step that is shorter than the scrape interval may be empty, so the last sample stands in. */
export const overStep = (extreme: Extreme, selector: string): string =>
  `(${extreme}_over_time(${selector}[${STEP}]) or ${selector})`;

/** The targets with a failed scrape in the step. */
export const failedInStep = `(min_over_time(${up}[${STEP}]) or ${unchecked(up)}) == 0`;

interface Window {
  readonly length: string;
  over(extreme: Extreme, selector: string): string;
}

const minute: Window = { length: '1m', over: (extreme, of) => `${extreme}_over_time(${of}[1m])` };
const step: Window = { length: STEP, over: overStep };

/**
 * Divides a step of two minutes or more into windows of one minute. In a longer window, unrelated
 * faults of different members, such as a rolling restart, would add up to an outage.
 */
const worstOf = (inWindow: (window: Window) => string): string => {
  const isLongStep = `count_over_time(vector(1)[${STEP}:1m]) > 1`;
  return firstOf(
    [],
    noted(
      'A long step shows its worst minute.',
      `max_over_time((${inWindow(minute)})[${STEP}:1m]) and on () ${isLongStep}`,
    ),
    noted('A short step is judged as a whole.', `(${inWindow(step)}) unless on () ${isLongStep}`),
  );
};

/**
 * The extreme value of each member that was scraped throughout the window. Only these members can show
 * that the channel worked, because the last report of a killed member is usually good. Scrapes are
 * staggered, so their counts can differ by one.
 */
function extremePerSteadyMember(
  { length, over }: Window,
  extreme: Extreme,
  selector: string,
): string {
  const scrapes = `count_over_time(${selector}[${length}])`;
  const missing = firstOf(
    ['instance'],
    `min_over_time(${up}[${length}]) == 0`,
    noted(
      'The target was missing from service discovery.',
      `${scrapes} < on () group_left () (max(${scrapes}) - 1)`,
    ),
  );
  return `(${over(extreme, selector)}\nand ${unchecked(selector)} unless on (instance) ${missing})`;
}

const natsOutageIn = ({ over }: Window): string =>
  natsOutageOf(over('max', unchecked(disconnected)));

/**
 * If one member saw a working channel throughout a window, the members with a worse verdict were
 * only cut off. A window therefore gets the best of the members' worst verdicts.
 */
export const worstVerdict = worstOf((window) =>
  firstOf(
    [],
    `min(${unlessMisled(extremePerSteadyMember(window, 'max', health))} != ${rankOf('unknown')})`,
    noted(
      'At least half of the voters have lost NATS.',
      `${rankOf('unavailable')} * group(${natsOutageIn(window)})`,
    ),
    `vector(${rankOf('unknown')})`,
  ),
);

/** 0 if no member had a leader throughout the window. */
const leaderlessIn = (window: Window): string =>
  `max(${extremePerSteadyMember(window, 'min', ofChannel('cairn_raft_leader_id'))}) == 0`;

/**
 * 0 in each step without a leader. A member that has lost NATS cannot tell whether there is a
 * leader, so a step counts only if a member reports `NO_LEADER`, or at least half of the voters
 * have lost NATS.
 */
export const leaderlessInStep = `${worstOf(leaderlessIn)} and on () ${firstOf(
  [],
  overStep('max', unchecked(problem('code="NO_LEADER"'))),
  natsOutageIn(step),
)}`;

/**
 * `NOT_REPORTED` and `LEADER_UNREACHABLE` carry the leader's name, but describe only the view of
 * the reporting member, so they do not count against the leader.
 */
const blamed = overStep('max', problem('member!="",code!~"NOT_REPORTED|LEADER_UNREACHABLE"'));
const withoutLeader = overStep('max', problem('code=~"NO_LEADER|NATS_DISCONNECTED"'));

const blamedWithLeader = `${blamed}\nunless on (instance) ${withoutLeader}`;

/** A member that is cut off reports the others as down, so the members that kept a leader decide. */
export const membersAtFaultInStep = `group by (member) ${firstOf(
  ['member'],
  noted('The members that kept a leader decide.', blamedWithLeader),
  `${blamed}\nunless on () (${blamedWithLeader})`,
)}`;
