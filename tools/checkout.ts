/** The repository root and its files, whether this file runs from source or from the build. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const isBuilt = import.meta.url.includes('/dist/');

export const checkout = fileURLToPath(new URL(isBuilt ? '../..' : '..', import.meta.url));

/** Maps the name of each package, without `@cairn/`, to its directory in the checkout. */
export const packageFolders: ReadonlyMap<string, string> = new Map(
  ['packages', 'packages/integrations']
    .flatMap((parent) =>
      readdirSync(join(checkout, parent)).map((name) => [name, `${parent}/${name}`] as const),
    )
    .filter(([, folder]) => existsSync(join(checkout, folder, 'package.json'))),
);

/** Directories of generated files and third-party data. */
const SKIPPED = /^(node_modules|dist|\.git|\.turbo|\.cairn|coverage|data|test-results)$/;

/** Lists paths relative to the root. It does not use git, so it also works in a plain copy. */
export function listFiles(folder = ''): string[] {
  return readdirSync(join(checkout, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = folder === '' ? entry.name : `${folder}/${entry.name}`;
    if (!entry.isDirectory()) return [path];
    return SKIPPED.test(entry.name) ? [] : listFiles(path);
  });
}
