/**
 * Changes a channel's Raft nodes, one config block at a time, until they match its configured
 * members. The leader adds a joining node as a learner, promotes it to a voter once it has caught up,
 * and removes the nodes of former members. `nextNodes` computes each step.
 */
import { type ConfigAt, type Node, nextNodes, votersOf } from '@cairn/ledger';
import type { MemberId } from '@cairn/raft';
import type { Certification } from '../certify/certification.ts';
import type { Proposer } from '../order/proposer.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import { JoiningNodes } from './join-requests.ts';

/** Every node starts with this entry, so having it does not show that replication works. */
const GENESIS_INDEX = 1;

export class NodeChanges {
  readonly joining: JoiningNodes;
  readonly #channel;
  readonly #certification: Certification;
  readonly #proposer: Proposer;
  /** The latest configuration known to need no further change. */
  #settledConfig: ConfigAt | null = null;

  constructor(
    channel: Pick<
      ChannelRecord,
      'channelId' | 'crypto' | 'log' | 'raft' | 'host' | 'link' | 'peers'
    >,
    certification: Certification,
    proposer: Proposer,
  ) {
    this.joining = new JoiningNodes(channel);
    this.#channel = channel;
    this.#certification = certification;
    this.#proposer = proposer;
  }

  /** Proposes the next change. Returns false if no change is needed or possible now. */
  proposeNext(): boolean {
    const { config, configAt } = this.#channel.log;
    if (configAt === this.#settledConfig && !this.joining.hasRequests) return false;
    const request = config.outgoing.length > 0 ? null : this.joining.next();
    if (request !== null) return this.#proposer.proposeConfig(request.config, [request.approval]);
    const next = nextNodes(config, (learner) => this.#canPromote(learner));
    return (
      next !== null && this.#certification.mayPropose(next) && this.#proposer.proposeConfig(next)
    );
  }

  /**
   * Returns whether a learner is active and caught up, has space for more entries, and holds the
   * channel's handovers. Any other learner would enlarge the quorum without helping to reach it.
   */
  #canPromote(learner: Node): boolean {
    const { raft, host, link, peers } = this.#channel;
    const id = learner.id as MemberId;
    return (
      raft.matchOf(id) > GENESIS_INDEX &&
      !host.diskReserve.isLowAt(link.peerIdOf(id)) &&
      peers.isActive(id) &&
      peers.isCaughtUp(id) &&
      this.#certification.handovers.isHeldBy(learner.id)
    );
  }

  /** Whether there may be a change to propose. Read on every tick. */
  get isPending(): boolean {
    const { config } = this.#channel.log.newest.state;
    if (config === this.#settledConfig) return this.joining.hasRequests;
    if (!this.#proposer.isConfigPending && nextNodes(config.config, () => true) === null) {
      this.#settledConfig = config;
    }
    return true;
  }

  /**
   * Whether this leader loses its vote when the current change completes. If so, a voter that keeps
   * its vote must complete the change.
   */
  get isLeaderLeaving(): boolean {
    const { log, raft } = this.#channel;
    const { config } = log;
    return config.outgoing.length > 0 && !votersOf(config).some(({ id }) => id === raft.id);
  }
}
