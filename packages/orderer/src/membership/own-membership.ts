/**
 * Tracks which node of a channel this orderer is. A node is identified by its data directory.
 *
 * The configuration lists the nodes. A directory that is not listed yet receives blocks and
 * requests to join (`join-requests.ts`). Until then it has no id, and never votes or campaigns. A
 * removed node still serves reads addressed to it by name, and rejects submissions as a follower
 * does. It also responds to vote requests, because a candidate that has not learned of the removal
 * might still need its vote.
 */

import { type ChannelConfig, type ConfigAt, nodeOf } from '@cairn/ledger';
import type { RaftEvent } from '@cairn/raft';
import { type Index, type MemberId, NO_MEMBER, toIndex, toMemberId } from '@cairn/raft';
import type { FrameSender } from '../blocks/chain-log.ts';
import { StartError } from '../errors.ts';
import { type ChannelRecord, type Identity, ownNodeIn } from '../state/channel-record.ts';

import { isDataLost } from '../state/problem.ts';

/** Placeholder id for a node that no configuration lists. It is greater than every real id. */
export const UNLISTED_NODE_ID = toMemberId(0xffff_ffff);

/**
 * How long after startup this orderer waits to hear that it was removed. By then, any member that
 * knows of a removal will have responded to this orderer's vote request.
 */
const REMOVAL_NOTICE_WAIT_MS = 300;

export class Membership {
  readonly #channel;
  #idInFrames: number;
  #isConfirmed = false;
  #isOutdated = false;
  /** The local height at which a member reported that this joining orderer was removed again. */
  #joinCancelledAtHeight: number | null = null;

  constructor(
    channel: Pick<
      ChannelRecord,
      | 'log'
      | 'nodes'
      | 'configs'
      | 'clock'
      | 'raft'
      | 'orderer'
      | 'host'
      | 'leader'
      | 'peers'
      | 'visible'
      | 'state'
      | 'problem'
    >,
  ) {
    this.#channel = channel;
    this.#idInFrames = ownNodeIn(channel.log.config, channel.orderer) ?? 0;
  }

  /**
   * Whether this member is waiting for the leader's invitation. Leaders never invite a removed
   * orderer.
   */
  get awaitsInvitation(): boolean {
    const { isNamed, isOutdated, isInMembers } = this;
    if (isOutdated || !isInMembers) return false;
    if (this.#channel.state === 'failed') return isDataLost(this.#channel.problem?.code);
    return !isNamed && this.#channel.leader.name === null;
  }

  /**
   * Whether this data directory is still replaying history up to the configuration that lists it.
   * A directory receives a channel only as a member, so a configuration that omits this orderer
   * shows a removal only if an earlier configuration listed the orderer.
   */
  get isJoining(): boolean {
    const { raft, log, nodes, orderer } = this.#channel;
    if (this.isMember || this.#isOutdated || this.isChannelRemoved) return false;
    if (this.#joinCancelledAtHeight === log.height) return false;
    if (this.isInMembers) return true;
    // A restore gives a former member a directory that no configuration lists. Only a leader that
    // sends more blocks shows that the removal is not the end of this orderer's history.
    const wasRemoved = nodes.keyOfOrderer(orderer.ordererName) === orderer.publicKey;
    return raft.id === UNLISTED_NODE_ID && (!wasRemoved || raft.leader !== NO_MEMBER);
  }

  /**
   * Whether this orderer has left the channel and changed its key since, as during a rotation. The
   * members take its frames for forgeries until a configuration lists the new key.
   */
  get isKeyUnlisted(): boolean {
    const { ordererName, publicKey } = this.#channel.orderer;
    return !this.isInMembers && (this.keyOf(ordererName) ?? publicKey) !== publicKey;
  }

  /**
   * Whether the members expect frames from this orderer. Otherwise, it sends only to peers that it
   * hears: either side may have changed its key since the removal, and the receiver would then count
   * every frame as a forgery.
   */
  get isParticipating(): boolean {
    if (this.#isOutdated) return false;
    return this.isMember || this.isInMembers || (this.isJoining && !this.isKeyUnlisted);
  }

  /** Whether no leader is sending the rest of the history, possibly because of a removal. */
  get isJoinStalled(): boolean {
    const { leader, peers } = this.#channel;
    return this.isJoining && leader.isMissingFor(0, peers);
  }

  /**
   * Whether this node has no vote and hears no leader. It neither forgets its leader nor requests
   * votes, so it learns of a removal only by asking.
   */
  get isLearnerWithoutLeader(): boolean {
    const { log, orderer, leader, peers, state } = this.#channel;
    const node = log.config.nodes.find(({ directory }) => directory === orderer.directory);
    return node?.votes === false && state !== 'failed' && leader.isMissingFor(0, peers);
  }

  /** A learner that hears its old leader again gets no event from Raft, so call this regularly. */
  checkLeader(): void {
    const { leader, peers } = this.#channel;
    if (this.#isOutdated && !leader.isMissingFor(0, peers)) this.leaderKnown();
  }

  /**
   * Handles a report of a removal during a join, which the log will never show. It affects only
   * readiness, and only until another block arrives.
   */
  cancelStalledJoin(block: number): void {
    const { log } = this.#channel;
    if (this.isJoinStalled && block > log.configAt.number) this.#joinCancelledAtHeight = log.height;
  }

  /** Logs a message from Raft, which may have formatted it with this node's placeholder id. */
  logTrace({ level, text, repeatKey }: Extract<RaftEvent, { readonly type: 'trace' }>): void {
    const { id, term } = this.#channel.raft;
    const self = id === UNLISTED_NODE_ID ? 'this new node' : `${id}`;
    const fields = repeatKey === undefined ? { term } : { term, repeatKey };
    this.#channel.host.logger[level](fields, text.replaceAll(`${UNLISTED_NODE_ID}`, self));
  }

  // This orderer.

  /** The number by which the channel's configurations identify this orderer's copy of the data. */
  get directory(): number {
    return this.#channel.orderer.directory;
  }

  /**
   * The node id in this orderer's frames, or 0 while the applied configuration does not list it.
   */
  get idInFrames(): number {
    return this.#idInFrames;
  }

  /** Whether the applied or the latest configuration in the log lists this orderer's directory. */
  get isNamed(): boolean {
    return this.isMember || ownNodeIn(this.#newest, this.#channel.orderer) !== null;
  }

  get #newest(): ChannelConfig {
    return this.#channel.log.newest.state.config.config;
  }

  /**
   * Whether the applied configuration lists this orderer's directory. False before it joins and
   * after it is removed.
   */
  get isMember(): boolean {
    return ownNodeIn(this.#channel.log.config, this.#channel.orderer) !== null;
  }

  /**
   * Whether another orderer has reported this orderer's removal, and no leader has been known since
   * then.
   */
  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  /**
   * Whether the channel's members include this orderer's name, regardless of its data directory.
   */
  get isInMembers(): boolean {
    const { log, orderer } = this.#channel;
    return log.config.members.some(({ name }) => name === orderer.ordererName);
  }

  /**
   * Whether this orderer knows that it was removed from a channel that continues. It may still have
   * its vote, and may never learn that the removal has completed.
   */
  get wasRemoved(): boolean {
    if (this.#channel.log.config.removed === true) return false;
    return this.#isOutdated || (!this.isInMembers && !this.isJoining);
  }

  /** Whether this orderer is still a member of the channel, as far as it knows. */
  get isCurrent(): boolean {
    return this.isMember && !this.#isOutdated && !this.isChannelRemoved;
  }

  /**
   * Whether this orderer may serve reads on the subjects that all members share. It might have been
   * removed while it was down, so after startup it waits until it knows a leader or
   * `REMOVAL_NOTICE_WAIT_MS` has passed.
   */
  get isConfirmed(): boolean {
    return this.#isConfirmed && !this.#isOutdated;
  }

  /**
   * Whether this orderer is configured as a voter, but its node either cannot vote yet or is only
   * among the new voters of a joint configuration.
   */
  get lacksVote(): boolean {
    const { log, orderer } = this.#channel;
    const { members, nodes, outgoing } = log.config;
    const role = members.find(({ name }) => name === orderer.ordererName)?.role;
    if (role !== 'voter') return false;
    const node = nodes.find((each) => each.directory === orderer.directory);
    return node?.votes !== true || (outgoing.length > 0 && !outgoing.includes(node.id));
  }

  /**
   * True only once the block that removes the channel is visible, so that a restart cannot undo it.
   */
  get isChannelRemoved(): boolean {
    const { log, visible } = this.#channel;
    return log.config.removed === true && visible.height > log.configAt.number;
  }

  /**
   * The reason why this orderer must keep its copy of the channel, or null if the copy can be
   * deleted.
   *
   * An orderer that missed its own removal still appears in its local configuration, so it is
   * allowed to delete the channel once another orderer reports the removal. A newly added orderer
   * might not know yet that it is a member, so a copy that is receiving blocks from a leader is
   * kept.
   */
  get whyNeeded(): string | null {
    const { orderer, log, raft, peers } = this.#channel;
    const { ordererName } = orderer;
    const { channel } = log.config;
    if (this.isChannelRemoved || this.#isOutdated) return null;
    if (this.isInMembers || this.isNamed) {
      return `${ordererName} is a member of ${channel}: remove it from the channel first, or remove the channel.`;
    }
    if (!peers.isActive(raft.leader)) return null;
    return `${ordererName} is still receiving blocks of ${channel}. Try again in a few seconds.`;
  }

  /**
   * Called when the channel starts. Lets this orderer serve the read subjects that all members
   * share, after a delay if it might have been removed while it was down.
   */
  confirmSoon(): void {
    const { clock, log } = this.#channel;
    // While block 0 is the only block, no member can have been removed.
    if (log.height === 1) this.#confirm();
    else clock.after(REMOVAL_NOTICE_WAIT_MS, () => this.#confirm());
  }

  #confirm(): void {
    if (this.#isConfirmed) return;
    this.#isConfirmed = true;
    this.#channel.host.eligibilityChanged();
  }

  warnIfRemoved(): void {
    const { orderer, configs, host, log, raft } = this.#channel;
    const { removedBy } = ownNodeOf(orderer, configs);
    if (removedBy === null) return;
    const what = `Block [${removedBy}] removed this orderer from channel ${log.config.channel}`;
    const text = `${what}: it has stopped ordering there and serves no block after [${log.height - 1}]`;
    host.logger.warn({ term: raft.term }, text);
  }

  /**
   * Called when a leader becomes known. From then on, this orderer learns of a removal from the
   * log.
   */
  leaderKnown(): void {
    this.#isOutdated = false;
    this.#isConfirmed = true;
    this.#channel.host.eligibilityChanged();
  }

  /**
   * Handles a report that a block removed this orderer from the channel. One report is enough,
   * because its effects are limited: until a leader is known, this orderer stops serving the read
   * subjects that all members share, and an administrator who has checked with the members can
   * delete the local copy. Ignores the report and returns false unless the sender has a newer
   * configuration.
   */
  receiveRemoval(from: string, block: number): boolean {
    const { host, log, raft } = this.#channel;
    if (block <= log.configAt.number || this.#isOutdated) return false;
    const text = `${from} reports that this orderer was removed from the channel at or before block [${block}]`;
    host.logger.warn({ term: raft.term }, text);
    this.#isOutdated = true;
    return true;
  }

  /**
   * Called before Raft applies a configuration, which may be the first one that lists this node.
   */
  applied({ config }: ConfigAt, index: Index): void {
    const { orderer, host, raft } = this.#channel;
    const id = ownNodeIn(config, orderer);
    this.#idInFrames = id ?? 0;
    if (id === null || id === raft.id) return;
    // Raft must first apply the earlier configurations, which removed this orderer's previous node
    // id.
    raft.applied(toIndex(index - 1));
    raft.takeId(id);
    host.logger.info({ term: raft.term }, `This data directory is node ${id} from now on`);
  }

  // The nodes.

  nodeNamed(name: string): MemberId | null {
    const node = nodeOf(this.#newest, name);
    return node === undefined ? null : (node.id as MemberId);
  }

  /** Returns an orderer's key from the latest configuration that lists it, applied or not. */
  keyOf(name: string): string | null {
    const { log, nodes } = this.#channel;
    return keyIn(this.#newest, name) ?? keyIn(log.config, name) ?? nodes.keyOfOrderer(name);
  }

  /** Returns whether only a configuration that is not in the local log could list this node id. */
  isFutureNode(node: number): boolean {
    return node >= this.#newest.nextNodeId;
  }

  /**
   * Returns the node that sent a frame, or null if no node of the channel could have sent it. A
   * node that is not in the local log yet is accepted only if it is the leader or no leader is
   * active, because an active leader will soon send the configuration that lists the node.
   */
  senderOf(sender: FrameSender): MemberId | null {
    const { log, raft, nodes, peers } = this.#channel;
    const id = log.senderOf(sender);
    if (id === null || !this.isFutureNode(id)) return id;
    const { leader } = raft;
    if (id !== leader && leader !== NO_MEMBER && peers.isActive(leader)) return null;
    nodes.noteUnconfirmed(id, sender.name);
    return id;
  }

  /**
   * Returns whether a multicast frame is addressed to this node. Also accepts the node id from a
   * config block that is not applied yet.
   */
  isRecipientOf(frame: { names(node: number): boolean }): boolean {
    const { orderer, raft } = this.#channel;
    const id = ownNodeIn(this.#newest, orderer);
    return frame.names(raft.id) || (id !== null && frame.names(id));
  }
}

/** Returns an orderer's signing key in a configuration, or null if the orderer is not listed. */
export const keyIn = ({ members, nodes }: ChannelConfig, name: string): string | null =>
  members.find((member) => member.name === name)?.key ??
  nodes.findLast((node) => node.name === name)?.key ??
  null;

/**
 * Finds this orderer's node in the committed configurations, which are sorted oldest first. Returns
 * its latest id and, if it was removed, the config block that removed it. Throws
 * `BAD_CONFIGURATION` if the directory is listed under a different name or key.
 */
export function ownNodeOf(own: Identity, committed: readonly ConfigAt[]) {
  const named = committed.findLastIndex(({ config }) => ownNodeIn(config, own) !== null);
  if (named < 0) return { id: UNLISTED_NODE_ID, removedBy: null };
  const { config } = committed[named]!;
  const { name, key } = config.nodes.find(({ directory }) => directory === own.directory)!;
  if (name !== own.ordererName || key !== own.publicKey) {
    throw new StartError(
      'BAD_CONFIGURATION',
      `This data directory belongs to ${name} with the key ${key} in channel ${config.channel}, but the orderer is ${own.ordererName} with the key ${own.publicKey}: give it its own name, seed and directory.`,
    );
  }
  return { id: ownNodeIn(config, own)!, removedBy: committed[named + 1]?.number ?? null };
}

/**
 * Returns the key that a configuration lists for this orderer if it differs from the orderer's own
 * key, and null otherwise.
 */
export function mismatchedKeyIn(config: ChannelConfig, { ordererName, publicKey }: Identity) {
  const member = config.members.find(({ name }) => name === ordererName);
  return member === undefined || member.key === publicKey ? null : member.key;
}
