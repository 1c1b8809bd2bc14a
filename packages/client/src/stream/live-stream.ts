/**
 * Lets the consumers of one reader share a stream from an orderer.
 *
 * The live stream is the open-ended stream that has advanced the furthest. A consumer moves to it
 * when it has no buffered blocks of its own and the live stream has its next block. A consumer that
 * falls behind the live stream's buffer opens its own stream, so it never delays the others.
 *
 * Only messages are shared. Each consumer verifies its own hash chain, wherever a block came from.
 */
import type { Rejection } from '@cairn/transport';
import type { HeightSource } from '../retry/height-check.ts';
import {
  type BlockMessage,
  Delivery,
  type StreamEnd,
  type StreamRequest,
  type StreamSource,
} from './delivery.ts';

export interface LiveStream extends StreamSource, Pick<HeightSource, 'readHeight'> {
  live: Delivery | null;
  /** The number of open cursors, whichever streams they are on. */
  cursors: number;
}

/** `served` means that the stream is open, but has no block to send yet. It is reported once. */
export type Arrival = BlockMessage | StreamEnd | { readonly kind: 'served' };

/** One consumer's position among the streams, until its next interruption. */
export class Cursor {
  wake: (() => void) | null = null;
  readonly #shared: LiveStream;
  #delivery: Delivery;
  #end: StreamEnd | null = null;
  #isServed = false;

  constructor(shared: LiveStream, request: StreamRequest) {
    const { live } = shared;
    this.#shared = shared;
    this.#delivery =
      live?.isJoinable && live.covers(request.start) ? live : new Delivery(shared, request);
    this.#delivery.consumers.add(this);
    shared.cursors++;
    this.#promote();
  }

  /** The orderer that the current stream has addressed by name. */
  get target(): string | null {
    return this.#delivery.target;
  }

  /** Waits for the message with this block, and marks all earlier blocks as processed. */
  async next(number: number): Promise<Arrival> {
    while (this.#end === null) {
      this.#promote();
      const { live, cursors } = this.#shared;
      const isIdle = live !== this.#delivery && number === this.#delivery.next;
      if (isIdle && live?.isJoinable && live.isServed && live.covers(number)) {
        this.#leave();
        this.#delivery = live;
        live.consumers.add(this);
      }
      const delivery = this.#delivery;
      const isShared = (delivery === live ? cursors : delivery.consumers.size) > 1;
      const arrival = delivery.take(number, isShared);
      if (arrival !== null) return arrival;
      if (delivery.isServed && !this.#isServed) {
        this.#isServed = true;
        return { kind: 'served' };
      }
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
      this.wake = null;
    }
    return this.#end;
  }

  /** Keeps other consumers, and this consumer's next attempt, away from a stream that failed it. */
  distrust(): void {
    this.#delivery.isJoinable = false;
  }

  /** Ends this consumer's wait, and releases its stream. */
  close(why: Rejection | null = null): void {
    if (this.#end !== null) return;
    this.#end = { kind: 'end', why };
    this.#shared.cursors--;
    this.#leave();
    this.wake?.();
  }

  #promote(): void {
    const own = this.#delivery;
    const { live } = this.#shared;
    const isBetter = live?.isJoinable !== true || (own.isServed && own.next > live.next);
    if (own.isJoinable && isBetter) this.#shared.live = own;
  }

  #leave(): void {
    const own = this.#delivery;
    own.consumers.delete(this);
    if (own.consumers.size > 0) return;
    own.close(null);
    if (this.#shared.live === own) this.#shared.live = null;
  }
}
