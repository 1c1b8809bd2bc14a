/** `age`: measures how the cost of each operation depends on the age of a ledger of small blocks. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Bench, say } from '../bench.ts';
import {
  dataFolder,
  type Flags,
  parseChoice,
  readFlags,
  UsageError,
  type Values,
} from '../options.ts';
import { thisCheckout } from '../support/checkout.ts';
import { makeFolder } from '../support/folder.ts';
import { describeMachine, loadAverage } from '../support/machine.ts';
import { format } from '../support/report.ts';
import { type Ledger, ledgerOf } from './ledgers.ts';
import { type Candidate, OldCluster } from './old-cluster.ts';
import * as recovery from './recovery-rows.ts';
import { Figures, printTable } from './results.ts';
import * as routine from './routine-rows.ts';

type Row = (figures: Figures) => Promise<void>;

const KINDS = ['stored', 'pruned'] as const;

const on =
  (kind: Ledger['kind'], measure: (cluster: OldCluster, figures: Figures) => Promise<void>): Row =>
  (figures) =>
    OldCluster.run(figures.candidate, kind, (cluster) => measure(cluster, figures));

const ROWS = {
  size: async (figures) => {
    if (figures.candidate.isBaseline) return;
    for (const kind of KINDS) routine.measureSize(await ledgerOf(kind, figures.candidate), figures);
  },
  write: on('stored', routine.measureWrites),
  start: on('stored', recovery.measureStarts),
  seed: on('stored', recovery.measureSeeding),
  gap: on('stored', recovery.measureGap),
  scrub: on('stored', routine.measureScrub),
  verify: on('stored', routine.measureAudits),
  rebuild: on('stored', recovery.measureRebuild),
  'start-pruned': on('pruned', recovery.measureStarts),
  'scrub-pruned': on('pruned', routine.measureScrub),
  'restore-pruned': on('pruned', recovery.measurePrunedRestore),
  reads: on('pruned', routine.measureReads),
} satisfies Record<string, Row>;
const ROW_NAMES = Object.keys(ROWS) as (keyof typeof ROWS)[];

const flags = {
  rows: { value: ROW_NAMES.join(), meaning: 'rows to measure, separated by commas' },
  blocks: {
    value: '300000,3000000',
    meaning: 'sizes of the stored ledgers; the pruned ones have ten times as many blocks',
  },
  terms: { value: 10_000, meaning: 'elections in each ledger' },
  changes: { value: 1_000, meaning: 'changes of settings in each ledger' },
  against: { value: '', meaning: 'an older built checkout, measured at the first size' },
  window: { value: 10, meaning: 'seconds of CPU time for which a long operation is measured' },
  starts: { value: 3, meaning: 'cold starts of each kind' },
  ledgers: { value: '', meaning: 'where to keep the built ledgers for later runs' },
  folder: dataFolder,
} as const satisfies Flags;

export const ageBench: Bench = {
  name: 'age',
  summary:
    'the cost of starts, repairs, audits and reads on old ledgers of small blocks (Linux only)',
  flags,
  run: async (words) => {
    const options = readFlags(flags, words);
    const rows = options.rows.split(',').map((name) => parseChoice('rows', name, ROW_NAMES));
    const folder = makeFolder(options.folder);
    try {
      const columns = candidatesOf(options, folder.path).map((each) => new Figures(each));
      for (const line of describeMachine(folder.path)) say(line);
      say(`${format(options.terms)} terms, ${format(options.changes)} changes of settings`);
      await runRows(rows, columns);
    } finally {
      await folder.remove();
    }
  },
};

function candidatesOf(options: Values<typeof flags>, folder: string): Candidate[] {
  const { terms, changes, starts, window: windowSeconds, against } = options;
  const sizes = options.blocks.split(',').map(Number);
  if (Math.min(terms, starts, windowSeconds) < 1) {
    throw new UsageError('--terms, --starts and --window must be at least 1.');
  }
  const blocksMin = Math.max(1_000, 2 * terms, 10 * changes);
  if (!sizes.every((size) => Number.isInteger(size) && size >= blocksMin)) {
    throw new UsageError(
      `--blocks takes numbers of at least ${blocksMin}, not "${options.blocks}".`,
    );
  }
  if (against !== '' && !existsSync(join(against, 'packages/client/dist/index.js'))) {
    throw new UsageError(`${against} is not a built checkout. Run "npm run build" there first.`);
  }
  const parent = resolve(options.ledgers || join(folder, 'ledgers'));
  const create = (blocks: number, isBaseline: boolean): Candidate => ({
    ...{ parent, blocks, terms, changes, starts, windowSeconds, isBaseline },
    label: `${isBaseline ? 'against, ' : ''}${format(blocks)}`,
    checkout: isBaseline ? resolve(against) : thisCheckout,
    folder: join(folder, `${isBaseline ? 'against-' : ''}${blocks}`),
  });
  const own = sizes.map((blocks) => create(blocks, false));
  return against === '' ? own : [create(sizes[0]!, true), ...own];
}

/** Candidates take turns, so that drift affects them alike. A failure does not end the run. */
async function runRows(rows: readonly (keyof typeof ROWS)[], columns: readonly Figures[]) {
  const failed: string[] = [];
  for (const row of rows) {
    say(`\n${row} (load average ${format(loadAverage(), 1)})`);
    for (const figures of columns) {
      await ROWS[row](figures).catch((error: Error) => {
        failed.push(`${row} (${figures.candidate.label})`);
        say(`  ${figures.candidate.label} failed: ${error.message}`);
      });
    }
  }
  printTable(columns);
  if (failed.length > 0) throw new Error(`These rows failed: ${failed.join(', ')}.`);
}
