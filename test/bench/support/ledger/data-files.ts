/** Writes a ledger offline, and copies it to the orderers that serve it. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeSeed } from '@cairn/ledger';
import { renumberData, withLmdbDisk } from '@cairn/store';
import { fatal as rethrow } from '../../../support/fatal.ts';
import { say } from '../../bench.ts';
import type { Orderer } from '../cairn-cluster.ts';
import { format } from '../report.ts';
import { directoryOf, type History, seedOf } from './history.ts';
import { LedgerWriter } from './ledger-writer.ts';

const PROGRESS_EVERY_MS = 10_000;

/** Creates a store, lets `write` fill it, and prints the progress. */
export async function writeLedger(
  directory: string,
  history: History,
  write: (writer: LedgerWriter) => Promise<void>,
): Promise<void> {
  const startUsage = process.cpuUsage();
  let reportedAtMs = performance.now();
  const onProgress = (done: number): void => {
    if (performance.now() - reportedAtMs < PROGRESS_EVERY_MS) return;
    reportedAtMs = performance.now();
    say(`  ${format(done)} blocks (${format((100 * done) / history.height)}%)`);
  };
  await withLmdbDisk({ directory, fatal: rethrow, stallMs: 600_000 }, async (disk) =>
    write(await LedgerWriter.create(disk, history, onProgress)),
  );
  const { user, system } = process.cpuUsage(startUsage);
  say(`  Built with ${format((user + system) / 1e6)} s of CPU time.`);
}

/** `cp` keeps the unused end of the file sparse. */
export function copyDataFile(from: string, to: string): void {
  mkdirSync(to, { recursive: true, mode: 0o700 });
  execFileSync('cp', [join(from, 'data.mdb'), to]);
}

/** Gives a member of the history its signing key and its own copy of the ledger in `source`. */
export function installLedger(source: string, { name, directory }: Orderer): Promise<void> {
  writeFileSync(`${directory}.signing.nk`, `${encodeSeed(seedOf(name))}\n`);
  copyDataFile(source, directory);
  return renumberData(directory, directoryOf(name));
}
