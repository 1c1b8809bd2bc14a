/**
 * Waits for the bus to be connected. Requests are held back while it is disconnected, which
 * guarantees that they have not been ordered.
 */

import type { Cancellable } from '@cairn/platform/clock';
import type { Bus, ErrorCode } from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';

interface ServerSearch {
  suspect(pin: ChannelPin): void;
}

export class Connection {
  readonly #bus: Bus;
  readonly #search: ServerSearch | undefined;
  readonly #waiting = new Set<() => void>();
  readonly #watching = new Set<(connected: boolean) => void>();

  constructor(bus: Bus, search?: ServerSearch) {
    this.#search = search;
    this.#bus = bus;
    bus.onConnectionChange((connected) => this.#changed(connected));
  }

  get connected(): boolean {
    return this.#bus.connected;
  }

  /** The error message while disconnected. It includes the cause, such as a revoked login. */
  get whyNot(): string {
    const cause = this.#bus.problem ?? 'Check the server.';
    return `There is no connection to NATS. ${cause} The client reconnects automatically.`;
  }

  /** Calls back immediately if connected, and otherwise after the next reconnect. */
  whenConnected(callback: () => void): Cancellable {
    if (this.#bus.connected) callback();
    else this.#waiting.add(callback);
    return { cancel: () => this.#waiting.delete(callback) };
  }

  /** Records a failed attempt. Some failures suggest that this server has lost a route. */
  noteFailure(pin: ChannelPin, code: ErrorCode): void {
    if (code === 'NO_LEADER' || code === 'NO_ANSWER') this.#search?.suspect(pin);
  }

  onChange(callback: (connected: boolean) => void): Cancellable {
    this.#watching.add(callback);
    return { cancel: () => this.#watching.delete(callback) };
  }

  #changed(connected: boolean): void {
    for (const callback of [...this.#watching]) callback(connected);
    if (!connected) return;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const callback of waiting) callback();
  }
}
