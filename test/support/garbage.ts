/** Garbage collection on demand, for tests and benchmarks of memory leaks. */
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const gc: () => void = runInNewContext('gc');

/** Yields first, because a `WeakRef` keeps its target alive until the current task ends. */
export async function collectGarbage(): Promise<void> {
  await setImmediate();
  gc();
}

export async function isCollected(reference: WeakRef<object>): Promise<boolean> {
  await collectGarbage();
  return reference.deref() === undefined;
}
