/**
 * A simulated NATS network. All traffic goes through `transmit`.
 *
 * Each directed link is FIFO by default, and can have latency, loss, reordering, duplication up to
 * a minute later, a partition or a clog. A reconnection loses everything in flight to and from that
 * process. A receiver that falls too far behind is disconnected, like a NATS slow consumer.
 */
import { type MessageFaultRates, MessageFaults } from './message-faults.ts';
import type { Rng } from './random.ts';
import type { World } from './world.ts';

/** The current behavior of the whole network, which the nemesis changes. */
export interface NetworkBehaviour extends MessageFaultRates {
  latencyMs: { least: number; mean: number };
  corruptRate: number;
  misrouteRate: number;
  /**
   * Probability that a frame between members is accompanied by a frame from an attacker without a
   * signing key.
   */
  hostileRate: number;
}

export const calmNetwork: NetworkBehaviour = {
  latencyMs: { least: 1, mean: 1 },
  lossRate: 0,
  repeatRate: 0,
  repeatWithinMs: 0,
  reorderRate: 0,
  corruptRate: 0,
  misrouteRate: 0,
  hostileRate: 0,
};

const CLEAR_DELAY_MS_MAX = 50;

interface Pair {
  isCut: boolean;
  /** A second kind of cut, which the end of a planned fault does not undo. */
  isSevered: boolean;
  clogUntilMs: number;
  /** The arrival time of the latest message, which keeps the link FIFO. */
  lastAtMs: number;
}

/** Called when a message arrives. Call `passage.read()` once the receiver has consumed it. */
export type Arrive = (passage: Passage) => void;

/** A message in flight. */
export class Passage {
  readonly #sender: Party;
  readonly #receiver: Party;
  readonly #sentFrom: number;
  readonly #sentTo: number;
  readonly #arrive: Arrive;

  constructor(sender: Party, receiver: Party, arrive: Arrive) {
    this.#sender = sender;
    this.#receiver = receiver;
    this.#sentFrom = sender.sendingEpoch;
    this.#sentTo = receiver.epoch;
    this.#arrive = arrive;
  }

  end(): void {
    if (this.#receiver.epoch !== this.#sentTo) return;
    if (this.#sender.sendingEpoch === this.#sentFrom) this.#arrive(this);
    else this.read();
  }

  read(): void {
    if (this.#receiver.epoch === this.#sentTo) this.#receiver.waiting -= 1;
  }
}

const end = (passage: Passage): void => passage.end();

interface Party {
  readonly name: string;
  /** Increases at each disconnection, which drops the messages in flight to this party. */
  epoch: number;
  /**
   * Increases whenever a disconnection also drops the in-flight messages that this party has sent.
   */
  sendingEpoch: number;
  connected: boolean;
  /** The number of messages that are in flight to this party, or that it has not read yet. */
  waiting: number;
  /** The party is disconnected if more than this many messages are waiting. */
  capacity: number;
  /** The additional latency between this party and the broker, in each direction. */
  delayMs: number;
  readonly pairs: Map<string, Pair>;
  readonly overflowed: () => void;
}

export class Network {
  readonly behaviour: NetworkBehaviour = { ...calmNetwork };
  readonly #world: World;
  /** The random stream for latencies. */
  readonly #latencyRng: Rng;
  readonly messageFaults: MessageFaults;
  /** Whether messages that are in flight when their sender exits are still delivered. */
  hasLateWords = false;
  readonly #parties = new Map<string, Party>();
  /** Increases at each `heal`, which cancels pending duplicates and clogged messages. */
  #generation = 0;
  readonly counts = { sent: 0, lost: 0, repeated: 0, cutOff: 0 };

  constructor(world: World, rng: Rng, latencyRng: Rng = rng) {
    this.#world = world;
    this.#latencyRng = latencyRng;
    this.messageFaults = new MessageFaults(rng, this.behaviour);
  }

  /** `overflowed` is called when the party's unread messages exceed its capacity. */
  add(name: string, overflowed: () => void, capacity = 50_000): void {
    const pairs = new Map<string, Pair>();
    this.#parties.set(name, {
      name,
      epoch: 0,
      sendingEpoch: 0,
      connected: true,
      waiting: 0,
      capacity,
      delayMs: 0,
      pairs,
      overflowed,
    });
  }

  isConnected(name: string): boolean {
    return this.#party(name).connected;
  }

  setCapacity(name: string, capacity: number): void {
    this.#party(name).capacity = capacity;
  }

  /** Moves a party away from the broker. `heal` does not undo this. */
  addDelay(name: string, delayMs: number): void {
    this.#party(name).delayMs += delayMs;
  }

  /** Drops all messages in flight to and from the party. */
  disconnect(name: string): void {
    this.#party(name).sendingEpoch += 1;
    this.#leave(name);
  }

  /** Disconnects a party whose process has exited. */
  end(name: string): void {
    if (!this.hasLateWords) this.#party(name).sendingEpoch += 1;
    this.#leave(name);
  }

  #leave(name: string): void {
    const party = this.#party(name);
    party.connected = false;
    party.epoch += 1;
    party.waiting = 0;
  }

  connect(name: string): void {
    this.#party(name).connected = true;
  }

  setCut(from: string, to: string, isCut: boolean): void {
    this.#pair(this.#party(from), to).isCut = isCut;
  }

  isCut(from: string, to: string): boolean {
    return this.#pair(this.#party(from), to).isCut;
  }

  /** Cuts a link regardless of `setCut` and `heal`. */
  setSevered(from: string, to: string, isSevered: boolean): void {
    this.#pair(this.#party(from), to).isSevered = isSevered;
  }

  /** Returns whether the link neither loses nor noticeably delays a message that is sent now. */
  isClear(from: string, to: string): boolean {
    const { isCut, isSevered, clogUntilMs, lastAtMs } = this.#pair(this.#party(from), to);
    const { lossRate, latencyMs } = this.behaviour;
    const backlogMs = Math.max(0, Math.max(clogUntilMs, lastAtMs) - this.#world.nowMs);
    const isFast = backlogMs + latencyMs.mean <= CLEAR_DELAY_MS_MAX;
    return !isCut && !isSevered && lossRate === 0 && isFast;
  }

  /** Ends all partitions and clogs, and drops clogged messages and pending duplicates. */
  heal(): void {
    this.#generation += 1;
    Object.assign(this.behaviour, calmNetwork);
    for (const { pairs } of this.#parties.values()) {
      for (const pair of pairs.values()) {
        pair.isCut = false;
        if (pair.clogUntilMs > this.#world.nowMs) pair.lastAtMs = this.#world.nowMs;
        pair.clogUntilMs = 0;
      }
    }
  }

  clog(from: string, to: string, untilMs: number): void {
    this.#pair(this.#party(from), to).clogUntilMs = untilMs;
  }

  /**
   * Sends a message, and calls `arrive` for each delivery. Client messages arrive at most once and
   * in order, as in NATS. Only Raft traffic is duplicated and reordered.
   */
  transmit(from: string, to: string, isOrderly: boolean, arrive: Arrive): void {
    const sender = this.#party(from);
    const receiver = this.#party(to);
    this.counts.sent += 1;
    const number = this.counts.sent;
    if (!sender.connected || !receiver.connected) return;
    const pair = this.#pair(sender, to);
    if (pair.isCut || pair.isSevered || this.messageFaults.isLost(number)) {
      this.counts.lost += 1;
      return;
    }
    const latencyMs = this.#latency() + sender.delayMs + receiver.delayMs;
    if (!isOrderly) {
      const repeatMs = this.messageFaults.repeatMs(number);
      if (repeatMs !== null) this.#repeat(sender, receiver, latencyMs + repeatMs, arrive);
      const overtakenMs = this.messageFaults.overtakenMs(number);
      if (overtakenMs !== null) {
        this.#carry(sender, receiver, latencyMs + overtakenMs, arrive);
        return;
      }
    }
    const soonest = Math.max(pair.lastAtMs, pair.clogUntilMs);
    const atMs = Math.max(soonest, this.#world.nowMs + latencyMs);
    pair.lastAtMs = atMs;
    const isClogged = pair.clogUntilMs > this.#world.nowMs;
    const carried = isClogged ? this.#unlessHealed(arrive) : arrive;
    this.#carry(sender, receiver, atMs - this.#world.nowMs, carried);
  }

  #repeat(sender: Party, receiver: Party, delayMs: number, arrive: Arrive): void {
    this.counts.repeated += 1;
    this.#carry(sender, receiver, delayMs, this.#unlessHealed(arrive));
  }

  #unlessHealed(arrive: Arrive): Arrive {
    const generation = this.#generation;
    return (passage) => {
      if (generation === this.#generation) arrive(passage);
      else passage.read();
    };
  }

  #latency(): number {
    const { least, mean } = this.behaviour.latencyMs;
    return mean <= least ? least : least + this.#latencyRng.around(mean - least);
  }

  #carry(sender: Party, receiver: Party, delayMs: number, arrive: Arrive): void {
    receiver.waiting += 1;
    if (receiver.waiting > receiver.capacity) {
      this.counts.cutOff += 1;
      receiver.overflowed();
      return;
    }
    this.#world.in(delayMs, end, new Passage(sender, receiver, arrive));
  }

  #party(name: string): Party {
    const party = this.#parties.get(name);
    if (party === undefined) throw new Error(`The network has no party named ${name}`);
    return party;
  }

  #pair(sender: Party, to: string): Pair {
    let pair = sender.pairs.get(to);
    if (pair === undefined) {
      pair = { isCut: false, isSevered: false, clogUntilMs: 0, lastAtMs: 0 };
      sender.pairs.set(to, pair);
    }
    return pair;
  }
}
