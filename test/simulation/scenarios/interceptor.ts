/** Lets a scenario pass, drop or hold each individual Raft message. */

import type { Observer, SentMessage } from '../oracle/observer.ts';
import type { Network } from '../world/network.ts';
import type { World } from '../world/world.ts';

export type Disposition = 'pass' | 'drop' | 'hold';

interface Held {
  readonly sent: readonly SentMessage[];
  readonly carry: () => void;
}

export class Interceptor implements Partial<Observer> {
  /**
   * Called for each message sent. Within one frame, `drop` overrides `hold`, and `hold` overrides
   * `pass`.
   */
  rule: (sent: SentMessage) => Disposition = () => 'pass';
  /** All messages sent, including dropped and held ones. */
  readonly sent: SentMessage[] = [];
  readonly #world: World;
  #announced: SentMessage[] = [];
  #announcedAt = -1;
  #held: Held[] = [];

  constructor(world: World, network: Network) {
    this.#world = world;
    const carry = network.transmit.bind(network);
    network.transmit = (from, to, isOrderly, arrive) => {
      const sent = isOrderly ? [] : this.#take(from, to);
      const dispositions = new Set(sent.map((each) => this.rule(each)));
      if (dispositions.has('drop')) return;
      if (dispositions.has('hold')) {
        this.#held.push({ sent, carry: () => carry(from, to, isOrderly, arrive) });
      } else carry(from, to, isOrderly, arrive);
    };
  }

  messageSent(sent: SentMessage): void {
    if (this.#announcedAt !== this.#world.events) this.#announced = [];
    this.#announcedAt = this.#world.events;
    this.#announced.push(sent);
    this.sent.push(sent);
  }

  #take(from: string, to: string): SentMessage[] {
    const taken = this.#announced.filter((each) => each.from === from && each.to === to);
    this.#announced = this.#announced.filter((each) => !taken.includes(each));
    return taken;
  }

  get held(): readonly SentMessage[] {
    return this.#held.flatMap(({ sent }) => sent);
  }

  /** Sends the chosen held messages, regardless of the current rule. */
  release(chosen: (sent: SentMessage) => boolean = () => true): void {
    const released = this.#held.filter(({ sent }) => sent.some(chosen));
    this.#held = this.#held.filter((each) => !released.includes(each));
    for (const { carry } of released) carry();
  }
}
