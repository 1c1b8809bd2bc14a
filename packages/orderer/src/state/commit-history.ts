/** Remembers how the commit index has advanced recently, so that a lag can be measured in time. */

/** The number of samples for the whole span, which bounds both the memory and the error. */
const SAMPLES = 50;

export class CommitHistory {
  /** In order of time. The first sample stands for all earlier times. */
  readonly #samples: { readonly atMs: number; commit: number }[];

  constructor(commit: number) {
    this.#samples = [{ atMs: Number.NEGATIVE_INFINITY, commit }];
  }

  /** `spanMs` is how far back `commitAt` may be asked. */
  record(commit: number, nowMs: number, spanMs: number): void {
    const samples = this.#samples;
    const latest = samples.at(-1)!;
    if (commit <= latest.commit) return;
    if (nowMs - latest.atMs < spanMs / SAMPLES) latest.commit = commit;
    else samples.push({ atMs: nowMs, commit });
    while (samples.length > 1 && samples[1]!.atMs <= nowMs - spanMs) samples.shift();
  }

  commitAt(atMs: number): number {
    return (this.#samples.findLast((sample) => sample.atMs <= atMs) ?? this.#samples[0]!).commit;
  }
}
