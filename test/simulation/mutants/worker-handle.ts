/** A handle to a worker process that runs one trial at a time, and is killed if it hangs. */
import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { checkout } from '../../docs/checkout.ts';
import { NO_FAST_CALLS_FLAG } from '../runs/worker-pool.ts';
import type { Detection, Trial } from './trial.ts';
import type { TrialRequest } from './trial-worker.ts';

/** The worker always runs the built code, even when this file runs from source. */
const workerScript = join(checkout, 'test/dist/simulation/mutants/trial-worker.js');
/** A trial takes a second or two, so one that takes this long is in an infinite loop. */
const TIMEOUT_MS = 180_000;
const engineFlags = ['--max-semi-space-size=32', NO_FAST_CALLS_FLAG];

export class WorkerHandle {
  #child: ChildProcess | null = null;

  call(mutant: TrialRequest['mutant'], order: Trial): Promise<Detection | null> {
    this.#child ??= fork(workerScript, [], { execArgv: engineFlags });
    const child = this.#child;
    return new Promise((resolve, reject) => {
      const settle = (then: () => void) => {
        clearTimeout(timer);
        child.removeAllListeners('message');
        child.removeAllListeners('exit');
        then();
      };
      const timer = setTimeout(() => {
        this.end();
        settle(() => resolve({ by: 'hang', sentence: 'the run never ended' }));
      }, TIMEOUT_MS);
      child.once('message', ({ found }: { found: Detection | null }) =>
        settle(() => resolve(found)),
      );
      child.once('exit', (code, signal) => {
        this.#child = null;
        const cause = signal ?? `exit code ${code}`;
        settle(() => reject(new Error(`${mutant ?? 'control'}: its process ended with ${cause}`)));
      });
      const request: TrialRequest = { mutant, order };
      child.send(request);
    });
  }

  end(): void {
    this.#child?.kill('SIGKILL');
    this.#child = null;
  }
}
