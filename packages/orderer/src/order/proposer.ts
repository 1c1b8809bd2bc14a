/**
 * Builds blocks on the leader and proposes them to Raft: data blocks from the queued transactions,
 * and config blocks for `settings-changes.ts` and `node-changes.ts`.
 *
 * Invariants:
 * - Each block is chained to the latest block in the leader's log, so several can be in flight.
 * - No block is proposed while the log holds an unapplied config block (the *fence*). Limits and
 *   members therefore never come from a configuration that could still be truncated.
 * - A block's timestamp is the median of the voters' clocks (`time.ts`) or the previous block's
 *   timestamp, whichever is later, so timestamps never decrease.
 * - The leader proposes nothing that followers would reject: no oversized transaction, no invalid
 *   configuration change, and no configuration without its approvals.
 */
import {
  type Approval,
  type Block,
  type ChannelConfig,
  checkApprovals,
  checkSuccession,
  configBlockPart,
} from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform';
import type { ProposeResult } from '@cairn/raft';
import { nextBlock } from '../blocks/next-block.ts';
import { assert } from '../errors.ts';
import { PAUSE_MS_MAX } from '../resources/batch-pause.ts';
import type { ChannelRecord } from '../state/channel-record.ts';
import { countReason } from '../telemetry.ts';
import type { Replica } from './replica.ts';
import { canPostpone, decideBatch } from './submissions/batcher.ts';
import { bodyParts } from './submissions/queue.ts';
import type { Submissions } from './submissions/submissions.ts';

/** Interval at which a leader checks whether it has clock readings from the other voters. */
const CLOCK_POLL_MS = 2;

/** How long a block can wait for the batches that a linger hint has announced. */
export const LINGER_MS = 10;
/** A request with a shorter timeout does not linger, because it could miss its deadline. */
export const LINGER_TIMEOUT_MS_MIN = 1_000;

type AcceptedProposal = Extract<ProposeResult, { ok: true }>;

export class Proposer {
  readonly #channel;
  readonly #submissions: Submissions;
  readonly #replica: Replica;
  #timer: Cancellable | null = null;
  /** No data block is cut while this timer runs. */
  #linger: Cancellable | null = null;

  constructor(
    channel: Pick<
      ChannelRecord,
      'channelId' | 'crypto' | 'log' | 'clock' | 'raft' | 'host' | 'time' | 'counters'
    >,
    submissions: Submissions,
    replica: Replica,
  ) {
    this.#channel = channel;
    this.#submissions = submissions;
    this.#replica = replica;
  }

  /** Cuts and proposes data blocks as long as the batching rules and the pipeline allow. */
  proposeQueued(): void {
    while (this.#mayCut()) {
      const wallMs = this.#readTimestampMs();
      if (wallMs === null || !this.#cut(wallMs)) return;
    }
  }

  /** Whether the log holds a config block that is not applied yet. */
  get isConfigPending(): boolean {
    const { newest, base } = this.#channel.log;
    return newest.state.config.number > base.state.config.number;
  }

  #mayCut(): boolean {
    const { log, host, clock } = this.#channel;
    const submissions = this.#submissions;
    const { queue } = submissions;
    if (queue.count === 0 || this.#linger !== null) return false;
    const situation = {
      waitingTransactions: queue.count,
      waitingBytes: queue.bytes,
      waitedMs: clock.monotonicMs() - (queue.oldestAtMs ?? 0),
      blocksInFlight: log.blocksInTail,
      bytesInFlight: submissions.bytesInFlight,
    };
    const { batch } = log.config;
    const cutInMs = decideBatch(situation, batch, host.limits.pipeline);
    if (cutInMs > 0 && Number.isFinite(cutInMs)) this.#wakeIn(cutInMs);
    if (cutInMs !== 0) return false;
    if (!canPostpone(situation, batch, PAUSE_MS_MAX)) return true;
    return host.batchPause.admit(host, submissions.openRequests);
  }

  /**
   * Cuts and proposes a block. Returns false and requeues the transactions if Raft rejects the
   * proposal.
   */
  #cut(wallMs: number): boolean {
    const { log, host, clock, counters } = this.#channel;
    const submissions = this.#submissions;
    const { queue } = submissions;
    const nowMs = clock.monotonicMs();
    const waitedMs = nowMs - (queue.oldestAtMs ?? nowMs);
    const taken = queue.takeFor(log.config.batch);
    const runs = submissions.dropInvalid(taken, nowMs);
    if (runs.length === 0) return true;
    const block = this.#buildBlock(wallMs, bodyParts(runs));
    const accepted = this.#propose(block);
    if (accepted === null) {
      queue.putBack(runs);
      return false;
    }
    const { index, term } = accepted;
    submissions.proposed({ index, term, block, runs });
    counters.proposalsData += 1;
    host.observer.blockCut(block.body.count, block.bytes.length, waitedMs / 1000);
    return true;
  }

  /**
   * Proposes a valid successor of the current configuration. Returns false if it cannot be proposed
   * now.
   */
  proposeConfig(config: ChannelConfig, approvals: readonly Approval[] = []): boolean {
    const { channelId, crypto, host, log, counters } = this.#channel;
    assert(!this.isConfigPending, 'only one configuration change may be pending');
    const rejection =
      checkSuccession(log.config, config) ??
      checkApprovals(crypto, channelId, log.configAt, { config, approvals });
    assert(
      rejection === null,
      `a proposed configuration must be a valid successor: ${rejection?.message}`,
    );
    const wallMs = this.#readTimestampMs();
    if (wallMs === null) return false;
    const block = this.#buildBlock(wallMs, (number) => configBlockPart(number, config, approvals));
    if (this.#propose(block) === null) return false;
    counters.proposalsConfig += 1;
    host.markDirty();
    return true;
  }

  #buildBlock(wallMs: number, content: Parameters<typeof nextBlock>[2]): Block {
    const { crypto, host, raft, log } = this.#channel;
    const { state } = log.newest;
    const { term, id: proposer } = raft;
    return nextBlock({ crypto, signer: host.signer, term, proposer, wallMs }, state, content);
  }

  /**
   * Returns null, with no side effects, if Raft rejects the proposal, for example because a
   * configuration change is pending.
   */
  #propose(block: Block): AcceptedProposal | null {
    const { host, raft, log, counters } = this.#channel;
    const { kind, number } = block.header;
    const inFlight = log.blocksInTail;
    const result = kind === 'config' ? raft.proposeConfig(block.bytes) : raft.propose(block.bytes);
    if (!result.ok) {
      countReason(counters.proposalsFailed, result.reason);
      return null;
    }
    const { index, term } = result;
    this.#replica.append(log.entryAfter(log.newest, { index, term, kind }, block));
    const text = `Created block [${number}], there are ${inFlight} blocks in flight`;
    host.logger.info({ term: raft.term }, text);
    return result;
  }

  /** Returns null, and schedules another attempt, while the clocks of other voters are awaited. */
  #readTimestampMs(): number | null {
    const { blockTimestampMs } = this.#channel.time;
    if (blockTimestampMs === null) this.#wakeIn(CLOCK_POLL_MS);
    return blockTimestampMs;
  }

  #wakeIn(delayMs: number): void {
    const { host, clock } = this.#channel;
    this.#timer ??= clock.after(delayMs, () => {
      this.#timer = null;
      host.markDirty();
    });
  }

  /**
   * Postpones the next block for a request that is about to be queued. It has no effect if other
   * requests are open, so it never delays a request without the hint, and never extends the wait.
   */
  lingerIfIdle(): void {
    if (this.#submissions.openRequests > 0) return;
    const { host, clock } = this.#channel;
    this.#linger ??= clock.after(LINGER_MS, () => {
      this.#linger = null;
      host.markDirty();
    });
  }

  stopLingering(): void {
    this.#linger?.cancel();
    this.#linger = null;
  }

  stop(): void {
    this.stopLingering();
    this.#timer?.cancel();
    this.#timer = null;
  }
}
