/**
 * Loads mutated code alongside the original, because starting a process for each mutant would take
 * longer than detecting it. This works only with built code.
 */
import { register } from 'node:module';
import { mutantNamed } from './all.ts';

let isRegistered = false;

/** Imports the module at `url` with the mutant applied to its dependencies. */
export async function importWithMutant(url: URL, name: string): Promise<unknown> {
  mutantNamed(name);
  if (!isRegistered) register(new URL('./hooks.js', import.meta.url));
  isRegistered = true;
  const changed = new URL(url);
  changed.searchParams.set('mutant', name);
  const loaded: unknown = await import(changed.href);
  return loaded;
}

/** Returns the name of the most recently loaded mutant, or null. */
export function loadedMutant(): string | null {
  const name: unknown = Reflect.get(globalThis, 'mutant');
  return typeof name === 'string' ? name : null;
}
