/**
 * Module loader hooks that let one process load the original code and several mutated copies of it
 * (see register.ts).
 *
 * A module imported as `file.js?mutant=NAME` belongs to that mutant, as does each of its imports
 * that depends on the mutated file. All other modules are shared, which saves most of the loading
 * time. The mutated file stores the mutant's name in `globalThis`, to prove that it was loaded.
 */
import { readFileSync } from 'node:fs';
import type { LoadHook, ResolveHook } from 'node:module';
import { fileURLToPath } from 'node:url';
import { mutantNamed } from './all.ts';
import { builtFile, compiled } from './mutant.ts';

const mutantIn = (url: string | undefined): string | null =>
  url?.startsWith('file:') ? new URL(url).searchParams.get('mutant') : null;

const isOurs = (url: string): boolean => url.startsWith('file:') && !url.includes('/node_modules/');

/** Maps each module to the Cairn modules that import it. */
const importers = new Map<string, string[]>();
const read = new Set<string>();

/** Matches imports in the form that the compiler emits. */
const importPattern = /^(?:import|export|\}) ?(?:.* from )?"([^"]+)";$/gm;

type Find = (specifier: string, parentURL: string) => Promise<string>;

/** Records the transitive imports of a built module. */
async function readImports(url: string, find: Find): Promise<void> {
  if (read.has(url)) return;
  read.add(url);
  const source = readFileSync(fileURLToPath(url), 'utf8');
  for (const [, specifier = ''] of source.matchAll(importPattern)) {
    const imported = await find(specifier, url);
    if (!isOurs(imported)) continue;
    importers.set(imported, [...(importers.get(imported) ?? []), url]);
    await readImports(imported, find);
  }
}

const leading = new Map<string, ReadonlySet<string>>();

/** Returns the mutated file and all the modules that depend on it. */
function modulesOf(name: string): ReadonlySet<string> {
  const known = leading.get(name);
  if (known !== undefined) return known;
  const file = builtFile(mutantNamed(name));
  const found = new Set([...read].filter((url) => fileURLToPath(url).endsWith(file)));
  for (const url of found) for (const importer of importers.get(url) ?? []) found.add(importer);
  leading.set(name, found);
  return found;
}

export const resolve: ResolveHook = async (specifier, context, nextResolve) => {
  const resolved = await nextResolve(specifier, context);
  const { parentURL } = context;
  const mutant = mutantIn(parentURL);
  const { url } = resolved;
  if (mutant === null || !isOurs(url) || mutantIn(url) !== null) return resolved;
  const find: Find = async (wanted, from) =>
    (await nextResolve(wanted, { ...context, parentURL: from })).url;
  await readImports(String(parentURL).replace(/\?.*/, ''), find);
  if (!modulesOf(mutant).has(url)) return resolved;
  return { ...resolved, url: `${url}?mutant=${encodeURIComponent(mutant)}` };
};

export const load: LoadHook = async (url, context, nextLoad) => {
  const loaded = await nextLoad(url, context);
  const name = mutantIn(url);
  if (name === null) return loaded;
  const mutant = mutantNamed(name);
  if (!fileURLToPath(url).endsWith(builtFile(mutant))) return loaded;
  const note = `\nglobalThis.mutant = ${JSON.stringify(name)};\n`;
  return { ...loaded, source: compiled(mutant) + note };
};
