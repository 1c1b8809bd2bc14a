/**
 * Early notice that the process of a leader has ended.
 *
 * When a process dies, the NATS server drops its subscriptions, and answers a request to them with
 * "no responders" at once; a running process does not answer a probe, and NATS reports nothing. A
 * pause or a partition is not noticed here: that takes Raft's election timeout.
 * Invariants:
 *   - a single "no responders" proves nothing, because subscriptions come and go: two in a row
 *     count, `AGAIN_MS` apart;
 *   - an orderer that has just connected sends no probes, because its NATS server may not know
 *     the subscriptions of the others yet.
 */
import type { Cancellable } from '@cairn/platform';
import type { OrdererRecord } from './orderer-record.ts';

/** Ticks after this orderer has connected in which it sends no probes. */
const CONNECTED_TICKS = 10;
const ANSWERS = 2;
const AGAIN_MS = 30;
/** An idle orderer probes at every fourth tick, until a probe is answered. */
const IDLE_TICKS = 4;
const LEADERS_TICKS = 10;
/** "No responders" arrives at once: an orderer whose probe stays open so long is running. */
const ANSWER_TICKS = 10;
/** Never reached: a timer that fires wakes an idle process for nothing. */
const TIMEOUT_MS = 60_000;

/** Too short for a frame: its receiver drops it, and only the server's answer counts. */
export const PROBE: Uint8Array = new Uint8Array(0);

export class Probes {
  readonly #orderer: OrdererRecord;
  /** Number of "no responders" in a row, by name of the orderer. */
  readonly #answers = new Map<string, number>();
  #connectedTicks = 0;
  #ticks = 0;
  #isDoubted = false;
  /** Orderers that lead a channel. Null after a change, and once a second: names can change. */
  #leaders: ReadonlySet<string | null> | null = null;
  /** Probes that may still be answered, the oldest first. */
  readonly #open: { readonly untilTick: number; readonly request: Cancellable }[] = [];

  constructor(orderer: OrdererRecord) {
    this.#orderer = orderer;
  }

  leaderChanged(): void {
    this.#leaders = null;
  }

  tick(): void {
    const { ports, turns } = this.#orderer;
    this.#ticks += 1;
    if (this.#ticks % LEADERS_TICKS === 0) this.#leaders = null;
    this.#isDoubted = false;
    while (this.#open[0] !== undefined && this.#open[0].untilTick <= this.#ticks) {
      this.#open.shift()!.request.cancel();
    }
    this.#connectedTicks = ports.memberBus.connected ? this.#connectedTicks + 1 : 0;
    if (this.#connectedTicks <= CONNECTED_TICKS) return this.#answers.clear();
    const isDue = this.#answers.size > 0 || this.#ticks % IDLE_TICKS === 0;
    if (isDue || !turns.isIdle) this.#probeLeaders();
  }

  /** Another voter misses its leader: an idle orderer looks at once, because both have to agree. */
  doubt(): void {
    if (this.#isDoubted || this.#connectedTicks <= CONNECTED_TICKS) return;
    this.#isDoubted = true;
    this.#probeLeaders();
  }

  #probeLeaders(): void {
    const { ordererName, channels } = this.#orderer;
    this.#leaders ??= new Set(channels().map(({ leaderName }) => leaderName));
    for (const name of this.#leaders) {
      if (name !== null && name !== ordererName) this.#probe(name);
    }
  }

  #probe(name: string): void {
    const { ports, subjects, ordererName: from } = this.#orderer;
    if (!ports.memberBus.connected) return;
    const before = this.#answers.get(name) ?? 0;
    // The count continues only if the server answers "no responders" again.
    this.#answers.delete(name);
    const subject = subjects.heartbeat({ to: name, from });
    const options = { timeoutMs: TIMEOUT_MS };
    const request = ports.memberBus.request(subject, PROBE, options, ({ kind }) => {
      if (kind !== 'noResponders') return;
      this.#answers.set(name, before + 1);
      if (before + 1 === ANSWERS) this.#ended(name);
      else if (before === 0) ports.clock.after(AGAIN_MS, () => this.#probe(name));
    });
    this.#open.push({ untilTick: this.#ticks + ANSWER_TICKS, request });
  }

  #ended(name: string): void {
    const { channels, turns } = this.#orderer;
    for (const channel of channels()) {
      if (channel.leaderName === name) turns.guard(channel, () => channel.leadership.leaderEnded());
    }
  }
}
