/**
 * Measures the capacity for a load, and runs the load. The capacity comes from a reference release,
 * because a client that throttles itself would otherwise lower its own target.
 */
import { concurrently } from './operation.ts';
import { RECOVERED_MIN } from './overload-targets.ts';
import type { Traffic } from './traffic-plan.ts';
import { type Library, PATIENT, TrafficStage } from './traffic-stage.ts';

export interface Calibration {
  /** Calls per second at the final round trip. On a wide link, this is a lower bound. */
  readonly capacity: number;
  /** The planned timeout, raised if necessary to over twice the latency of the slowest call. */
  readonly timeoutMs: number;
}

export interface TrafficResult {
  /** The calls that began two timeouts after the disturbance, or all if only the latency rose. */
  readonly calls: number;
  readonly failures: number;
  /** Whether the calls of the last timeout succeeded. */
  readonly hasRecovered: boolean;
  /** The share of the capacity that succeeded during an overload, after its first two timeouts. */
  readonly goodput: number | null;
}

const TIMEOUT_PER_LATENCY_MIN = 2.05;
/** Covers every size of payload. */
const LATENCY_SAMPLES = 5;
const CALLS_PER_WAITING_CALLER = 4;
const SEARCH_STEP = 0.6;
const MEASURED_TIMEOUTS = 3;

const countFailures = async (callers: Promise<boolean>[]): Promise<number> =>
  (await Promise.all(callers)).filter((hasSucceeded) => !hasSucceeded).length;

const haveSucceeded = async (callers: Promise<boolean>[]): Promise<boolean> =>
  (await countFailures(callers)) <= (1 - RECOVERED_MIN) * callers.length;

export async function calibrate(traffic: Traffic, reference: Library): Promise<Calibration> {
  const stage = new TrafficStage(traffic, reference);
  const { latencyMs, throughput } = await stage.play(async () => ({
    latencyMs: await measureLatencyMs(traffic, stage),
    throughput: traffic.isLinkWide ? traffic.callsPerSecond : await saturate(traffic, stage),
  }));
  const timeoutMs = Math.max(traffic.timeoutMs, Math.ceil(TIMEOUT_PER_LATENCY_MIN * latencyMs));
  if (traffic.disturbance.kind === 'overload') return { capacity: throughput, timeoutMs };
  // Random arrivals with a timeout may sustain less than callers that wait.
  for (let capacity = throughput; ; capacity *= SEARCH_STEP) {
    const trial = new TrafficStage({ ...traffic, timeoutMs }, reference);
    const script = async () => haveSucceeded(await trial.arrive(capacity, MEASURED_TIMEOUTS));
    if (await trial.play(script)) return { capacity, timeoutMs };
  }
}

async function measureLatencyMs({ calls }: Traffic, stage: TrafficStage): Promise<number> {
  let latencyMs = 0;
  for (const call of calls) {
    for (let count = 0; count < LATENCY_SAMPLES; count++) {
      const startMs = stage.world.nowMs;
      await stage.createCall(call)(PATIENT);
      latencyMs = Math.max(latencyMs, stage.world.nowMs - startMs);
    }
  }
  return latencyMs;
}

/** Returns the calls per second of enough waiting callers to fill the link for half a timeout. */
async function saturate(traffic: Traffic, stage: TrafficStage): Promise<number> {
  const callers = Math.ceil((traffic.callsPerSecond * traffic.timeoutMs) / 2_000);
  // The first round trip completes no call.
  const startMs = stage.world.nowMs + traffic.roundTripMs;
  await concurrently(callers, async () => {
    for (let count = 0; count < CALLS_PER_WAITING_CALLER; count++)
      await stage.createCall()(PATIENT);
  });
  return (1_000 * callers * CALLS_PER_WAITING_CALLER) / (stage.world.nowMs - startMs);
}

export function runTraffic(
  traffic: Traffic,
  { capacity, timeoutMs }: Calibration,
  library: Library,
): Promise<TrafficResult> {
  const { disturbance, load, tries, roundTripMs } = traffic;
  const orderers = disturbance.kind === 'failover' ? 3 : 1;
  const stage = new TrafficStage({ ...traffic, timeoutMs }, library, orderers);
  const arrive = (timeouts: number) => stage.arrive(Math.min(load, 0.5) * capacity, timeouts);
  const script = async (): Promise<TrafficResult> => {
    const before = await arrive(0.5);
    let goodput: number | null = null;
    switch (disturbance.kind) {
      case 'latency':
        stage.setRoundTrip(roundTripMs);
        break;
      case 'stall':
        stage.link.stall(disturbance.timeouts * timeoutMs);
        await arrive(disturbance.timeouts);
        break;
      case 'failover':
        stage.crashLeader();
        while (!stage.hasLeader) await arrive(0.1);
        break;
      case 'overload': {
        await stage.arrive(load * capacity, 2);
        const earlier = stage.successesMs.length;
        await stage.arrive(load * capacity, MEASURED_TIMEOUTS);
        const possible = (capacity * MEASURED_TIMEOUTS * timeoutMs) / 1_000;
        goodput = (stage.successesMs.length - earlier) / possible;
        // Callers that retry prolong the overload by one timeout for each retry.
        await arrive(tries - 1);
      }
    }
    const [settling, settled, last] = [await arrive(2), await arrive(1), await arrive(1)];
    const counted = [...settled, ...last];
    if (disturbance.kind === 'latency') counted.push(...before, ...settling);
    const [failures, hasRecovered] = [await countFailures(counted), await haveSucceeded(last)];
    return { calls: counted.length, failures, hasRecovered, goodput };
  };
  const isRise = disturbance.kind === 'latency';
  return stage.play(script, isRise ? disturbance.fromRoundTripMs : roundTripMs);
}
