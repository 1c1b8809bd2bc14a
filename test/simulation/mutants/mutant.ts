/**
 * A mutant is a bug that is injected into one source file at load time, so production code
 * needs no test switches.
 *
 * `find` matches source text regardless of white space, so it survives reformatting. It must match
 * exactly once. `type-check.ts` compiles the sources with the mutants applied, which detects
 * replacements that no longer fit the surrounding code.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'rolldown/utils';
import { checkout } from '../../docs/checkout.ts';

export interface Mutant {
  readonly name: string;
  /** The faulty behavior. */
  readonly does: string;
  /** The source file, relative to the repository root. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
  /** The checks that may detect the mutant. A failed production assertion is reported as 'I-21'. */
  readonly expects: readonly string[];
  /** Applies the mutant only to orderers of the fictional next release. */
  readonly isOfNextRelease?: true;
  /** The profile for random runs. The default is `swarm`. */
  readonly profile?: string;
  /** A scenario that detects the mutant, if random runs would take too long. */
  readonly scenario?: string;
}

export class StaleMutantError extends Error {}

/** Returns the range that `find` matches. Throws `StaleMutantError` unless it matches once. */
export function placeOf({ name, file, find }: Mutant, source: string): readonly [number, number] {
  const pattern = new RegExp(find.trim().split(/\s+/).map(RegExp.escape).join('\\s+'), 'g');
  const found = [...source.matchAll(pattern)];
  const [first] = found;
  if (first === undefined || found.length > 1) {
    const count = found.length;
    throw new StaleMutantError(
      `${name} does not fit ${file} any more: its text occurs ${count} times`,
    );
  }
  return [first.index, first.index + first[0].length];
}

/** Returns the source with the mutant applied. */
export function mutated(mutant: Mutant, source: string): string {
  const [start, end] = placeOf(mutant, source);
  return source.slice(0, start) + mutant.replace + source.slice(end);
}

/** Returns the path of the built file that the mutant replaces, relative to the repository root. */
export const builtFile = ({ file }: Mutant): string =>
  file.replace('/src/', '/dist/').replace(/\.ts$/, '.js');

/** Compiles the mutated source to JavaScript. */
export function compiled(mutant: Mutant): string {
  const source = readFileSync(join(checkout, mutant.file), 'utf8');
  const { code, errors } = transformSync(mutant.file, mutated(mutant, source), {
    typescript: { onlyRemoveTypeImports: true, rewriteImportExtensions: 'rewrite' },
  });
  if (errors.length > 0) throw new StaleMutantError(`${mutant.name}: ${errors[0]?.message}`);
  return code;
}
