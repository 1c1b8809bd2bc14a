/** Reads the tables of docs/internals/invariants.md, so that the tests can verify them. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../../docs/checkout.ts';

export interface DocumentedInvariant {
  /** The id that the simulator reports, such as 'I-4' or 'promise 2'. */
  readonly invariant: string;
  readonly name: string;
  readonly mutant: string;
}

const row = /^\| `([^`]+)` \| ([^|]+) \| [^|]+ \| `([^`]+)` \|$/gm;

export function readInvariantPage(): DocumentedInvariant[] {
  const page = readFileSync(join(checkout, 'docs/internals/invariants.md'), 'utf8');
  return [...page.matchAll(row)].map(([, invariant = '', name = '', mutant = '']) => ({
    invariant,
    name,
    mutant,
  }));
}
