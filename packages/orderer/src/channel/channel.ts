/**
 * One channel on one orderer: its processing pass (*turn*), the inputs that cause a turn, and its
 * shutdown. The fields and the constructor come last.
 *
 * An input (a message, a tick, a submission, a completed write or one of a component's timers)
 * changes state and marks the channel dirty. `runTurn` then does all work that has become possible,
 * in this order: propose, send, write, apply. The channel's components share one `ChannelRecord`
 * (`state/channel-record.ts`) and hold no reference to the channel itself. Nothing here blocks: time,
 * randomness, the bus and the disk are all injected.
 *
 * Invariants, in addition to those in `replica.ts`:
 * - Each entry is applied once, in order, and only after it is committed and on the local disk.
 * - A fenced copy proposes nothing (`recovery-fence.ts`).
 * - A failed channel neither votes nor acknowledges, but still serves its visible blocks.
 * - After losing leadership, this orderer proposes nothing and rejects queued transactions,
 *   reporting that they were never ordered.
 * - The ids of an applied block stay in memory until the id index has persisted them.
 * - A channel is quiescent only while Raft is the only component that depends on ticks.
 */

import {
  type BlockJsonContext,
  type ChannelConfig,
  type ConfigAt,
  type OrdererName,
  toHex,
} from '@cairn/ledger';
import {
  type Effects,
  type Entry,
  faultOf,
  type HardState,
  type Index,
  type MemberId,
  type Message,
  type MessageFault,
  NO_MEMBER,
  type RaftEvent,
  type RaftStatus,
  type RaftStatusSummary,
  type Term,
} from '@cairn/raft';
import type { ScrubPosition, ScrubStep } from '@cairn/store';
import { encodeHeaderReply } from '../blocks/block-json.ts';
import type { LogView } from '../blocks/chain-log.ts';
import { MEMBERS_USER } from '../blocks/log-reader.ts';
import { Certification } from '../certify/certification.ts';
import { assert } from '../errors.ts';
import type { CommitNotice, Heartbeat } from '../frames/index.ts';
import type { JoinRequest } from '../membership/join-requests.ts';
import { NodeChanges } from '../membership/node-changes.ts';
import { Membership } from '../membership/own-membership.ts';
import {
  type ChangeOutcome,
  type SettingsChange,
  SettingsChanges,
} from '../membership/settings-changes.ts';
import { BlockLogger } from '../order/block-logger.ts';
import { LINGER_TIMEOUT_MS_MIN, Proposer } from '../order/proposer.ts';
import type { BlockRejection } from '../order/rejected-block.ts';
import { Replica } from '../order/replica.ts';
import type { ChannelIdentity } from '../order/submissions/reply-writer.ts';
import {
  type ReplyToRequest,
  SubmitRequest,
  type SubmittedFrame,
} from '../order/submissions/request.ts';
import {
  type StoppedCode,
  type SubmissionRejection,
  Submissions,
} from '../order/submissions/submissions.ts';
import { UnverifiedAppends } from '../order/unverified-appends.ts';
import type { IncompatibleOrderer } from '../release.ts';
import { ChannelRepair } from '../repair/channel-repair.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import type { ChannelProblem, ChannelState } from '../state/problem.ts';
import type { QuorumCheckCallback } from '../state/quorum-checks.ts';
import { Campaigns } from './campaigns.ts';
import { ForkWatch } from './fork-watch.ts';
import { Leadership } from './leadership.ts';
import { QuorumHealth } from './quorum-health.ts';
import { RecoveryFence } from './recovery-fence.ts';
import { TermLimit } from './term-limit.ts';

export class Channel {
  // The processing pass (turn).

  /**
   * Does all work that is currently possible. The host merges the writes of all channels into one
   * disk transaction.
   */
  runTurn(): void {
    const { raft, quorumChecks } = this.#record;
    if (this.#record.state === 'failed') return;
    this.quiescence.wake(raft);
    this.leadership.transferIfDue();
    this.campaigns.startIfDue();
    if (this.#hasFetchedPrunedBlocks) raft.readable();
    this.#hasFetchedPrunedBlocks = false;
    for (;;) {
      if (this.#mayPropose()) this.#propose();
      // A waiting reader may need a block that was applied just now.
      if (this.#isCommitWanted) raft.persistCommit();
      if (this.isLeader) quorumChecks.advance();
      if (!raft.hasEffects()) break;
      this.#runEffects(raft.take());
      if (this.state === 'failed') return;
    }
    this.#writeIndexIfDue();
    this.#advanceVisible();
    this.fence.liftIfDue();
    this.certification.advance();
  }

  #advanceVisible(): void {
    const { blocks, log } = this.#record;
    this.visible.advance(blocks.heightAt(this.#replica.commitOnDisk, log.base));
  }

  #mayPropose(): boolean {
    return this.#hasProposal() && this.state === 'active' && !this.#record.host.diskReserve.isSpent;
  }

  #hasProposal(): boolean {
    if (!this.#record.raft.isLeader) return false;
    return this.submissions.queue.count > 0 || this.#nodeChanges.isPending;
  }

  #propose(): void {
    assert(!this.fence.isFenced, 'a fenced copy must not propose');
    // Raft rejects proposals during a leadership transfer, so building a block would be wasted work.
    if (this.#proposer.isConfigPending || this.#record.raft.isTransferring) return;
    if (this.#nodeChanges.isLeaderLeaving && this.leadership.transferToAny()) return;
    if (!this.#nodeChanges.proposeNext()) this.#proposer.proposeQueued();
  }

  #runEffects(effects: Effects): void {
    for (const event of effects.events) this.#handleRaftEvent(event);
    for (const message of effects.send) this.#record.link.send(message);
    if (effects.write !== null) this.#replica.write(effects.write);
    if (effects.afterWrite.length > 0) this.#replica.sendAfterWrite(effects.afterWrite);
    if (effects.commit.length > 0) this.#apply(effects.commit);
  }

  /**
   * Applies entries. Raft's `takeCommitted` returns only entries that are committed and on the
   * local disk.
   */
  #apply(entries: readonly Entry[]): void {
    const { raft, host, clock, log, backlog } = this.#record;
    const nowMs = clock.monotonicMs();
    const commit = host.knownCommit();
    for (const { index } of entries) {
      const { timestampMs: previousMs, config: before } = log.base.state;
      const { term, kind, block, state } = log.advance(index);
      if (block !== null) {
        backlog.add(block, nowMs);
        this.certification.applied(block, previousMs);
        this.counters.transactions += block.body.count;
        if (kind === 'config') {
          this.#applyConfig(state.config, before, index);
          this.fence.applied(block, state.config);
          host.eligibilityChanged();
        } else {
          // Only data blocks count towards disk growth. A config block can carry the timestamp of
          // the genesis block, which would date the start of the growth far too early.
          host.diskGrowth.committed(block.header.timestampMs, block.bytes.length);
        }
        if (raft.isLeader) {
          host.publishEvent(encodeHeaderReply(block, this.naming));
          host.batchPause.committed(host, this.submissions.openRequests);
        }
        this.#blockLogger.applied(block.header.number, index, commit, nowMs);
      }
      this.submissions.committed(index, term, block, nowMs);
    }
    raft.applied(entries.at(-1)!.index);
  }

  #applyConfig(config: ConfigAt, before: ConfigAt, index: Index): void {
    const { raft, host } = this.#record;
    this.transactions.addConfig(config);
    this.nodes.addConfig(config);
    const ticks = config.config.raft;
    raft.setTicks(ticks);
    if (ticks.tickMs !== before.config.raft.tickMs) host.ticksChanged(ticks.tickMs);
    this.#settings.applied(config);
    this.membership.applied(config, index);
  }

  /** Writes a batch of the id index together with a commit index that covers the batch. */
  #writeIndexIfDue(): void {
    const { raft, host, clock, backlog } = this.#record;
    if (!backlog.isDue(clock.monotonicMs())) return;
    if (this.#replica.isCommitBehind) {
      raft.persistCommit();
      if (raft.hasEffects()) this.#runEffects(raft.take());
    }
    const batch = backlog.stage(host.crypto);
    this.#replica.writeIndex({ ...batch, roots: this.certification.tree.stage(batch.mark) });
  }

  #handleRaftEvent(event: RaftEvent): void {
    if (event.type === 'trace') this.membership.logTrace(event);
    this.#record.host.noticed(event);
    this.leader.observe(event, this.counters);
    this.campaigns.observe(event);
    if (event.type === 'leader' && event.to !== NO_MEMBER) this.membership.leaderKnown();
    if (event.type === 'leader' && event.to === this.nodeId) this.#leadershipGained();
    else if (event.type === 'role' && event.role !== 'leader') this.#leadershipLost();
  }

  #leadershipGained(): void {
    const { host } = this.#record;
    this.time.elected();
    this.peers.elected();
    host.leadershipChanged(true);
    const text = `Start accepting requests as Raft leader at block [${this.height - 1}]`;
    host.logger.info({ term: this.term }, text);
  }

  #leadershipLost(): void {
    this.#proposer.stop();
    this.#settings.end();
    this.submissions.lostLeadership(this.state === 'stopping' ? 'STOPPING' : 'NOT_LEADER');
    this.#record.host.leadershipChanged(false);
  }

  // The inputs on the path of a transaction.

  submit(frame: SubmittedFrame, timeoutMs: number, reply: ReplyToRequest, user?: string): void {
    const { host, clock } = this.#record;
    const nowMs = clock.monotonicMs();
    const { sentWithinMs } = frame;
    const firstSentAtMs =
      sentWithinMs === undefined ? undefined : (this.time.nowMs ?? 0) - sentWithinMs;
    const request = new SubmitRequest(frame, nowMs, nowMs + timeoutMs, reply, user, firstSentAtMs);
    const rejection = this.currentRejection();
    if (rejection !== null) return this.submissions.outcomes.rejectRequest(request, rejection);
    if (frame.mayLinger && timeoutMs >= LINGER_TIMEOUT_MS_MIN) this.#proposer.lingerIfIdle();
    else this.#proposer.stopLingering();
    this.submissions.receive(request);
    host.markDirty();
  }

  /** Handles a message from an authenticated member. */
  receive(message: Message): void {
    const { host } = this.#record;
    // A message shows that another member is running, so a failed replica stops serving the read
    // subjects that all members share. It serves them until then in case all other members have
    // stopped too.
    if (this.#record.state === 'failed') return host.leaveSharedEndpoints();
    // When the disk is full, drop the message. The sender will retransmit it.
    if (host.diskReserve.isSpent) return;
    if (this.fence.defers(message)) return;
    if (message.type === 'append' && this.#appends.isHeld(message, this.#stepLater)) return;
    this.#step(message);
  }

  readonly #stepLater = (message: Message): void => {
    if (this.takesPart && this.fence.admits(message)) this.#step(message);
  };

  #step(message: Message): void {
    const { raft, host, clock } = this.#record;
    this.quiescence.wake(raft);
    const nowMs = clock.monotonicMs();
    this.peers.receivedMessage(message, nowMs);
    if (message.type === 'timeoutNow') this.campaigns.acceptTransfer();
    const outcome = this.#replica.step(message);
    this.peers.noteCommit(nowMs);
    if (outcome?.kind === 'conflict') {
      if (this.fence.isFenced) this.fence.contradicted(outcome.conflict);
      else this.#forks.suspect(outcome.conflict);
    } else if (outcome !== null) {
      const { reason, evidence } = outcome;
      host.keepEvidence(reason, evidence);
      this.fail({ code: reason, message: `Block rejected: ${outcome.message}.` });
    }
    this.#scheduleTurnIfNeeded(nowMs);
  }

  /** Called when all writes up to `seq` are on disk. */
  persisted(seq: number, hard: HardState | null): void {
    const { raft, host, clock } = this.#record;
    this.#replica.persisted(seq, hard);
    if (this.#record.state !== 'failed') {
      this.quiescence.wake(raft);
      raft.persisted(seq);
      this.peers.noteCommit(clock.monotonicMs());
      this.#replica.chainNoop();
      this.#replica.release();
    } else if (this.fence.isFenced) {
      // A forked copy runs no further turn, but the other members need its latest config block.
      this.#advanceVisible();
    }
    host.markDirty();
  }

  /** Called when the staged batch of the id index is on disk. */
  indexed(): void {
    const { clock, ids, backlog } = this.#record;
    for (const block of backlog.staged(clock.monotonicMs())) ids.remove(block);
    this.certification.tree.staged();
  }

  // Other inputs.

  /** Starts the channel with an early pre-vote instead of waiting for an election timeout. */
  start(): void {
    const { raft, host } = this.#record;
    this.membership.confirmSoon();
    this.membership.warnIfRemoved();
    this.fence.start((deferred, hasTimedOut) => {
      // Members that start together give up on a silent member together, and would split the vote.
      if (!hasTimedOut && this.state === 'active' && !this.fence.isFenced) {
        this.quiescence.wake(raft);
        raft.campaign();
        host.markDirty();
      }
      // These come second, so that the new pre-vote does not compete with one that it just granted.
      for (const message of deferred)
        if (this.takesPart && this.fence.admits(message)) this.receive(message);
    });
  }

  /** Issues the write immediately, because a channel that fails next runs no further turn. */
  #stepDown(term: Term): void {
    const { raft, host } = this.#record;
    const hasFailed = this.state === 'failed';
    if (!hasFailed) {
      this.quiescence.wake(raft);
      // No receipt may follow, even for an entry that the old history has already committed.
      this.submissions.endAll('NOT_LEADER');
    }
    raft.stepDown(term);
    raft.persistCommit();
    const effects = raft.take();
    if (!hasFailed) this.#runEffects({ ...effects, send: [], afterWrite: [] });
    else if (effects.write !== null) this.#replica.write(effects.write);
    host.markDirty();
  }

  /** Advances one tick, after applying the ticks skipped while quiescent. */
  tick(): void {
    const { raft, clock, quorumChecks } = this.#record;
    if (this.#record.state === 'failed') return this.quiescence.begin(Number.POSITIVE_INFINITY);
    const missed = this.quiescence.takeMissedTicks();
    assert(missed > 0, 'a tick must not be applied twice');
    raft.passQuietTicks(missed - 1);
    if (this.quiescence.isQuiescent && raft.tickQuietly(this.#sendHeartbeat)) {
      return this.quiescence.begin(raft.quietTicks);
    }
    raft.tick();
    if (this.#replica.isCommitBehind) raft.persistCommit();
    const nowMs = clock.monotonicMs();
    this.campaigns.updateHoldBack();
    // A leader with a full disk transfers leadership, but only if a majority of the voters still
    // has space for new blocks.
    if (this.isOutOfSpace && !this.quorum.isOutOfSpace) this.leadership.requestTransfer();
    this.submissions.sweep(nowMs);
    if (this.isLeader) quorumChecks.retransmit();
    this.visible.sweep(nowMs);
    this.#scheduleTurnIfNeeded(nowMs);
    if (this.#isIdle) this.quiescence.begin(raft.quietTicks);
  }

  readonly #sendHeartbeat = (to: MemberId, commit: Index): void =>
    this.#record.link.sendHeartbeat(to, commit);

  /**
   * Fast path for heartbeats that only show that the sender is alive. Returns false if the
   * heartbeat must go through `receive` instead.
   */
  hearQuietHeartbeat(from: MemberId, heartbeat: Heartbeat): boolean {
    const { raft, clock } = this.#record;
    if (!this.takesPart) return false;
    if (heartbeat.type === 'heartbeat') {
      const { term, commit } = heartbeat;
      if (!raft.hearQuietHeartbeat(from, term as Term, commit as Index)) return false;
      // This heartbeat resets the election timeout.
      this.quiescence.takeMissedTicks();
      if (this.quiescence.isQuiescent) this.quiescence.begin(raft.quietTicks);
    } else if (heartbeat.probe !== 0) return false;
    else if (!raft.hearQuietResponse(from, heartbeat.term as Term)) return false;
    this.peers.received(from, clock.monotonicMs());
    return true;
  }

  /**
   * Returns the reason why no honest member could have sent this message, or null if the message is
   * plausible. This check runs before any other processing.
   */
  faultOf(message: Message): MessageFault | null {
    return faultOf(message, this.#record.raft, this.#termLimit.for(message));
  }

  /**
   * Handles an orderer's request to add its data directory as a node. Only the leader can propose
   * this.
   */
  receiveJoinRequest(from: string, request: JoinRequest): void {
    if (!this.isLeader) return;
    this.#nodeChanges.joining.received(from, request);
    this.#record.host.markDirty();
  }

  /**
   * Handles another orderer's report that this orderer was removed. The report is ignored while a
   * leader is known, because the log is then authoritative.
   */
  receiveRemoval(from: string, block: number): void {
    this.membership.cancelStalledJoin(block);
    const isWaiting =
      this.#record.state === 'failed'
        ? this.membership.awaitsInvitation
        : this.leaderName === null || this.membership.isLearnerWithoutLeader;
    if (!isWaiting || !this.membership.receiveRemoval(from, block)) return;
    // This orderer will not learn the outcome of its pending submissions.
    this.submissions.endAll('NOT_LEADER');
    this.#record.host.eligibilityChanged();
  }

  /** Handles a member's request for this orderer's commit point, or its reply to such a request. */
  receiveCommitNotice(from: MemberId, notice: CommitNotice): void {
    if (this.#record.state === 'failed') return;
    const number = this.#forks.receive(from, notice);
    if (number === null) return;
    this.fence.stop(number);
    this.#forks.keepEvidence(number);
  }

  /**
   * Fetches a pruned block that another member needs. Raft sends that member nothing more until the
   * block is available, and retries on each heartbeat. Raft is notified in the next processing
   * pass, because it might be handling a message right now.
   */
  fetchForMember(number: number): void {
    const done = (isFound: boolean): void => {
      this.#hasFetchedPrunedBlocks ||= isFound;
      if (isFound) this.#record.host.markDirty();
    };
    this.fetcher.fetch(number, done, { user: MEMBERS_USER });
  }

  /** Sends lagging members the entries whose read was postponed. */
  resumeReplication(): void {
    const { raft, clock } = this.#record;
    if (this.#record.state === 'failed') return;
    this.quiescence.wake(raft);
    raft.readable();
    this.#scheduleTurnIfNeeded(clock.monotonicMs());
  }

  /**
   * Runs a quorum check to confirm that this orderer is still the leader. Call this on the leader
   * before sending a reply that must be linearizable.
   */
  checkQuorum(done: QuorumCheckCallback): void {
    const { host, quorumChecks } = this.#record;
    quorumChecks.request(done);
    host.markDirty();
  }

  configure(change: SettingsChange, reply: (outcome: ChangeOutcome) => void): void {
    const rejection = this.currentRejection() ?? (this.quorum.isOutOfSpace ? 'DISK_FULL' : null);
    if (rejection !== null) return reply({ code: rejection });
    this.quiescence.wake(this.#record.raft);
    this.#settings.receive(change, reply);
  }

  // Deciding whether a turn is needed.

  /**
   * Immediately sends the messages that need no disk write, and schedules a processing pass for any
   * other work.
   */
  #scheduleTurnIfNeeded(nowMs: number): void {
    const { raft, host, link } = this.#record;
    if (this.state === 'failed') return;
    if (raft.hasOnlyMessages) {
      for (const message of raft.takeMessages()) link.send(message);
    }
    if (this.#hasWork(nowMs)) host.markDirty();
  }

  /**
   * Returns whether `runTurn` would do anything. This must be cheap, because it runs on every tick
   * and heartbeat of an idle channel.
   */
  #hasWork(nowMs: number): boolean {
    const { raft, quorumChecks } = this.#record;
    return (
      raft.hasEffects() ||
      quorumChecks.isPending ||
      this.#hasProposal() ||
      this.#record.backlog.isDue(nowMs) ||
      this.#isCommitWanted
    );
  }

  /**
   * Whether a reader is waiting for a committed block that the persisted commit index does not
   * cover yet.
   */
  get #isCommitWanted(): boolean {
    if (!this.#replica.isCommitBehind) return false;
    return this.certification.isWanted || this.visible.hasWaiterBelow(this.height);
  }

  /** Whether Raft is the only component that needs ticks. */
  get #isIdle(): boolean {
    return (
      !this.#replica.isCommitBehind &&
      this.submissions.openRequests === 0 &&
      !this.#record.quorumChecks.isPending &&
      this.submissions.queue.count === 0 &&
      this.visible.waiting === 0 &&
      this.#record.backlog.blocks === 0
    );
  }

  // Shutdown.

  /** Starts a leadership transfer. Returns true once this orderer has no leadership to transfer. */
  prepareToStop(): boolean {
    if (this.#record.state === 'active') this.#record.state = 'stopping';
    return !this.isLeader || !this.leadership.transferToAny();
  }

  /** Ends all pending requests. Visible blocks can still be read afterwards. */
  endAll(code: StoppedCode | 'STOPPING' = 'STOPPING'): void {
    this.#proposer.stop();
    this.#settings.end();
    this.submissions.endAll(code);
    this.visible.endAll();
    this.certification.end();
  }

  /**
   * Stops the channel on this orderer. It stops voting and acknowledging, but still serves its
   * blocks.
   */
  fail(problem: ChannelProblem): void {
    const { host } = this.#record;
    if (this.#record.state === 'failed') return;
    this.#record.problem = problem;
    host.logger.error({ code: problem.code }, problem.message);
    this.#shutDown(this.#stoppedCode);
    if (problem.code === 'CHANNEL_FORKED') host.leaveSharedEndpoints();
  }

  /** Stops the channel before this orderer deletes it. */
  leave(): void {
    this.fence.checks.close();
    if (this.#record.state === 'failed') return;
    this.#record.host.logger.info(
      { term: this.term },
      `This orderer is leaving channel ${this.name}`,
    );
    this.#shutDown('STOPPING');
  }

  #shutDown(code: StoppedCode | 'STOPPING'): void {
    this.#record.state = 'failed';
    this.endAll(code);
    this.#record.host.leadershipChanged(false);
  }

  // State.

  get state(): ChannelState {
    return this.#record.state;
  }

  get problem(): ChannelProblem | null {
    return this.#record.problem;
  }

  get rejectedBlock(): BlockRejection | null {
    return this.#replica.rejectedBlock;
  }

  get catchUpMsLeft(): number | null {
    return this.#blockLogger.catchUpMsLeft(this.#record.clock.monotonicMs());
  }

  get status(): RaftStatus {
    return this.#record.raft.status;
  }

  /** The frequently changing subset of `status`, which is cheap to read. */
  get statusSummary(): RaftStatusSummary {
    return this.#record.raft.statusSummary;
  }

  get term(): number {
    return this.#record.raft.term;
  }

  get isLeader(): boolean {
    return this.leader.isSelf;
  }

  get leaderName(): OrdererName | null {
    return this.leader.name;
  }

  /**
   * This orderer's Raft id, or `UNLISTED_NODE_ID` until an applied configuration lists its data
   * directory.
   */
  get nodeId(): MemberId {
    return this.#record.raft.id;
  }

  get isDrained(): boolean {
    return this.#record.host.spread.isDrained;
  }

  get isDiskHung(): boolean {
    return this.#record.host.diskWatch.isHung;
  }

  get isOutOfSpace(): boolean {
    return this.#record.host.diskReserve.isLow;
  }

  get height(): number {
    return this.#record.log.height;
  }

  get configAt(): ConfigAt {
    return this.#record.log.configAt;
  }

  get config(): ChannelConfig {
    return this.#record.log.config;
  }

  /** Reads every committed record once to detect corruption. */
  scrub(from?: ScrubPosition): Generator<ScrubStep, void> {
    return this.#record.store.scrub(from);
  }

  /**
   * Whether this orderer can replicate and acknowledge: the channel has not failed and the disk is
   * writable.
   */
  get takesPart(): boolean {
    return this.#record.state !== 'failed' && !this.#record.host.diskReserve.isSpent;
  }

  currentRejection(): SubmissionRejection | null {
    if (this.#record.state === 'failed') return this.#stoppedCode;
    if (this.#record.state === 'stopping') return 'STOPPING';
    return this.#record.raft.isLeader ? null : 'NOT_LEADER';
  }

  get incompatibleMembers(): readonly IncompatibleOrderer[] {
    return this.#record.link.versions.incompatibleAmong(this.config.members);
  }

  get #stoppedCode(): StoppedCode {
    return this.#record.problem?.code === 'CHANNEL_FORKED' ? 'CHANNEL_FORKED' : 'CHANNEL_FAILED';
  }

  // Components.

  /**
   * Whether the channel is scheduled for the next processing pass. Only `TurnScheduler` changes
   * this flag.
   */
  isDue = false;
  readonly name: string;
  readonly identity: ChannelIdentity;
  /** The names that the JSON form of a block uses in place of ids. */
  readonly naming: BlockJsonContext;
  readonly repair: ChannelRepair;
  readonly membership: Membership;
  readonly quorum: QuorumHealth;
  readonly campaigns: Campaigns;
  readonly leadership: Leadership;
  readonly submissions: Submissions;
  readonly certification: Certification;
  readonly fence: RecoveryFence;

  // The parts of the record that the rest of the orderer may use.
  readonly log: LogView;
  readonly channelId;
  readonly damage;
  readonly blocks;
  readonly transactions;
  readonly keys;
  readonly nodes;
  readonly fetcher;
  readonly counters;
  readonly quiescence;
  readonly visible;
  readonly peers;
  readonly time;
  readonly leader;

  readonly #record: ChannelRecord;
  readonly #replica: Replica;
  readonly #nodeChanges: NodeChanges;
  readonly #forks: ForkWatch;
  readonly #proposer: Proposer;
  readonly #settings: SettingsChanges;
  readonly #termLimit: TermLimit;
  readonly #appends: UnverifiedAppends;
  readonly #blockLogger: BlockLogger;
  #hasFetchedPrunedBlocks = false;

  constructor(record: ChannelRecord) {
    this.#record = record;
    const { host, raft, log, channelId } = record;
    const { channel } = log.config;
    this.name = channel;
    this.channelId = channelId;
    this.identity = { channel, channelId: toHex(channelId) };
    this.damage = record.damage;
    this.log = log;
    this.blocks = record.blocks;
    this.transactions = record.transactions;
    this.keys = record.keys;
    this.nodes = record.nodes;
    this.naming = { channel, channelId, nameOf: (id) => this.nodes.nameOf(id) };
    this.fetcher = record.fetcher;
    this.counters = record.counters;
    this.quiescence = record.quiescence;
    this.repair = new ChannelRepair(record);
    this.visible = record.visible;
    this.peers = record.peers;
    this.time = record.time;
    this.membership = new Membership(record);
    this.leader = record.leader;
    this.quorum = new QuorumHealth(record);
    this.fence = new RecoveryFence(record, {
      stepDown: (term) => this.#stepDown(term),
      fail: (problem) => this.fail(problem),
      holdChanged: () => {
        this.campaigns.updateHoldBack();
        host.eligibilityChanged();
      },
    });
    this.campaigns = new Campaigns(record, this.fence);
    this.leadership = new Leadership(record, this.membership, this.quorum);
    const noteDamage = (error: unknown) => this.leadership.noteDamage(error);
    this.submissions = new Submissions(record, this.quorum, noteDamage);
    this.#replica = new Replica(record);
    this.#forks = new ForkWatch(record);
    this.certification = new Certification(record, this.#forks);
    this.#proposer = new Proposer(record, this.submissions, this.#replica);
    this.#nodeChanges = new NodeChanges(record, this.certification, this.#proposer);
    this.#settings = new SettingsChanges(record, this.certification, this.#proposer);
    this.#termLimit = new TermLimit(record);
    this.#appends = new UnverifiedAppends(record);
    this.#blockLogger = new BlockLogger(host.logger, raft);
  }
}
