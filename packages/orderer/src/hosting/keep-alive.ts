/**
 * Keeps the NATS connections open during a long pass over the channels. With a thousand channels on
 * a busy machine, opening them or running their first turn blocks the event loop for seconds, so
 * the server's pings go unread. An orderer that is paused or stuck takes no steps, and is dropped.
 */
import type { Ports } from '../ports.ts';

/** Half of the `ping_interval` in Cairn's server configurations, and longer than an idle sleep. */
const BLOCKED_MS_MAX = 500;

type KeepAlivePorts = Pick<Ports, 'clock' | 'bus' | 'memberBus'>;

export class KeepAlive {
  readonly #ports: KeepAlivePorts;
  #aliveAtMs: number;

  constructor(ports: KeepAlivePorts) {
    this.#ports = ports;
    this.#aliveAtMs = ports.clock.monotonicMs();
  }

  /** Call this from a timer, which shows that the event loop is running. */
  noteTick(): void {
    this.#aliveAtMs = this.#ports.clock.monotonicMs();
  }

  /** Call this before the work for each channel. */
  noteStep(): void {
    const { clock, bus, memberBus } = this.#ports;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#aliveAtMs < BLOCKED_MS_MAX) return;
    this.#aliveAtMs = nowMs;
    bus.sendPongs?.();
    memberBus.sendPongs?.();
  }
}
