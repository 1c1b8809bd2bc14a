/**
 * Sends the queued frames of all channels of a connection in one socket write per event loop
 * iteration.
 *
 * The NATS library writes its buffer after every callback that published something, so the channels
 * must share one callback.
 */
import type { Clock } from '@cairn/platform/clock';
import type { Bus } from '@cairn/transport';

interface FlushPorts {
  readonly bus: Pick<Bus, 'flush'>;
  readonly clock: Pick<Clock, 'soon'>;
}

export class SharedFlush {
  readonly #ports: FlushPorts;
  /** A callback is scheduled whenever this is not empty. */
  #due = new Set<() => void>();

  constructor(ports: FlushPorts) {
    this.#ports = ports;
  }

  /** Calls `publish` once before the next flush, however often it is added until then. */
  add(publish: () => void): void {
    if (this.#due.size === 0) this.#ports.clock.soon(this.#flush);
    this.#due.add(publish);
  }

  readonly #flush = (): void => {
    const due = this.#due;
    this.#due = new Set();
    try {
      for (const publish of due) {
        due.delete(publish);
        publish();
      }
    } finally {
      // An exception in one channel must not strand the submissions of the others.
      for (const publish of due) this.add(publish);
      this.#ports.bus.flush();
    }
  };
}
