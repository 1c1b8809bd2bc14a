/** Builds old ledgers offline, or reuses those of an earlier run. Rows only ever copy them. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { TILE_WIDTH } from '@cairn/ledger';
import { withLmdbDisk } from '@cairn/store';
import { fatal as rethrow } from '../../support/fatal.ts';
import { say } from '../bench.ts';
import { format } from '../support/report.ts';
import { History } from './history.ts';
import { LedgerWriter } from './ledger-writer.ts';

const PRUNED_PER_STORED = 10;
/** Pruning always keeps at least 256 blocks. */
const UNPRUNED_BLOCKS = 2 * TILE_WIDTH;
const LAG_BLOCKS_MAX = 30_000;
const PROGRESS_EVERY_MS = 10_000;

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

/** Returns the height and the data directory of a stored ledger before its latest blocks. */
export const earlierCopyOf = ({ height, directory }: Pick<Ledger, 'height' | 'directory'>) => ({
  height: height - Math.min(LAG_BLOCKS_MAX, Math.floor(height / 2)),
  directory: join(directory, 'earlier'),
});

/** `cp` keeps the unused end of the file sparse. */
export function copyDataFile(from: string, to: string): void {
  mkdirSync(to, { recursive: true, mode: 0o700 });
  execFileSync('cp', [join(from, 'data.mdb'), to]);
}

export async function ledgerOf(kind: Ledger['kind'], plan: LedgerPlan): Promise<Ledger> {
  const { parent, blocks, terms, changes } = plan;
  const tiles = kind === 'pruned' ? Math.ceil((PRUNED_PER_STORED * blocks) / TILE_WIDTH) : 0;
  const kept = tiles * TILE_WIDTH;
  const height = kind === 'pruned' ? kept + UNPRUNED_BLOCKS : blocks;
  const directory = join(parent, `${kind}-${height}-blocks-${terms}-terms-${changes}-changes`);
  const ledger = { kind, height, terms, kept, directory };
  if (existsSync(directory)) return ledger;
  const unfinished = `${directory}.unfinished`;
  rmSync(unfinished, { recursive: true, force: true });
  await build({ ...ledger, directory: unfinished }, new History({ height, terms, changes }));
  renameSync(unfinished, directory);
  return ledger;
}

async function build(ledger: Ledger, history: History): Promise<void> {
  const { kind, height, kept, directory } = ledger;
  say(`Building a ${kind} ledger of ${format(height)} blocks.`);
  const startUsage = process.cpuUsage();
  let reportedAtMs = performance.now();
  const onProgress = (done: number): void => {
    if (performance.now() - reportedAtMs < PROGRESS_EVERY_MS) return;
    reportedAtMs = performance.now();
    say(`  ${format(done)} blocks (${format((100 * done) / height)}%)`);
  };
  await withLmdbDisk({ directory, fatal: rethrow, stallMs: 600_000 }, async (disk) => {
    const writer = await LedgerWriter.create(disk, history, onProgress);
    if (kind === 'pruned') return writer.appendPruned(kept, height);
    const earlier = earlierCopyOf(ledger);
    await writer.append(earlier.height);
    copyDataFile(directory, earlier.directory);
    await writer.append(height);
  });
  const { user, system } = process.cpuUsage(startUsage);
  say(`  Built with ${format((user + system) / 1e6)} s of CPU time.`);
}
