/**
 * A timing wheel with one FIFO list of events per millisecond. An event that is more than one
 * revolution away stays in its slot until it is due.
 *
 * Events at the same instant run in the order in which they were added, so that only the seed and
 * the code under test determine the order.
 */
export class TimedEvent {
  readonly atMs: number;
  /** Null once cancelled. */
  run: ((argument: unknown) => void) | null;
  /** The argument for `run`, so that many events can share one function. */
  readonly argument: unknown;
  /** The next event in the same slot. */
  next: TimedEvent | null = null;

  constructor(atMs: number, run: (argument: unknown) => void, argument: unknown) {
    this.atMs = atMs;
    this.run = run;
    this.argument = argument;
  }

  cancel(): void {
    this.run = null;
  }
}

const SLOTS = 4096;

export class EventWheel {
  readonly #first = Array<TimedEvent | null>(SLOTS).fill(null);
  readonly #last = Array<TimedEvent | null>(SLOTS).fill(null);

  /** `atMs` must be an integer. */
  add(atMs: number, run: (argument: unknown) => void, argument?: unknown): TimedEvent {
    const event = new TimedEvent(atMs, run, argument);
    const slot = atMs % SLOTS;
    const last = this.#last[slot] ?? null;
    if (last === null) this.#first[slot] = event;
    else last.next = event;
    this.#last[slot] = event;
    return event;
  }

  /** Removes and returns the first event that is due at this time, or null if there is none. */
  take(atMs: number): TimedEvent | null {
    const slot = atMs % SLOTS;
    let before: TimedEvent | null = null;
    let event = this.#first[slot] ?? null;
    while (event !== null && event.atMs !== atMs) {
      before = event;
      event = event.next;
    }
    if (event !== null) this.#unlink(slot, before, event);
    return event;
  }

  #unlink(slot: number, before: TimedEvent | null, event: TimedEvent): void {
    if (before === null) this.#first[slot] = event.next;
    else before.next = event.next;
    if (event.next === null) this.#last[slot] = before;
    event.next = null;
  }
}
