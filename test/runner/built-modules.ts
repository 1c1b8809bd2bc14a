/**
 * A Vite plugin that redirects imports of source files to their compiled files, which Node.js then
 * loads itself. Vitest would transform each module, send it to each worker, and turn every use of
 * an import into a getter call.
 */
import { existsSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { Plugin } from 'vite';

/** Captures the package, and the module's path below `dist`. */
const compiled = [
  /^(packages\/.+|grafana)\/src\/(.+)\.tsx?$/,
  /^(test)\/((?:support|simulation)\/.+)\.ts$/,
];

export function builtModules(root: string): Plugin {
  return {
    name: 'built-modules',
    enforce: 'pre',
    resolveId(specifier, importer) {
      if (importer === undefined || !specifier.startsWith('.')) return null;
      const source = join(dirname(importer), specifier);
      const [, owner, name] =
        compiled.map((pattern) => pattern.exec(relative(root, source))).find(Boolean) ?? [];
      // `dist` may still hold the output of a deleted source file.
      if (owner === undefined || !existsSync(source)) return null;
      return join(root, owner, 'dist', `${name}.js`);
    },
  };
}
