/**
 * Addresses the advice on a channel's problems to the organization that can follow it. The problem
 * table assumes that the reader operates every orderer.
 */
import type { ChannelStatus, ClusterStatus } from '@cairn/client/administration';
import { type ClusterDirectory, knownOrganizations, organizationOf } from '@cairn/cluster';
import type { ProblemCode } from '@cairn/transport';

type Problem = ChannelStatus['problems'][number];

/** The problems whose next step needs access to the member's machine or keys. */
const ownersProblems: readonly ProblemCode[] = [
  'BLOCK_REJECTED',
  'CHANNEL_FORKED',
  'CHANNEL_STOPPED',
  'CLOCK_OFF',
  'DATA_DAMAGED',
  'DATA_LOST',
  'DISK_FULL',
  'DISK_LOW',
  'DISK_SLOW',
  'MEMBER_APART',
  'MEMBER_DOWN',
  'MEMBER_SLOW',
  'OLD_BLOCKS_STAY',
  'RUNS_TWICE',
  'WRONG_KEY',
];

/** The problems whose next step is to start the members that are down. */
const quorumProblems: readonly ProblemCode[] = ['NO_QUORUM', 'NO_LEADER', 'NO_SPARE'];

export function addressOwners(status: ClusterStatus, clusterDir: ClusterDirectory): ClusterStatus {
  const own = organizationOf(clusterDir);
  if (own === null) return status;
  const known = knownOrganizations(clusterDir).map(({ name }) => name);
  // The prefix also identifies an orderer that its owner's latest file does not list.
  const ownerOf = (orderer: string) => known.find((name) => orderer.startsWith(`${name}-`));
  const isOwn = (orderer: string) => ownerOf(orderer) === own;
  const ask = (orderers: readonly string[]): string => {
    const owners = new Set(orderers.map((name) => ownerOf(name) ?? `the owner of ${name}`));
    return `Ask ${[...owners].join(' and ')} to run "cairn doctor", which shows how to repair ${orderers.join(' and ')}.`;
  };

  const address = (problem: Problem, { channel, members }: ChannelStatus): Problem => {
    const { code } = problem;
    if (code === 'NO_CONSENT') {
      const member = members.find(({ name }) => isOwn(name) && problem.members.includes(name));
      if (member === undefined) return problem;
      const genesis =
        member.state === 'withdrawn' ? clusterDir.withdrawnGenesis(channel) : `${channel}.genesis`;
      const join = `run "cairn channel join -f ${genesis}"`;
      const nextStep = `To take part, ${join}.`;
      if (member.state === 'withdrawn') return { ...problem, nextStep };
      const message = `${member.name} is waiting for your consent: it receives no blocks until you ${join}.`;
      return { ...problem, message, nextStep };
    }
    const isQuorum = quorumProblems.includes(code);
    if (!isQuorum && !ownersProblems.includes(code)) return problem;
    const affected = isQuorum
      ? members.filter(({ state }) => state === 'down').map(({ name }) => name)
      : problem.members;
    const [mine, theirs] = [affected.filter(isOwn), affected.filter((name) => !isOwn(name))];
    if (theirs.length === 0) return problem;
    const ownStep = isQuorum ? `Start ${mine.join(' and ')}.` : problem.nextStep;
    return { ...problem, nextStep: mine.length === 0 ? ask(theirs) : `${ownStep} ${ask(theirs)}` };
  };

  const channels = status.channels.map((channel) => ({
    ...channel,
    problems: channel.problems.map((problem) => address(problem, channel)),
  }));
  return { ...status, channels };
}
