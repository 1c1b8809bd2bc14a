/** Readers and askers work again and again, at times that chance draws. */
import type { Rng } from '../world/random.ts';
import type { World } from '../world/world.ts';

interface Times {
  readonly untilMs: number;
  /** In the mean. */
  readonly everyMs: number;
}

export function repeat(world: World, chance: Rng, times: Times, work: () => void): void {
  world.in(chance.around(times.everyMs), () => {
    if (world.nowMs > times.untilMs) return;
    work();
    repeat(world, chance, times, work);
  });
}
