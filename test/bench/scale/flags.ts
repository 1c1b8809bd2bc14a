/** Command-line options of the `scale` benchmark. */
import { dataFolder, type Flags, UsageError, type Values } from '../options.ts';

export const flags = {
  parts: {
    value: 'ids,start,paired,imports,reads,operations,kills,rebuild,gap,filters',
    meaning: 'parts to run, separated by commas',
  },
  against: {
    value: '',
    meaning: 'paired, imports, reads, kills: an older built checkout to compare with',
  },
  size: { value: 256, meaning: 'payload size in bytes' },
  'warm-up': {
    value: 200_000,
    meaning: 'ids, paired, imports: unmeasured transactions before round 1',
  },
  ids: { value: 20_000_000, meaning: 'ids, rebuild: ids that each channel holds at the end' },
  kinds: {
    value: 'ascending,uuid,customer',
    meaning: 'ids: kinds of ids; "customer=4000000" overrides --ids for one kind',
  },
  steps: { value: 20, meaning: 'ids: steps in which the channels grow, taking turns' },
  megabytes: { value: 10_000, meaning: 'start: minimum size of the data directory, in MB' },
  starts: { value: 3, meaning: 'start: cold starts of each orderer' },
  rounds: { value: 5, meaning: 'paired, imports: rounds' },
  transactions: { value: 300_000, meaning: 'paired, imports: transactions of one round' },
  rows: { value: 30_000, meaning: 'imports: rows of the imported file' },
  lone: { value: 300, meaning: 'paired: lone transactions of one round' },
  idle: { value: 3, meaning: 'paired: idle seconds of one round' },
  blocks: { value: 500_000, meaning: 'reads: one-transaction blocks in the channel' },
  fetches: { value: 500, meaning: 'reads: random blocks fetched through each interface' },
  'in-order': { value: 30_000, meaning: 'reads: blocks that are read in order' },
  gigabytes: { value: '2,20', meaning: 'operations: sizes of the ledger, separated by commas' },
  kills: { value: 100, meaning: 'kills: orderers killed in each of the two runs' },
  gap: { value: 100_000, meaning: 'gap: consecutive blocks that a follower loses' },
  'index-ids': { value: 200_000_000, meaning: 'filters: ids in the index' },
  'filter-mib': { value: '512,256,64', meaning: 'filters: memory budgets, separated by commas' },
  folder: dataFolder,
} as const satisfies Flags;

export type ScaleOptions = Values<typeof flags>;

/** Returns `name` if it is one of `choices`, and otherwise throws a `UsageError`. */
export function parseChoice<Choice extends string>(
  flag: string,
  name: string,
  choices: readonly Choice[],
): Choice {
  const choice = choices.find((each) => each === name);
  if (choice !== undefined) return choice;
  throw new UsageError(`--${flag} does not accept "${name}". Choose from ${choices.join(', ')}.`);
}
