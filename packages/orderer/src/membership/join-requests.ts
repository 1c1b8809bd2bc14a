/**
 * Adds a data directory to a channel as a node, either for a new member or to replace a lost
 * directory.
 *
 * The invited orderer (`joining/invitations.ts`) signs a join request with its own key. The leader
 * proposes the node, which becomes a voter once it has caught up (`node-changes.ts`).
 *
 * Invariants:
 * - A node is replaced only at the request of its own orderer, and only while its previous
 *   directory is inactive. Otherwise, two processes with the same key would keep replacing each
 *   other.
 * - A request proves only that its orderer signed it. The leader validates it against the current
 *   configuration, and followers validate the resulting block in the same way.
 */
import {
  type Approval,
  addNode,
  attempt,
  LedgerError,
  type Node,
  nodeOf,
  nodeSigningBytes,
  replacedBy,
  toHex,
  verifierOf,
} from '@cairn/ledger';
import type { MemberId } from '@cairn/raft';
import type { ChannelRecord } from '../state/channel-record.ts';

/**
 * A request to add a data directory as a node. `replaced` is the node it replaces, or 0 for none.
 */
export interface JoinRequest {
  readonly directory: number;
  readonly replaced: number;
  readonly signature: Uint8Array;
}

interface ApprovedNode {
  readonly node: Pick<Node, 'name' | 'directory'>;
  readonly approval: Approval;
}

/** The leader's pending join requests, at most one per member. */
export class JoiningNodes {
  readonly #channel;
  readonly #byName = new Map<string, ApprovedNode>();

  constructor(channel: Pick<ChannelRecord, 'channelId' | 'crypto' | 'log' | 'peers'>) {
    this.#channel = channel;
  }

  get hasRequests(): boolean {
    return this.#byName.size > 0;
  }

  /**
   * Records a join request, or drops it if it is invalid. `name` comes from the NATS subject and
   * `directory` from the frame.
   */
  received(name: string, { directory, replaced, signature }: JoinRequest): void {
    const { channelId, crypto, log } = this.#channel;
    const { config } = log.configAt;
    const member = config.members.find((each) => each.name === name);
    if (member === undefined || replaced !== replacedBy({ config }, member)) return;
    const signed = nodeSigningBytes(channelId, { replaced, directory });
    if (!verifierOf(crypto, member.key).verify(signed, signature)) return;
    const approval = { key: member.key, signature: toHex(signature) };
    this.#byName.set(name, { node: { name: member.name, directory }, approval });
  }

  /** Returns the next configuration that adds one pending node, with that orderer's approval. */
  next() {
    const { log, peers } = this.#channel;
    const { config } = log.configAt;
    for (const [name, request] of this.#byName) {
      this.#byName.delete(name);
      const before = nodeOf(config, name);
      const isMember = config.members.some((member) => member.name === name);
      // Only an inactive directory may be replaced.
      const isSilent = before === undefined || !peers.isActive(before.id as MemberId);
      if (!isMember || !isSilent || before?.directory === request.node.directory) continue;
      const next = attempt(() => addNode(config, request.node));
      // Adding the node fails if the configuration already lists the directory. That error must not
      // stop the leader.
      if (!(next instanceof LedgerError)) return { config: next, approval: request.approval };
    }
    return null;
  }
}
