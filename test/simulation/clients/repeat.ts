/** Runs a task repeatedly, at random intervals. */
import type { Rng } from '../world/random.ts';
import type { World } from '../world/world.ts';

interface Times {
  readonly untilMs: number;
  /** The mean interval. */
  readonly everyMs: number;
}

export function repeat(world: World, rng: Rng, times: Times, work: () => void): void {
  world.in(rng.around(times.everyMs), () => {
    if (world.nowMs > times.untilMs) return;
    work();
    repeat(world, rng, times, work);
  });
}
