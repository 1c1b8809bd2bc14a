/**
 * The build step of every package: compiles the directory in the first argument to `dist`.
 *
 * It only removes the types, file by file, so that `npm start` does not wait for the type checker.
 * `checkTypes` in build.js checks them, and writes the declaration files.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, posix } from 'node:path';
import { transformSync } from 'rolldown/utils';

const options = {
  tsconfig: false,
  target: 'es2026',
  sourcemap: true,
  typescript: { onlyRemoveTypeImports: true, rewriteImportExtensions: 'rewrite' },
  jsx: { importSource: 'preact' },
};

function compileFile(source, target) {
  const { code, map, errors } = transformSync(source, readFileSync(source, 'utf8'), options);
  if (errors.length > 0) {
    for (const { message } of errors) process.stderr.write(`${message}\n`);
    process.exit(1);
  }
  const sources = [posix.relative(posix.dirname(target), source)];
  mkdirSync(dirname(target), { recursive: true });
  writeFileSync(target, `${code}//# sourceMappingURL=${basename(target)}.map\n`);
  writeFileSync(`${target}.map`, JSON.stringify({ ...map, sources, sourcesContent: undefined }));
}

function compileDirectory(from, to) {
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    if (/^(dist|node_modules)$|\.(test|d)\.ts$/.test(entry.name)) continue;
    const [source, target] = [from, to].map((parent) => posix.join(parent, entry.name));
    if (entry.isDirectory()) compileDirectory(source, target);
    else if (/\.tsx?$/.test(source)) compileFile(source, target.replace(/\.tsx?$/, '.js'));
  }
}

compileDirectory(process.argv[2], 'dist');
