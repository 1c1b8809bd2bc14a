/**
 * Finds import cycles, imports that violate the layers within a package, and unreachable files.
 *
 * Any string that is a relative path to a source file counts as a reference, because child
 * processes are started by path.
 */

import { posix } from 'node:path';
import { packageFolders } from '../docs/checkout.ts';
import { packageNames } from './layers.ts';
import { allFiles, type SourceFile, sources, textOf, visit } from './sources.ts';

const strings = new Map<string, readonly string[]>();

/** Returns all string literals in a file, including import specifiers. */
export function stringsIn(source: SourceFile): readonly string[] {
  const known = strings.get(source.path);
  if (known !== undefined) return known;
  const found: string[] = [];
  visit(source.tree, ({ type, value }) => {
    if (type === 'Literal' && typeof value === 'string') found.push(value);
  });
  strings.set(source.path, found);
  return found;
}

const specifiers = new Map<string, readonly string[]>();

/** Returns the specifiers that a file imports or re-exports. */
export function specifiersIn(source: SourceFile): readonly string[] {
  const known = specifiers.get(source.path);
  if (known !== undefined) return known;
  const found: string[] = [];
  visit(source.tree, ({ type, source: from }) => {
    if (!/^(Import|ExportNamed|ExportAll)(Declaration|Expression)$/.test(type)) return;
    const value: unknown = typeof from === 'object' && from !== null && Reflect.get(from, 'value');
    if (typeof value === 'string') found.push(value);
  });
  specifiers.set(source.path, found);
  return found;
}

/** Returns `ledger` for `@cairn/ledger` and its subpaths. */
export const packageOf = (specifier: string): string | null =>
  /^@cairn\/([a-z]+)/.exec(specifier)?.[1] ?? null;

const known = new Set(allFiles);

/** Resolves a reference to a source file, mapping built files back to their sources. */
function resolveIn(from: string, reference: string): string | null {
  const path = posix.normalize(posix.join(posix.dirname(from), reference));
  const source = path.replace(/\/dist\//, from.startsWith('test/') ? '/' : '/src/');
  const candidates = [
    path,
    path.replace('/dist/', '/src/').replace(/\.js$/, '.ts'),
    path.replace('/dist/', '/src/').replace(/\.js$/, '.tsx'),
    source.replace(/\.js$/, '.ts'),
  ];
  return candidates.find((candidate) => known.has(candidate)) ?? null;
}

function entriesOf(packageName: string): string[] {
  const folder = packageFolders.get(packageName)!;
  const { exports = {} } = JSON.parse(textOf(`${folder}/package.json`)) as {
    exports?: Readonly<Record<string, { readonly 'cairn-source'?: string }>>;
  };
  return Object.values(exports).flatMap(({ 'cairn-source': source }) =>
    source === undefined ? [] : [posix.join(folder, source)],
  );
}

/** Entry points are package exports, binaries, tests and scripts. */
function isStart(path: string, entries: ReadonlySet<string>): boolean {
  return (
    entries.has(path) ||
    /\.test\.ts$/.test(path) ||
    /^packages\/(integrations\/)?[a-z]+\/(bin\/|bundle\.js$)/.test(path) ||
    /^packages\/(integrations\/)?[a-z]+\/test\/bench\//.test(path) ||
    /^test\/([a-z]+\/)*main\.ts$/.test(path)
  );
}

/** Returns the sources that no entry point reaches. `scripts` lists additional entry points. */
export function unreachable(scripts: readonly string[]): string[] {
  const entries = new Set([...packageNames.flatMap(entriesOf), ...scripts]);
  const byPath = new Map(sources.map((source) => [source.path, source]));
  const reached = new Set<string>();
  const open = sources.map(({ path }) => path).filter((path) => isStart(path, entries));
  for (let path = open.pop(); path !== undefined; path = open.pop()) {
    const source = byPath.get(path);
    if (source === undefined || reached.has(path)) continue;
    reached.add(path);
    for (const reference of stringsIn(source)) {
      const target = /\.(tsx?|js)$/.test(reference) ? resolveIn(path, reference) : null;
      if (target !== null) open.push(target);
      if (reference.startsWith('@cairn/test/'))
        open.push(`${reference.slice('@cairn/'.length)}.ts`);
    }
  }
  return [...byPath.keys()].filter((path) => !reached.has(path));
}

/** Returns one line for each import cycle within a package. */
export function importCycles(): string[] {
  const targets = importsWithin();
  const state = new Map<string, 'open' | 'done'>();
  const found: string[] = [];
  const visitFile = (path: string, trail: readonly string[]): void => {
    if (state.get(path) === 'done') return;
    if (state.get(path) === 'open') {
      found.push([...trail.slice(trail.indexOf(path)), path].join(' -> '));
      return;
    }
    state.set(path, 'open');
    for (const target of targets.get(path) ?? []) visitFile(target, [...trail, path]);
    state.set(path, 'done');
  };
  for (const path of targets.keys()) visitFile(path, []);
  return found;
}

/** Maps each package source to the files that it imports from the same package. */
function importsWithin(): ReadonlyMap<string, readonly string[]> {
  const ofPackages = sources.filter(({ path }) =>
    /^packages\/(integrations\/)?[a-z]+\/src\//.test(path),
  );
  return new Map(
    ofPackages.map((source) => {
      const own = specifiersIn(source).filter((specifier) => specifier.startsWith('.'));
      return [source.path, own.flatMap((specifier) => resolveIn(source.path, specifier) ?? [])];
    }),
  );
}

/**
 * The layers within each package, from the entry points down to the shared code. A file may import
 * only from its own layer and from later ones.
 */
const layersWithin: Readonly<Record<string, readonly RegExp[]>> = {
  orderer: [
    /^(index|readiness)\.ts$/,
    /^metrics\//,
    /^orderer\.ts$/,
    /^hosting\//,
    /^health\//,
    /^pruning\//,
    /^endpoints\//,
    /^peers\//,
    /^joining\//,
    /^channel\//,
    /^certify\//,
    /^submissions\//,
    /^repair\//,
    /^state\//,
    /^blocks\//,
    /^archive\//,
    /^resources\//,
    /^[a-z-]+\.ts$/,
    /^frames\//,
  ],
  client: [
    /^(index|administration|verification|internal|client|channel)\.ts$|^compat\/.*-exports\.ts$/,
    /^administer\//,
    /^(keys|submit)\//,
    /^stream\//,
    /^read\//,
    /^verify\//,
    /^request\//,
    /^connect\//,
    /^[a-z-]+\.ts$|^compat\//,
  ],
  cli: [
    /^(index|main|write-schemas)\.ts$/,
    /^(commands|tour)\//,
    /^(doctor|logs)\//,
    /^verify\//,
    /^[a-z-]+\.ts$/,
    /^framework\//,
    /^terminal\//,
    /^compat\//,
  ],
  cluster: [
    /^(index|rotation)\.ts$/,
    /^lifecycle\//,
    /^channels\//,
    /^[a-z-]+\.ts$/,
    /^directory\//,
  ],
  transport: [
    /^index\.ts$/,
    /^(nats|memory)\//,
    /^(bus|health)\//,
    /^protocol\//,
    /^[a-z-]+\.ts$|^compat\//,
  ],
};

/** Returns the imports from a lower layer to a higher one. */
export function upwardImports(): string[] {
  return Object.entries(layersWithin).flatMap(([packageName, layers]) => {
    const folder = `packages/${packageName}/src/`;
    const layerOf = (path: string): number =>
      layers.findIndex((layer) => layer.test(path.slice(folder.length)));
    return [...importsWithin()].flatMap(([path, targets]) => {
      if (!path.startsWith(folder)) return [];
      const upward = targets.filter((target) => layerOf(target) < layerOf(path));
      return upward.map((target) => `${path} imports ${target}`);
    });
  });
}
