/** The interface between the `churn` benchmark and its parts. */
import { collectGarbage } from '../../support/garbage.ts';

export interface Workload {
  /** Says whether the processes and the time are real. */
  readonly setting: string;
  readonly concurrency: number;
  cycle(number: number): Promise<void>;
  /** Returns the size of each heap after garbage collection, in bytes. */
  heaps(): Promise<Record<string, number>>;
}

/** Collects twice, because finalizers run after a collection and release more. */
export async function liveHeapBytes(): Promise<number> {
  await collectGarbage();
  await collectGarbage();
  return process.memoryUsage().heapUsed;
}
