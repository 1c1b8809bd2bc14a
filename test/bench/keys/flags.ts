/** Command-line options of the `keys` benchmark. */
import { dataFolder, type Flags, type Values } from '../options.ts';
import { otherCheckout } from '../support/checkout.ts';

export const flags = {
  parts: { value: 'history,updates', meaning: 'parts to run, separated by commas' },
  against: { ...otherCheckout, meaning: 'an older built checkout, measured in the same rounds' },
  rounds: { value: 5, meaning: 'measured rounds, after one round of warm-up' },
  transactions: { value: 1_000_000, meaning: 'history: transactions in the channel' },
  versions: { value: 1_000, meaning: 'history: versions of the key whose history is read' },
  hot: { value: 10_000, meaning: 'history: versions of the key whose newest version is read' },
  blocks: { value: '100,2000', meaning: 'history: transactions per block, one ledger for each' },
  calls: { value: 100, meaning: 'history: sequential calls of each kind per round' },
  loads: { value: '32x1,1x1,32x4', meaning: 'updates: customers in total x processes' },
  payments: { value: 30_000, meaning: 'updates: earlier payments to the merchant' },
  seconds: { value: 3, meaning: 'updates: duration of one measurement' },
  'no-postgres': { value: false, meaning: 'updates: do not measure PostgreSQL' },
  folder: dataFolder,
} as const satisfies Flags;

export type KeysOptions = Values<typeof flags>;
