/** Reads the block files of an archive in order, so that signatures are verified across files. */
import { type BlockFile, blockFilePath, type Crypto, TILE_WIDTH } from '@cairn/ledger';
import { type ArchiveSource, readBlockFile } from './source.ts';

/** The blocks of one file. A file that exists yields at least one batch, or throws. */
export type BlockBatches = AsyncIterable<readonly Uint8Array[]>;

/** Verifies the signatures of upcoming blocks in advance, and lets `crypto` use the results. */
export interface Lookahead {
  readonly crypto: Crypto;
  readAhead<T>(
    batches: AsyncIterable<readonly T[]>,
    blockOf: (item: T) => Uint8Array | undefined,
  ): AsyncGenerator<readonly T[], void>;
}

export async function* readBlocks(
  source: ArchiveSource,
  file: BlockFile,
): AsyncGenerator<readonly Uint8Array[], boolean> {
  const pieces = await source.open(blockFilePath(file));
  if (pieces !== null) yield* readBlockFile(pieces, file.width);
  return pieces !== null;
}

/** A batch that contains only `undefined` marks the end of a file. */
type Batch = readonly (Uint8Array | undefined)[];

/**
 * One file of small blocks is too little work to keep the lookahead's threads busy, so reading
 * continues into the following files. It stops at a file that is missing or cannot be parsed.
 */
export class BlockFileReader {
  readonly #source: ArchiveSource;
  readonly #lookahead: Lookahead | undefined;
  readonly #completeFiles: number;
  #batches: AsyncGenerator<Batch, void> | null = null;
  /** The index of the complete file that `#batches` yields next. */
  #nextIndex: number | null = null;

  /** Reads ahead only in the complete files of the first `size` blocks. */
  constructor(source: ArchiveSource, size: number, lookahead?: Lookahead) {
    this.#source = source;
    this.#lookahead = lookahead;
    this.#completeFiles = Math.floor(size / TILE_WIDTH);
  }

  async *read(file: BlockFile): BlockBatches {
    if (file.index !== this.#nextIndex) await this.close();
    this.#nextIndex = null;
    const batches = this.#batches ?? this.#open(file);
    this.#batches = batches;
    // `for await` would close the batches of the following files.
    for (let step = await batches.next(); !step.done; step = await batches.next()) {
      if (step.value.includes(undefined)) {
        if (file.index + 1 < this.#completeFiles) this.#nextIndex = file.index + 1;
        return;
      }
      yield step.value.filter((bytes) => bytes !== undefined);
    }
  }

  async close(): Promise<void> {
    await this.#batches?.return();
    this.#batches = null;
  }

  #open(first: BlockFile): AsyncGenerator<Batch, void> {
    const batches = this.#filesFrom(first);
    return this.#lookahead?.readAhead(batches, (bytes) => bytes) ?? batches;
  }

  async *#filesFrom(first: BlockFile): AsyncGenerator<Batch, void> {
    let file = first;
    while (yield* readBlocks(this.#source, file)) {
      yield [undefined];
      file = { index: file.index + 1, width: TILE_WIDTH };
      if (file.index >= this.#completeFiles) return;
    }
  }
}
