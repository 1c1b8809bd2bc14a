/**
 * Runs an orderer's background tasks: the scrub, repairs, rebuilds and pruning.
 *
 * Tasks take turns within short time slices, and each slice is followed by a pause of the same
 * length. Background work therefore takes at most half of the event loop's time, and delays a
 * request by one slice, however many channels need the work and however long their history is.
 */
import type { Clock } from '../ports.ts';
import type { Task, Wait } from './task.ts';

/** A slice ends at the first `yield` after this time. */
export const SLICE_MS = 10;
/** This limit ends a slice in the simulator, whose clock stands still while code runs. */
export const SLICE_STEPS_MAX = 2_000;
const PAUSE_MS_MIN = 1;
/** A slice seems to take much longer if the process is suspended during it. */
const PAUSE_MS_MAX = 400;

/** Runs `work`. Returns false if it threw or did not run, which abandons the task. */
export type RunOrFail = (work: () => void) => boolean;

interface Job {
  readonly task: Task;
  readonly runOrFail: RunOrFail;
  readonly ended: (isComplete: boolean) => void;
}

export class Pacer {
  readonly #clock: Clock;
  readonly #ready: Job[] = [];
  readonly #awaitingTick: (() => void)[] = [];
  /** Whether a slice is scheduled or running. */
  #isActive = false;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Queues a task. It never starts within this call. */
  run(task: Task, runOrFail: RunOrFail, ended: Job['ended'] = () => {}): void {
    this.#enqueue({ task, runOrFail, ended });
  }

  /** Waits for the orderer's next tick. Unlike a timer, this costs an idle process no wake-up. */
  readonly nextTick: Wait = (resume) => void this.#awaitingTick.push(resume);

  tick(): void {
    const isFree = !this.#isActive && this.#clock.monotonicMs() >= this.#pausedUntilMs;
    this.#isActive ||= isFree;
    for (const resume of this.#awaitingTick.splice(0)) resume();
    if (isFree) this.#runSlice();
  }

  /** Abandons all tasks, without calling their `ended`. */
  close(): void {
    this.#isClosed = true;
  }

  #enqueue(job: Job): void {
    this.#ready.push(job);
    if (!this.#isActive) this.#schedule();
  }

  #schedule(): void {
    this.#isActive = true;
    const delayMs = this.#pausedUntilMs - this.#clock.monotonicMs();
    if (delayMs > 0) this.#clock.after(delayMs, this.#runSlice);
    else this.#clock.soon(this.#runSlice);
  }

  readonly #runSlice = (): void => {
    if (this.#isClosed) return;
    const startMs = this.#clock.monotonicMs();
    let steps = 0;
    const hasTime = (): boolean =>
      steps++ < SLICE_STEPS_MAX && this.#clock.monotonicMs() < startMs + SLICE_MS;
    while (this.#ready.length > 0 && hasTime()) this.#advance(this.#ready.shift()!, hasTime);
    const endMs = this.#clock.monotonicMs();
    this.#pausedUntilMs = endMs + Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, endMs - startMs));
    this.#isActive = false;
    if (this.#ready.length > 0) this.#schedule();
  };

  /** Runs a task until it ends, waits, or has used up the slice. */
  #advance(job: Job, hasTime: () => boolean): void {
    let isComplete = false;
    const isAlive = job.runOrFail(() => {
      let next = job.task.next();
      while (next.done !== true && next.value === undefined && hasTime()) next = job.task.next();
      if (next.done === true) isComplete = true;
      else if (next.value === undefined) this.#enqueue(job);
      else next.value(() => this.#enqueue(job));
    });
    if (isComplete || !isAlive) job.ended(isComplete);
  }
}
