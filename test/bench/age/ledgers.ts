/** Builds old ledgers offline, or reuses those of an earlier run. Rows only ever copy them. */
import { join } from 'node:path';
import { TILE_WIDTH } from '@cairn/ledger';
import { say } from '../bench.ts';
import { buildOnce } from '../support/folder.ts';
import { writeLedger } from '../support/ledger/data-files.ts';
import { History } from '../support/ledger/history.ts';
import { format } from '../support/report.ts';

const PRUNED_PER_STORED = 10;
/** Pruning always keeps at least 256 blocks. */
const UNPRUNED_BLOCKS = 2 * TILE_WIDTH;

export interface LedgerPlan {
  /** The directory that holds all ledgers. */
  readonly parent: string;
  readonly blocks: number;
  readonly terms: number;
  readonly changes: number;
}

export interface Ledger {
  readonly kind: 'stored' | 'pruned';
  readonly height: number;
  readonly terms: number;
  /** The voter's data directory. */
  readonly directory: string;
  /** The number of pruned blocks. */
  readonly kept: number;
}

export async function ledgerOf(kind: Ledger['kind'], plan: LedgerPlan): Promise<Ledger> {
  const { parent, blocks, terms, changes } = plan;
  const tiles = kind === 'pruned' ? Math.ceil((PRUNED_PER_STORED * blocks) / TILE_WIDTH) : 0;
  const kept = tiles * TILE_WIDTH;
  const height = kind === 'pruned' ? kept + UNPRUNED_BLOCKS : blocks;
  const directory = join(parent, `${kind}-${height}-blocks-${terms}-terms-${changes}-changes`);
  const ledger = { kind, height, terms, kept, directory };
  await buildOnce(directory, (unfinished) =>
    build({ ...ledger, directory: unfinished }, new History({ height, terms, changes })),
  );
  return ledger;
}

function build(ledger: Ledger, history: History): Promise<void> {
  const { kind, height, kept, directory } = ledger;
  say(`Building a ${kind} ledger of ${format(height)} blocks.`);
  return writeLedger(directory, history, (writer) =>
    kind === 'pruned' ? writer.appendPruned(kept, height) : writer.append(height),
  );
}
