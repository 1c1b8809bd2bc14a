/** The real files of a crashed orderer, with real blocks, the latest of which are only in the log. */
import { createHash } from 'node:crypto';
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { realClock } from '@cairn/platform';
import { type Disk, type DiskOperation, openDataDirectory, Store } from '@cairn/store';
import { flipBits, readDataFile, regionsOf } from '@cairn/test/support/bit-flips';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { vi } from 'vitest';
import { LOG_BYTES } from '../support/damage-trial.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const ports = {
  wallMs: () => 1,
  setAside() {},
  numbers: () => ({ known: 1, fresh: 2 }),
  migrated() {},
};
const open = (directory: string) =>
  openDataDirectory({ directory, fatal, mapBytes: 2 ** 30, logBytes: LOG_BYTES }, ports);

function describeChannel(disk: Disk) {
  const store = Store.open(disk, { directory: null });
  const channel = store.channel(store.channels()[0]!.channelId);
  return { height: channel.load().newestNumber + 1, identity: channel.directory };
}

/** Starts and stops an orderer's store, and returns its channel's height and identity. */
export async function restart(directory: string) {
  const disk = await open(directory);
  try {
    return describeChannel(disk);
  } finally {
    await disk.close();
  }
}

/** Writes the channel records that differ, or all records that differ. */
async function update(disk: Disk, content: Map<string, Uint8Array>, isChannelOnly: boolean) {
  const puts = [...content].flatMap(([text, value]): DiskOperation[] => {
    const key = Buffer.from(text, 'latin1');
    const isSame = Buffer.compare(disk.get(key) ?? new Uint8Array(), value) === 0;
    return isSame || (isChannelOnly && key[0] !== 0x10) ? [] : [{ type: 'put', key, value }];
  });
  await new Promise<void>((done) => disk.commit(puts, done));
}

/** `change` runs just before the last blocks, so its writes too go to the log if they can. */
export async function crashOrderer(orderers = 1, change = (_: MemoryCluster): void => {}) {
  const cluster = new MemoryCluster({ seed: 7, orderers });
  cluster.start();
  cluster.awaitLeader();
  cluster.world.runFor(1_000);
  const { content } = cluster.node('orderer1');
  const [live, directory] = [temporaryFolder(), temporaryFolder()];
  // The timer of the transfer must not empty the log before it is copied.
  const timer = vi.spyOn(realClock, 'after').mockReturnValue({ cancel() {} });
  const disk = await open(live);
  // Commits are logged once both headers have the gate.
  for (const _ of ['newer', 'older']) await update(disk, content, false);
  change(cluster);
  await update(disk, content, true);
  for (const payload of ['pay 5', 'pay 6']) {
    cluster.call(subjects.submit('mychannel'), payload);
    cluster.world.runFor(10);
    await update(disk, content, true);
  }
  const intact = describeChannel(disk);
  for (const name of ['data.mdb', 'data.wal']) cpSync(join(live, name), join(directory, name));
  await disk.close();
  timer.mockRestore();
  return { directory, data: join(directory, 'data.mdb'), log: join(directory, 'data.wal'), intact };
}

/** Maps each data file and log to a hash of its content. */
export function hashFiles(directory: string): Record<string, string> {
  const names = readdirSync(directory).filter((name) => /^(?!lock).*\.(mdb|wal)$/.test(name));
  const hash = (name: string) =>
    createHash('sha256')
      .update(readFileSync(join(directory, name)))
      .digest('hex');
  return Object.fromEntries(names.sort().map((name) => [name, hash(name)]));
}

/** Flips one bit in a region of a data file. A second call of the result undoes the first. */
export function bitIn(data: string, region: string, byte: number): () => void {
  const { start } = regionsOf(readDataFile(data)).find(({ name }) => name === region)!;
  return () => flipBits(data, [(start + byte) * 8 + 6]);
}

/** An invalid page flag requires a salvage, which loses no record. */
export const damageStructure = (data: string): void => bitIn(data, 'header of leaf page', 18)();
