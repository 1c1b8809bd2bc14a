/**
 * Recognizes that the unloaded latency has grown, without emptying the link to measure it. See
 * "plateau" in `docs/internals/flow-control.md`.
 */

/** Latencies that differ by less than this share count as the same. */
const TOLERANCE = 0.15;

export class LatencyPlateau {
  /** The range of loads over the latest run of replies with the same latency. */
  #run = { tookMs: 0, loadMin: 0, loadMax: 0 };

  /** Adds a reply, and returns whether its latency has proved to be distance. */
  add(tookMs: number, load: number, timeoutMs: number): boolean {
    if (Math.abs(tookMs - this.#run.tookMs) >= TOLERANCE * tookMs) {
      this.#run = { tookMs, loadMin: load, loadMax: load };
    }
    const run = this.#run;
    run.loadMin = Math.min(run.loadMin, load);
    run.loadMax = Math.max(run.loadMax, load);
    // The backlog of other clients looks like distance too, so a mistake must leave time to finish.
    return run.loadMax >= 2 * run.loadMin && tookMs <= timeoutMs / 2;
  }
}
