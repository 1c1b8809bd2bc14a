/**
 * Type-checks the sources with the mutants applied. A mutant's text can still match after the
 * surrounding code has changed, and a mutant that then passes a wrong argument is killed trivially
 * and proves nothing.
 *
 * All mutants are applied to one copy of the sources. Overlapping mutants go into additional
 * copies.
 */

import { spawn } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout, packageFolders } from '../../docs/checkout.ts';
import { type Mutant, placeOf } from './mutant.ts';

interface Patch {
  readonly mutant: Mutant;
  readonly start: number;
  readonly end: number;
}

const sourceOf = (file: string): string => readFileSync(join(checkout, file), 'utf8');

/** Returns the compiler's errors, one per element. */
export async function typeErrors(mutants: readonly Mutant[]): Promise<string[]> {
  // The copies must be inside the repository, so that their dependencies resolve.
  mkdirSync(join(checkout, 'test', 'dist'), { recursive: true });
  const folder = mkdtempSync(join(checkout, 'test', 'dist', 'mutants-'));
  try {
    const errors = layersOf(mutants).map(async (patches, number) => {
      const copy = join(folder, String(number));
      writeSources(copy, patches);
      return compile(copy);
    });
    return (await Promise.all(errors)).flat();
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Splits the mutants into layers in which no two overlap. */
function layersOf(mutants: readonly Mutant[]): Patch[][] {
  const layers: Patch[][] = [];
  for (const mutant of mutants) {
    const [start, end] = placeOf(mutant, sourceOf(mutant.file));
    const isFree = (layer: readonly Patch[]) =>
      layer.every(
        (other) => other.mutant.file !== mutant.file || other.end <= start || end <= other.start,
      );
    const layer = layers.find(isFree);
    if (layer === undefined) layers.push([{ mutant, start, end }]);
    else layer.push({ mutant, start, end });
  }
  return layers;
}

function writeSources(copy: string, patches: readonly Patch[]): void {
  for (const folder of packageFolders.values()) {
    const source = join(folder, 'src');
    cpSync(join(checkout, source), join(copy, source), { recursive: true });
  }
  const files = [...new Set(patches.map(({ mutant }) => mutant.file))];
  for (const file of files) {
    const own = patches.filter(({ mutant }) => mutant.file === file);
    const fromTheEnd = own.toSorted((left, right) => right.start - left.start);
    const text = fromTheEnd.reduce(
      (before, { mutant, start, end }) =>
        before.slice(0, start) + mutant.replace + before.slice(end),
      sourceOf(file),
    );
    writeFileSync(join(copy, file), text);
  }
  const paths = Array.from(packageFolders, ([name, folder]) => [
    `@cairn/${name}`,
    [`./${folder}/src/index.ts`],
  ]);
  const compilerOptions = {
    composite: false,
    declaration: false,
    declarationMap: false,
    emitDeclarationOnly: false,
    noEmit: true,
    types: ['node'],
    paths: Object.fromEntries(paths),
    // A mutant may remove the only use of a variable.
    noUnusedLocals: false,
    noUnusedParameters: false,
    allowUnreachableCode: true,
  };
  const project = { extends: join(checkout, 'tsconfig.json'), compilerOptions, files };
  writeFileSync(join(copy, 'tsconfig.json'), JSON.stringify({ ...project, references: [] }));
}

function compile(copy: string): Promise<string[]> {
  const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
  const child = spawn(process.execPath, [compiler, '-p', '.', '--pretty', 'false'], { cwd: copy });
  let text = '';
  child.stdout.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => {
      const errors = text.split('\n').filter((line) => line.includes('error TS'));
      resolve(code === 0 || errors.length > 0 ? errors : [`the compiler ended with ${code}`]);
    });
  });
}
