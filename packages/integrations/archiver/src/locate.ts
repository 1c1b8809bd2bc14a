/**
 * Finds a channel's files at the path or URL that a reader specifies, which is either the directory
 * that all channels share or the channel's own directory, under any name.
 */
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import {
  hashesInEntryTile,
  LedgerError,
  parseOrigin,
  TILE_WIDTH,
  tilePath,
  toHex,
} from '@cairn/ledger';
import { notFound, readError, usageError } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import type { GivenGenesis } from './audit.ts';
import {
  type ArchiveSource,
  directorySource,
  fetchFromArchive,
  httpSource,
  MISSING_REASON,
  parseCheckpointFile,
  readSmallFile,
} from './source.ts';

export interface LocatedArchive {
  readonly source: ArchiveSource;
  /** The content of the checkpoint file, which has not been verified. */
  readonly checkpointFile: Uint8Array;
}

/** Rejects with the reason if `address` holds no archive of the channel. */
export async function locateArchive(
  address: string,
  genesis: GivenGenesis,
  signal: AbortSignal,
): Promise<LocatedArchive> {
  const isUrl = /^https?:\/\//.test(address);
  if (!isUrl && /^[a-z][a-z\d+.-]+:\/\//i.test(address)) {
    throw usageError(
      `${address} is neither a directory nor an HTTP URL. To read a bucket, mount it or use its HTTP URL.`,
    );
  }
  const open = (location: string) =>
    isUrl ? httpSource(location, signal) : directorySource(location);
  const nested = open(`${address.replace(/\/+$/, '')}/${genesis.channelId}`);
  for (const source of [nested, open(address)]) {
    const checkpointFile = await readSmallFile(source, 'checkpoint');
    if (checkpointFile === null) continue;
    if (source !== nested) await rejectOtherChannel(address, { source, checkpointFile }, genesis);
    return { source, checkpointFile };
  }
  if (!isUrl) throw notFound(await explainWrongPath(address, genesis));
  const [name, why] = [nested.nameOf('checkpoint'), nested.whyMissing('checkpoint')];
  if (why !== MISSING_REASON) throw cairnError('BAD_REPLY', { message: `${name}: ${why}.` });
  throw notFound(
    `${name} is missing, and so is ${open(address).nameOf('checkpoint')}. Check that the URL is that of a directory with an archive of ${genesis.channel}.`,
  );
}

/** A recovery also changes a checkpoint's origin, so the hash of block 0 must differ as well. */
async function rejectOtherChannel(
  address: string,
  { source, checkpointFile }: LocatedArchive,
  { channel, channelId }: GivenGenesis,
): Promise<void> {
  const checkpoint = parseCheckpointFile(checkpointFile);
  if (checkpoint instanceof LedgerError || checkpoint.size === 0) return;
  const origin = parseOrigin(checkpoint.origin);
  if (origin instanceof LedgerError || toHex(origin.history) === channelId) return;
  const width = Math.min(checkpoint.size, TILE_WIDTH);
  const tile = await fetchFromArchive(source)(tilePath({ level: 'entries', index: 0, width }));
  const first = tile && hashesInEntryTile(tile, width)?.[0];
  if (!first || toHex(first) === channelId) return;
  throw notFound(
    `${address} is the archive of another channel, ${origin.channel} with the id ${toHex(first)}. The genesis block is that of ${channel} with the id ${channelId}. Check --archive and --genesis.`,
  );
}

async function explainWrongPath(
  path: string,
  { channel, channelId }: GivenGenesis,
): Promise<string> {
  const hasCheckpoint = (directory: string) => existsSync(join(directory, 'checkpoint'));
  let names: string[];
  try {
    names = await readdir(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ENOENT' && code !== 'ENOTDIR') throw readError(path, error);
    return existsSync(path)
      ? `${path} is a file, but an archive is a directory. If it is a zip or tar file, extract it first.`
      : `${path} does not exist. Check the path, and that its file system is mounted.`;
  }
  if (names.includes(channelId) || names.includes('blocks') || names.includes('tile')) {
    const file = join(path, names.includes(channelId) ? channelId : '', 'checkpoint');
    if (existsSync(file))
      return `${file} is too large to be a checkpoint. Get a new copy of the archive.`;
    if (!hasCheckpoint(join(path, channelId, channelId))) {
      return `${file} is missing. Either the copy is incomplete, or the archiver has not finished its first run.`;
    }
  }
  const isOtherId = (name: string) => name !== channelId && /^[0-9a-f]{64}$/.test(name);
  // Extracting a zip file often adds a level.
  const nearby = names
    .filter((name) => !isOtherId(name))
    .flatMap((name) => [join(path, name, channelId), join(path, name)]);
  for (let inner = resolve(path); inner !== dirname(inner); inner = dirname(inner)) {
    nearby.push(dirname(inner));
  }
  const found = nearby.find(hasCheckpoint);
  if (found !== undefined)
    return `${path} is not an archive, but ${found} has a checkpoint. Pass that directory to --archive.`;
  if (names.some(isOtherId)) {
    return `${path} has only archives of other channels, and none of ${channel} with the id ${channelId}. Check --archive and --genesis.`;
  }
  if (names.includes('place')) {
    return `Channel ${channel} has not been archived in ${path} yet. Without --once, "cairn archive" waits until ${TILE_WIDTH} blocks fill a file.`;
  }
  return `${path} is ${names.length === 0 ? 'empty' : 'not an archive'}. Pass the directory that "cairn archive" printed, or a copy of it.`;
}
