/** Command-line options of the `scale` benchmark. */
import { dataFolder, type Flags, type Values } from '../options.ts';

export const PARTS = ['ids', 'operations', 'filters', 'turnover'] as const;

export const flags = {
  parts: { value: PARTS.join(), meaning: 'parts to run, separated by commas' },
  size: { value: 256, meaning: 'ids: payload size in bytes' },
  'warm-up': { value: 200_000, meaning: 'ids: unmeasured transactions before step 1' },
  ids: { value: 20_000_000, meaning: 'ids: ids that each channel holds at the end' },
  kinds: {
    value: 'ascending,uuid,customer',
    meaning: 'ids: kinds of ids; "customer=4000000" overrides --ids for one kind',
  },
  steps: { value: 20, meaning: 'ids: steps in which the channels grow, taking turns' },
  gigabytes: { value: '2,20', meaning: 'operations: sizes of the ledger, separated by commas' },
  'index-ids': { value: 200_000_000, meaning: 'filters: ids in the index' },
  'filter-mib': { value: '512,256,64', meaning: 'filters: memory budgets, separated by commas' },
  kept: { value: 12_288, meaning: 'turnover: blocks of 1 to 61 KB that stay on disk' },
  turnovers: { value: 30, meaning: 'turnover: how often every block is replaced' },
  folder: dataFolder,
} as const satisfies Flags;

export type ScaleOptions = Values<typeof flags>;
