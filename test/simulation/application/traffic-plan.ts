/** Generates random loads: a mix of calls, a link, and one disturbance or overload. */
import { createRng, type Rng } from '../world/random.ts';
import { type CallKind, type CallName, callKinds, callNames } from './overload-calls.ts';

/** A transfer updates two random accounts, so its keys overlap with those of other transfers. */
export type TrafficCall = CallName | 'transfer';
export const QUEUES = ['reads', 'submissions', 'updates', 'mixed'] as const;

export interface Traffic {
  readonly seed: number;
  readonly queue: (typeof QUEUES)[number];
  readonly calls: readonly TrafficCall[];
  readonly accounts: number;
  /** The mean size. If sizes are mixed, one payload in five is 16 times as large as the others. */
  readonly payloadBytes: number;
  readonly hasMixedSizes: boolean;
  /** The round trip after any rise in latency. */
  readonly roundTripMs: number;
  readonly timeoutMs: number;
  /** Calls start together at this interval. They then share frames, which makes a run cheaper. */
  readonly tickMs: number;
  /** Whether a signal hides the timeout from the client. */
  readonly hasSignal: boolean;
  /** How often a caller tries before it gives up. */
  readonly tries: number;
  /** The calls that the link can carry, unless it is wide. Also bounds the CPU time of a run. */
  readonly callsPerSecond: number;
  readonly isLinkWide: boolean;
  /** The arrival rate, as a multiple of the capacity. */
  readonly load: number;
  readonly disturbance:
    | { readonly kind: 'stall'; readonly timeouts: number }
    | { readonly kind: 'latency'; readonly fromRoundTripMs: number }
    | { readonly kind: 'failover' | 'overload' };
}

const ROUND_TRIP_MS_MAX = 1_000;
const TWO_STEP_READS: readonly TrafficCall[] = ['history', 'lookup', 'prove'];
const READS_WITHOUT_PAYLOAD: readonly TrafficCall[] = ['height', 'transaction'];

export const kindOf = (call: TrafficCall): CallKind =>
  callKinds[call === 'transfer' ? 'update of one key' : call];

const roundTripsOf = (call: TrafficCall): number =>
  kindOf(call).queue === 'updates' || TWO_STEP_READS.includes(call) ? 2 : 1;

export function linkBytesPerMs(traffic: Traffic): number {
  const { calls, payloadBytes, callsPerSecond, isLinkWide } = traffic;
  if (isLinkWide) return Number.POSITIVE_INFINITY;
  let bytes = 0;
  for (const call of calls) {
    bytes += kindOf(call).bytes + (READS_WITHOUT_PAYLOAD.includes(call) ? 0 : payloadBytes - 1_000);
  }
  return ((bytes / calls.length) * callsPerSecond) / 1_000;
}

function callsOf(rng: Rng, queue: Traffic['queue']): TrafficCall[] {
  // Only the gateway of the same release can make a REST batch.
  const library = callNames.filter((call) => call !== 'REST batch');
  const all: TrafficCall[] = [...library, 'transfer', 'transfer'];
  const pick = (from: string) => rng.pick(all.filter((call) => kindOf(call).queue === from));
  if (queue === 'mixed') return ['reads', 'submissions', 'updates'].map(pick);
  return Array.from({ length: rng.pick([1, 1, 2]) }, () => pick(queue));
}

/** `latencyShare` is the share of the timeout that the slowest call spends in transit. */
function mixOf(rng: Rng, queue: Traffic['queue'], timeoutMs: number, latencyShare: number) {
  const calls = callsOf(rng, queue);
  const transitMs = (latencyShare * timeoutMs) / Math.max(...calls.map(roundTripsOf));
  return {
    queue,
    calls,
    accounts: rng.pick([20, 60, 400]),
    payloadBytes: rng.pick([1_000, 1_000, 4_000, 12_000]),
    hasMixedSizes: rng.happens(0.5),
    roundTripMs: Math.max(2, Math.min(ROUND_TRIP_MS_MAX, Math.round(transitMs))),
    timeoutMs,
    tickMs: rng.happens(0.2) ? 1 : timeoutMs / rng.pick([10, 20]),
  };
}

/** Returns a load of up to half of the capacity. */
export function ordinaryTrafficOf(seed: number): Traffic {
  const rng = createRng(seed, 'ordinary traffic');
  const kind = rng.pick(['stall', 'stall', 'latency', 'latency', 'failover'] as const);
  const timeoutMs = rng.pick([500, 1_000, 2_000, 3_000, 5_000, 10_000]);
  const share = rng.pick(kind === 'latency' ? [0.15, 0.3, 0.45] : [0, 0.08, 0.15, 0.3, 0.45]);
  const mix = mixOf(rng, QUEUES[seed % QUEUES.length]!, timeoutMs, share);
  const disturbances = {
    stall: { kind: 'stall', timeouts: rng.pick([0.3, 0.6, 1.1]) },
    latency: { kind: 'latency', fromRoundTripMs: mix.roundTripMs * rng.pick([0, 0.2, 0.5]) },
    failover: { kind: 'failover' },
  } as const;
  return {
    seed,
    ...mix,
    hasSignal: rng.happens(0.25),
    tries: 1,
    callsPerSecond: (1_000 * rng.pick([60, 60, 100, 100, 160, 500])) / timeoutMs,
    isLinkWide: rng.happens(0.5),
    load: rng.pick([0.25, 0.5, 0.5]),
    disturbance: disturbances[kind],
  };
}

/** Returns a load above the capacity of a narrow link. */
export function overloadTrafficOf(seed: number): Traffic {
  const rng = createRng(seed, 'overload traffic');
  const queue = QUEUES[seed % 3]!;
  return {
    seed,
    ...mixOf(rng, queue, rng.pick([1_000, 1_000, 2_000, 3_000]), rng.pick([0, 0.03, 0.1, 0.2])),
    // Submissions keep their order, so only a known deadline lets the client skip one.
    hasSignal: queue !== 'submissions' && rng.happens(0.3),
    tries: rng.pick([1, 1, 1, 3]),
    callsPerSecond: rng.pick([30, 50, 50, 60, 60, 80]),
    isLinkWide: false,
    load: rng.pick([1.3, 2, 2, 4]),
    disturbance: { kind: 'overload' },
  };
}
