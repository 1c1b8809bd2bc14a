/**
 * Decides when this orderer signs a channel's tree, and when it requests the other members'
 * signatures.
 *
 * All voters sign the same tree sizes without coordinating, because the sizes follow from the
 * blocks. They sign at the first block of each time window, at each multiple of 256, at each config
 * block (a membership change may depend on it), and at the latest block once the channel goes idle.
 * The latest size is signed again every minute, so that readers can tell an idle channel from a
 * stale checkpoint.
 *
 * While many channels are busy, the routine windows are long (`signing-pace.ts`). An orderer with a
 * waiting reader therefore requests the heads of the others, which *expedites* the channel on all of
 * them: they sign the latest size that the routine pace skipped, and use short windows for a while.
 *
 * Invariants:
 * - A voter signs only blocks that it has applied, which are committed and on its disk.
 * - After a restart, a voter never signs a smaller size than before. Every block that it signed was
 *   committed. Such a block is therefore in the log found on disk at startup or, if the data
 *   directory is new, precedes the config block that adds the directory. Signing starts once that
 *   log and that config block are applied, even if more blocks are arriving.
 */
import { type ChainState, type Checkpoint, formatOrigin, type Hash } from '@cairn/ledger';
import type { Cancellable } from '@cairn/platform';
import type { LogPoint } from '../blocks/chain-log.ts';
import type { SigningPace } from '../resources/signing-pace.ts';
import { type ChannelRecord, ownNodeIn } from '../state/channel-record.ts';
import type { ChannelTree } from './channel-tree.ts';
import type {
  CheckpointSignatures,
  CollectedCheckpoint,
  SignedHead,
} from './checkpoint-signatures.ts';

export interface SigningScheduleDependencies {
  readonly tree: ChannelTree;
  readonly cosignatures: CheckpointSignatures;
  /** Sends a signed head to all other members, or requests their heads. */
  send(head: SignedHead): void;
}

/**
 * Every multiple of this size (a complete tile) is signed. Time windows alone are not enough,
 * because a leader could stop advancing the block timestamps.
 */
const SIGN_EVERY_BLOCKS = 256;
/**
 * An orderer that lags by more than this does not sign the intermediate tree sizes while it catches
 * up. A healthy follower lags by one and a half round trips plus the disk writes, and must stay
 * well below this limit, or a busy channel would not be certified.
 */
const SIGNING_LAG_MS_MAX = 3_000;
const SIGNATURE_RENEWAL_MS = 60_000;
/** A signed tree head with time 0 is a request for the receiver's own tree head. */
const HEAD_REQUEST = { size: 0, root: new Uint8Array(32), time: 0, signature: new Uint8Array(64) };
/** The delay between requests doubles, because thousands of channels may be waiting together. */
const REQUEST_DELAY_MS = 100;
const REQUEST_DELAY_MS_MAX = 1_000;
/** How long a channel stays expedited. While readers keep waiting, it is renewed halfway. */
const EXPEDITED_DURATION_MS = 2_000;

/** A checkpoint, and the state of the chain after its last block. */
interface Candidate {
  readonly checkpoint: Checkpoint;
  readonly state: ChainState;
}

export class SigningSchedule {
  readonly #channel;
  readonly #deps: SigningScheduleDependencies;
  /** Hash of the block that starts the history: the genesis block or the latest recovery block. */
  #history: Hash;
  #timer: Cancellable | null = null;
  /** When the latest block was applied without being signed. */
  #unsignedAtMs = 0;
  /**
   * The latest checkpoint that the routine pace skipped, but that the expedited pace would have
   * signed. Null once that checkpoint or a later one is signed.
   */
  #skipped: Candidate | null = null;
  #expeditedUntilMs = 0;
  #expediteOthersAtMs = 0;
  /** The end of the log as found on disk at startup. */
  readonly #logEndAtStart: LogPoint;
  #hasBegun = false;
  #signedAtMs = 0;
  /** When `tick` next has work to do. */
  #dueAtMs = 0;
  #requestAtMs = 0;
  #requestDelayMs = REQUEST_DELAY_MS;
  #isEnded = false;

  constructor(
    channel: Pick<
      ChannelRecord,
      'channelId' | 'log' | 'clock' | 'raft' | 'orderer' | 'host' | 'time' | 'recoveries'
    >,
    deps: SigningScheduleDependencies,
  ) {
    this.#channel = channel;
    this.#deps = deps;
    this.#history = channel.recoveries.at(-1)?.hash ?? channel.channelId;
    this.#logEndAtStart = channel.log.newest;
  }

  recovered(history: Hash): void {
    this.#history = history;
  }

  /** Called when a block is applied. `previousMs` is the previous block's timestamp. */
  applied(previousMs: number): void {
    const { log, host } = this.#channel;
    const { number, timestampMs, config } = log.base.state;
    const isDue =
      this.#pace.startsWindow(timestampMs, previousMs) || (number + 1) % SIGN_EVERY_BLOCKS === 0;
    const isConfig = config.number === number;
    const mustSign = isConfig || (isDue && !this.#isBehind(timestampMs));
    if (mustSign && this.#sign()) return;
    if (host.paces.expedited.startsWindow(timestampMs, previousMs)) {
      // A size that may not be signed now must not be signed later either.
      const maySign = this.#mayBegin() && !this.#isBehind(timestampMs);
      this.#skipped = maySign ? this.#candidate() : null;
    }
    this.#signSoon();
  }

  get #pace(): SigningPace {
    const { host, clock } = this.#channel;
    return clock.monotonicMs() < this.#expeditedUntilMs ? host.paces.expedited : host.paces.routine;
  }

  /** Expedites the channel on all voters, because a reader is waiting on this orderer. */
  expedite(): void {
    const nowMs = this.#channel.clock.monotonicMs();
    if (nowMs < this.#expediteOthersAtMs || this.#isEnded) return;
    this.#expediteOthersAtMs = nowMs + EXPEDITED_DURATION_MS / 2;
    this.#deps.send(HEAD_REQUEST);
    this.expediteLocally();
  }

  expediteLocally(): void {
    if (this.#isEnded) return;
    this.#expeditedUntilMs = this.#channel.clock.monotonicMs() + EXPEDITED_DURATION_MS;
    if (this.#skipped !== null) this.#sign(this.#skipped);
    if (this.#timer === null) return;
    // The timer may have been set for a routine window.
    this.#timer.cancel();
    this.#signIfIdle();
  }

  /** Called when the tree was wrong, so that none of its roots is signed later. */
  forget(): void {
    this.#skipped = null;
  }

  #isBehind(timestampMs: number): boolean {
    const timeMs = this.#channel.time.nowMs;
    return timeMs === null || timeMs - timestampMs > SIGNING_LAG_MS_MAX;
  }

  #signSoon(): void {
    const { clock } = this.#channel;
    this.#unsignedAtMs = clock.monotonicMs();
    if (!this.#isEnded) this.#timer ??= clock.after(this.#idleAfterMs, this.#signIfIdle);
  }

  /** The time without a block after which the channel is idle. */
  get #idleAfterMs(): number {
    return 2 * this.#pace.windowMs;
  }

  readonly #signIfIdle = (): void => {
    const { clock } = this.#channel;
    this.#timer = null;
    if (this.#isSigned || this.#isEnded) return;
    const leftMs = this.#unsignedAtMs + this.#idleAfterMs - clock.monotonicMs();
    if (leftMs > 0) this.#timer = clock.after(leftMs, this.#signIfIdle);
    else this.#sign();
  };

  /** Whether a checkpoint exists for the current height. */
  get #isSigned(): boolean {
    const { newest } = this.#deps.cosignatures;
    return newest?.checkpoint.size === this.#channel.log.height;
  }

  /** Returns the checkpoint of all applied blocks, or null if the tree is incomplete. */
  #candidate(): Candidate | null {
    const { tree } = this.#deps;
    if (!tree.isComplete) return null;
    const { state } = this.#channel.log.base;
    const origin = formatOrigin({ channel: state.config.config.channel, history: this.#history });
    return { checkpoint: { origin, size: tree.size, root: tree.root() }, state };
  }

  /** Starts collecting signatures, and signs if allowed. Returns false if there is no candidate. */
  #sign(candidate = this.#candidate()): boolean {
    this.#skipped = null;
    if (candidate === null) return false;
    const { checkpoint, state } = candidate;
    const { cosignatures } = this.#deps;
    const nowMs = this.#channel.clock.monotonicMs();
    const collected = this.#isSigned
      ? cosignatures.newest!
      : cosignatures.begin(checkpoint, state, nowMs);
    this.#requestAtMs = 0;
    this.#requestDelayMs = REQUEST_DELAY_MS;
    this.#dueAtMs = nowMs + REQUEST_DELAY_MS;
    this.#cosign(collected);
    return true;
  }

  #cosign(collected: CollectedCheckpoint): void {
    const { clock, time } = this.#channel;
    const { cosignatures, send } = this.#deps;
    const timeMs = time.nowMs;
    if (timeMs === null || !this.#mayBegin() || !cosignatures.isCosigner(collected)) return;
    this.#signedAtMs = clock.monotonicMs();
    this.#pace.signed(this.#signedAtMs);
    send(cosignatures.cosign(collected, Math.floor(timeMs / 1000)));
  }

  /**
   * Returns whether this orderer has applied every block that it might have signed before a
   * restart. If a leader has replaced the end of the log, applying the first entry of that leader's
   * term is enough, because the entry follows everything that earlier leaders committed.
   */
  #mayBegin(): boolean {
    if (this.#hasBegun) return true;
    const { raft, log, orderer } = this.#channel;
    const { leader, term } = raft.statusSummary;
    const isFoundApplied = log.entryAt(this.#logEndAtStart.index) !== this.#logEndAtStart;
    const isNamed = ownNodeIn(log.config, orderer) !== null;
    this.#hasBegun = leader !== 0 && log.base.term === term && isFoundApplied && isNamed;
    return this.#hasBegun;
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueAtMs && this.#timer === null && !this.#isEnded;
  }

  tick(nowMs: number): void {
    const { cosignatures, send } = this.#deps;
    const { newest } = cosignatures;
    if (newest === null || !this.#isSigned) {
      this.#sign();
      return;
    }
    const isMissing = cosignatures.isCosigner(newest) && cosignatures.ownHeadOf(newest) === null;
    if (isMissing || nowMs - this.#signedAtMs >= SIGNATURE_RENEWAL_MS) this.#cosign(newest);
    const hasMajority = cosignatures.hasMajority(newest);
    if (!hasMajority && nowMs >= this.#requestAtMs) {
      send(HEAD_REQUEST);
      this.#requestAtMs = nowMs + this.#requestDelayMs;
      this.#requestDelayMs = Math.min(REQUEST_DELAY_MS_MAX, 2 * this.#requestDelayMs);
    }
    if (isMissing) this.#dueAtMs = nowMs + REQUEST_DELAY_MS;
    else this.#dueAtMs = hasMajority ? nowMs + SIGNATURE_RENEWAL_MS : this.#requestAtMs;
  }

  /** This orderer's latest signed head, for members that request it, or null if there is none. */
  get newest(): SignedHead | null {
    const { newest } = this.#deps.cosignatures;
    return newest && this.#deps.cosignatures.ownHeadOf(newest);
  }

  end(): void {
    this.#isEnded = true;
    this.#timer?.cancel();
    this.#timer = null;
  }
}
