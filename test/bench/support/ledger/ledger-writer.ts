/** Writes a history into a new store, many blocks per commit and without an orderer. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  asHash,
  type Block,
  blockLeaves,
  concatBytes,
  HASH_BYTES,
  type Hash,
  leavesOf,
  merkleRoot,
  TILE_WIDTH,
} from '@cairn/ledger';
import { InnerNodes } from '@cairn/orderer/inner-nodes';
import { toIndex, toMemberId, toTerm } from '@cairn/raft';
import {
  type ChannelStore,
  type Disk,
  type EntryToWrite,
  type IndexBatch,
  type IndexSource,
  type InnerNodesRecord,
  Store,
  type SubtreeRoot,
} from '@cairn/store';
import { fatal as rethrow } from '../../../support/fatal.ts';
import { CHANNEL } from '../load.ts';
import { crypto, directoryOf, type History, VOTER } from './history.ts';
import { keptBlockRecords, logRecords, prunedTileRecords, pruningRecords } from './records.ts';

const BATCH_TRANSACTIONS = 5_000;
const BATCH_PRUNED_BLOCKS = 256 * TILE_WIDTH;
const ID_BYTES = 36;
const ID_LENGTHS = Uint8Array.of(ID_BYTES);
const ID_STARTS = Array.from({ length: TILE_WIDTH }, (_, at) => Uint32Array.of(at * ID_BYTES));

/** All pruned blocks share one invented hash, so that most subtree roots are computed only once. */
const INVENTED_HASH = asHash(new Uint8Array(HASH_BYTES).fill(1));
const tileRootOf = (hashes: readonly Hash[]) =>
  merkleRoot(crypto, blockLeaves(crypto, hashes), TILE_WIDTH);
const INVENTED_ROOT = tileRootOf(Array(TILE_WIDTH).fill(INVENTED_HASH));

function innerNodesOf(level: number, hashes: readonly Hash[]): Uint8Array {
  const nodes = new InnerNodes();
  nodes.extend(crypto, level === 1 ? blockLeaves(crypto, hashes) : concatBytes(...hashes));
  return nodes.bytes;
}

const sourcesOf = (block: Block): IndexSource[] =>
  block.header.kind === 'data'
    ? [{ block: block.header.number, ids: block.body, leaves: leavesOf(crypto, block) }]
    : [];

const openStore = (disk: Disk) =>
  Store.open(disk, { directory: () => directoryOf(VOTER), randomBytes, filterCacheBytes: 0 });

type ArchiveTile = (tile: number, blocks: readonly Block[]) => void;

export class LedgerWriter {
  readonly #disk: Disk;
  readonly #history: History;
  readonly #onProgress: (height: number) => void;
  #store: Store;
  #height = 1;
  #newestHash: Hash;
  /** The block hashes, and then the roots of each level, that do not complete a subtree yet. */
  readonly #edge: Hash[][];
  #unwrittenRoots: SubtreeRoot[] = [];
  /** It is null if the inner nodes are left for the orderers to derive. */
  #unwrittenNodes: InnerNodesRecord[] | null = null;
  /** The next batch is built while the previous one is being written. */
  #writing = Promise.resolve();

  private constructor(disk: Disk, history: History, onProgress: (height: number) => void) {
    this.#disk = disk;
    this.#history = history;
    this.#onProgress = onProgress;
    this.#store = openStore(disk);
    this.#newestHash = history.genesis.hash;
    this.#edge = [[history.genesis.hash]];
  }

  static async create(disk: Disk, history: History, onProgress: (height: number) => void) {
    const writer = new LedgerWriter(disk, history, onProgress);
    const { hash: channelId, bytes: genesis } = history.genesis;
    await new Promise((done) =>
      writer.#store.createChannel({ name: CHANNEL, channelId, genesis }, done),
    );
    await writer.#commit([], []);
    await writer.#writing;
    return writer;
  }

  get #channel(): ChannelStore {
    return this.#store.channel(this.#history.genesis.hash);
  }

  get #batchBlocks(): number {
    return Math.ceil(BATCH_TRANSACTIONS / this.#history.transactions);
  }

  /** Appends signed blocks up to `height`, and waits until the id index needs no more merges. */
  async append(height: number): Promise<void> {
    while (this.#height < height) {
      const length = Math.min(this.#batchBlocks, height - this.#height);
      const blocks = Array.from({ length }, () => this.#buildNext());
      await this.#commit(
        blocks.flatMap((block) => this.#entriesOf(block)),
        blocks.flatMap(sourcesOf),
      );
    }
    await this.#writing;
    while (this.#channel.index.statistics.backlogIds > 0) {
      this.#store.maintainIndexes((_, error) => rethrow(error));
      await sleep(1);
    }
    await new Promise<void>((done) => this.#disk.commit([], done));
  }

  /**
   * Fills a new ledger with the layout of a running orderer's file. Small commits interleave the
   * pages of the tables, which determines the cost of cold reads.
   */
  async appendInterleaved(height: number, blocksPerCommit: number): Promise<void> {
    this.#unwrittenNodes = [];
    while (this.#height < height) {
      await this.append(Math.min(height, this.#height + blocksPerCommit));
      const records = this.#unwrittenNodes.splice(0);
      if (records.length === 0) continue;
      await new Promise<void>((done) => this.#channel.tree.keepInnerNodes(records, done));
    }
  }

  /**
   * Writes what pruning leaves of the blocks below `kept`, and then appends blocks up to `height`.
   * If `archive` is given, it receives the blocks of each pruned tile. Otherwise, only the blocks that
   * pruning keeps are built, and the others get an invented hash and a random id.
   */
  async appendPruned(kept: number, height: number, archive?: ArchiveTile): Promise<void> {
    const records = logRecords(this.#disk, this.#history, kept - 1);
    await new Promise<void>((done) => this.#disk.commit(records, done));
    this.#store = openStore(this.#disk);
    const batchBlocks = archive ? this.#batchBlocks : BATCH_PRUNED_BLOCKS;
    while (this.#height < kept) {
      const end = Math.min(kept, this.#height + batchBlocks);
      const sources: IndexSource[] = [];
      while (this.#height < end) this.#addPrunedTile(sources, archive);
      await this.#commit([], sources);
    }
    await this.append(height);
    const pruning = pruningRecords(this.#disk, this.#history, kept);
    await new Promise<void>((done) => this.#disk.commit(pruning, done));
  }

  #addPrunedTile(sources: IndexSource[], archive: ArchiveTile | undefined): void {
    const { configNumbers } = this.#history;
    const tile = Math.floor(this.#height / TILE_WIDTH);
    const bytes = Buffer.from(randomBytes((TILE_WIDTH * ID_BYTES) / 2).toString('hex'));
    const hashes = [...this.#edge[0]!];
    const built: Block[] = [];
    const isKept = (number: number) => configNumbers.has(number) || configNumbers.has(number + 1);
    while (hashes.length < TILE_WIDTH) {
      if (archive !== undefined || isKept(this.#height)) {
        built.push(this.#buildNext());
        sources.push(...sourcesOf(built.at(-1)!));
      } else {
        const ids = { bytes, count: 1, idStarts: ID_STARTS[hashes.length]!, idLengths: ID_LENGTHS };
        sources.push({ block: this.#height, ids, leaves: INVENTED_HASH });
        this.#addHash(INVENTED_HASH);
      }
      hashes.push(this.#newestHash);
    }
    archive?.(tile, tile === 0 ? [this.#history.genesis, ...built] : built);
    const keptBlocks = built.filter(({ header }) => isKept(header.number));
    const records = keptBlocks.flatMap((block) => keptBlockRecords(this.#history, block));
    this.#disk.commit([...prunedTileRecords(tile, hashes), ...records], () => {});
  }

  #buildNext(): Block {
    const block = this.#history.build(this.#height, this.#newestHash);
    this.#addHash(block.hash);
    return block;
  }

  #addHash(hash: Hash): void {
    this.#newestHash = hash;
    this.#height += 1;
    this.#edge[0]!.push(hash);
    for (let level = 1; this.#edge[level - 1]!.length === TILE_WIDTH; level++) {
      const below = this.#edge[level - 1]!.splice(0);
      const isInvented = below.every((each) => each === INVENTED_HASH);
      const root = isInvented
        ? INVENTED_ROOT
        : level === 1
          ? tileRootOf(below)
          : merkleRoot(crypto, concatBytes(...below), TILE_WIDTH);
      this.#edge[level] = [...(this.#edge[level] ?? []), root];
      const index = this.#height / TILE_WIDTH ** level - 1;
      this.#unwrittenRoots.push({ level, index, root });
      this.#unwrittenNodes?.push({ level, index, nodes: innerNodesOf(level, below) });
    }
  }

  #entriesOf({ header, bytes, hash }: Block): EntryToWrite[] {
    const { number, kind } = header;
    const term = toTerm(header.term);
    const index = toIndex(this.#history.indexOf(number));
    const entry = { index, term, kind, block: { number, bytes, hash } };
    if (this.#history.termStarts[term - 2] !== number) return [entry];
    return [{ index: toIndex(index - 1), term, kind: 'noop', block: null }, entry];
  }

  async #commit(entries: readonly EntryToWrite[], sources: readonly IndexSource[]): Promise<void> {
    const index: IndexBatch = { mark: this.#height - 1, sources, roots: this.#unwrittenRoots };
    this.#unwrittenRoots = [];
    const last = entries.at(-1);
    const hard = last ? { term: last.term, vote: toMemberId(0), commit: last.index } : null;
    await this.#writing;
    const write = { channel: this.#channel, hard, truncateFrom: toIndex(0), entries, index };
    this.#writing = new Promise((done) => this.#store.commit([write], done));
    this.#onProgress(this.#height);
  }
}
