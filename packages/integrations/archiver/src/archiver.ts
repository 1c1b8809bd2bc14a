/**
 * Copies the certified blocks of a channel to files, resuming from the files that already exist.
 *
 * Invariants: a file contains only data that a majority of the voters has certified, so two
 * archivers write identical files. The checkpoint is written last, so every block that it covers is
 * in the archive. The only exception is the newest blocks, which do not fill a file yet.
 */

import { statSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { ChannelClient } from '@cairn/client';
import { TreeSource } from '@cairn/client/internal';
import type { LightClient } from '@cairn/client/verification';
import {
  type Block,
  type BlockFile,
  blockFilePath,
  decodeBlock,
  equalBytes,
  formatBlockLengths,
  formatNote,
  fromHex,
  LedgerError,
  orThrow,
  parseCheckpoint,
  type Root,
  type SignedCheckpoint,
  startChain,
  stepOver,
  TILE_WIDTH,
  TileWriter,
  tilePath,
  tileWidthAt,
  toHex,
  utf8,
  utf8Decode,
  walkConfigs,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { removeTree, writeLargeFile } from '@cairn/platform/files';
import { nullOnCairnError, until } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { readBlocks } from './block-files.ts';
import { BlockReader } from './block-reader.ts';
import { ChainVerifier } from './chain-verifier.ts';
import { checkHandover, parseHandover, votersBefore } from './handover.ts';
import {
  type ArchiveSource,
  directorySource,
  fetchFromArchive,
  parseCheckpointFile,
  readSmallFile,
} from './source.ts';

export interface ArchiverOptions {
  readonly channel: ChannelClient;
  readonly channelId: string;
  readonly light: LightClient;
  /** The channel's directory, inside the archive directory that the user specifies. */
  readonly directory: string;
  /** Whether to read every file once and rewrite those that are missing or damaged. */
  readonly isChecking: boolean;
  /**
   * How long to wait for the newest blocks to be certified, which usually takes tens of
   * milliseconds.
   */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export interface CopyResult {
  readonly directory: string;
  /** The number of blocks in the archive. */
  readonly blocks: number;
  /** Files that cannot be repaired, because the orderers report their blocks as lost. */
  readonly lost: readonly string[];
  /** Files that were not repaired, because a member or an archive did not respond. */
  readonly unrepaired: readonly string[];
  /** Files that were missing or damaged and have been repaired. */
  readonly repaired: readonly string[];
  /**
   * The channel's height, if the newest blocks were requested. Any blocks beyond `blocks` are not
   * yet certified. Null if there is no leader to confirm the height.
   */
  readonly height: number | null;
}

type Progress = (done: number, total: number) => void;

/** Error codes for a block that no orderer can serve. */
const UNAVAILABLE_CODES: readonly string[] = ['ARCHIVE_UNREACHABLE', 'ARCHIVE_DAMAGED'];

const TRIES_MAX = 8;
const RETRY_DELAY_MS = 250;
/** Copying small blocks into one buffer costs far less than a write for each of them. */
const JOINED_BYTES_MAX = 16 * 1024 * 1024;

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #files: ArchiveSource;
  /** The tree as the orderers serve it. */
  readonly #tree: TreeSource;
  /** The trust anchor from which readers of the archive start. */
  readonly #root: Root;
  /**
   * The Merkle tree over the complete files copied or verified so far. Null before the first round.
   */
  #tiles: TileWriter | null = null;
  /** The block number from which to search for the next handover (the proof of a voter change). */
  #handoverFrom = 1;
  /** The verifier for files that already exist. Null until the chain state has been fetched. */
  #verifier: ChainVerifier | null = null;
  readonly #lost: string[] = [];
  readonly #unrepaired: string[] = [];
  readonly #repaired: string[] = [];
  /** Whether the files being written replace files that the archive should already contain. */
  #isRepairing = false;

  constructor(options: ArchiverOptions) {
    this.#options = options;
    this.#files = directorySource(options.directory);
    const { tree, trust, checkpoint } = options.light;
    this.#tree = tree;
    this.#root = { trust, checkpoint };
  }

  /**
   * Copies all complete block files. With `withRest`, also copies the newest blocks, which do not
   * fill a file. Rejects with `ARCHIVE_CONTRADICTS` if the archive has valid blocks that the
   * channel does not have.
   */
  async copy(withRest: boolean, progress: Progress = () => {}): Promise<CopyResult> {
    const { directory, channel, isChecking } = this.#options;
    const height = withRest ? await this.#height() : 0;
    const checkpoint = await this.#checkpointCovering(height ?? 0);
    const { size } = checkpoint;
    const same = {
      directory,
      height,
      lost: this.#lost,
      unrepaired: this.#unrepaired,
      repaired: this.#repaired,
    };
    const complete = size - (size % TILE_WIDTH);
    if (!withRest && this.#tiles !== null && this.#tiles.size >= complete) {
      return { ...same, blocks: this.#tiles.size };
    }
    const older = await this.#archivedSize(checkpoint);
    this.#tiles ??= await this.#tilesAt(isChecking ? 0 : older, checkpoint);
    const tiles = this.#tiles;
    if (!withRest && tiles.size >= complete && !(await this.#predatesRecovery(checkpoint))) {
      return { ...same, blocks: Math.max(tiles.size, older - (older % TILE_WIDTH)) };
    }
    await this.#withReader(complete - 1, async (reader) => {
      while (tiles.size < complete) {
        const file = { index: tiles.size / TILE_WIDTH, width: TILE_WIDTH };
        const hashes = await this.#hashesOf(checkpoint, file.index);
        this.#isRepairing = isChecking && tiles.size + TILE_WIDTH <= older;
        if (this.#isRepairing) await this.#repairBlocks(file, hashes);
        else await this.#copyBlocks(file, hashes, reader);
        await this.#append(tiles, hashes);
        progress(tiles.size, size);
      }
    });
    this.#isRepairing = false;
    const newest = tiles.copy();
    if (complete < size) await this.#copyPartialFile(newest, checkpoint, withRest);
    for (const { tile, bytes } of newest.rest()) await this.#write(tilePath(tile), bytes);
    if (!equalBytes(newest.root(crypto), checkpoint.root)) throw treeMismatchError(channel.name);
    await this.#retryUntilVerified(async () => {
      await this.#copyHandovers();
      return (await this.#isCertified(checkpoint)) || null;
    });
    // Another archiver may have written a newer checkpoint.
    const archived = await this.#archivedSize(checkpoint);
    const isCertified = async () => this.#isCertified(await this.#archivedCheckpoint());
    if (archived < size || (archived === size && !(await isCertified()))) {
      await this.#write('checkpoint', utf8(formatNote(checkpoint)));
      await this.#removeReplaced(older, checkpoint, withRest);
    }
    return { ...same, blocks: withRest ? size : complete };
  }

  /** Returns null if there is no leader. The blocks that are certified can still be copied. */
  async #height(): Promise<number | null> {
    const { channel, signal } = this.#options;
    return await channel.height({ signal }).catch(nullOnCairnError('NO_LEADER'));
  }

  /**
   * Returns the latest checkpoint, after waiting up to the timeout for it to cover `height` blocks.
   */
  async #checkpointCovering(height: number): Promise<SignedCheckpoint> {
    const { light, timeoutMs, signal } = this.#options;
    const look = async (): Promise<true | null> => {
      await light.update({ maxAgeMs: Number.POSITIVE_INFINITY });
      return light.checkpoint!.size >= height || null;
    };
    await until(timeoutMs, look, { signal });
    return light.checkpoint!;
  }

  /**
   * Returns the size of the archived checkpoint, or 0 if it is missing or damaged. Rejects if it
   * covers blocks that a recovery abandoned, because no orderer can certify those blocks again.
   */
  async #archivedSize(newest: SignedCheckpoint): Promise<number> {
    const archived = parseCheckpointFile(await readSmallFile(this.#files, 'checkpoint'));
    if (archived instanceof LedgerError) return 0;
    const isAhead = archived.size > newest.size;
    const [smaller, larger] = isAhead ? [newest, archived] : [archived, newest];
    const tree = isAhead ? new TreeSource(crypto, fetchFromArchive(this.#files)) : this.#tree;
    const beginning = await this.#retryUntilVerified(() =>
      tree.beginning(smaller.size, larger),
    ).catch((error: unknown) => {
      if (isAhead) return null;
      throw error;
    });
    if (beginning !== null && equalBytes(beginning.root, smaller.root)) return archived.size;
    if (archived.origin === newest.origin) return 0;
    const { channel, directory } = this.#options;
    const message =
      `${this.#files.nameOf('checkpoint')} covers blocks that a recovery of channel ${channel.name} abandoned, and may be the only evidence of them. ` +
      `Copy ${directory} to another location, where those blocks stay readable. Then move the checkpoint file out of the archive, and repeat this command.`;
    throw cairnError('ARCHIVE_CONTRADICTS', { channel: channel.name, message });
  }

  /**
   * Such a checkpoint is replaced without waiting for a complete file, because it is the only sign
   * by which `cairn doctor` can tell a stopped archiver from one that has resumed.
   */
  async #predatesRecovery({ origin }: SignedCheckpoint): Promise<boolean> {
    const archived = await this.#archivedCheckpoint();
    return !(archived instanceof LedgerError) && archived.origin !== origin;
  }

  /** Parses strictly, as other tools do, so that converted line endings are repaired. */
  async #archivedCheckpoint(): Promise<SignedCheckpoint | LedgerError> {
    const note = await readSmallFile(this.#files, 'checkpoint');
    return parseCheckpoint((note && utf8Decode(note)) ?? '');
  }

  /** Returns whether a reader can verify the checkpoint's signers from the archived files alone. */
  async #isCertified(checkpoint: SignedCheckpoint | LedgerError): Promise<boolean> {
    if (checkpoint instanceof LedgerError) return false;
    const files = new TreeSource(crypto, fetchFromArchive(this.#files));
    return !((await files.certify(this.#root, checkpoint)).found instanceof LedgerError);
  }

  /**
   * Restores the Merkle tree for an archive of `size` blocks, up to the end of its last complete
   * block file, so that archiving can resume there.
   */
  async #tilesAt(size: number, checkpoint: SignedCheckpoint): Promise<TileWriter> {
    const complete = Math.min(size, checkpoint.size);
    const start = complete - (complete % TILE_WIDTH);
    if (start === 0) return new TileWriter();
    return await this.#retryUntilVerified(async () => {
      const tiles = await this.#tree.compute(checkpoint.size, (read) => TileWriter.at(read, start));
      const beginning = await this.#tree.beginning(start, checkpoint);
      const isTrue = tiles && beginning && equalBytes(tiles.root(crypto), beginning.root);
      return isTrue ? tiles : null;
    });
  }

  #hashesOf(checkpoint: SignedCheckpoint, index: number): Promise<readonly Uint8Array[]> {
    return this.#retryUntilVerified(() => this.#tree.blockHashes(checkpoint, index));
  }

  async #withReader(last: number, work: (reader: BlockReader) => Promise<void>): Promise<void> {
    const { channel, signal } = this.#options;
    const reader = new BlockReader(channel, last, signal);
    await work(reader).finally(() => reader.close());
  }

  /** Writes a block file unless an intact copy already exists. */
  async #copyBlocks(
    file: BlockFile,
    hashes: readonly Uint8Array[],
    reader: BlockReader,
  ): Promise<void> {
    if (await this.#hasIntactFile(file, hashes)) return;
    this.#verifier = null;
    await this.#writeBlocks(file, hashes, reader);
  }

  /** Like `copyBlocks`, but requests no block after this file. */
  #copySingleFile(file: BlockFile, hashes: readonly Uint8Array[]): Promise<void> {
    const last = file.index * TILE_WIDTH + file.width - 1;
    return this.#withReader(last, (reader) => this.#copyBlocks(file, hashes, reader));
  }

  /**
   * Repairs a block file. If no orderer can serve its blocks, records the file and prepares to
   * verify the files after it.
   */
  async #repairBlocks(file: BlockFile, hashes: readonly Uint8Array[]): Promise<void> {
    const verifier = this.#verifier;
    const from = file.index * TILE_WIDTH;
    try {
      await this.#copySingleFile(file, hashes);
    } catch (error) {
      if (!(error instanceof CairnError) || !UNAVAILABLE_CODES.includes(error.code)) throw error;
      const isLost = [error.code, error.refusal.error.cause].includes('ARCHIVE_DAMAGED');
      (isLost ? this.#lost : this.#unrepaired).push(this.#files.nameOf(blockFilePath(file)));
      // The verifier needs a configuration to continue after the skipped file. Every member has
      // block 0, so the verifier can start after that block even if the first file is lost.
      this.#verifier = verifier ?? (await this.#verifierBefore(Math.max(from, 1)));
      this.#verifier.skipTo(from + TILE_WIDTH - 1, hashes.at(-1)!);
    }
  }

  async #hasIntactFile(file: BlockFile, hashes: readonly Uint8Array[]): Promise<boolean> {
    const path = blockFilePath(file);
    // `existsSync` would report an I/O error as a missing file, which the caller then overwrites.
    if (statSync(this.#files.nameOf(path), { throwIfNoEntry: false }) === undefined) return false;
    this.#verifier ??= await this.#verifierBefore(file.index * TILE_WIDTH);
    const result = await this.#verifier.verify(readBlocks(this.#files, file), file, hashes);
    if (result.kind === 'whole') return true;
    this.#verifier = null;
    if (result.kind !== 'other') return false;
    const { channel } = this.#options;
    const message =
      `${this.#files.nameOf(path)} contains valid blocks that are not in channel ${channel.name}: ${result.message}. ` +
      'Nothing was changed. Move this file, the later files in blocks/, and the checkpoint file out of the archive.';
    throw cairnError('ARCHIVE_CONTRADICTS', { channel: channel.name, message });
  }

  /**
   * Creates a verifier positioned before block `number`, using only the genesis block and the
   * config blocks.
   */
  async #verifierBefore(number: number): Promise<ChainVerifier> {
    const channelId = fromHex(this.#options.channelId);
    if (number === 0) return new ChainVerifier(channelId, null);
    const last = await this.#block(number - 1);
    const begin = (genesis: Block) => orThrow(startChain(crypto, genesis));
    const walk = walkConfigs({ crypto, begin, known: () => undefined }, last.header.number, last);
    let step = walk.next();
    while (step.done !== true) step = walk.next(await this.#block(step.value));
    if (!step.value.ok) throw new LedgerError('BAD_BLOCK_FILE', step.value.message);
    const state = step.value.states.at(-1)!;
    const isConfig = last.header.kind === 'config';
    return new ChainVerifier(channelId, isConfig ? state : stepOver(state, last));
  }

  async #block(number: number): Promise<Block> {
    const { channel, signal } = this.#options;
    return orThrow(decodeBlock(crypto, (await channel.block(number, { signal })).bytes));
  }

  async #writeBlocks(
    file: BlockFile,
    hashes: readonly Uint8Array[],
    reader: BlockReader,
  ): Promise<void> {
    const { channel } = this.#options;
    const from = file.index * TILE_WIDTH;
    await this.#put(blockFilePath(file), async () => {
      // The blocks are buffered (at most 160 MiB) because the file starts with their lengths.
      const blocks: Uint8Array[] = [];
      await reader.read(from, from + file.width - 1, ({ number, hash, bytes }) => {
        if (hash !== toHex(hashes[blocks.length]!)) {
          const message = `Block ${number} of ${channel.name} differs from the block that the voters certified. Compare the members with \`cairn verify\`.`;
          throw cairnError('VERIFICATION_FAILED', { channel: channel.name, message });
        }
        blocks.push(bytes);
      });
      const parts = [formatBlockLengths(blocks.map(({ length }) => length)), ...blocks];
      const size = parts.reduce((sum, { length }) => sum + length, 0);
      return size <= JOINED_BYTES_MAX ? [Buffer.concat(parts)] : parts;
    });
  }

  async #append(tiles: TileWriter, hashes: readonly Uint8Array[]): Promise<void> {
    for (const hash of hashes) {
      for (const { tile, bytes } of tiles.append(crypto, hash))
        await this.#write(tilePath(tile), bytes);
    }
  }

  /** Writes a file unless it already has this content. */
  async #write(path: string, bytes: Uint8Array): Promise<void> {
    const found = await readSmallFile(this.#files, path);
    if (found !== null && equalBytes(found, bytes)) return;
    await this.#put(path, async () => [bytes]);
  }

  async #put(path: string, gather: () => Promise<readonly Uint8Array[]>): Promise<void> {
    let content: ReturnType<typeof gather> | undefined;
    await writeLargeFile(join(this.#options.directory, path), () => (content ??= gather()));
    if (this.#isRepairing) this.#repaired.push(this.#files.nameOf(path));
  }

  /**
   * Handles the newest blocks, which do not fill a file. Their hashes are written even without
   * `withBlocks`, because readers need them to verify the checkpoint.
   */
  async #copyPartialFile(
    tiles: TileWriter,
    checkpoint: SignedCheckpoint,
    withBlocks: boolean,
  ): Promise<void> {
    const index = tiles.size / TILE_WIDTH;
    const hashes = await this.#hashesOf(checkpoint, index);
    // A complete file for these blocks may already exist: another archiver may be ahead, or the
    // file may predate a `cairn recover` that shortened the chain.
    const isArchived = await this.#hasIntactFile({ index, width: TILE_WIDTH }, hashes);
    this.#verifier = null;
    if (withBlocks && !isArchived)
      await this.#copySingleFile({ index, width: hashes.length }, hashes);
    this.#verifier = null;
    await this.#append(tiles, hashes);
  }

  /**
   * Writes the handovers, which prove changes of the voters. A light client requests `handover/N`
   * with N set to the number of a config block plus one, so a file is written for each config
   * block. Each file holds the proof of the first voter change at or after block N.
   */
  async #copyHandovers(): Promise<void> {
    for (;;) {
      const from = this.#handoverFrom;
      const archived = await readSmallFile(this.#files, `handover/${from}`);
      const number = archived && (await this.#provenConfigNumber(archived));
      if (number !== null && !this.#options.isChecking) {
        this.#handoverFrom = number + 1;
        continue;
      }
      const text = number === null ? await this.#tree.handover(from) : archived;
      if (text === null) return;
      const change = number ?? (await this.#provenConfigNumber(text));
      if (change === null || change < from) throw treeMismatchError(this.#options.channel.name);
      let config = change;
      do {
        config = await this.#fetchConfigNumber(config - 1);
        await this.#writeHandover(config + 1, text);
      } while (config >= from);
      this.#handoverFrom = change + 1;
    }
  }

  /** Returns the number of the config block that is in effect after this block. */
  async #fetchConfigNumber(number: number): Promise<number> {
    const { header } = await this.#block(number);
    return header.kind === 'config' ? number : header.configNumber;
  }

  /** Keeps an existing valid handover, because each orderer may return different signatures. */
  async #writeHandover(from: number, text: Uint8Array): Promise<void> {
    const archived = await readSmallFile(this.#files, `handover/${from}`);
    if (archived === null || (await this.#provenConfigNumber(archived)) === null) {
      await this.#write(`handover/${from}`, text);
    }
  }

  /**
   * Returns the number of the config block that a handover (the proof of a voter change) proves, or
   * null if the handover is invalid.
   */
  async #provenConfigNumber(text: Uint8Array): Promise<number | null> {
    const proof = parseHandover(text);
    if (proof instanceof LedgerError) return null;
    const block = await this.#block(proof.number);
    return checkHandover(proof, block.hash, votersBefore(block)) === null ? proof.number : null;
  }

  /**
   * Removes partial files that a complete file has replaced, and partial block files older than the
   * previous checkpoint. Partial files that extend beyond the first `size` blocks are kept, because
   * another archiver may have written them and may be about to write its checkpoint.
   */
  async #removeReplaced(
    older: number,
    checkpoint: SignedCheckpoint,
    withRest: boolean,
  ): Promise<void> {
    const { size } = checkpoint;
    const isReplaced = (level: number | 'entries', index: number): boolean =>
      tileWidthAt(older, { level, index }) < TILE_WIDTH &&
      tileWidthAt(size, { level, index }) === TILE_WIDTH;
    const paths: string[] = [];
    const first = Math.floor(older / TILE_WIDTH);
    if (isReplaced('entries', first)) {
      const file = { index: first, width: TILE_WIDTH };
      const { replaced, hasOthers } = await this.#partialFiles(checkpoint, first, () => true);
      paths.push(...(hasOthers ? replaced : [`${blockFilePath(file)}.p`]));
      paths.push(`${tilePath({ ...file, level: 'entries' })}.p`);
    }
    for (let level = 0; TILE_WIDTH ** (level + 1) <= size; level++) {
      const index = Math.floor(older / TILE_WIDTH ** (level + 1));
      if (isReplaced(level, index))
        paths.push(`${tilePath({ level, index, width: TILE_WIDTH })}.p`);
    }
    // Without `withRest`, no wider file has been written that would replace these.
    const isOlder = (width: number): boolean =>
      withRest && width < size % TILE_WIDTH && width !== older % TILE_WIDTH;
    const newest = await this.#partialFiles(checkpoint, Math.floor(size / TILE_WIDTH), isOlder);
    for (const path of [...paths, ...newest.replaced]) {
      await removeTree(join(this.#options.directory, path)).catch(() => {});
    }
  }

  /**
   * Returns the selected partial block files, except those with valid blocks of another history.
   * After `cairn recover`, such a file can be the only copy of the abandoned blocks.
   */
  async #partialFiles(
    checkpoint: SignedCheckpoint,
    index: number,
    isSelected: (width: number) => boolean,
  ): Promise<{ readonly replaced: string[]; readonly hasOthers: boolean }> {
    const folder = `${blockFilePath({ index, width: TILE_WIDTH })}.p`;
    const names = await readdir(join(this.#options.directory, folder)).catch(() => null);
    // A directory that cannot be listed may hold such files, and a missing one needs no removal.
    if (names === null) return { replaced: [], hasOthers: true };
    const widths = names.filter((name) => /^[1-9]\d*$/.test(name)).map(Number);
    const selected = widths.filter((width) => width < TILE_WIDTH && isSelected(width));
    const replaced: string[] = [];
    for (const width of selected) {
      const hashes = (await this.#hashesOf(checkpoint, index)).slice(0, width);
      const verifier = await this.#verifierBefore(index * TILE_WIDTH);
      const file = { index, width };
      const { kind } = await verifier.verify(readBlocks(this.#files, file), file, hashes);
      if (kind !== 'other') replaced.push(`${folder}/${width}`);
    }
    return { replaced, hasOthers: replaced.length < selected.length };
  }

  /**
   * Retries until a response verifies. Each response may come from a different orderer, and some
   * orderers may lag.
   */
  async #retryUntilVerified<T>(attempt: () => Promise<T | null>): Promise<T> {
    const { channel, signal } = this.#options;
    for (let tries = 1; ; tries++) {
      try {
        const result = await attempt();
        if (result !== null) return result;
        if (tries >= TRIES_MAX) throw treeMismatchError(channel.name);
      } catch (error) {
        const isTransient = error instanceof CairnError && error.retryable;
        if (!isTransient || tries >= TRIES_MAX) throw error;
      }
      await delay(RETRY_DELAY_MS, undefined, { signal });
    }
  }
}

function treeMismatchError(channel: string): CairnError {
  const message = `The orderers of ${channel} serve a Merkle tree that differs from the one the voters certified. Compare the members with \`cairn verify\`.`;
  return cairnError('VERIFICATION_FAILED', { channel, message });
}
