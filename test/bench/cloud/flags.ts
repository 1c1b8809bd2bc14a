/** Command-line options of the `cloud` benchmark. */
import { dataFolder, type Flags, parseChoice, readFlags, UsageError } from '../options.ts';
import { checkoutsOf, otherCheckout } from '../support/checkout.ts';
import { PROFILE_NAMES } from '../support/volume/volume.ts';
import { parseRows } from './rows.ts';

const BLOCKS_MIN = 1_000;
/** The default limit of a channel. */
const TRANSACTIONS_MAX = 1_000;

export const flags = {
  rows: {
    value:
      'alone block:8 block:64 block:64:other block:64:warm lookup:8 prove:8 key:8 replay:1 alone:rest block:64:rest backup start crash power-cut catch-up',
    meaning: 'rows to measure, separated by spaces',
  },
  against: otherCheckout,
  disk: { value: 'cloud', meaning: `profile of the volumes: ${PROFILE_NAMES.join(' or ')}` },
  'read-ahead': { value: 128, meaning: 'read-ahead of the volumes, in KB' },
  blocks: { value: 1_600_000, meaning: 'length of the chain' },
  transactions: {
    value: 1,
    meaning: `transactions in each block, up to ${TRANSACTIONS_MAX} (300 KB)`,
  },
  rate: { value: 50, meaning: 'transactions per second of the writer' },
  rounds: { value: 5, meaning: 'measurements of each row on each checkout' },
  seconds: { value: 3, meaning: 'duration of one measurement of reads or of a catch-up' },
  'warm-up': { value: 2, meaning: 'unmeasured seconds of each kind of read; writes get more' },
  ledgers: { value: '', meaning: 'where to keep the ledger and its disk image for later runs' },
  folder: dataFolder,
} as const satisfies Flags;

export type CloudOptions = ReturnType<typeof parseOptions>;

export function parseOptions(words: readonly string[]) {
  const values = readFlags(flags, words);
  for (const flag of ['rate', 'rounds', 'seconds', 'transactions'] as const) {
    if (values[flag] === 0) throw new UsageError(`--${flag} must be at least 1.`);
  }
  if (values.blocks < BLOCKS_MIN) throw new UsageError(`--blocks must be at least ${BLOCKS_MIN}.`);
  if (values.transactions > TRANSACTIONS_MAX) {
    throw new UsageError(`--transactions must be at most ${TRANSACTIONS_MAX}.`);
  }
  return {
    ...values,
    checkouts: checkoutsOf(values.against),
    disk: parseChoice('disk', values.disk, PROFILE_NAMES),
    rows: parseRows(values.rows),
  };
}
