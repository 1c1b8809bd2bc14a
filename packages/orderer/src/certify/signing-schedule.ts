/**
 * When this orderer signs the tree of a channel, and when it asks the others for their signatures.
 *
 * All voters sign the same sizes without a message about it, because the sizes follow from the
 * blocks: the first block of each window of 50 ms, each multiple of 256, each config block because
 * its voters may depend on it, and the newest block once no other follows. Once a minute the newest
 * size is signed again, so that an old checkpoint can be told from an idle channel. Invariants:
 *   - a voter signs what it has applied: it is committed and on this disk;
 *   - after a start it never signs a smaller size than before. All that it had signed was committed.
 *     So it stands in the log that the start found on the disk; or, if that is a new directory,
 *     before the config block that names it. Both have to be applied, also while more arrives.
 */
import { type Checkpoint, formatOrigin, type Hash } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform';
import type { LogPoint } from '../blocks/chain-log.ts';
import { type ChannelRecord, ownNodeIn } from '../record/record.ts';
import type { ChannelTree } from './channel-tree.ts';
import type { CheckpointSignatures, Collected, SignedHead } from './checkpoint-signatures.ts';

export interface ScheduleNeeds {
  readonly tree: ChannelTree;
  readonly cosignatures: CheckpointSignatures;
  /** Sends a signature, or the question for theirs, to all other members. */
  send(head: SignedHead): void;
}

/** Complete tiles are always signed, because a leader could let the time of the chain stand still. */
const SIGNED_MULTIPLE = 256;
/** An orderer that is further behind signs nothing but the end. */
const BEHIND_MS = 1_000;
const RENEW_MS = 60_000;
/** A head with this time asks for that of the receiver. */
const QUESTION = { size: 0, root: new Uint8Array(32), time: 0, signature: new Uint8Array(64) };
const ASK_MS = 100;
const ASK_LATER_MS = 1_000;
/** Questions in quick succession, before there is more time between them. */
const QUICK_QUESTIONS = 10;

export class SigningSchedule {
  readonly #channel: ChannelRecord;
  readonly #needs: ScheduleNeeds;
  /** Hash of the block that begins the history: block 0, or the newest that recovered the channel. */
  #history: Hash;
  #timer: Cancellable | null = null;
  /** When the newest block is signed if no other follows. */
  #idleAtMs = 0;
  /** The end of the log that was on the disk. */
  readonly #found: LogPoint;
  #hasBegun = false;
  #signedAtMs = 0;
  /** When `tick` has something to do again. */
  #dueAtMs = 0;
  #questions = 0;
  #isEnded = false;

  constructor(channel: ChannelRecord, needs: ScheduleNeeds) {
    this.#channel = channel;
    this.#needs = needs;
    this.#history = channel.recoveries.at(-1)?.hash ?? channel.channelId;
    this.#found = channel.log.newest;
  }

  recovered(history: Hash): void {
    this.#history = history;
  }

  /** A block was applied; `previousMs` is the time of the one before. */
  applied(previousMs: number): void {
    const { log, host } = this.#channel;
    const { pace } = host;
    const { number, timestampMs, config } = log.base.state;
    const isDue =
      pace.windowOf(timestampMs) !== pace.windowOf(previousMs) ||
      (number + 1) % SIGNED_MULTIPLE === 0;
    const isConfig = config.number === number;
    const mustSign = isConfig || (isDue && !this.#isBehind(timestampMs));
    if (!mustSign || !this.#sign()) this.#signSoon();
  }

  #isBehind(timestampMs: number): boolean {
    const timeMs = this.#channel.time.nowMs;
    return timeMs === null || timeMs - timestampMs > BEHIND_MS;
  }

  #signSoon(): void {
    const { host } = this.#channel;
    const delayMs = 2 * host.pace.windowMs;
    this.#idleAtMs = host.monotonicMs() + delayMs;
    if (!this.#isEnded) this.#timer ??= host.after(delayMs, this.#signIfIdle);
  }

  readonly #signIfIdle = (): void => {
    const { host } = this.#channel;
    this.#timer = null;
    if (this.#isSigned || this.#isEnded) return;
    const leftMs = this.#idleAtMs - host.monotonicMs();
    if (leftMs > 0) this.#timer = host.after(leftMs, this.#signIfIdle);
    else this.#sign();
  };

  /** Whether the newest size has a checkpoint. */
  get #isSigned(): boolean {
    const { newest } = this.#needs.cosignatures;
    return newest?.checkpoint.size === this.#channel.log.height;
  }

  /** Signs all that is applied, if this orderer may; false if there is no checkpoint of it yet. */
  #sign(): boolean {
    const { log, host } = this.#channel;
    const { tree, cosignatures } = this.#needs;
    if (!tree.isComplete) return false;
    const { state } = log.base;
    const origin = formatOrigin({ channel: state.config.config.channel, history: this.#history });
    const checkpoint: Checkpoint = { origin, size: tree.size, root: tree.root() };
    const nowMs = host.monotonicMs();
    const collected = this.#isSigned
      ? cosignatures.newest!
      : cosignatures.begin(checkpoint, state, nowMs);
    this.#questions = 0;
    this.#dueAtMs = nowMs + ASK_MS;
    this.#cosign(collected);
    return true;
  }

  #cosign(collected: Collected): void {
    const { host, time } = this.#channel;
    const { cosignatures, send } = this.#needs;
    const timeMs = time.nowMs;
    if (timeMs === null || !this.#mayBegin() || !cosignatures.isCosigner(collected)) return;
    this.#signedAtMs = host.monotonicMs();
    host.pace.signed(this.#signedAtMs);
    send(cosignatures.cosign(collected, Math.floor(timeMs / 1000)));
  }

  /**
   * Whether all that this orderer may have signed before is applied. If a leader has replaced the
   * end of the log, the first entry of its term comes after all that earlier ones have committed.
   */
  #mayBegin(): boolean {
    if (this.#hasBegun) return true;
    const { raft, log, orderer } = this.#channel;
    const { leader, term } = raft.standing;
    const isFoundApplied = log.tail.every((entry) => entry !== this.#found);
    const isNamed = ownNodeIn(log.config, orderer) !== null;
    this.#hasBegun = leader !== 0 && log.base.term === term && isFoundApplied && isNamed;
    return this.#hasBegun;
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueAtMs && this.#timer === null && !this.#isEnded;
  }

  tick(nowMs: number): void {
    const { cosignatures, send } = this.#needs;
    const { newest } = cosignatures;
    if (newest === null || !this.#isSigned) {
      this.#sign();
      return;
    }
    const isMissing = cosignatures.isCosigner(newest) && cosignatures.ownOf(newest) === null;
    if (isMissing || nowMs - this.#signedAtMs >= RENEW_MS) this.#cosign(newest);
    const hasMajority = cosignatures.hasMajority(newest);
    if (!hasMajority) {
      send(QUESTION);
      this.#questions += 1;
    }
    const isUrgent = isMissing || this.#questions < QUICK_QUESTIONS;
    this.#dueAtMs =
      nowMs + (hasMajority && !isMissing ? RENEW_MS : isUrgent ? ASK_MS : ASK_LATER_MS);
  }

  /** This orderer's newest signature, for a member that asks; null if it has none. */
  get newest(): SignedHead | null {
    const { newest } = this.#needs.cosignatures;
    return newest && this.#needs.cosignatures.ownOf(newest);
  }

  end(): void {
    this.#isEnded = true;
    this.#timer?.cancel();
    this.#timer = null;
  }
}
