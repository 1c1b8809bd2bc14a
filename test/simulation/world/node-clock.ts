/** A node's clock. It can drift, its wall time can jump, and its timers stop with the process. */
import type { Clock } from '@cairn/orderer';
import type { World } from './world.ts';

/** The wall time at the start of every run. */
export const EPOCH_MS = 1_790_000_000_000;

export interface ClockBehaviour {
  /** How many milliseconds this clock counts per real millisecond. */
  rate: number;
  /** The offset of the wall clock. */
  wallAheadMs: number;
}

/**
 * `timed` runs a timer's callback as an event of the process, if the process is still alive. `nowMs`
 * is ahead of the world's time during an event that has blocked.
 */
export function clockOf(
  world: World,
  behaviour: ClockBehaviour,
  timed: (run: () => void) => void,
  nowMs = (): number => world.nowMs,
): Clock {
  const startedAtMs = world.nowMs;
  const { rate } = behaviour;
  return {
    wallMs: () => EPOCH_MS + world.nowMs + behaviour.wallAheadMs,
    monotonicMs: () => (nowMs() - startedAtMs) * rate,
    after: (delayMs, callback) => world.after(delayMs / rate, timed, callback),
    soon: (callback) => world.in(0, timed, callback),
  };
}
