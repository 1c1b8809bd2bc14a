/**
 * Recognizes and describes a channel that has two histories, of which neither has stopped the other.
 *
 * Invariant: a history represents such a channel only if the other history admits that its recovery
 * is unapproved. A rank, a height or the order of the replies never decides.
 */
import { type InfoReply, isFenced, rankOf } from '@cairn/transport';
import type { InfoAnswer, Problem } from './types.ts';

/** A leader reports itself only after a quorum check. */
const leads = ({ orderer, info }: InfoAnswer): boolean => info.leader === orderer;

const hasVoter = ({ voters }: InfoReply, name: string): boolean =>
  voters.some((voter) => voter.name === name);

/**
 * Whether two leaders have different histories. A survey can also catch both leaders of a leader
 * change, but they have the same rank, and the successor was one of the voters.
 */
export function areRivalLeaders(one: InfoAnswer, other: InfoAnswer): boolean {
  if (one.orderer === other.orderer || one.info.channelId !== other.info.channelId) return false;
  if (![one, other].every((each) => leads(each) && !isFenced(each.info))) return false;
  const rank = rankOf(one.info.term);
  if (rank !== rankOf(other.info.term)) return true;
  return rank > 0 && !hasVoter(one.info, other.orderer) && !hasVoter(other.info, one.orderer);
}

/** Returns the orderers that a reply places in another history, or that place it in one. */
export const opponentsOf = ({ ignores = [], ignoredBy = [] }: InfoReply): string[] => [
  ...ignores,
  ...ignoredBy,
];

export interface Dispute {
  /** The unfenced copies that do not represent the channel. */
  readonly disputed: readonly InfoAnswer[];
  /** True if those copies have an unapproved recovery. Otherwise, no copy represents the channel. */
  readonly isDecided: boolean;
}

/** Returns null unless the replies come from, or report, two histories that have not stopped. */
export function findDispute(answers: readonly InfoAnswer[]): Dispute | null {
  const running = answers.filter(({ info }) => !isFenced(info) && info.members.length > 0);
  // A member may take longer than its leader to notice an objection, and the other way around.
  const admitting = running.filter(({ info }) => info.ignoredBy !== undefined);
  const unapproved = running.filter((answer) =>
    admitting.some((it) => it === answer || haveSameLeader(it, answer)),
  );
  const others = running.filter((answer) => !unapproved.includes(answer));
  const isUndecided = others.some((one) =>
    others.some(
      (other) => areRivalLeaders(one, other) || one.info.ignores?.includes(other.orderer),
    ),
  );
  if (isUndecided) return { disputed: running, isDecided: false };
  return unapproved.length === 0 ? null : { disputed: unapproved, isDecided: true };
}

const haveSameLeader = ({ info: one }: InfoAnswer, { info: other }: InfoAnswer): boolean =>
  one.leader !== null && one.leader === other.leader && one.term === other.term;

export const isDisputed = (answers: readonly InfoAnswer[], name: string): boolean =>
  findDispute(answers)?.disputed.some(({ orderer }) => orderer === name) ?? false;

const namesOf = (side: readonly InfoAnswer[]): string[] =>
  side.map(({ orderer }) => orderer).sort();

function describeSide(side: readonly InfoAnswer[]): string {
  const leader = side.find(leads)?.orderer;
  const height = Math.max(...side.map(({ info }) => info.height));
  const newestMs = Math.max(...side.map(({ info }) => info.newestTimestampMs));
  const newest = new Date(newestMs).toISOString().replace(/\.\d+Z$/, 'Z');
  const facts = [leader ? `leader ${leader}` : 'no leader', `height ${height}`, `newest ${newest}`];
  return `${namesOf(side).join(', ')} (${facts.join(', ')})`;
}

type Description = Pick<Problem, 'code' | 'members' | 'message' | 'nextStep'>;

function describeUndecided(channel: string, copies: readonly InfoAnswer[]): Description {
  const sides = new Map<string, InfoAnswer[]>();
  for (const copy of copies.toSorted((one, other) => one.info.term - other.info.term)) {
    const key = `${rankOf(copy.info.term)} ${copy.info.leader}`;
    sides.set(key, [...(sides.get(key) ?? []), copy]);
  }
  const texts = Array.from(sides.values(), (side) => {
    const kind = rankOf(side[0]!.info.term) > 0 ? 'A recovered' : 'The original';
    return `${kind} history is on ${describeSide(side)}.`;
  });
  const members = namesOf(copies);
  return {
    code: 'TWO_HISTORIES',
    members,
    message: `${channel} has two histories, and receipts from one of them will be void. ${texts.join(' ')}`,
    nextStep: `Stop the applications, and make sure that ${members.join(', ')} run release 0.15 or later and can reach each other over NATS. One history then stops and keeps its blocks, or "cairn status -c ${channel}" names the unapproved one. If neither happens, stop the orderers of the history that should not continue, and keep their data.`,
  };
}

/**
 * Describes the dispute in these replies, or a recovery that is ignored although its orderer does not
 * respond. Returns null if there is neither. `current` are the replies that represent the channel.
 */
export function describeDispute(
  channel: string,
  answers: readonly InfoAnswer[],
  current: readonly InfoAnswer[],
): Description | null {
  const { disputed = [], isDecided = true } = findDispute(answers) ?? {};
  if (!isDecided) return describeUndecided(channel, disputed);
  const ignored = current.flatMap(({ info }) => info.ignores ?? []);
  const members = [...new Set([...namesOf(disputed), ...ignored])].sort();
  if (members.length === 0) return null;
  const approved = current.filter(({ info }) => info.members.length > 0);
  const objectors = [...new Set(disputed.flatMap(({ info }) => info.ignoredBy ?? []))].sort();
  const ours = approved.length > 0 ? describeSide(approved) : objectors.join(', ');
  const theirs = disputed.length > 0 ? describeSide(disputed) : members.join(', ');
  const sides = `The channel's history is on ${ours}. Another history is on ${theirs}: it began with a recovery that the channel's administrators have not approved, so its receipts are void.`;
  const areBothRunning = disputed.some(leads) && approved.some(leads);
  const silent = members.filter((name) => answers.every(({ orderer }) => orderer !== name));
  return {
    code: areBothRunning ? 'TWO_HISTORIES' : 'RECOVERY_IGNORED',
    members,
    message: areBothRunning ? `Two histories of ${channel} are issuing receipts. ${sides}` : sides,
    nextStep: adviseOnUnapproved(channel, members, silent, approved),
  };
}

function adviseOnUnapproved(
  channel: string,
  names: readonly string[],
  silent: readonly string[],
  approved: readonly InfoAnswer[],
): string {
  const leader = approved.find(leads);
  if (leader === undefined) {
    const longest = approved.toSorted((one, other) => other.info.height - one.info.height)[0];
    const lastResort = longest
      ? ` Only if they are permanently lost, run "cairn recover ${longest.orderer} -c ${channel} --force" with a current administrator's key.`
      : '';
    return `Stop the applications, and start or reconnect the voters of the channel's history. Then run "cairn status -c ${channel}" again.${lastResort}`;
  }
  const start = silent.length === 0 ? '' : ` start ${silent.join(', ')},`;
  const outsiders = names.filter((name) => leader.info.members.every((it) => it.name !== name));
  const joins =
    outsiders.length === 0 ? '' : ` It also adds ${outsiders.join(', ')} to the members.`;
  return `Stop the applications,${start} and run "cairn member add ${names.join(',')} -c ${channel}" with a current administrator's key. The command ends the unapproved history, and saves its blocks so that you can resubmit their transactions.${joins}`;
}
