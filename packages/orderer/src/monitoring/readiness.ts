/**
 * Decides whether this orderer is ready. This module is pure.
 *
 * A channel is ready when it is open, has not failed, knows its leader and has caught up. If this
 * orderer is configured as a voter, it must also be able to vote. A rolling restart that waits for
 * each member to be ready therefore never breaks quorum. A channel that has never had a leader is
 * reported but ignored, because a rolling update would otherwise wait for it forever. A channel
 * that has removed this orderer counts as ready, because it does not depend on this orderer. An
 * orderer without a NATS connection is never ready, because neither clients nor other orderers can
 * reach it. After a salvage or a restore, a channel is ready only once its blocks are verified.
 * A channel without the owner's consent is reported but ignored, so that no other organization can
 * make this orderer unready. A half-replayed history that omits this orderer is not a removal.
 * A fenced copy is never ready, whatever its own blocks say.
 */
import { describeCatchUp, NORMAL_LAG_MAX } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { describeRejection } from '../order/rejected-block.ts';
import { type ChannelProblem, isDataLost } from '../state/problem.ts';

export type ReadinessCode =
  | 'STOPPING'
  | 'DISCONNECTED'
  | 'NOT_FOUNDED'
  | 'NO_CONSENT'
  | 'NOT_MEMBER'
  | 'NOT_OPEN'
  | 'DISK_FULL'
  | 'CHANNEL_FAILED'
  | 'CHANNEL_FORKED'
  | 'NO_LEADER'
  | 'BLOCK_REJECTED'
  | 'CATCHING_UP'
  | 'DATA_UNVERIFIED';

interface Reason {
  readonly code: ReadinessCode;
  readonly problem: string;
}

/**
 * The code `REMOVED` means that other members report this orderer as removed, although its local
 * blocks still list it.
 */
export type ChannelReadiness = {
  readonly channel: string;
  /** One message for each member that runs an incompatible release. Omitted if there are none. */
  readonly unread?: readonly string[];
} & ({ readonly problem: null; readonly code?: 'REMOVED' } | Reason);

/** The top-level `code` and `problem` are set only if there are no channels to report on. */
export interface Readiness extends Partial<Reason> {
  readonly ready: boolean;
  readonly channels: readonly ChannelReadiness[];
  /** The progress of the data file check. Present only while the check runs. */
  readonly check?: { readonly doneBytes: number; readonly totalBytes: number };
}

export interface ReadinessFacts {
  /** The channels that are stored, prepared, or listed in the orderer's configuration. */
  readonly wanted: readonly string[];
  /** The channels that are withdrawn, or whose leaders are inviting this orderer in vain. */
  readonly withoutConsent?: readonly string[];
  readonly hasOperators?: boolean;
  /** False while the orderer is starting. */
  readonly open: boolean;
  readonly connected: boolean;
  /** A message that explains why NATS is unreachable. */
  readonly whyDisconnected?: string | null;
  readonly stopping: boolean;
  readonly diskFull?: boolean;
  /** Set if the disk counts as full because the data file has reached its size limit. */
  readonly sizeLimitMessage?: string | null;
  channel(name: string): ChannelFacts | undefined;
  /** Returns why a stored channel could not be opened, if opening it failed. */
  whyUnopened(name: string): ChannelProblem | undefined;
}

export type ChannelFacts = Readonly<ReturnType<typeof channelFacts>>;

/** `blocksBehind` is the number of committed blocks that this orderer has yet to receive. */
export function channelFacts(channel: Channel, blocksBehind: number) {
  const { state, problem, log, membership, incompatibleMembers } = channel;
  const isLost = channel.leader.isMissingFor(0, channel.peers);
  // A removed orderer is sent no blocks, so a lag means that it was added again.
  const isReturning = !membership.isMember && blocksBehind > NORMAL_LAG_MAX && !isLost;
  const isJoining = membership.isJoining || isReturning;
  // Only voters start elections, so Raft never makes other nodes forget a lost leader.
  const leaderName =
    isLost && (isJoining || channel.status.conf.learners.includes(channel.nodeId))
      ? null
      : channel.leaderName;
  const { hasBegun } = log;
  // Members have reported that this orderer was removed.
  const { isOutdated } = membership;
  const isMember = membership.isMember && !isOutdated;
  const lacksVote = membership.lacksVote && (isMember || isJoining);
  const recovery = channel.repair.isRecovering ? channel.repair.problem : null;
  const own = { state, problem, leaderName, hasBegun, incompatibleMembers, isMember, lacksVote };
  const fence = channel.fence.info;
  const { rejectedBlock, catchUpMsLeft } = channel;
  const optional = {
    ...(recovery && { recovery }),
    ...(fence && { fence }),
    ...(rejectedBlock && { rejectedBlock }),
    ...(catchUpMsLeft !== null && { catchUpMsLeft }),
  };
  return { ...own, blocksBehind, isJoining, isOutdated, ...optional };
}

/**
 * Decides whether a load balancer should send clients to this orderer. After a start, the orderer
 * must become ready once, so that a rolling update waits for it. From then on it stays healthy even
 * if a channel has no leader, because it can still serve blocks and its other channels.
 */
export class Health {
  readonly #facts: () => ReadinessFacts;
  #hasBeenReady = false;

  constructor(facts: () => ReadinessFacts) {
    this.#facts = facts;
  }

  /**
   * Returns the current readiness. Every probe calls this, so that the orderer remembers if it has
   * ever been ready.
   */
  checkReadiness(facts = this.#facts()): Readiness {
    const readiness = readinessOf(facts);
    // An orderer serves clients while it verifies its blocks, which can take hours.
    this.#hasBeenReady ||= isReady(readiness.channels, facts, 'DATA_UNVERIFIED');
    return readiness;
  }

  /**
   * Returns whether this orderer can order transactions in the named channels, for a load balancer.
   * Unlike `checkReadiness`, it requires a leader even in a new channel, requires membership, and
   * does not wait for the verification of stored blocks.
   */
  checkChannels(names: readonly string[]): Readiness {
    const facts = this.#facts();
    const channels = names.map((channel): ChannelReadiness => {
      const own = readinessIn(channel, facts);
      return own.problem !== null || facts.channel(channel)?.isMember
        ? own
        : { channel, code: 'NOT_MEMBER', problem: 'This orderer is not a member of the channel.' };
    });
    const ready = channels.every(({ problem, code }) => !problem || code === 'DATA_UNVERIFIED');
    return { ready, channels };
  }

  /** The reason why this orderer should not receive clients, or null if it is healthy. */
  get problem(): string | null {
    const facts = this.#facts();
    const readiness = this.checkReadiness(facts);
    if (facts.stopping) return STOPPING_MESSAGE;
    if (!facts.connected) return disconnected(facts);
    if (this.#hasBeenReady) return null;
    const unready = readiness.channels.filter(({ problem }) => problem !== null);
    const first = unready.find(({ code }) => code !== 'NO_CONSENT') ?? unready[0];
    const why = first === undefined ? readiness.problem : `${first.channel}: ${first.problem}`;
    return `This orderer has not been ready since it started. ${why ?? ''}`.trimEnd();
  }
}

export function readinessOf(facts: ReadinessFacts): Readiness {
  const names = new Set([...facts.wanted, ...(facts.withoutConsent ?? [])]);
  const channels = [...names].map((name) => readinessIn(name, facts));
  if (channels.length === 0) return { ready: false, ...reasonOf(null, facts), channels };
  return { ready: isReady(channels, facts), channels };
}

function isReady(
  channels: readonly ChannelReadiness[],
  facts: ReadinessFacts,
  ignored?: ReadinessCode,
): boolean {
  const isFine = ({ channel, problem, code }: ChannelReadiness): boolean =>
    problem === null || code === ignored || isWaitingToBegin(facts.channel(channel));
  const own = channels.filter(({ code }) => code !== 'NO_CONSENT');
  return own.length > 0 && own.every(isFine) && facts.connected && !facts.stopping;
}

function readinessIn(name: string, facts: ReadinessFacts): ChannelReadiness {
  const { isOutdated = false, incompatibleMembers = [] } = facts.channel(name) ?? {};
  const healthy = { problem: null, ...(isOutdated && { code: 'REMOVED' as const }) };
  const unread = incompatibleMembers.map(({ message }) => message);
  const state = reasonOf(name, facts) ?? healthy;
  return { channel: name, ...state, ...(unread.length > 0 && { unread }) };
}

/** Only a leader can have invited an orderer that is joining or has no vote yet. */
const hasHadLeader = ({ hasBegun, lacksVote, isJoining, fence }: ChannelFacts): boolean =>
  hasBegun || lacksVote || isJoining || fence !== undefined;

/**
 * Returns whether the channel awaits its first leader. Its other members may not be running yet.
 */
function isWaitingToBegin(channel: ChannelFacts | undefined): boolean {
  if (channel === undefined || hasHadLeader(channel)) return false;
  return channel.state === 'active' && channel.leaderName === null;
}

export const STARTING_MESSAGE = 'This orderer is still starting.';
const STOPPING_MESSAGE = 'This orderer is stopping.';
const disconnected = ({ whyDisconnected }: ReadinessFacts): string =>
  ['There is no connection to NATS.', whyDisconnected ?? ''].join(' ').trimEnd();
const DISK_FULL_MESSAGE = 'The disk of this orderer is full. Free some space, or enlarge the disk.';
const CANNOT_VOTE_MESSAGE = 'This orderer is replicating the channel and cannot vote yet.';
const JOINING_MESSAGE = 'This orderer is replicating the channel and has not caught up yet.';
const FENCED_MESSAGE =
  'This orderer is fenced until it has received a recovery of the channel from the other members.';
const NO_CHANNELS_MESSAGE =
  'This data directory holds no channel. Members receive an existing channel from its leader, and "cairn channel create" creates a new one.';
const NO_CONSENT_MESSAGE =
  'This orderer is waiting for its owner to consent to the channel with "cairn channel join".';
const NOTHING_JOINED_MESSAGE =
  'This data directory holds no channel. This orderer receives a channel only after its owner has run "cairn channel join".';
const NOT_FOUNDED_MESSAGE =
  'This data directory does not hold the channel. The leader replicates it to every member. If the channel has no leader, mount or restore the data directory.';

/** Returns why a channel is not ready, or why the orderer is not ready if `name` is null. */
function reasonOf(name: string | null, facts: ReadinessFacts): Reason | null {
  if (facts.stopping) return { code: 'STOPPING', problem: STOPPING_MESSAGE };
  if (!facts.connected) return { code: 'DISCONNECTED', problem: disconnected(facts) };
  if (facts.diskFull === true)
    return { code: 'DISK_FULL', problem: facts.sizeLimitMessage ?? DISK_FULL_MESSAGE };
  const channel = name === null ? undefined : facts.channel(name);
  if (channel !== undefined) return reasonIn(channel);
  const problem = name === null ? undefined : facts.whyUnopened(name);
  if (problem !== undefined) return stoppedBy(problem);
  if (!facts.open) return { code: 'NOT_OPEN', problem: STARTING_MESSAGE };
  if (name === null)
    return {
      code: 'NOT_FOUNDED',
      problem: facts.hasOperators ? NOTHING_JOINED_MESSAGE : NO_CHANNELS_MESSAGE,
    };
  if (facts.withoutConsent?.includes(name))
    return { code: 'NO_CONSENT', problem: NO_CONSENT_MESSAGE };
  return { code: 'NOT_FOUNDED', problem: NOT_FOUNDED_MESSAGE };
}

function stoppedBy(problem: ChannelProblem | null): Reason {
  const why = problem?.message ?? 'the reason is unknown';
  const code = problem?.code === 'CHANNEL_FORKED' ? 'CHANNEL_FORKED' : 'CHANNEL_FAILED';
  return { code, problem: `The channel has stopped on this orderer: ${why}` };
}

function reasonIn(channel: ChannelFacts): Reason | null {
  const { state, problem, isMember, lacksVote, leaderName, blocksBehind, recovery } = channel;
  const isNeeded = isMember || lacksVote || channel.isJoining;
  if (state === 'failed' && (isNeeded || !isDataLost(problem?.code))) return stoppedBy(problem);
  if (!isNeeded) return null;
  if (channel.fence !== undefined) return { code: 'CATCHING_UP', problem: FENCED_MESSAGE };
  if (leaderName === null) {
    const message = hasHadLeader(channel)
      ? 'This orderer sees no leader for the channel.'
      : 'The channel has not had a leader yet: it starts when a majority of its voters are up.';
    const causes = channel.incompatibleMembers.map(({ message }) => message);
    return { code: 'NO_LEADER', problem: [message, ...causes].join(' ') };
  }
  if (channel.rejectedBlock !== undefined)
    return { code: 'BLOCK_REJECTED', problem: describeRejection(channel.rejectedBlock) };
  if (lacksVote) return catchingUp(CANNOT_VOTE_MESSAGE, channel);
  if (channel.isJoining) return catchingUp(JOINING_MESSAGE, channel);
  if (blocksBehind <= NORMAL_LAG_MAX)
    return recovery === undefined ? null : { code: 'DATA_UNVERIFIED', problem: recovery.message };
  const message = `This orderer is ${blocksBehind} blocks behind the leader and catching up.`;
  return catchingUp(message, channel);
}

const catchingUp = (message: string, { catchUpMsLeft }: ChannelFacts): Reason => ({
  code: 'CATCHING_UP',
  problem: message + describeCatchUp(catchUpMsLeft ?? null),
});
