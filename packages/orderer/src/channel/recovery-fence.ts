/**
 * Keeps a copy that lacks a recovery from acting for the channel.
 *
 * A recovery block carries the administrators' approvals and the hash of the block that it follows,
 * so it proves that the history has changed, whichever member supplies it (`history-checks.ts`).
 *
 *   state   | the copy                          | behavior
 *   ------- | --------------------------------- | ------------------------------------------------
 *   open    | lacks no known recovery           | normal
 *   waiting | lacks one, and may still apply it | follows and votes only on the recovered history
 *   forked  | can never apply it                | stopped with `CHANNEL_FORKED`
 *
 * Invariants:
 * - A fenced copy, which is waiting or forked, neither campaigns, leads nor serves the subjects that
 *   all members share. Both states are stored, and no block is deleted.
 * - Only a verified recovery fences a copy. A term or a silence can at most cause a check.
 * - A copy that has a recovery never follows a member that lacks it.
 * - Of two rival recoveries, the one with the higher rank wins (`rankOf`). If their
 *   ranks are equal, each fences the other, and the administrators must choose.
 */
import {
  type Block,
  type ConfigAt,
  equalBytes,
  findForkPoint,
  isRecovery,
  type Node,
  votersOf,
} from '@cairn/ledger';
import { type Message, type Term, toIndex } from '@cairn/raft';
import { type InfoFence, type InfoRecovery, rankOf } from '@cairn/transport';
import type { Conflict } from '../blocks/chain-log.ts';
import type { VerifiedConfig } from '../blocks/member-history.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import type { ChannelProblem } from '../state/problem.ts';
import { describeFork } from './fork-message.ts';
import { comparerOf, forkBoundsOf } from './fork-search.ts';
import { type CheckedMember, HistoryChecks, type HistoryRecord } from './history-checks.ts';
import { UnapprovedRecoveries } from './unapproved-recoveries.ts';

/** What the fence does to its channel. */
export interface FencedChannel {
  /** Ends all open submissions, stops leading or following, and stores at least this term. */
  stepDown(term: Term): void;
  fail(problem: ChannelProblem): void;
  /** Called when `isHeld` may have changed. */
  holdChanged(): void;
}

/** The recovery that a fenced copy lacks. */
interface MissingRecovery extends VerifiedConfig {
  search: 'due' | 'running' | 'done';
  /** Whether a fork was recorded against a lower rank, so that this history may include the copy. */
  readonly mayResume: boolean;
}

/** The only voter in a recovery block. */
const survivorIn = ({ config }: VerifiedConfig): Node => votersOf(config.config)[0]!;

const rankOfBlock = ({ header }: Block): number => rankOf(header.term);

/** Raft retransmits the messages that do not fit. */
const DEFERRED_MESSAGES_MAX = 32;

const ignore = (): void => {};

export class RecoveryFence {
  readonly checks: HistoryChecks;
  readonly unapproved: UnapprovedRecoveries;
  readonly #record;
  readonly #channel: FencedChannel;
  #state: 'open' | 'waiting' | 'forked' = 'open';
  #isStarting = true;
  /** The messages that arrived during the start. */
  readonly #deferred: Message[] = [];
  #forkedAt = 0;
  /** The recoveries that this copy has applied, oldest first. */
  readonly #recoveries: Block[];
  /** Null after a restart, until a member has supplied the block again. */
  #missing: MissingRecovery | null = null;
  /** The rank of the missing recovery if the copy is fenced, and otherwise that of its own. */
  #rank: number;
  /** The members that have that recovery, and the highest rank that their terms may have. */
  readonly #admitted = new Map<string, number>();

  constructor(
    record: HistoryRecord &
      Pick<ChannelRecord, 'store' | 'visible' | 'recoveries' | 'state' | 'problem'>,
    channel: FencedChannel,
  ) {
    this.#record = record;
    this.#channel = channel;
    this.#recoveries = [...record.recoveries];
    this.#rank = this.#own === null ? 0 : rankOfBlock(this.#own);
    this.checks = new HistoryChecks(record, (member) => this.#checked(member));
    this.unapproved = new UnapprovedRecoveries(record, this.checks);
  }

  get #own(): Block | null {
    return this.#recoveries.at(-1) ?? null;
  }

  get isFenced(): boolean {
    return this.#state !== 'open';
  }

  /** Whether this copy must not campaign or answer for the channel, which includes its start. */
  get isHeld(): boolean {
    return this.#isStarting || this.isFenced;
  }

  /** The rank of the latest recovery that this copy knows of. Lower ranks are abandoned. */
  get rank(): number {
    return this.#rank;
  }

  get info(): InfoFence | null {
    if (this.#state === 'open') return null;
    const forkedAt = this.#state === 'forked' ? this.#forkedAt : null;
    const { height } = this.#record.log;
    const abandonedBlocks = Math.max(0, height - (forkedAt ?? height));
    return { forkedAt, abandonedBlocks, recovery: this.#recoveryInfo };
  }

  get #recoveryInfo(): InfoRecovery | null {
    if (this.#missing === null) return null;
    const { number: block, timestampMs } = this.#missing.block.header;
    const hasRival = this.#own !== null && rankOfBlock(this.#own) === this.#rank;
    const isTied = this.#state === 'forked' && hasRival;
    return { block, orderer: survivorIn(this.#missing).name, timestampMs, isTied };
  }

  /** Restores the stored fence, and calls `done` once the other members have been checked. */
  start(done: (deferred: readonly Message[], hasTimedOut: boolean) => void): void {
    const { store, raft } = this.#record;
    const forkedAt = store.forkedAt();
    if (forkedAt !== null || store.awaitsRecovery()) {
      // The stored term is at least that of the missing recovery.
      this.#rank = Math.max(this.#rank, rankOf(raft.term));
      this.#state = 'waiting';
      if (forkedAt === null) this.liftIfDue();
      else this.#enterForked(forkedAt);
    }
    this.#channel.holdChanged();
    this.checks.start((hasTimedOut) => {
      this.#isStarting = false;
      this.#channel.holdChanged();
      done(this.#deferred.splice(0), hasTimedOut);
    });
  }

  // Filtering the members' messages.

  /** A vote or an acknowledgement must wait for the checks, which may show that it helps the old history. */
  defers(message: Message): boolean {
    if (this.#isStarting && this.#deferred.length < DEFERRED_MESSAGES_MAX)
      this.#deferred.push(message);
    return this.#isStarting;
  }

  /** Returns whether Raft may receive a message. If not, the sender's history is checked. */
  admits(message: Message): boolean {
    const rank = rankOf(message.term);
    if (rank <= this.#rank && this.#state === 'open' && !this.#mayBeAbandoned(message)) return true;
    const name = this.#record.nodes.nameOf(message.from);
    return name !== null && this.#isAdmitted(name, rank);
  }

  /**
   * A recovery takes the vote from every other node, and a node regains it only after it has the
   * recovery. Any other node that acts as a voter may be doing so on the old history.
   */
  #mayBeAbandoned({ type, from }: Message): boolean {
    if (this.#own === null || type === 'appendResponse' || type === 'heartbeatResponse')
      return false;
    return !this.#record.log.config.nodes.some(({ id, votes }) => votes && id === from);
  }

  /** Returns whether a member's invitation or report of a removal applies to this history. */
  admitsNoticeFrom(name: string): boolean {
    if (this.#state === 'open') {
      const isVoter = votersOf(this.#record.log.config).some((node) => node.name === name);
      if (this.#own === null || isVoter) return true;
    }
    return this.#isAdmitted(name, 0);
  }

  #isAdmitted(name: string, rank: number): boolean {
    if (rank <= (this.#admitted.get(name) ?? -1)) return true;
    this.checks.suspect(name, rank);
    return false;
  }

  // Learning of a recovery.

  #checked(member: CheckedMember): void {
    const { name, history, claimedRank } = member;
    const recoveries = history.later.filter(({ block }) => isRecovery(block));
    const latest = recoveries.findLast(({ block }) => this.unapproved.isApproved(member, block));
    const rival = latest === undefined ? recoveries.at(-1)?.block : undefined;
    // A recovery of a lower rank is already abandoned.
    const isIgnored = rival !== undefined && rankOfBlock(rival) >= this.#rank;
    this.unapproved.checked(member, isIgnored ? rival : undefined, this.#recoveries);
    if (latest === undefined) {
      const hasOwn = history.common.number >= (this.#own?.header.number ?? 0);
      if (rival === undefined && hasOwn && !this.isFenced) this.#admit(name, claimedRank);
    } else if (this.#isToFollow(latest)) {
      if (!this.#isMissing(latest)) this.#fence(latest, member);
      if (this.#missing === null) return;
      this.#admit(name, claimedRank);
      this.#locateFork(this.#missing, member);
    }
  }

  #admit(name: string, claimedRank: number): void {
    this.#admitted.set(name, Math.max(claimedRank, this.#rank));
  }

  #isMissing({ block }: VerifiedConfig): boolean {
    return this.#missing !== null && equalBytes(this.#missing.block.hash, block.hash);
  }

  /** A copy that lacks two recoveries of equal rank waits for one that has a leader. */
  #isToFollow(recovery: VerifiedConfig): boolean {
    const rank = rankOfBlock(recovery.block);
    if (rank !== this.#rank) return rank > this.#rank;
    if (this.#missing === null || this.#isMissing(recovery)) return true;
    const { leader, peers } = this.#record;
    return this.#state === 'waiting' && leader.isMissingFor(0, peers);
  }

  #fence(recovery: VerifiedConfig, { name }: CheckedMember): void {
    const { store, host, state } = this.#record;
    const { number, term } = recovery.block.header;
    const rank = rankOfBlock(recovery.block);
    const isOpen = this.#state === 'open';
    const isForked = this.#state === 'forked';
    this.#rank = rank;
    this.#admitted.clear();
    if (isOpen) {
      this.#state = 'waiting';
      const text = `${name} has a recovery at block [${number}] that this orderer lacks: it does not act for the channel until it has that block`;
      host.logger.warn({}, text);
    }
    this.#channel.holdChanged();
    // A channel that has failed for another reason must write nothing. It is checked when reopened.
    if (state === 'failed' && !isForked) return;
    const mayResume = isForked && rank > rankOf(this.#record.raft.term);
    this.#missing = { ...recovery, search: 'due', mayResume };
    if (isOpen) store.markAwaitsRecovery(ignore);
    this.#channel.stepDown(term as Term);
    if (isForked) this.#enterForked(this.#forkedAt);
  }

  // Deciding whether the recovery can be applied.

  #locateFork(missing: MissingRecovery, member: CheckedMember): void {
    if (missing.search !== 'due') return;
    missing.search = 'running';
    const { log } = this.#record;
    const bounds = forkBoundsOf(this.checks, member, log.height);
    const { high } = bounds;
    const isBlocked = high < log.height || this.#reusesNodeId(member);
    if (isBlocked && this.#state === 'waiting') this.stop(high);
    findForkPoint(bounds, comparerOf(this.checks, member), ({ low, high: number }) => {
      missing.search = low < number ? 'due' : 'done';
      if (low < number || this.#missing !== missing) return;
      if (isBlocked || number < high) this.stop(number);
      else if (missing.mayResume) this.#resume();
    });
  }

  /**
   * Returns whether an uncommitted config block gives another orderer the node id of the recovery.
   * This copy would then drop the leader's frames, so Raft could never replace that block.
   */
  #reusesNodeId({ history }: CheckedMember): boolean {
    const { log } = this.#record;
    const first = history.later.find(({ block }) => isRecovery(block))!;
    const own = log.entryOfBlock(first.block.header.number)?.block;
    if (own != null && equalBytes(own.hash, first.block.hash)) return false;
    return log.newest.state.config.config.nextNodeId > survivorIn(first).id;
  }

  /**
   * Called when a member that has the missing recovery contradicts a committed entry. The blocks may
   * all be shared, if the old history committed only the no-op of an election.
   */
  contradicted({ index }: Conflict): void {
    const { blocks, log } = this.#record;
    this.stop(blocks.heightAt(toIndex(index - 1), log.base));
  }

  /** Durably stops this copy, whose blocks differ from those of the channel from `number` on. */
  stop(number: number): void {
    const { store, raft, state } = this.#record;
    if (this.#state === 'forked' ? number === this.#forkedAt : state === 'failed') return;
    // Block 0 is the channel's identity, and so is always shared.
    const forkedAt = Math.max(1, number);
    store.markForked(forkedAt, ignore);
    this.#channel.stepDown(raft.term);
    this.#enterForked(forkedAt);
  }

  /** Stops this copy at an operator's request, but only if its own recovery is unapproved. */
  stopIfUnapproved(): void {
    const forkedAt = this.unapproved.giveUp();
    if (forkedAt !== null && this.#state !== 'forked') this.stop(forkedAt);
  }

  #enterForked(number: number): void {
    this.#state = 'forked';
    this.#forkedAt = number;
    const { orderer, log } = this.#record;
    const problem = describeFork(this.info!, orderer.ordererName, log.config.channel);
    this.#channel.fail(problem);
    // The search for the fork point and later recoveries refine the description.
    this.#record.problem = problem;
  }

  /** Reopens a forked copy that a later recovery has made part of the channel's history again. */
  #resume(): void {
    const { store, host } = this.#record;
    host.logger.info({}, 'A later recovery includes all blocks of this orderer, so it rejoins');
    store.markAwaitsRecovery(() => host.rejoin());
  }

  // Applying the recovery.

  applied(block: Block, config: ConfigAt): void {
    this.checks.addConfig(config);
    if (!isRecovery(block)) return;
    this.#recoveries.push(block);
    if (this.#state === 'open') this.#rank = rankOfBlock(block);
  }

  /** Lifts the fence once the recovery is visible, so that a restart cannot undo it. */
  liftIfDue(): void {
    if (this.#state !== 'waiting' || this.#own === null) return;
    const { store, visible, host } = this.#record;
    const { number } = this.#own.header;
    const isOwn = this.#missing === null || equalBytes(this.#missing.block.hash, this.#own.hash);
    const rank = rankOfBlock(this.#own);
    if (visible.height <= number || rank < this.#rank || (rank === this.#rank && !isOwn)) return;
    this.#state = 'open';
    this.#missing = null;
    this.#rank = rank;
    store.clearFork(ignore);
    host.logger.info({}, `This orderer has applied the recovery at block [${number}]`);
    this.#channel.holdChanged();
  }
}
