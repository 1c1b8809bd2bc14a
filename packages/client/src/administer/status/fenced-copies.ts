/**
 * Recognizes and describes the copies that do not represent their channel, because they lack a
 * recovery, have forked, or are disputed (`two-histories.ts`).
 *
 * Invariant: such a copy is believed only about itself. Its history may be longer than the
 * channel's, and have newer settings.
 */
import { type InfoFence, type InfoRecovery, isFenced } from '@cairn/transport';
import { findDispute } from './two-histories.ts';
import type { InfoAnswer, MemberStatus, Problem, Summary } from './types.ts';

export function representativesAmong(answers: readonly InfoAnswer[]): InfoAnswer[] {
  const disputed = findDispute(answers)?.disputed ?? [];
  return answers.filter((answer) => !isFenced(answer.info) && !disputed.includes(answer));
}

/** An orderer that cannot open the channel lists no members, and represents it no better. */
export function isUnrepresented(answers: readonly InfoAnswer[]): boolean {
  const others = representativesAmong(answers);
  return others.length < answers.length && others.every(({ info }) => info.members.length === 0);
}

/** Returns the orderers on which the recoveries that the fenced copies lack were made. */
export const recoveredOrderers = (answers: readonly InfoAnswer[]): string[] => [
  ...new Set(answers.flatMap(({ info }) => info.fence?.recovery?.orderer ?? [])),
];

type Description = Pick<Problem, 'message' | 'nextStep'>;

function describeAbandoned({ forkedAt, abandonedBlocks }: InfoFence): string {
  if (abandonedBlocks === 0 || forkedAt === null) return 'no abandoned blocks';
  if (abandonedBlocks === 1) return `1 abandoned block (${forkedAt})`;
  return `${abandonedBlocks} abandoned blocks (${forkedAt} to ${forkedAt + abandonedBlocks - 1})`;
}

function describeCause(recovery: InfoRecovery | null): string {
  if (recovery === null) return 'the channel continued with another history';
  const { orderer, isTied } = recovery;
  return isTied
    ? `the channel was also recovered on ${orderer}`
    : `the channel was recovered on ${orderer}`;
}

export function describeFork({ orderer, info }: InfoAnswer, summary: Summary): Description {
  const { channel, fence, problem } = info;
  const subject = `${channel} has forked on ${orderer}`;
  const message =
    fence === undefined
      ? `${subject}: ${problem?.message}`
      : `${subject}, which has stopped it and keeps ${describeAbandoned(fence)}: ${describeCause(fence.recovery)}.`;
  const add = `"cairn member add ${orderer} -c ${channel}"`;
  if (summary.leader === null) {
    return { message, nextStep: `Keep its data. Once ${channel} has a leader, run ${add}.` };
  }
  const effect = `which keeps the abandoned blocks and lets ${orderer} rejoin.`;
  if (summary.members.every(({ name }) => name !== orderer)) {
    const nextStep = `${orderer} is no longer a member. If it should be one, run ${add}, ${effect} Otherwise, "cairn member leave ${orderer} -c ${channel}" deletes its copy.`;
    return { message, nextStep };
  }
  const run = fence === undefined ? `Upgrade ${orderer}, and run` : 'Run';
  return { message, nextStep: `${run} ${add}, ${effect}` };
}

/** Returns the command that continues the channel with the history of this orderer. */
export const recoverCommand = (orderer: string, channel: string): string =>
  `"cairn recover ${orderer} -c ${channel} --force"`;

/** Returns the member with the most blocks, which loses the least if the channel continues from it. */
export const longestOf = (members: readonly MemberStatus[]): MemberStatus | undefined =>
  members.toSorted((one, other) => (other.height ?? 0) - (one.height ?? 0))[0];

/** Returns null unless a copy reports that two recoveries of equal rank have stopped the channel. */
export function describeTie(channel: string, answers: readonly InfoAnswer[]): Description | null {
  const tied = answers.filter(({ info }) => info.fence?.recovery?.isTied);
  if (tied.length === 0) return null;
  // Each side names only the other side's orderer.
  const named = recoveredOrderers(tied).sort();
  const sides = named.length > 1 ? named : [tied[0]!.orderer, ...named].sort();
  const commands = sides.map((name) => recoverCommand(name, channel));
  return {
    message: `${channel} was recovered separately on ${sides.join(' and ')}. Both histories have stopped, and nothing is ordered until the administrators choose one.`,
    nextStep: `Choose the history that continues, and run ${commands.join(' or ')}. The other side keeps its blocks as abandoned blocks.`,
  };
}

export function describeUnreachableHistory(
  { channel, members }: Summary,
  answers: readonly InfoAnswer[],
): Description {
  const fenced = answers.filter(({ info }) => isFenced(info)).map(({ orderer }) => orderer);
  const recovered = recoveredOrderers(answers).filter((name) => !fenced.includes(name));
  const only = `Only fenced copies of ${channel} respond (${fenced.join(', ')}).`;
  const longest = longestOf(members.filter(({ name }) => fenced.includes(name)))!;
  const lastResort = `Only if that history is permanently lost, run ${recoverCommand(longest.name, channel)}.`;
  if (recovered.length === 0) {
    return {
      message: `${only} The members that have its current history cannot be reached from here, and may still be ordering.`,
      nextStep: `Start the members that have the current history, or repair their connection to NATS. ${lastResort}`,
    };
  }
  const names = recovered.join(' and ');
  const isLost = (name: string) => members.some((it) => it.name === name && it.state === 'lost');
  if (recovered.every(isLost)) {
    return {
      message: `${only} The channel was recovered on ${names}, which is running without its data.`,
      nextStep: `Mount the data directory of ${names}, or start another member that has the recovered history. ${lastResort}`,
    };
  }
  return {
    message: `${only} The history that was recovered on ${names} cannot be reached from here, and may still be growing.`,
    nextStep: `Start ${names}, or repair its connection to NATS. ${lastResort}`,
  };
}
