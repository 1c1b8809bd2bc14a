/**
 * Distributes seeds over worker processes, one seed per worker at a time. A worker that dies counts
 * as a failed seed, and is replaced.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Outcome, SeedJob } from './worker.ts';

export interface WorkerPool {
  readonly workers: number;
  readonly jobs: Iterable<SeedJob>;
  readonly done: (job: SeedJob, outcome: Outcome | 'died') => void;
}

const worker = fileURLToPath(new URL('./worker.js', import.meta.url));
/**
 * Rules out the crash that `deferBufferCollections` describes. Simulations are the most exposed to
 * it, because they run for hours and keep discarding the objects that optimized code refers to.
 */
export const NO_FAST_CALLS_FLAG = '--no-turbo-fast-api-calls';
/**
 * V8 flags for the workers. Runs allocate millions of short-lived objects, so a large young
 * generation halves the cost of garbage collection. Collection is single-threaded because the
 * workers already occupy every core.
 */
const engine = [
  '--min-semi-space-size=32',
  '--max-semi-space-size=64',
  '--single-threaded-gc',
  NO_FAST_CALLS_FLAG,
];

export async function runInPool({ workers, jobs, done }: WorkerPool): Promise<void> {
  const waiting = jobs[Symbol.iterator]();
  await Promise.all(Array.from({ length: workers }, () => serve(waiting, done)));
}

async function serve(waiting: Iterator<SeedJob>, done: WorkerPool['done']): Promise<void> {
  let child: ChildProcess | null = null;
  for (let next = waiting.next(); !next.done; next = waiting.next()) {
    child ??= fork(worker, ['worker'], { execArgv: engine });
    const outcome = await query(child, next.value);
    if (outcome === 'died') child = null;
    done(next.value, outcome);
  }
  child?.disconnect();
}

function query(child: ChildProcess, job: SeedJob): Promise<Outcome | 'died'> {
  return new Promise((resolve) => {
    const settle = (outcome: Outcome | 'died') => {
      child.removeAllListeners('message');
      child.removeAllListeners('exit');
      resolve(outcome);
    };
    child.once('message', (message) => settle(message as Outcome));
    child.once('exit', () => settle('died'));
    child.send(job);
  });
}
