/** Reports whether a quorum of a channel's voters is responding, up to date and able to write. */
import type { MemberId } from '@cairn/raft';
import type { ChannelRecord } from '../state/channel-record.ts';
import { holdsForQuorum } from '../state/raft-configuration.ts';

export class QuorumHealth {
  readonly #channel;

  constructor(
    channel: Pick<ChannelRecord, 'log' | 'damage' | 'link' | 'raft' | 'host' | 'leader' | 'peers'>,
  ) {
    this.#channel = channel;
  }

  /**
   * The height including committed blocks that are on other members' disks but not yet on this one.
   * A previous leader may already have issued receipts for those blocks.
   */
  get committedHeight(): number {
    const { log, raft } = this.#channel;
    const newest = log.pointAt(raft.commit) ?? log.newest;
    return newest.state.number + 1;
  }

  /** Whether the channel has a leader, or enough reachable voters to elect one. */
  get isResponding(): boolean {
    const { leader, peers } = this.#channel;
    return leader.name !== null || this.holdsForQuorum((id) => peers.isReachable(id));
  }

  /**
   * Whether the responding voters form a quorum that holds every committed block. If so, an
   * unresponsive member cannot hold the only copy of a block. Only the leader knows this.
   */
  get isSafeWithoutSilentMembers(): boolean {
    const { raft, peers, damage, log } = this.#channel;
    if (damage.isChecking || damage.blocks.below(log.height) !== null) return false;
    const { status } = raft;
    const holdsAll = (voter: MemberId): boolean =>
      status.progress.some(({ id, match }) => id === voter && match >= status.commit);
    return this.holdsForQuorum((id) => peers.isActive(id) && holdsAll(id));
  }

  /** Whether fewer than a majority of voters have disk space, or this leader cannot write. */
  get isOutOfSpace(): boolean {
    const { host, link, raft } = this.#channel;
    const { diskReserve } = host;
    if (!diskReserve.isAnyLow) return false;
    if (diskReserve.isSpent) return true;
    return !this.holdsForQuorum((id) =>
      id === raft.id ? !diskReserve.isLow : !diskReserve.isLowAt(link.peerIdOf(id)),
    );
  }

  holdsForQuorum(test: (id: MemberId) => boolean): boolean {
    return holdsForQuorum(this.#channel.raft.conf, test);
  }
}
