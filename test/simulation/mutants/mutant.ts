/**
 * A mutant: one known bug, put back into one source file while a process loads it. Data, no switch.
 *
 * `find` stands for source text in which white space does not count, so that it survives another way of breaking lines. It
 * must occur exactly once; otherwise the mutant no longer fits. `find` and `replace` are TypeScript: the compiler checks
 * every source with its mutants in it (type-check.ts), so a replacement whose surroundings have changed is an error.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'rolldown/utils';
import { checkout } from '../../docs/checkout.ts';

export interface Mutant {
  readonly name: string;
  /** Its number in the catalogue of known bugs, or the promise it breaks. */
  readonly bug: string;
  /** What the code does wrong then. */
  readonly does: string;
  /** The source, from the checkout's root. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
  /** The checks that may detect it: invariants, promises, 'liveness', or 'I-21' for an assertion that stops the channel. */
  readonly expects: readonly string[];
  /** Only orderers of the made-up next release have it; the others run the code without it. */
  readonly isOfNextRelease?: true;
  /** Random runs that know its surroundings; the swarm, if not given. */
  readonly profile?: string;
  /** The script that finds it, where chance would take too long. */
  readonly scenario?: string;
}

export class StaleMutantError extends Error {}

/** Where `find` begins and ends in the source. Throws `StaleMutantError` if it does not occur exactly once. */
export function placeOf({ name, file, find }: Mutant, source: string): readonly [number, number] {
  const pattern = new RegExp(find.trim().split(/\s+/).map(literally).join('\\s+'), 'g');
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

const literally = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');

/** The source with the bug in it. */
export function mutated(mutant: Mutant, source: string): string {
  const [start, end] = placeOf(mutant, source);
  return source.slice(0, start) + mutant.replace + source.slice(end);
}

/** The built file that the mutant takes the place of, from the checkout's root. */
export const builtFile = ({ file }: Mutant): string =>
  file.replace('/src/', '/dist/').replace(/\.ts$/, '.js');

/** What that built file holds with the bug in it. */
export function compiled(mutant: Mutant): string {
  const source = readFileSync(join(checkout, mutant.file), 'utf8');
  const { code, errors } = transformSync(mutant.file, mutated(mutant, source), {
    typescript: { onlyRemoveTypeImports: true, rewriteImportExtensions: 'rewrite' },
  });
  if (errors.length > 0) throw new StaleMutantError(`${mutant.name}: ${errors[0]?.message}`);
  return code;
}
