/**
 * Brings an orderer's channels up to date before a backup, and describes the copies that it will hold.
 *
 * The commit index reaches the disk later than its blocks, and a backup ends at the stored index. A
 * member also cannot tell by itself that it is behind, so each channel's leader confirms its height.
 * Every wait is limited, because a backup matters most when the cluster is failing.
 */
import { toHex } from '@cairn/ledger';
import { StoreError } from '@cairn/store';
import {
  type BackupChannel,
  type BackupContents,
  type BackupReply,
  infoReplyShape,
  jsonIn,
  prunedBefore,
  subjectsOf,
} from '@cairn/transport';
import type { Channel } from '../channel/channel.ts';
import type { Consent } from '../joining/consent.ts';
import type { OrdererRecord } from '../peers/orderer-record.ts';
import { leaderStateIn } from '../read/linearizable-reads.ts';

export type BackupSource = Pick<
  OrdererRecord,
  'ordererName' | 'ports' | 'subjects' | 'store' | 'channels' | 'channel' | 'archives'
>;

const LEADER_WAIT_MS = 5_000;
const CATCH_UP_WAIT_MS = 2_000;
const DISK_WAIT_MS = 30_000;
const POLL_MS = 10;
/** Spreads the queries of an orderer with many channels, so that no leader throttles them. */
const QUERIES_PER_POLL = 8;

interface Copy {
  readonly channel: Channel;
  /** The height that this orderer had committed before the backup. */
  readonly ownHeight: number;
  /** Undefined until the query has ended, and null if no leader confirmed. */
  leader?: {
    readonly height: number;
    readonly isMember: boolean;
  } | null;
}

export function settleChannels(
  orderer: BackupSource,
  done: (channels: BackupChannel[]) => void,
): void {
  const { clock } = orderer.ports;
  const copies = orderer
    .channels()
    .map((channel): Copy => ({ channel, ownHeight: channel.height }));
  const unqueried = [...copies];
  let queriedAtMs = 0;
  const poll = (): void => {
    for (const copy of unqueried.splice(0, QUERIES_PER_POLL)) {
      queriedAtMs = clock.monotonicMs();
      queryLeader(orderer, copy);
    }
    const waitedMs = clock.monotonicMs() - queriedAtMs;
    if (copies.every((copy) => isSettled(copy, waitedMs))) done(describeAll(orderer, copies));
    else clock.after(POLL_MS, poll);
  };
  poll();
}

function queryLeader({ ordererName, ports, subjects }: BackupSource, copy: Copy): void {
  const { channel } = copy;
  if (channel.isLeader) {
    channel.checkQuorum((isConfirmed) => {
      const own = {
        height: channel.quorum.committedHeight,
        isMember: channel.membership.isInMembers,
      };
      copy.leader = isConfirmed ? own : null;
    });
  } else if (channel.leaderName === null) copy.leader = null;
  else {
    const subject = subjectsOf(subjects.prefix, ordererName).infoFrom(
      channel.name,
      channel.leaderName,
    );
    ports.bus.request(subject, new Uint8Array(0), { timeoutMs: LEADER_WAIT_MS }, (outcome) => {
      const state = outcome.kind === 'reply' && leaderStateIn(outcome.message, channel);
      const info = state ? jsonIn(outcome.message) : null;
      copy.leader =
        state && infoReplyShape.accepts(info)
          ? {
              height: info.height,
              isMember: info.members.some(({ name }) => name === ordererName),
            }
          : null;
    });
    ports.bus.flush();
  }
}

/** A channel stores its commit index at every tick, which makes the blocks visible. */
function isSettled({ channel, ownHeight, leader }: Copy, waitedMs: number): boolean {
  const { height } = channel.visible;
  if (leader === undefined && waitedMs < LEADER_WAIT_MS) return false;
  if (channel.problem !== null) return true;
  if (height < ownHeight) return waitedMs >= DISK_WAIT_MS;
  return !leader?.isMember || height >= leader.height || waitedMs >= CATCH_UP_WAIT_MS;
}

function describeAll({ store, channels }: BackupSource, copies: readonly Copy[]): BackupChannel[] {
  const queried = new Map(copies.map((copy) => [copy.channel, copy.leader]));
  const open = new Map(channels().map((channel) => [channel.name, channel]));
  return store.channels().map(({ name, channelId }) => {
    const channel = open.get(name);
    const leader = channel && queried.get(channel);
    return {
      channel: name,
      channelId: toHex(channelId),
      height: channel?.visible.height ?? null,
      leaderHeight: leader?.height ?? null,
      state: channel === undefined ? 'stopped' : stateOf(channel, leader),
    };
  });
}

/** Call this after the copy, because pruning continues until the snapshot is taken. */
export function withPruned(
  { store, archives }: BackupSource,
  contents: BackupContents,
): BackupContents {
  const ids = new Map(store.channels().map(({ channelId }) => [toHex(channelId), channelId]));
  const channels = (contents.channels ?? []).map((copy) => {
    const channelId = ids.get(copy.channelId);
    if (channelId === undefined || copy.height === null) return copy;
    try {
      return { ...copy, pruned: prunedBefore(store.channel(channelId).kept) };
    } catch (error) {
      if (error instanceof StoreError) return copy;
      throw error;
    }
  });
  return { ...contents, channels, archives: archives.addresses };
}

/** Describes the channels that this orderer knows of, but has no copy to back up. */
export function describeAbsent(
  { store }: BackupSource,
  consent: Consent,
): Pick<BackupReply, 'expected' | 'unreadable'> {
  const replaced = store.left().filter(({ channelId }) => store.isReplacing(channelId));
  const expected = new Set([
    ...consent.pinned,
    ...store.prepared().keys(),
    ...replaced.map(({ name }) => name),
  ]);
  for (const { name } of store.channels()) expected.delete(name);
  return { expected: [...expected], unreadable: store.unreadable.length };
}

function stateOf(
  { membership, problem, visible, damage, fence }: Channel,
  leader: Copy['leader'],
): BackupChannel['state'] {
  // The settings of a fenced copy may have been abandoned.
  if (fence.isFenced) return problem === null ? 'unconfirmed' : 'stopped';
  if (membership.isChannelRemoved) return 'removed';
  // A new member's own configuration does not list it until it has caught up.
  const seemsMember = membership.isJoining || (membership.isInMembers && !membership.isOutdated);
  if (problem !== null) return 'stopped';
  if (!(leader?.isMember ?? seemsMember)) return 'former';
  if (damage.affectsChain) return 'damaged';
  if (leader == null) return 'unconfirmed';
  return visible.height >= leader.height ? 'current' : 'behind';
}
