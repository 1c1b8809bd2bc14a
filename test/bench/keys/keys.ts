/** `keys`: measures reading a key in a large channel, and updating a key that many callers share. */
import type { Bench } from '../bench.ts';
import { parseChoice, readFlags } from '../options.ts';
import { flags } from './flags.ts';
import { measureHistory } from './history.ts';
import { measureUpdates } from './updates.ts';

const PARTS = ['history', 'updates'] as const;

export const keysBench: Bench = {
  name: 'keys',
  summary: 'reading and appending versions of a key; updating a busy key, beside PostgreSQL',
  flags,
  async run(words) {
    const options = readFlags(flags, words);
    const parts = options.parts.split(',').map((name) => parseChoice('parts', name, PARTS));
    if (parts.includes('history')) await measureHistory(options);
    if (parts.includes('updates')) await measureUpdates(options);
  },
};
