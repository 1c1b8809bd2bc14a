/** The loads of the `reads` benchmark, and their notation, such as `block,range=10000`. */
import { parseChoice, UsageError } from '../options.ts';

export const READS = ['block', 'lookup', 'transaction', 'key', 'prove', 'stream'] as const;

export interface Load {
  readonly read: (typeof READS)[number];
  /** Reads only the first blocks of the chain. It is 0 for the whole chain. */
  readonly range: number;
  /** Each caller makes its next call when the previous one returns. */
  readonly callers: number;
  /** The transactions per second that another process submits meanwhile. */
  readonly writer: number;
}

const COUNTS = ['range', 'callers', 'writer'] as const;

const defaultsOf = (read: Load['read']): Load => ({
  read,
  range: 0,
  callers: read === 'stream' ? 1 : 64,
  writer: 0,
});

export function parseLoad(text: string): Load {
  const [read = '', ...fields] = text.split(',');
  const counts = fields.map((field) => {
    const [, name, count] = /^([a-z]+)=([1-9]\d*)$/.exec(field) ?? [];
    if (COUNTS.some((each) => each === name)) return [name, Number(count)];
    const known = COUNTS.map((each) => `${each}=N`).join(', ');
    throw new UsageError(`--loads does not accept "${field}". Choose from ${known}.`);
  });
  return { ...defaultsOf(parseChoice('loads', read, READS)), ...Object.fromEntries(counts) };
}

/** Returns the notation that `parseLoad` accepts, without defaults. */
export function formatLoad(load: Load): string {
  const changed = COUNTS.filter((name) => load[name] !== defaultsOf(load.read)[name]);
  return [load.read, ...changed.map((name) => `${name}=${load[name]}`)].join();
}
