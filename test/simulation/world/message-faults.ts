/**
 * Decides whether each message is lost, duplicated or reordered, either randomly or from an
 * explicit list.
 *
 * The random decisions can be recorded. Replaying that list reproduces the run, and removing an
 * entry makes its message arrive normally.
 */
import type { Rng } from './random.ts';

/** `message` is the message's sequence number. The delay is 0 for a lost message. */
export type MessageFault = readonly [
  message: number,
  kind: 'lost' | 'repeated' | 'overtaken',
  delayMs: number,
];

export interface MessageFaultRates {
  lossRate: number;
  repeatRate: number;
  /** The longest delay of a duplicate. */
  repeatWithinMs: number;
  /** Probability that a message is delayed so that later ones can overtake it. */
  reorderRate: number;
}

/** The exclusive upper bound on the delay of a reordered message. */
const OVERTAKEN_MS = 50;

export class MessageFaults {
  readonly #rng: Rng;
  readonly #rates: MessageFaultRates;
  #scripted: ReadonlyMap<string, number> | null = null;
  /** Set this to an array to record the random decisions. */
  written: MessageFault[] | null = null;

  /** `rates` is read for each message, so changes to it take effect immediately. */
  constructor(rng: Rng, rates: MessageFaultRates) {
    this.#rng = rng;
    this.#rates = rates;
  }

  /** Replaces the random decisions with this list. */
  follow(messageFaults: readonly MessageFault[]): void {
    this.#scripted = new Map(
      messageFaults.map(([message, kind, delayMs]) => [`${message} ${kind}`, delayMs]),
    );
  }

  isLost(message: number): boolean {
    if (this.#scripted !== null) return this.#scripted.has(`${message} lost`);
    const isLost = this.#rng.happens(this.#rates.lossRate);
    if (isLost) this.written?.push([message, 'lost', 0]);
    return isLost;
  }

  /** Returns the delay of the message's duplicate, or null if it is not duplicated. */
  repeatMs(message: number): number | null {
    if (this.#scripted !== null) return this.#scripted.get(`${message} repeated`) ?? null;
    const { repeatRate, repeatWithinMs } = this.#rates;
    if (!this.#rng.happens(repeatRate)) return null;
    return this.#note(message, 'repeated', this.#rng.below(repeatWithinMs + 1));
  }

  /** Returns the extra delay of a reordered message, or null if it stays in order. */
  overtakenMs(message: number): number | null {
    if (this.#scripted !== null) return this.#scripted.get(`${message} overtaken`) ?? null;
    if (!this.#rng.happens(this.#rates.reorderRate)) return null;
    return this.#note(message, 'overtaken', this.#rng.below(OVERTAKEN_MS));
  }

  #note(message: number, kind: MessageFault[1], delayMs: number): number {
    this.written?.push([message, kind, delayMs]);
    return delayMs;
  }
}
