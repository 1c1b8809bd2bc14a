/**
 * A client's link to the broker. Like a TCP connection, each direction carries one message at a
 * time, and a queued message uses bandwidth even if nobody waits for it any longer.
 */
import type { MemoryDelivery } from '@cairn/testing/memory';
import type { World } from './world.ts';

/** An allowance for the reply subject, the headers and the NATS framing. */
const ENVELOPE_BYTES = 150;

export class Link {
  bytesPerMs = Number.POSITIVE_INFINITY;
  /** The bytes that have entered the link, in both directions. */
  bytes = 0;
  readonly #world: World;
  readonly #trace: (delivery: MemoryDelivery) => void;
  readonly #busyUntilMs = { up: 0, down: 0 };

  constructor(world: World, trace: (delivery: MemoryDelivery) => void) {
    this.#world = world;
    this.#trace = trace;
  }

  /** The time until every queued message has passed. */
  get backlogMs(): number {
    const { up, down } = this.#busyUntilMs;
    return Math.max(0, Math.max(up, down) - this.#world.nowMs);
  }

  /** Holds back all further messages for this long, as a lost packet does in TCP. */
  stall(durationMs: number): void {
    const untilMs = this.#world.nowMs + this.backlogMs + durationMs;
    Object.assign(this.#busyUntilMs, { up: untilMs, down: untilMs });
  }

  carry(direction: 'up' | 'down', delivery: MemoryDelivery, passed: () => void): void {
    const bytes = ENVELOPE_BYTES + delivery.subject.length + delivery.payloadBytes;
    const startMs = Math.max(this.#world.nowMs, this.#busyUntilMs[direction]);
    this.bytes += bytes;
    this.#busyUntilMs[direction] = startMs + bytes / this.bytesPerMs;
    this.#world.at(this.#busyUntilMs[direction], () => {
      this.#trace(delivery);
      passed();
    });
  }
}
