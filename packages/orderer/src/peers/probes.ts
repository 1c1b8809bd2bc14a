/**
 * Detects that a leader's process has exited without waiting for an election timeout.
 *
 * When a process dies, the NATS server drops its subscriptions and immediately replies to requests
 * to them with "no responders". A running process ignores probes, and the server reports nothing.
 * Probes do not detect a pause or a partition, which is left to Raft's election timeout.
 *
 * Invariants:
 * - A single "no responders" proves nothing, because subscriptions can disappear briefly. Two
 *   consecutive ones, `REPROBE_MS` apart, are required.
 * - An orderer that has just connected sends no probes, because its NATS server may not have
 *   learned the other orderers' subscriptions yet.
 */
import type { Cancellable } from '@cairn/platform';
import type { OrdererRecord } from './orderer-record.ts';

/** Number of ticks after connecting during which no probes are sent. */
const CONNECT_GRACE_TICKS = 10;
const NO_RESPONDERS_REQUIRED = 2;
const REPROBE_MS = 30;
/** An idle orderer probes on every fourth tick, until a probe gets "no responders". */
const IDLE_PROBE_INTERVAL_TICKS = 4;
const LEADER_REFRESH_TICKS = 10;
/**
 * "No responders" arrives immediately, so if a probe is still pending after this time, the orderer
 * is running.
 */
const REPLY_WAIT_TICKS = 10;
/**
 * Probes are cancelled before this timeout, because a timer firing would needlessly wake an idle
 * process.
 */
const PROBE_TIMEOUT_MS = 60_000;

/**
 * An empty payload is too short to be a frame, so the receiver drops it. Only the server's reply
 * matters.
 */
export const PROBE_PAYLOAD: Uint8Array = new Uint8Array(0);

export class Probes {
  readonly #orderer;
  /** Number of consecutive "no responders" replies, by orderer name. */
  readonly #noResponderCounts = new Map<string, number>();
  #connectedTicks = 0;
  #ticks = 0;
  #hasProbedOnSuspicion = false;
  /**
   * Cached names of the channels' leaders. Reset on a leader change, and once a second because
   * names can change.
   */
  #leaders: ReadonlySet<string | null> | null = null;
  /** Pending probes, oldest first. */
  readonly #open: { readonly untilTick: number; readonly request: Cancellable }[] = [];

  constructor(
    orderer: Pick<OrdererRecord, 'ordererName' | 'ports' | 'subjects' | 'turns' | 'channels'>,
  ) {
    this.#orderer = orderer;
  }

  leaderChanged(): void {
    this.#leaders = null;
  }

  tick(): void {
    const { ports, turns } = this.#orderer;
    this.#ticks += 1;
    if (this.#ticks % LEADER_REFRESH_TICKS === 0) this.#leaders = null;
    this.#hasProbedOnSuspicion = false;
    while (this.#open[0] !== undefined && this.#open[0].untilTick <= this.#ticks) {
      this.#open.shift()!.request.cancel();
    }
    this.#connectedTicks = ports.memberBus.connected ? this.#connectedTicks + 1 : 0;
    if (this.#connectedTicks <= CONNECT_GRACE_TICKS) return this.#noResponderCounts.clear();
    const isDue = this.#noResponderCounts.size > 0 || this.#ticks % IDLE_PROBE_INTERVAL_TICKS === 0;
    if (isDue || !turns.isIdle) this.#probeLeaders();
  }

  /**
   * Called when another voter has lost its leader. Probes the leader immediately, even if this
   * orderer is idle, because an early election succeeds only if this voter also knows that the
   * leader has exited.
   */
  suspectLeader(): void {
    if (this.#hasProbedOnSuspicion || this.#connectedTicks <= CONNECT_GRACE_TICKS) return;
    this.#hasProbedOnSuspicion = true;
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
    const before = this.#noResponderCounts.get(name) ?? 0;
    // The count continues only if the server replies "no responders" again.
    this.#noResponderCounts.delete(name);
    const subject = subjects.heartbeat({ to: name, from });
    const options = { timeoutMs: PROBE_TIMEOUT_MS };
    const request = ports.memberBus.request(subject, PROBE_PAYLOAD, options, ({ kind }) => {
      if (kind !== 'noResponders') return;
      this.#noResponderCounts.set(name, before + 1);
      if (before + 1 === NO_RESPONDERS_REQUIRED) this.#reportExit(name);
      else if (before === 0) ports.clock.after(REPROBE_MS, () => this.#probe(name));
    });
    this.#open.push({ untilTick: this.#ticks + REPLY_WAIT_TICKS, request });
  }

  #reportExit(name: string): void {
    const { channels, turns } = this.#orderer;
    for (const channel of channels()) {
      if (channel.leaderName === name)
        turns.runOrFail(channel, () => channel.campaigns.leaderExited());
    }
  }
}
