/**
 * Makes the calls of a load on a new simulated cluster. Every release of the library gets the same
 * arrivals. No invariants are checked, so that a run is cheap: the `overload` profile checks them.
 */
import type { ChannelClient, createClient, ReadOptions } from '@cairn/client';
import { observerOf } from '../oracle/observer.ts';
import { Cluster } from '../world/cluster.ts';
import { Link } from '../world/link.ts';
import { clockOf } from '../world/node-clock.ts';
import { createRng, type Rng } from '../world/random.ts';
import { CERTIFICATION_MS } from './operation.ts';
import { PREPARED_BLOCKS, PREPARED_KEY } from './overload-calls.ts';
import { kindOf, linkBytesPerMs, type Traffic, type TrafficCall } from './traffic-plan.ts';

export type Library = typeof createClient;
export const PATIENT: ReadOptions = { timeoutMs: 120_000 };
const CHANNEL = 'mychannel';
const APPLICATION = 'application';

const payloadOf = (bytes: number): string => `{"eventId":"event","note":"${'.'.repeat(bytes)}"}`;

export class TrafficStage {
  readonly world: Cluster['world'];
  readonly link: Link;
  /** The time of each success. */
  readonly successesMs: number[] = [];
  readonly #traffic: Traffic;
  readonly #library: Library;
  readonly #cluster: Cluster;
  readonly #channel: ChannelClient;
  readonly #rng: Rng;
  readonly #payloads: readonly string[];
  readonly #blocks: number;
  #arrivedUntilMs: number | null = null;
  #delayMs = 0;
  #serial = 0;

  constructor(traffic: Traffic, library: Library, orderers = 1) {
    const { seed, calls, hasMixedSizes, payloadBytes } = traffic;
    const options = { seed, orderers, isWatched: false, hasRandomQueues: true };
    this.#traffic = traffic;
    this.#library = library;
    this.#cluster = new Cluster(options, observerOf([]));
    this.world = this.#cluster.world;
    this.link = new Link(this.world, () => {});
    this.#channel = this.#connect(APPLICATION, this.link);
    this.#rng = createRng(seed, 'calls');
    const scales = hasMixedSizes ? [0.25, 0.25, 0.25, 0.25, 4] : [1];
    this.#payloads = scales.map((scale) => payloadOf(scale * payloadBytes));
    this.#blocks = calls.includes('lookup') ? PREPARED_BLOCKS : scales.length;
  }

  /** Runs a script after the client has made each kind of call once. */
  async play<T>(script: () => Promise<T>, roundTripMs = this.#traffic.roundTripMs): Promise<T> {
    let result!: T;
    await this.world.runTask(async () => {
      for (const node of this.#cluster.nodes) node.start();
      while (!this.hasLeader) await this.world.sleep(100);
      const { calls } = this.#traffic;
      if (calls.some((call) => kindOf(call).queue === 'reads')) await this.#prepareLedger();
      this.setRoundTrip(roundTripMs);
      for (const call of calls) await this.createCall(call)(PATIENT);
      await this.#channel.block(1, PATIENT);
      this.link.bytesPerMs = linkBytesPerMs(this.#traffic);
      result = await script();
    });
    return result;
  }

  get hasLeader(): boolean {
    return this.#cluster.leader(CHANNEL) !== null;
  }

  crashLeader(): void {
    this.#cluster.leader(CHANNEL)!.node.crash();
  }

  setRoundTrip(roundTripMs: number): void {
    // The network itself takes a millisecond in each direction.
    const delayMs = Math.max(0, Math.round(roundTripMs / 2) - 1);
    this.#cluster.network.addDelay(APPLICATION, delayMs - this.#delayMs);
    this.#delayMs = delayMs;
  }

  /** Returns a random call, which keeps its id and its keys if it is repeated. */
  createCall(call: TrafficCall = this.#rng.pick(this.#traffic.calls)) {
    const [channel, rng, serial] = [this.#channel, this.#rng, this.#serial++];
    const { accounts } = this.#traffic;
    const [id, version] = [`call-${serial}`, 1 + (serial % this.#blocks)];
    // Sizes take turns, so that a short measurement sees their true mean.
    const payload = this.#payloads[serial % this.#payloads.length]!;
    const from = rng.below(accounts);
    const keys = [`account-${from}`, `account-${(from + rng.between(1, accounts - 1)) % accounts}`];
    return (limits: ReadOptions): Promise<unknown> =>
      call === 'transfer'
        ? channel.update({ id, keys, ...limits }, () => ({ payload, append: ['-1', '+1'] }))
        : kindOf(call).call({ channel, id, version, payload, limits });
  }

  /** Starts callers at random times, and returns them without waiting for their results. */
  async arrive(callsPerSecond: number, timeouts: number): Promise<Promise<boolean>[]> {
    const { world } = this;
    const startMs = this.#arrivedUntilMs ?? world.nowMs;
    const endMs = startMs + timeouts * this.#traffic.timeoutMs;
    this.#arrivedUntilMs = endMs;
    const gapMs = () => (-Math.log(1 - this.#rng.real()) * 1_000) / callsPerSecond;
    const callers: Promise<boolean>[] = [];
    for (let atMs = startMs + gapMs(); atMs < endMs; atMs += gapMs()) {
      if (atMs > world.nowMs) await world.sleep(Math.max(this.#traffic.tickMs, atMs - world.nowMs));
      callers.push(this.#callWithRetries());
    }
    await world.sleep(Math.max(0, endMs - world.nowMs));
    return callers;
  }

  async #callWithRetries(): Promise<boolean> {
    const call = this.createCall();
    for (let tries = 0; tries < this.#traffic.tries; tries++) {
      const limits = this.#createLimits();
      try {
        await call(limits);
        this.successesMs.push(this.world.nowMs);
        return true;
      } catch (error) {
        if (error !== limits.signal?.reason && Object(error).retryable !== true) throw error;
      }
    }
    return false;
  }

  #createLimits(): ReadOptions {
    const { timeoutMs, hasSignal } = this.#traffic;
    if (!hasSignal) return { timeoutMs };
    const controller = new AbortController();
    this.world.in(timeoutMs, () => controller.abort('the caller has left'));
    return { signal: controller.signal };
  }

  #connect(name: string, link?: Link): ChannelClient {
    const clock = clockOf(this.world, { rate: 1, wallAheadMs: 0 }, (run) => run());
    const random = createRng(this.#traffic.seed, name);
    const ports = { clock, random, crypto: this.#cluster.crypto };
    return this.#library(this.#cluster.connectClient(name, link), ports).channel(CHANNEL);
  }

  async #prepareLedger(): Promise<void> {
    const key = this.#connect('nearby').key(PREPARED_KEY);
    for (let after = 0; after < this.#blocks; after++) {
      await key.append(this.#payloads[after % this.#payloads.length]!, { after });
    }
    // Reads of the newest versions get the mean size.
    for (const after of [this.#blocks, this.#blocks + 1]) {
      await key.append(payloadOf(this.#traffic.payloadBytes), { after });
    }
    await this.world.sleep(CERTIFICATION_MS);
  }
}
