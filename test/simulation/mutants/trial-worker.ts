/**
 * A worker process that runs trials against mutants and returns the results. It exits with its
 * parent.
 */
import { Orderer } from '@cairn/orderer';
import { mutantNamed } from './all.ts';
import { importWithMutant, loadedMutant } from './register.ts';
import { type Detection, runTrial, type Trial } from './trial.ts';

export interface TrialRequest {
  /** Null runs the original code. */
  readonly mutant: string | null;
  readonly order: Trial;
}

const loaded = new Map<string, typeof import('./trial.ts')>();

async function respond({ mutant, order }: TrialRequest): Promise<Detection | null> {
  if (mutant === null) return runTrial(order);
  let code = loaded.get(mutant);
  if (code === undefined) {
    const url = new URL('./trial.js', import.meta.url);
    code = (await importWithMutant(url, mutant)) as typeof import('./trial.ts');
    if (loadedMutant() !== mutant) throw new Error(`no run loads the file of the mutant ${mutant}`);
    loaded.set(mutant, code);
  }
  return code.runTrial(order, mutantNamed(mutant).isOfNextRelease ? Orderer : undefined);
}

process.on('disconnect', () => process.exit(0));
process.on('message', async (request) => {
  process.send!({ found: await respond(request as TrialRequest) });
});
