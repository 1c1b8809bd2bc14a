/**
 * Cuts the clients of a test ledger off from its orderers. The orderers keep running, so an outage
 * loses no data, and needs no election when it ends.
 */
import { createMemoryBroker, type MemoryDelivery } from './memory/broker.ts';
import type { MemoryBus } from './memory/connection.ts';
import { MissingLeader } from './missing-leader.ts';

const CAUSES = ['DISCONNECTED', 'NO_ANSWER', 'NO_LEADER', 'NOT_AUTHENTICATED'] as const;
type Cause = (typeof CAUSES)[number];

export class Outages {
  readonly broker = createMemoryBroker({
    schedule: (deliver, delivery) => {
      if (!this.#isLost(delivery)) queueMicrotask(deliver);
    },
  });
  readonly #clients = new Map<string, MemoryBus>();
  readonly #missingLeader = new MissingLeader(this.broker);
  #cause: Cause | null = null;

  /** Connects a client, which is also subject to the current outage. */
  connect(): MemoryBus {
    // No orderer can have this name, because it has a capital letter.
    const name = `Client${this.#clients.size + 1}`;
    const bus = this.broker.connect({ name });
    this.#clients.set(name, bus);
    this.#missingLeader.intercept(bus);
    this.#apply(bus);
    return bus;
  }

  start(cause: Cause = 'DISCONNECTED'): void {
    if (!CAUSES.includes(cause)) {
      throw new TypeError(
        `startOutage does not support the cause ${JSON.stringify(cause)}. Use one of ${CAUSES.join(', ')}.`,
      );
    }
    this.#change(cause);
  }

  end(): void {
    this.#change(null);
  }

  #change(cause: Cause | null): void {
    this.#cause = cause;
    if (cause === 'NO_LEADER') this.#missingLeader.start();
    else this.#missingLeader.end();
    for (const bus of this.#clients.values()) this.#apply(bus);
  }

  #apply(bus: MemoryBus): void {
    if (this.#cause === 'DISCONNECTED') bus.disconnect();
    else if (this.#cause === 'NOT_AUTHENTICATED') bus.disconnect({ isLoginRejected: true });
    else bus.reconnect();
  }

  /** A client's pings still arrive, because NATS itself is up. */
  #isLost({ from, to }: MemoryDelivery): boolean {
    const isCutOff = this.#cause === 'NO_ANSWER' || this.#cause === 'NO_LEADER';
    if (!isCutOff || from === null) return false;
    return this.#clients.has(from) !== this.#clients.has(to);
  }
}
