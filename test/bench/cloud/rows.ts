/** Parses the rows of the `cloud` benchmark, such as `block:64:other`, and decides their order. */
import { parseChoice, UsageError } from '../options.ts';

const READS = ['block', 'lookup', 'prove', 'key', 'replay'] as const;
const STARTS = ['start', 'crash', 'power-cut'] as const;
/** In the order of measurement, in which a baseline precedes the rows that are compared with it. */
const KINDS = ['alone', ...READS, 'backup', ...STARTS, 'catch-up'] as const;

export type Read = (typeof READS)[number];
type Kind = (typeof KINDS)[number];
type Modifier = 'other' | 'warm' | 'rest' | 'one';

export interface Row {
  readonly name: string;
  readonly kind: Kind;
  readonly readers: number;
  readonly modifiers: ReadonlySet<Modifier>;
}

export const isRead = (kind: Kind): kind is Read => READS.some((each) => each === kind);
const isStart = (kind: Kind): boolean => STARTS.some((each) => each === kind);

function modifiersOf(kind: Kind): Modifier[] {
  if (kind === 'alone') return ['rest'];
  if (kind === 'block') return ['other', 'warm', 'rest'];
  if (isRead(kind)) return ['other', 'warm'];
  return isStart(kind) ? ['one'] : [];
}

function parseRow(name: string): Row {
  const [first = '', ...fields] = name.split(':');
  const kind = parseChoice('rows', first, KINDS);
  const readers = isRead(kind) ? Number(/^[1-9]\d*$/.exec(fields.shift() ?? '')?.[0]) : 0;
  const allowed = modifiersOf(kind);
  const modifiers = new Set(allowed.filter((each) => fields.includes(each)));
  if (!Number.isNaN(readers) && modifiers.size === fields.length)
    return { name, kind, readers, modifiers };
  const form = [kind, isRead(kind) ? ':READERS' : '', ...allowed.map((each) => `[:${each}]`)];
  throw new UsageError(`--rows does not accept "${name}". Write ${form.join('')}.`);
}

export const parseRows = (text: string): Row[] =>
  [...new Set(text.trim().split(/\s+/))].map(parseRow);

/**
 * A phase completes all its rounds before the next begins, because it destroys what earlier phases
 * need: cold rows empty the cache, starts discard optimized code, and a catch-up deletes a replica.
 */
export function groupIntoPhases(rows: readonly Row[]): Row[][] {
  const phaseOf = ({ kind, modifiers }: Row): number => {
    if (modifiers.has('warm')) return 0;
    if (kind === 'catch-up') return 3;
    return isStart(kind) ? 2 : 1;
  };
  const sorted = rows.toSorted((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind));
  return [0, 1, 2, 3]
    .map((phase) => sorted.filter((row) => phaseOf(row) === phase))
    .filter((phase) => phase.length > 0);
}

/** Returns the name of the row with which a row is compared, if both are in one phase. */
export function baselineOf({ kind, modifiers }: Row): string {
  if (isStart(kind)) return modifiers.has('one') ? 'start:one' : 'start';
  return modifiers.has('rest') ? 'alone:rest' : 'alone';
}
