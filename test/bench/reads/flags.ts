/** Command-line options of the `reads` benchmark. */
import { dataFolder, type Flags, parseChoice, readFlags, UsageError } from '../options.ts';
import { checkoutsOf, otherCheckout } from '../support/checkout.ts';
import { UNPRUNED_BLOCKS } from './chains.ts';
import { formatLoad, parseLoad } from './loads.ts';

const SYSTEMS = ['library', 'rest', 'jetstream'] as const;

/** More would exceed the default limit on the size of a block. */
const TRANSACTIONS_MAX = 1_800;

export const flags = {
  loads: {
    value: 'block,range=10000 block lookup key prove stream block,writer=25 prove,writer=25',
    meaning: 'loads to measure, separated by spaces',
  },
  systems: { value: SYSTEMS.join(), meaning: 'systems to measure, separated by commas' },
  against: otherCheckout,
  blocks: { value: 200_000, meaning: 'length of the chain, and of the JetStream stream' },
  transactions: { value: 1, meaning: `transactions in each block, up to ${TRANSACTIONS_MAX}` },
  pruned: { value: false, meaning: 'keep all but the latest blocks only in an archive' },
  cold: { value: false, meaning: 'evict the ledger from the page cache before each measurement' },
  rounds: { value: 5, meaning: 'measurements of each load on each system' },
  seconds: { value: 2, meaning: 'duration of one measurement' },
  'warm-up': { value: 3, meaning: 'unmeasured seconds of each kind of read before round 1' },
  'rest-server': { value: 'gateway', meaning: 'process that serves REST: gateway or follower' },
  ledgers: { value: '', meaning: 'where to keep the chain and the stream for later runs' },
  profile: { value: '', meaning: "write CPU profiles of this checkout's processes to this folder" },
  folder: dataFolder,
} as const satisfies Flags;

export type ReadsOptions = ReturnType<typeof parseOptions>;

export function parseOptions(words: readonly string[]) {
  const values = readFlags(flags, words);
  for (const flag of ['rounds', 'seconds', 'blocks', 'transactions'] as const) {
    if (values[flag] === 0) throw new UsageError(`--${flag} must be at least 1.`);
  }
  if (values.transactions > TRANSACTIONS_MAX) {
    throw new UsageError(`--transactions must be at most ${TRANSACTIONS_MAX}.`);
  }
  if (values.pruned && values.blocks < 2 * UNPRUNED_BLOCKS) {
    throw new UsageError(`--pruned needs at least ${2 * UNPRUNED_BLOCKS} --blocks.`);
  }
  if (values.cold && values.profile !== '') {
    throw new UsageError('--profile cannot be used with --cold, which restarts the orderers.');
  }
  const loads = values.loads.trim().split(/\s+/).map(parseLoad);
  for (const load of loads.filter(({ range }) => range > values.blocks)) {
    throw new UsageError(`The range of "${formatLoad(load)}" exceeds --blocks ${values.blocks}.`);
  }
  return {
    ...values,
    checkouts: checkoutsOf(values.against),
    systems: values.systems.split(',').map((name) => parseChoice('systems', name, SYSTEMS)),
    loads: [...new Map(loads.map((load) => [formatLoad(load), load])).values()],
    'rest-server': parseChoice('rest-server', values['rest-server'], ['gateway', 'follower']),
  };
}
