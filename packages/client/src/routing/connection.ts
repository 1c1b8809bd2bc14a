/**
 * Tracks the state of the link to NATS. Requests are held back while it is disconnected, which
 * guarantees that they have not been ordered.
 */

import { getOrCreate } from '@cairn/platform';
import type { Cancellable, Clock } from '@cairn/platform/clock';
import { type Bus, type ErrorCode, type Rejection, rejection } from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';
import { SharedQuery } from '../shared-query.ts';
import { afterQueuedMessages } from './discovery.ts';
import { ReplyTimes } from './reply-times.ts';
import { SenderProbes } from './sender-probes.ts';
import { SharedFlush } from './shared-flush.ts';

interface ServerSearch {
  suspect(pin: ChannelPin): void;
}

export class Connection {
  readonly frames: SharedFlush;
  readonly replyTimes = new ReplyTimes();
  reconnects = 0;
  readonly #bus: Bus;
  readonly #clock: Clock;
  readonly #ping: SharedQuery<void>;
  readonly #search: ServerSearch | undefined;
  readonly #waiting = new Set<() => void>();
  readonly #watching = new Set<(connected: boolean) => void>();
  readonly #probesBySender = new Map<string, SenderProbes>();
  #isFlushDue = false;

  constructor(bus: Bus, clock: Clock, search?: ServerSearch) {
    this.#clock = clock;
    this.#ping = new SharedQuery((done) => afterQueuedMessages(bus, done));
    this.#search = search;
    this.#bus = bus;
    this.frames = new SharedFlush({ bus, clock });
    bus.onConnectionChange((connected) => this.#changed(connected));
  }

  get connected(): boolean {
    return this.#bus.connected;
  }

  /**
   * The error of every call while disconnected. It is retryable even if the login is rejected,
   * because an operator may restore the login, and another server may accept it.
   */
  get disconnection(): Rejection {
    const { problem, isLoginRejected } = this.#bus;
    const message = `There is no connection to NATS. ${problem ?? 'Check the server.'} The client reconnects automatically.`;
    const cause = isLoginRejected === true ? 'NOT_AUTHENTICATED' : undefined;
    return rejection('DISCONNECTED', { message, cause });
  }

  /** Calls back immediately if connected, and otherwise after the next reconnect. */
  whenConnected(callback: () => void): Cancellable {
    if (this.#bus.connected) callback();
    else this.#waiting.add(callback);
    return { cancel: () => this.#waiting.delete(callback) };
  }

  /**
   * A timeout that does not mistake a slow link for a silent peer. After the delay, it waits for a
   * ping, which queues behind every message in transit. A slow ping may also mean that the request
   * has only just left, so the peer then gets more time. Cancel the timeout when the reply arrives.
   */
  afterSilence(delayMs: number, callback: () => void): Cancellable {
    const clock = this.#clock;
    let ping: Cancellable | undefined;
    let timer = clock.after(delayMs, () => {
      const pingedAtMs = clock.monotonicMs();
      ping = this.#ping.request(() => {
        timer = clock.after(Math.min(delayMs, clock.monotonicMs() - pingedAtMs), callback);
      });
    });
    return {
      cancel: () => {
        timer.cancel();
        ping?.cancel();
      },
    };
  }

  /**
   * Flushes all reads of the current event loop iteration in one write. With one write per request,
   * system calls would dominate the cost of reading a long chain.
   */
  flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    queueMicrotask(() => {
      this.#isFlushDue = false;
      this.#bus.flush();
    });
  }

  probesOf(sender: string): SenderProbes {
    const ports = { bus: this.#bus, clock: this.#clock };
    return getOrCreate(this.#probesBySender, sender, () => new SenderProbes(ports));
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
    this.reconnects++;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const callback of waiting) callback();
  }
}
