/**
 * A process that runs mutants, seen from outside: asked one thing at a time, ended if it does not come back.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { checkout, isBuilt } from '../../docs/checkout.ts';
import type { Detection, Trial } from './trial.ts';
import type { TrialRequest } from './trial-worker.ts';

/** What is hunted is the built code, whether this file is run from its source or built. */
const folder = isBuilt
  ? import.meta.url
  : new URL('test/dist/simulation/mutants/', pathToFileURL(checkout));
const hunter = fileURLToPath(new URL('./trial-worker.js', folder));
/** A run takes a second or two: who needs this long turns in circles. */
const PATIENCE_MS = 180_000;

export class WorkerHandle {
  #child: ChildProcess | null = null;

  ask(mutant: string, order: Trial): Promise<Detection | null> {
    this.#child ??= fork(hunter, [], { execArgv: ['--max-semi-space-size=32'] });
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
      }, PATIENCE_MS);
      child.once('message', ({ found }: { found: Detection | null }) =>
        settle(() => resolve(found)),
      );
      child.once('exit', (code) => {
        this.#child = null;
        settle(() => reject(new Error(`${mutant}: its process ended with ${code}`)));
      });
      const question: TrialRequest = { mutant, order };
      child.send(question);
    });
  }

  end(): void {
    this.#child?.kill('SIGKILL');
    this.#child = null;
  }
}
