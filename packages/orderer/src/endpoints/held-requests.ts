/**
 * Holds a channel's requests while this orderer may have missed a recovery.
 *
 * A copy that is cut off or paused gets no signal when its network returns, and a client's request
 * can arrive before the next poll (`peers/history-polls.ts`). The request therefore waits until the
 * other members have been checked. A member that is down costs one round trip to NATS, and one that
 * hangs costs about two round trips to that member, so reads continue without a quorum.
 *
 * Invariants:
 * - While the copy hears from no quorum, a request is released only by checks that began after it
 *   arrived. Requests that arrive during those checks share the next ones.
 * - Requests are released in the order of their arrival.
 */
import type { ServiceRequest } from '@cairn/transport';
import { type ChannelServices, senderOf } from '../requests/context.ts';

export const HELD_REQUEST_BYTES_MAX = 32 * 1024 * 1024;
/** Approximates a request's headers and state, so that the limit also bounds empty requests. */
export const HELD_REQUEST_OVERHEAD_BYTES = 2 * 1024;

interface HeldRequest {
  readonly user: string;
  readonly payload: Uint8Array;
  readonly release: () => void;
}

export class HeldRequests {
  readonly #services;
  readonly #held: HeldRequest[] = [];

  constructor(services: Pick<ChannelServices, 'channel' | 'heldMemory'>) {
    this.#services = services;
  }

  /** A held copy needs no checks, because it does not answer for the channel. */
  get isHolding(): boolean {
    const { peers, fence } = this.#services.channel;
    return this.#held.length > 0 || (peers.hasBeenCutOff && !fence.isHeld);
  }

  /** Calls `release` after the checks. Returns false instead if the user has too much waiting. */
  hold(request: ServiceRequest, release: () => void): boolean {
    const user = senderOf(request);
    const { payload } = request;
    if (!this.#services.heldMemory.take(user, payload)) return false;
    if (this.#held.push({ user, payload, release }) === 1) this.#checkMembers();
    return true;
  }

  #checkMembers(): void {
    const { peers, fence } = this.#services.channel;
    const count = this.#held.length;
    peers.forgetCutOff();
    fence.checks.checkAll(() => {
      const isStillUnsure = peers.hasBeenCutOff && !fence.isHeld;
      const released = this.#take(isStillUnsure ? count : this.#held.length);
      for (const { release } of released) release();
      if (this.#held.length > 0) this.#checkMembers();
    });
  }

  #take(count: number): HeldRequest[] {
    const taken = this.#held.splice(0, count);
    for (const { user, payload } of taken) this.#services.heldMemory.giveBack(user, payload);
    return taken;
  }

  /** Drops all held requests. Their senders will retry with another orderer. */
  close(): void {
    this.#take(this.#held.length);
  }
}
