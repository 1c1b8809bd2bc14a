/**
 * Replay protection: accepts each frame from a peer's current process once, and no frame from an
 * earlier process.
 *
 * A MAC proves who created a frame, but not when. Each process therefore sends every peer a random
 * challenge (`challenge`). Heartbeat frames carry the sender's challenge and its response
 * (`response`) to the receiver's latest one.
 *
 * Invariants:
 * - A process's frames are accepted only after it has responded to the challenge. Frames sent
 *   before this process started, or by an earlier process of the sender, are therefore never
 *   accepted.
 * - Each challenge is used once, and then a new one is generated.
 * - Each frame is accepted at most once.
 *
 * None of this state is stored on disk, so an orderer with an empty, restored or renumbered data
 * directory is accepted like any other.
 */
import { readU64 } from '@cairn/ledger';
import type { FrameNumbers, Greeting } from '../frames/index.ts';
import type { Random } from '../ports.ts';

export type Arrival =
  | 'accepted'
  /** Accepted, and the first accepted frame from this peer process. */
  | 'opened'
  /** Like `opened`, except that the peer process was already running when this process started. */
  | 'rejoined'
  | 'repeated'
  /** The sending process has not responded to the challenge. */
  | 'unproven';

/** Size of the replay window. One counter covers all receivers, and NATS may reorder frames. */
const REPLAY_WINDOW_FRAMES = 1_024;

export class Arrivals {
  readonly #random: Pick<Random, 'bytes'>;
  /** The id of the peer process whose frames are accepted, or null if none has responded yet. */
  #start: number | null = null;
  /**
   * The id of the latest peer process that sent a frame without having responded to the challenge.
   */
  #unproven: number | null = null;
  /** Whether the `#unproven` process was already running when this process started. */
  #wasRunning = false;
  #newest = 0;
  /** A bitmap of the frames seen, indexed by the frame counter modulo `REPLAY_WINDOW_FRAMES`. */
  readonly #seen = new Uint32Array(REPLAY_WINDOW_FRAMES / 32);
  #challenge: number;
  #response = 0;

  constructor(random: Pick<Random, 'bytes'>) {
    this.#random = random;
    this.#challenge = this.#newChallenge();
  }

  /** Whether any process of the peer has responded to the challenge. */
  get isOpen(): boolean {
    return this.#start !== null;
  }

  /** The challenge and response for the next heartbeat frame to the peer. */
  get greeting(): Greeting {
    return { challenge: this.#challenge, response: this.#response };
  }

  /** Classifies a frame whose MAC is valid. */
  classify({ start, count, challenge, response }: FrameNumbers & Greeting): Arrival {
    if (start !== this.#start) {
      if (challenge !== 0) this.#response = challenge;
      const isNew = start !== this.#unproven;
      this.#unproven = start;
      if (response !== this.#challenge) {
        // A process that has just started has no challenge to respond to yet, and sends only
        // heartbeat frames.
        const isFresh = response === 0 && challenge !== 0;
        if (isNew) this.#wasRunning = this.#start === null && !isFresh;
        return 'unproven';
      }
      this.#begin(start, count);
      return isNew || this.#wasRunning ? 'rejoined' : 'opened';
    }
    if (!this.#isFirst(count)) return 'repeated';
    if (challenge !== 0) this.#response = challenge;
    return 'accepted';
  }

  #begin(start: number, count: number): void {
    this.#start = start;
    this.#challenge = this.#newChallenge();
    this.#newest = count;
    // Earlier frames could be replays, so mark all of them as seen.
    this.#seen.fill(0xffffffff);
  }

  #isFirst(count: number): boolean {
    if (count <= this.#newest - REPLAY_WINDOW_FRAMES) return false;
    if (count > this.#newest) {
      if (count - this.#newest >= REPLAY_WINDOW_FRAMES) this.#seen.fill(0);
      else for (let each = this.#newest + 1; each < count; each++) this.#mark(each, false);
      this.#newest = count;
    } else if (this.#isSeen(count)) return false;
    this.#mark(count, true);
    return true;
  }

  #isSeen(count: number): boolean {
    const at = count % REPLAY_WINDOW_FRAMES;
    return (this.#seen[at >>> 5]! & (1 << (at & 31))) !== 0;
  }

  #mark(count: number, isSeen: boolean): void {
    const at = count % REPLAY_WINDOW_FRAMES;
    if (isSeen) this.#seen[at >>> 5]! |= 1 << (at & 31);
    else this.#seen[at >>> 5]! &= ~(1 << (at & 31));
  }

  /** Returns a nonzero 53-bit challenge, which is too large for a frame to match by chance. */
  #newChallenge(): number {
    const bytes = this.#random.bytes(8);
    bytes[0] = 0;
    bytes[1]! &= 0x1f;
    return readU64(bytes, 0) || 1;
  }
}
