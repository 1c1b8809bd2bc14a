/**
 * Copies the certified blocks of a channel to files, and goes on from what is there.
 *
 * Invariants: a file holds only what a majority of the voters has certified, so two archivers write the same files. The
 * checkpoint comes last: all that it covers is there, but for blocks whose file is not complete yet.
 */
import { existsSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { ChannelClient, VerifiedBlock } from '@cairn/client';
import { type LightClient, TreeSource } from '@cairn/client/verification';
import {
  type Block,
  type BlockFile,
  blockFilePath,
  type ChainState,
  decodeBlock,
  equalBytes,
  formatBlockLengths,
  formatNote,
  fromHex,
  LedgerError,
  orThrow,
  parseBlockNumber,
  parseCheckpoint,
  type Root,
  type SignedCheckpoint,
  startChain,
  stepOver,
  TILE_WIDTH,
  type TileFile,
  TileWriter,
  tilePath,
  tileWidthAt,
  toHex,
  utf8,
  utf8Decode,
  walkConfigs,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { until } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { ArchiveWriter } from './files.ts';
import { checkHandover, parseHandover, votersBefore } from './handover.ts';
import { ChainJudge } from './judge.ts';
import { type ArchiveSource, directorySource, fetchFromArchive, readSmallFile } from './source.ts';

export interface ArchiverOptions {
  readonly channel: ChannelClient;
  readonly channelId: string;
  readonly light: LightClient;
  /** That of the channel, below the directory that the user names. */
  readonly directory: string;
  /** Reads all files once, and writes those again that are lost or damaged. */
  readonly isChecking: boolean;
  /** How long the newest blocks may wait for their signatures, which usually takes some tens of milliseconds. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export interface CopyResult {
  readonly directory: string;
  /** In the archive. */
  readonly blocks: number;
  /** Files that lack blocks which no orderer gives any more. */
  readonly lost: readonly string[];
  /** Files that were lost or damaged, and are whole again. */
  readonly repaired: readonly string[];
  /** That of the channel, if its newest blocks were to be copied. Those above `blocks` lack signatures. */
  readonly height: number;
}

type Progress = (done: number, total: number) => void;

/** Orderers of 0.4 know only the first code. */
const GONE: readonly string[] = ['ARCHIVE_UNREACHABLE', 'ARCHIVE_DAMAGED'];

const TRIES_MAX = 8;
const PAUSE_MS = 250;
const STALLS_AFTER_MS = 5_000;

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #files: ArchiveSource;
  readonly #writer = new ArchiveWriter();
  readonly #tree: TreeSource;
  /** What readers of the archive believe at first. */
  readonly #root: Root;
  /** The tree over the complete files that were copied or judged; null before the first round. */
  #tiles: TileWriter | null = null;
  /** The next handover is at or after this block. */
  #handoverFrom = 1;
  /** Verifies the next file, if it is there already; null: the chain has to be asked for. */
  #judge: ChainJudge | null = null;
  readonly #lost: string[] = [];
  readonly #repaired: string[] = [];
  /** Whether the files that are written now have been there before. */
  #isRepairing = false;

  constructor(options: ArchiverOptions) {
    this.#options = options;
    this.#files = directorySource(options.directory);
    const { tree, trust, checkpoint } = options.light;
    this.#tree = tree;
    this.#root = { trust, checkpoint };
  }

  /**
   * Copies all complete files, and with `withRest` the newest blocks, too. Rejects with `ARCHIVE_CONTRADICTS` if the
   * archive has valid blocks that the channel does not have.
   */
  async copy(withRest: boolean, progress: Progress = () => {}): Promise<CopyResult> {
    const { directory } = this.#options;
    const height = withRest ? await this.#height() : 0;
    const checkpoint = await this.#checkpointOver(height);
    const { size } = checkpoint;
    const same = { directory, height, lost: this.#lost, repaired: this.#repaired };
    const complete = size - (size % TILE_WIDTH);
    if (!withRest && this.#tiles !== null && this.#tiles.size >= complete) {
      return { ...same, blocks: this.#tiles.size };
    }
    const older = await this.#sizeThere(checkpoint);
    this.#tiles ??= await this.#tilesAt(this.#options.isChecking ? 0 : older, checkpoint);
    const tiles = this.#tiles;
    if (!withRest && tiles.size >= complete) {
      return { ...same, blocks: Math.max(tiles.size, older - (older % TILE_WIDTH)) };
    }
    while (tiles.size < complete) {
      const file = { index: tiles.size / TILE_WIDTH, width: TILE_WIDTH };
      const hashes = await this.#hashesOf(checkpoint, file.index);
      this.#isRepairing = this.#options.isChecking && tiles.size + TILE_WIDTH <= older;
      if (this.#isRepairing) await this.#repairBlocks(file, hashes);
      else await this.#copyBlocks(file, hashes);
      await this.#append(tiles, hashes);
      progress(tiles.size, size);
    }
    this.#isRepairing = false;
    const newest = tiles.copy();
    if (complete < size) await this.#copyRest(newest, checkpoint, withRest);
    for (const tile of newest.rest()) await this.#writeTile(tile);
    if (!equalBytes(newest.root(crypto), checkpoint.root)) {
      throw unproved(this.#options.channel.name);
    }
    await this.#answered(() => this.#certifyFiles(checkpoint));
    // Another archiver can be ahead.
    const there = await this.#sizeThere(checkpoint);
    if (there < size || (there === size && !(await this.#isCertified()))) {
      await this.#write('checkpoint', utf8(formatNote(checkpoint)));
      await this.#removeReplaced(older, size);
    }
    return { ...same, blocks: withRest ? size : complete };
  }

  /** That of the leader, because the orderer that answers may still receive blocks. */
  async #height(): Promise<number> {
    const { channel, signal } = this.#options;
    const found = await channel.info({ signal });
    if (found.leader === null || found.state === 'leader') return found.height;
    return (await channel.infoOf(found.leader, { signal })).height;
  }

  /** The newest checkpoint; one that covers `height` blocks, unless their signatures take too long. */
  async #checkpointOver(height: number): Promise<SignedCheckpoint> {
    const { light, timeoutMs, signal } = this.#options;
    const look = async (): Promise<true | null> => {
      await light.update({ maxAgeMs: Number.POSITIVE_INFINITY });
      return light.checkpoint!.size >= height || null;
    };
    await until(timeoutMs, look, { signal });
    return light.checkpoint!;
  }

  /** Blocks that the checkpoint in the archive covers; 0 if it is none of this history. */
  async #sizeThere(newest: SignedCheckpoint): Promise<number> {
    const note = await readSmallFile(this.#files, 'checkpoint');
    const there = parseCheckpoint((note && utf8Decode(note)) ?? '');
    if (there instanceof LedgerError) return 0;
    const isAhead = there.size > newest.size;
    const [smaller, larger] = isAhead ? [newest, there] : [there, newest];
    const tree = isAhead ? new TreeSource(crypto, fetchFromArchive(this.#files)) : this.#tree;
    const beginning = await this.#answered(() => tree.beginning(smaller.size, larger)).catch(
      (error: unknown) => {
        if (isAhead) return null;
        throw error;
      },
    );
    return beginning !== null && equalBytes(beginning.root, smaller.root) ? there.size : 0;
  }

  /** Whether the signatures of the checkpoint in the archive are whole. */
  async #isCertified(): Promise<boolean> {
    const note = await readSmallFile(this.#files, 'checkpoint');
    const there = parseCheckpoint((note && utf8Decode(note)) ?? '');
    const files = new TreeSource(crypto, fetchFromArchive(this.#files));
    if (there instanceof LedgerError) return false;
    return !((await files.certify(this.#root, there)).found instanceof LedgerError);
  }

  /** Of the complete files below `size`. */
  async #tilesAt(size: number, checkpoint: SignedCheckpoint): Promise<TileWriter> {
    const complete = Math.min(size, checkpoint.size);
    const start = complete - (complete % TILE_WIDTH);
    if (start === 0) return new TileWriter();
    return await this.#answered(async () => {
      const tiles = await this.#tree.compute(checkpoint.size, (read) => TileWriter.at(read, start));
      const beginning = await this.#tree.beginning(start, checkpoint);
      const isTrue = tiles && beginning && equalBytes(tiles.root(crypto), beginning.root);
      return isTrue ? tiles : null;
    });
  }

  #hashesOf(checkpoint: SignedCheckpoint, index: number): Promise<readonly Uint8Array[]> {
    return this.#answered(() => this.#tree.blockHashes(checkpoint, index));
  }

  /** Leaves a file that is whole, and writes one that is missing or damaged. */
  async #copyBlocks(file: BlockFile, hashes: readonly Uint8Array[]): Promise<void> {
    if (await this.#isThere(file, hashes)) return;
    this.#judge = null;
    await this.#writeBlocks(file, hashes);
  }

  /** A file whose blocks no orderer gives is noted, and the files behind it are judged all the same. */
  async #repairBlocks(file: BlockFile, hashes: readonly Uint8Array[]): Promise<void> {
    const judge = this.#judge;
    const from = file.index * TILE_WIDTH;
    try {
      await this.#copyBlocks(file, hashes);
    } catch (error) {
      if (!(error instanceof CairnError) || !GONE.includes(error.code)) throw error;
      this.#lost.push(this.#files.nameOf(blockFilePath(file)));
      // Every member has block 0.
      this.#judge = judge ?? (await this.#judgeBefore(Math.max(from, 1)));
      this.#judge.skip(from + TILE_WIDTH - 1, hashes.at(-1)!);
    }
  }

  async #isThere(file: BlockFile, hashes: readonly Uint8Array[]): Promise<boolean> {
    const path = blockFilePath(file);
    if (!existsSync(this.#files.nameOf(path))) return false;
    this.#judge ??= await this.#judgeBefore(file.index * TILE_WIDTH);
    const verdict = await this.#judge.judge(this.#files, file, hashes);
    if (verdict.kind === 'whole') return true;
    this.#judge = null;
    if (verdict.kind !== 'other') return false;
    const { channel } = this.#options;
    const message =
      `${this.#files.nameOf(path)} has valid blocks that ${channel.name} does not have: ${verdict.message}. ` +
      'Nothing was changed. Move this file, the later ones in blocks/ and `checkpoint` elsewhere.';
    throw cairnError('ARCHIVE_CONTRADICTS', { channel: channel.name, message });
  }

  /** With the chain before this block, from block 0 and the config blocks alone. */
  async #judgeBefore(number: number): Promise<ChainJudge> {
    const channelId = fromHex(this.#options.channelId);
    if (number === 0) return new ChainJudge(channelId, null);
    const last = await this.#block(number - 1);
    const begin = (genesis: Block): ChainState => orThrow(startChain(crypto, genesis));
    const options = { crypto, begin, known: () => undefined };
    const walk = walkConfigs(options, parseBlockNumber(number - 1), last);
    let step = walk.next();
    while (step.done !== true) step = walk.next(await this.#block(step.value));
    const found = step.value;
    if (!found.ok) throw new LedgerError('BAD_BLOCK_FILE', found.message);
    const state = found.states.at(-1)!;
    const isConfig = last.header.kind === 'config';
    return new ChainJudge(channelId, isConfig ? state : stepOver(state, last));
  }

  async #block(number: number): Promise<Block> {
    const { channel, signal } = this.#options;
    return orThrow(decodeBlock(crypto, (await channel.block(number, { signal })).bytes));
  }

  async #writeBlocks(file: BlockFile, hashes: readonly Uint8Array[]): Promise<void> {
    const { channel } = this.#options;
    const from = file.index * TILE_WIDTH;
    const to = from + file.width - 1;
    await this.#put(blockFilePath(file), async () => {
      // At most 160 MiB. Their lengths come first in the file.
      const blocks: Uint8Array[] = [];
      for await (const { number, hash, bytes } of this.#blocks(from, to)) {
        if (hash !== toHex(hashes[blocks.length]!)) {
          const message = `Block ${number} of ${channel.name} is not the one that its voters certified. Compare the members with \`cairn verify\`.`;
          throw cairnError('VERIFICATION_FAILED', { channel: channel.name, message });
        }
        blocks.push(bytes);
      }
      return [formatBlockLengths(blocks.map(({ length }) => length)), ...blocks];
    });
  }

  async *#blocks(from: number, to: number): AsyncGenerator<VerifiedBlock> {
    const { channel, signal } = this.#options;
    for (let next = from; next <= to; next++) {
      try {
        const range = { from: next, to, stallTimeoutMs: STALLS_AFTER_MS, signal };
        for await (const block of channel.blocks(range)) {
          next += 1;
          yield block;
        }
        return;
      } catch (error) {
        if (!(error instanceof CairnError && error.retryable)) throw error;
        // A stream does not say that no orderer has the block. A request for it does.
        yield await channel.block(next, { signal });
      }
    }
  }

  async #append(tiles: TileWriter, hashes: readonly Uint8Array[]): Promise<void> {
    for (const hash of hashes) {
      for (const tile of tiles.append(crypto, hash)) await this.#writeTile(tile);
    }
  }

  #writeTile({ tile, bytes }: TileFile): Promise<void> {
    return this.#write(tilePath(tile), bytes);
  }

  /** An equal file stays. */
  async #write(path: string, bytes: Uint8Array): Promise<void> {
    const found = await readSmallFile(this.#files, path);
    if (found !== null && equalBytes(found, bytes)) return;
    await this.#put(path, async () => [bytes]);
  }

  async #put(path: string, gather: () => Promise<readonly Uint8Array[]>): Promise<void> {
    await this.#writer.write(join(this.#options.directory, path), gather);
    if (this.#isRepairing) this.#repaired.push(this.#files.nameOf(path));
  }

  /** The newest blocks fill no file. Their hashes are written all the same: readers of the checkpoint need them. */
  async #copyRest(
    tiles: TileWriter,
    checkpoint: SignedCheckpoint,
    withBlocks: boolean,
  ): Promise<void> {
    const index = tiles.size / TILE_WIDTH;
    const hashes = await this.#hashesOf(checkpoint, index);
    // Another archiver can have been ahead, or a recovery can have lost these blocks.
    const isThere = await this.#isThere({ index, width: TILE_WIDTH }, hashes);
    this.#judge = null;
    if (withBlocks && !isThere) await this.#copyBlocks({ index, width: hashes.length }, hashes);
    this.#judge = null;
    await this.#append(tiles, hashes);
  }

  /** Readers have to find the way to the voters that signed the checkpoint in the files alone. */
  async #certifyFiles(checkpoint: SignedCheckpoint): Promise<true | null> {
    await this.#copyHandovers();
    const files = new TreeSource(crypto, fetchFromArchive(this.#files));
    const { found } = await files.certify(this.#root, checkpoint);
    return found instanceof LedgerError ? null : true;
  }

  /**
   * Writes `handover/N` for each N that a light client asks for: the block after each config block. The same text answers
   * all since the exchange before.
   */
  async #copyHandovers(): Promise<void> {
    for (;;) {
      const from = this.#handoverFrom;
      const there = await readSmallFile(this.#files, `handover/${from}`);
      const number = there && (await this.#numberOf(there));
      if (number !== null && !this.#options.isChecking) {
        this.#handoverFrom = number + 1;
        continue;
      }
      const text = number === null ? await this.#tree.handover(from) : there;
      if (text === null) return;
      const exchange = number ?? (await this.#numberOf(text));
      if (exchange === null || exchange < from) throw unproved(this.#options.channel.name);
      let config = exchange;
      do {
        config = await this.#configAt(config - 1);
        await this.#writeHandover(config + 1, text);
      } while (config >= from);
      this.#handoverFrom = exchange + 1;
    }
  }

  /** Signatures differ from orderer to orderer, so a valid text stays. */
  async #writeHandover(from: number, text: Uint8Array): Promise<void> {
    const there = await readSmallFile(this.#files, `handover/${from}`);
    if (there === null || (await this.#numberOf(there)) === null) {
      await this.#write(`handover/${from}`, text);
    }
  }

  /** The block in a handover; null if it is damaged. */
  async #numberOf(text: Uint8Array): Promise<number | null> {
    const proof = parseHandover(text);
    if (proof instanceof LedgerError) return null;
    const block = await this.#block(proof.number);
    return checkHandover(proof, block.hash, votersBefore(block)) === null ? proof.number : null;
  }

  /** The config block in force after this block. */
  async #configAt(number: number): Promise<number> {
    const { header } = await this.#block(number);
    return header.kind === 'config' ? number : header.configNumber;
  }

  /**
   * Incomplete files that are complete now, and the newest blocks of all but the last two checkpoints. Another archiver
   * can have written more blocks than `size`, whose checkpoint comes later.
   */
  async #removeReplaced(older: number, size: number): Promise<void> {
    const { directory } = this.#options;
    const isReplaced = (level: number | 'entries', index: number): boolean =>
      tileWidthAt(older, { level, index }) < TILE_WIDTH &&
      tileWidthAt(size, { level, index }) === TILE_WIDTH;
    const paths: string[] = [];
    const first = Math.floor(older / TILE_WIDTH);
    if (isReplaced('entries', first)) {
      const file = { index: first, width: TILE_WIDTH };
      paths.push(`${blockFilePath(file)}.p`, `${tilePath({ ...file, level: 'entries' })}.p`);
    }
    for (let level = 0; TILE_WIDTH ** (level + 1) <= size; level++) {
      const index = Math.floor(older / TILE_WIDTH ** (level + 1));
      if (isReplaced(level, index))
        paths.push(`${tilePath({ level, index, width: TILE_WIDTH })}.p`);
    }
    const newest = `${blockFilePath({ index: Math.floor(size / TILE_WIDTH), width: TILE_WIDTH })}.p`;
    const widths = await readdir(join(directory, newest)).catch(() => []);
    for (const width of widths) {
      const isOlder = /^\d+$/.test(width) && Number(width) < size % TILE_WIDTH;
      if (isOlder && Number(width) !== older % TILE_WIDTH) paths.push(`${newest}/${width}`);
    }
    for (const path of paths) {
      await rm(join(directory, path), { recursive: true, force: true }).catch(() => {});
    }
  }

  /** Asks until an answer proves what it says: each may come from another orderer, which can be behind. */
  async #answered<T>(ask: () => Promise<T | null>): Promise<T> {
    const { channel, signal } = this.#options;
    for (let tries = 1; ; tries++) {
      try {
        const answer = await ask();
        if (answer !== null) return answer;
        if (tries >= TRIES_MAX) throw unproved(channel.name);
      } catch (error) {
        const passes = error instanceof CairnError && error.retryable;
        if (!passes || tries >= TRIES_MAX) throw error;
      }
      await delay(PAUSE_MS, undefined, { signal });
    }
  }
}

function unproved(channel: string): CairnError {
  const message = `The orderers of ${channel} show another tree than its voters certified. Compare the members with \`cairn verify\`.`;
  return cairnError('VERIFICATION_FAILED', { channel, message });
}
