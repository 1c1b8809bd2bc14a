/**
 * The `overload` profile: calls arrive at a fixed rate, as the requests of a web service do. Callers
 * that wait for their replies would slow down with the system, and hide a queue that collapses.
 *
 * One application measures the capacity with such waiting callers. A second one, on an equal link,
 * then meets an overload or a stall, followed by half of the capacity. Computation takes no
 * simulated time, so the capacity comes from the link's bandwidth or from the round trip.
 */
import { CairnError, type ReadOptions } from '@cairn/client';
import type { RunOptions, RunResult } from '../runs/run.ts';
import { createRng } from '../world/random.ts';
import type { Application } from './application.ts';
import { ApplicationRun } from './application-run.ts';
import { CERTIFICATION_MS, concurrently } from './operation.ts';
import {
  type CallKind,
  type CallName,
  callKinds,
  callNames,
  PAYLOAD,
  PREPARED_BLOCKS,
  PREPARED_KEY,
} from './overload-calls.ts';
import { GOODPUT_MIN, isExtreme, RECOVERED_MIN } from './overload-targets.ts';

export const ROUND_TRIPS_MS = [1, 150, 400];
export const WIDE_LINK = Number.POSITIVE_INFINITY;
const WAITING_CALLERS_MAX = 200;
const CALLS_PER_WAITING_CALLER = 3;
const GRACE_MS = 100;

export interface Overload {
  readonly call: CallName;
  readonly roundTripMs: number;
  /** A multiple of the capacity, or a link that delivers nothing for longer than the timeout. */
  readonly disturbance: 2 | 5 | 'stall';
  readonly limit: keyof ReadOptions;
  /** How often a caller tries before it gives up. */
  readonly tries: number;
  /** The calls that the link's bandwidth allows. The CPU time of a run is proportional to it. */
  readonly linkCallsPerSecond: number;
}

function overloadOf(seed: number): Overload {
  const rng = createRng(seed, 'overload');
  const [call, roundTripMs] = [rng.pick(callNames), rng.pick(ROUND_TRIPS_MS)];
  const disturbance = rng.pick([2, 5, 'stall'] as const);
  const { queue, isSerial }: CallKind = callKinds[call];
  // Submissions keep their order, so only a known deadline lets the client skip one.
  const limit = queue !== 'submissions' && rng.happens(0.5) ? 'signal' : 'timeoutMs';
  // On a wide link, a shorter round trip allows tens of thousands of calls, which is too slow to run.
  const mayBeWide = roundTripMs === 400 && (isSerial === true || disturbance === 'stall');
  // These calls lose their initial window, which the link must carry before the measurement ends.
  const losesWindow = disturbance !== 'stall' && (queue === 'updates' || limit === 'signal');
  const narrow = losesWindow ? 70 : 30;
  const linkCallsPerSecond = mayBeWide && rng.happens(0.5) ? WIDE_LINK : narrow;
  return { call, roundTripMs, disturbance, limit, tries: rng.pick([1, 1, 3]), linkCallsPerSecond };
}

/** A random overload may be an outlier, so only a specified one must reach a minimum goodput. */
export function runOverloadMode(options: RunOptions, specified?: Overload): Promise<RunResult> {
  const overload = specified ?? overloadOf(options.seed);
  const { linkCallsPerSecond, limit, tries } = overload;
  const hasMinimum = specified && !isExtreme(linkCallsPerSecond, limit === 'signal', tries);
  return new OverloadMode(options, overload).play(hasMinimum ? GOODPUT_MIN : 0);
}

class OverloadMode {
  readonly #run: ApplicationRun;
  readonly #overload: Overload;
  readonly #kind: CallKind;
  readonly #timeoutMs: number;
  /** Whether each id must be in the ledger, or must not be. Unknown outcomes have no entry. */
  readonly #isCommitted = new Map<string, boolean>();
  readonly #callers: Promise<boolean>[] = [];
  #serial = 0;
  #successes = 0;

  constructor(options: RunOptions, overload: Overload) {
    this.#run = new ApplicationRun(options, { orderers: 3 });
    this.#overload = overload;
    this.#kind = callKinds[overload.call];
    // An update may wait for one batch, and then takes two round trips.
    this.#timeoutMs = this.#kind.queue === 'updates' ? 3_000 : 2_000;
  }

  play(goodputMin: number): Promise<RunResult> {
    const run = this.#run;
    const [reference, application] = run.workload.applications as [Application, Application];
    return run.play(async () => {
      await run.start([]);
      run.observer.acted(JSON.stringify(this.#overload));
      if (this.#kind.queue === 'reads') await this.#prepareLedger();
      for (const each of [reference, application]) await this.#prepareLink(each);
      const capacity = await this.#measureCapacity(reference);
      await this.#disturb(application, capacity, goodputMin);
      await this.#requireRecovery(application, capacity);
      const ledger = await run.judge(run.cluster.alive);
      for (const [id, isCommitted] of this.#kind.queue === 'reads' ? [] : this.#isCommitted) {
        if (ledger.has(this.#kind.writtenId?.(id) ?? id) === isCommitted) continue;
        run.fail('model', `the outcome of ${id} contradicts the ledger`);
      }
    });
  }

  async #prepareLedger(): Promise<void> {
    const key = this.#run.workload.rival.channel.key(PREPARED_KEY);
    for (let after = 0; after < PREPARED_BLOCKS; after++) await key.append(PAYLOAD, { after });
    await this.#run.cluster.world.sleep(CERTIFICATION_MS);
  }

  /** The client first sees a fast link, so its latency estimates start out wrong. */
  async #prepareLink({ name, link, channel }: Application): Promise<void> {
    const { roundTripMs, linkCallsPerSecond } = this.#overload;
    await channel.block(1);
    await this.#kind.call({ channel, ...this.#nextCaller(), limits: {} });
    // The network itself takes a millisecond in each direction.
    this.#run.cluster.network.addDelay(name, Math.max(0, roundTripMs / 2 - 1));
    link.bytesPerMs = (this.#kind.bytes * linkCallsPerSecond) / 1_000;
  }

  /** Returns calls per millisecond. The first round trip completes no call, and does not count. */
  async #measureCapacity({ channel }: Application): Promise<number> {
    const { world } = this.#run.cluster;
    const startMs = world.nowMs + this.#overload.roundTripMs;
    const callersMax = Math.min(WAITING_CALLERS_MAX, 2 * this.#overload.linkCallsPerSecond);
    // More lookups than blocks would share downloads, which calls with a short timeout cannot.
    const callers = this.#overload.call === 'lookup' ? PREPARED_BLOCKS : callersMax;
    const calls = callersMax * CALLS_PER_WAITING_CALLER;
    await concurrently(callers, async () => {
      for (let count = 0; count < calls / callers; count++) {
        await this.#kind.call({ channel, ...this.#nextCaller(), limits: { timeoutMs: 60_000 } });
      }
    });
    const capacity = calls / (world.nowMs - startMs);
    this.#run.observer.acted(`the capacity is ${Math.round(1_000 * capacity)} calls per second`);
    return capacity;
  }

  async #disturb(application: Application, capacity: number, goodputMin: number): Promise<void> {
    const { disturbance } = this.#overload;
    await this.#arrive(application, capacity / 2, application.rng.below(2));
    if (disturbance === 'stall') {
      application.link.stall(1.25 * this.#timeoutMs);
      return void (await this.#arrive(application, capacity / 2, 1.25));
    }
    const { world } = this.#run.cluster;
    await this.#arrive(application, disturbance * capacity, 2, true);
    const [before, startMs] = [this.#successes, world.nowMs];
    await this.#arrive(application, disturbance * capacity, 3, true);
    const goodput = (this.#successes - before) / ((world.nowMs - startMs) * capacity);
    this.#require(goodput, goodputMin, 'of the capacity succeeded during the overload');
  }

  async #requireRecovery(application: Application, capacity: number): Promise<void> {
    // Callers that retry prolong the overload by one timeout for each retry.
    const { disturbance, tries } = this.#overload;
    await this.#arrive(application, capacity / 2, 2 + (disturbance === 'stall' ? 0 : tries - 1));
    const results = await Promise.all(await this.#arrive(application, capacity / 2, 1));
    const share = results.filter(Boolean).length / results.length;
    this.#require(share, RECOVERED_MIN, 'of the calls succeeded afterward');
    await Promise.all(this.#callers);
  }

  #require(share: number, shareMin: number, what: string): void {
    const text = `${share.toFixed(2)} ${what}`;
    if (share >= shareMin) this.#run.observer.acted(text);
    else this.#run.fail('progress', `only ${text}: ${JSON.stringify(this.#overload)}`);
  }

  /** Starts callers for a number of timeouts, and returns them without waiting for their results. */
  async #arrive(
    application: Application,
    callsPerMs: number,
    timeouts: number,
    isMeasured = false,
  ) {
    const { world } = this.#run.cluster;
    const [startMs, first] = [world.nowMs, this.#callers.length];
    const endMs = startMs + timeouts * this.#timeoutMs;
    // A busy key completes only about five batches in a measurement, which must not split one.
    const endsWithBatch = isMeasured && this.#overload.call === 'update of one key';
    let isMidBatch = false;
    while (world.nowMs < endMs + (isMidBatch ? this.#timeoutMs : 0)) {
      const before = this.#successes;
      await world.sleep(application.rng.between(1, 20));
      isMidBatch = endsWithBatch && this.#successes === before;
      const due = first + (world.nowMs - startMs) * callsPerMs;
      while (this.#callers.length < due) this.#callers.push(this.#callWithRetries(application));
    }
    return this.#callers.slice(first);
  }

  #nextCaller() {
    const serial = this.#serial++;
    return { id: `call-${serial}`, version: 1 + (serial % PREPARED_BLOCKS), payload: PAYLOAD };
  }

  async #callWithRetries({ channel }: Application): Promise<boolean> {
    const { world } = this.#run.cluster;
    const caller = this.#nextCaller();
    for (let tries = 0; tries < this.#overload.tries; tries++) {
      const [startMs, limits] = [world.nowMs, this.#createLimits()];
      this.#isCommitted.delete(caller.id);
      try {
        await this.#kind.call({ channel, ...caller, limits });
        this.#isCommitted.set(caller.id, true);
        this.#successes++;
        return true;
      } catch (error) {
        if (error === limits.signal?.reason) continue;
        if (!(error instanceof CairnError && error.retryable)) throw error;
        if (error.code !== 'OUTCOME_UNKNOWN') this.#isCommitted.set(caller.id, false);
      } finally {
        const isLate = world.nowMs - startMs > this.#timeoutMs + GRACE_MS;
        if (isLate) this.#run.fail('progress', `${caller.id} outlived its timeout`);
      }
    }
    return false;
  }

  #createLimits(): ReadOptions {
    if (this.#overload.limit === 'timeoutMs') return { timeoutMs: this.#timeoutMs };
    const controller = new AbortController();
    this.#run.cluster.world.in(this.#timeoutMs, () => controller.abort('the caller has left'));
    return { signal: controller.signal };
  }
}
