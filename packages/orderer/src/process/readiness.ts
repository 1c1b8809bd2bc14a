/**
 * Decides whether this orderer is ready for work. Pure.
 *
 * A channel is ready when it is open here, has not failed, knows a leader and has caught up, and
 * when a voter has its vote. So a rolling restart that waits until each member is ready never takes
 * the majority away. A channel that has never had a leader is reported and does not count:
 * otherwise a rolling update would wait for it for ever. A channel from which this orderer was
 * removed counts as ready, because its members do not need this orderer. Without NATS nothing is
 * ready, because neither clients nor other orderers can reach this one.
 */
import { BEHIND_MAX } from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import { type ChannelProblem, isDataLost } from '../record/problem.ts';

export type ReadinessCode =
  | 'STOPPING'
  | 'DISCONNECTED'
  | 'NOT_FOUNDED'
  | 'NOT_OPEN'
  | 'DISK_FULL'
  | 'CHANNEL_FAILED'
  | 'CHANNEL_FORKED'
  | 'NO_LEADER'
  | 'CATCHING_UP';

interface Reason {
  readonly code: ReadinessCode;
  readonly problem: string;
}

/** `REMOVED`: members say that this orderer was removed, though the blocks here name it. */
export type ChannelReadiness = {
  readonly channel: string;
  /** Members whose release is too far from this one, as sentences. Left out if there are none. */
  readonly unread?: readonly string[];
} & ({ readonly problem: null; readonly code?: 'REMOVED' } | Reason);

/** The orderer itself has a reason only where it has no channel. */
export interface Readiness extends Partial<Reason> {
  readonly ready: boolean;
  readonly channels: readonly ChannelReadiness[];
  /** The progress of the data file check. Present only while the check runs. */
  readonly check?: { readonly doneBytes: number; readonly totalBytes: number };
}

export interface ReadinessFacts {
  /** Channels that the data directory holds, has prepared, or should hold by its configuration. */
  readonly wanted: readonly string[];
  /** False while the orderer still starts. */
  readonly open: boolean;
  readonly connected: boolean;
  /** Why there is no connection to NATS, as a sentence. */
  readonly whyDisconnected?: string | null;
  readonly stopping: boolean;
  readonly diskFull?: boolean;
  /** Set if the disk counts as full because the data file has reached its size limit. */
  readonly sizeLimitMessage?: string | null;
  channel(name: string): ChannelFacts | undefined;
  /** Why its data cannot be used, if there is any. */
  whyUnopened(name: string): ChannelProblem | undefined;
}

export type ChannelFacts = Readonly<ReturnType<typeof channelFacts>>;

/** `blocksBehind`: committed blocks that are not here yet. */
export function channelFacts(channel: Channel, blocksBehind: number) {
  const { state, problem, leaderName, log, membership, unreadMembers } = channel;
  const { hasBegun } = log;
  // Members have reported that this orderer was removed.
  const { isOutdated } = membership;
  const isMember = membership.isMember && !isOutdated;
  const lacksVote = membership.lacksVote && !isOutdated;
  const own = { state, problem, leaderName, hasBegun, unreadMembers };
  return { ...own, isMember, lacksVote, blocksBehind, isOutdated };
}

/**
 * Decides whether clients can be sent here. After a start the orderer has to become ready once, so that
 * a rolling update waits for it. Later it serves its blocks, and other channels, without a leader too.
 */
export class Health {
  readonly #facts: () => ReadinessFacts;
  #hasBeenReady = false;

  constructor(facts: () => ReadinessFacts) {
    this.#facts = facts;
  }

  /** The reason why clients should go elsewhere; null if there is none. */
  get problem(): string | null {
    const facts = this.#facts();
    const readiness = readinessOf(facts);
    this.#hasBeenReady ||= readiness.ready;
    if (facts.stopping) return STOPPING;
    if (!facts.connected) return disconnected(facts);
    if (this.#hasBeenReady) return null;
    const first = readiness.channels.find(({ problem }) => problem !== null);
    const why = first === undefined ? readiness.problem : `${first.channel}: ${first.problem}`;
    return `This orderer has not been ready since its start. ${why ?? ''}`.trimEnd();
  }
}

export function readinessOf(facts: ReadinessFacts): Readiness {
  const channels = facts.wanted.map((name) => readinessIn(name, facts));
  if (channels.length === 0) return { ready: false, ...reasonOf(null, facts), channels };
  const isWell = channels.every(
    ({ channel, problem }) => problem === null || isWaitingToBegin(facts.channel(channel)),
  );
  return { ready: isWell && facts.connected && !facts.stopping, channels };
}

function readinessIn(name: string, facts: ReadinessFacts): ChannelReadiness {
  const { isOutdated = false, unreadMembers = [] } = facts.channel(name) ?? {};
  const well = { problem: null, ...(isOutdated && { code: 'REMOVED' as const }) };
  const unread = unreadMembers.map(({ message }) => message);
  const state = reasonOf(name, facts) ?? well;
  return { channel: name, ...state, ...(unread.length > 0 && { unread }) };
}

/** Whether the channel has not begun yet: its other members may not have been started. */
function isWaitingToBegin(channel: ChannelFacts | undefined): boolean {
  if (channel === undefined || channel.hasBegun || channel.lacksVote) return false;
  return channel.state === 'active' && channel.leaderName === null;
}

export const STARTING = 'This orderer is still starting.';
const STOPPING = 'This orderer is stopping.';
const disconnected = ({ whyDisconnected }: ReadinessFacts): string =>
  ['There is no connection to NATS.', whyDisconnected ?? ''].join(' ').trimEnd();
const DISK_FULL = 'The disk of this orderer is full: free some space, or enlarge it.';
const EMPTY =
  'This data directory holds no channel. A member receives an existing channel from its leader; "cairn channel create" creates a new one.';
const NOT_FOUNDED =
  'This data directory does not hold the channel. Its leader sends it to every member; without a leader, mount or restore the data directory.';

/** `name` is null for the orderer itself. */
function reasonOf(name: string | null, facts: ReadinessFacts): Reason | null {
  if (facts.stopping) return { code: 'STOPPING', problem: STOPPING };
  if (!facts.connected) return { code: 'DISCONNECTED', problem: disconnected(facts) };
  if (facts.diskFull === true)
    return { code: 'DISK_FULL', problem: facts.sizeLimitMessage ?? DISK_FULL };
  const channel = name === null ? undefined : facts.channel(name);
  if (channel !== undefined) return reasonIn(channel);
  const problem = name === null ? undefined : facts.whyUnopened(name);
  if (problem !== undefined) return stoppedBy(problem);
  if (!facts.open) return { code: 'NOT_OPEN', problem: STARTING };
  return { code: 'NOT_FOUNDED', problem: name === null ? EMPTY : NOT_FOUNDED };
}

function stoppedBy(problem: ChannelProblem | null): Reason {
  const why = problem?.message ?? 'no reason is known';
  const code = problem?.code === 'CHANNEL_FORKED' ? 'CHANNEL_FORKED' : 'CHANNEL_FAILED';
  return { code, problem: `The channel has stopped here: ${why}` };
}

function reasonIn(channel: ChannelFacts): Reason | null {
  const { state, problem, isMember, lacksVote, leaderName, blocksBehind } = channel;
  const isNeeded = isMember || lacksVote;
  if (state === 'failed' && (isNeeded || !isDataLost(problem?.code))) return stoppedBy(problem);
  if (!isNeeded) return null;
  if (leaderName === null) {
    const sentence =
      channel.hasBegun || lacksVote
        ? 'This orderer knows no leader of the channel.'
        : 'The channel has not had a leader yet: it begins when a majority of its voters is up.';
    const causes = channel.unreadMembers.map(({ message }) => message);
    return { code: 'NO_LEADER', problem: [sentence, ...causes].join(' ') };
  }
  if (lacksVote) {
    const sentence = 'This orderer is receiving the channel and has no vote yet.';
    return { code: 'CATCHING_UP', problem: sentence };
  }
  if (blocksBehind <= BEHIND_MAX) return null;
  const sentence = `This orderer is ${blocksBehind} blocks behind the leader and catching up.`;
  return { code: 'CATCHING_UP', problem: sentence };
}
