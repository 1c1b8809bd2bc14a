/**
 * Reads the Merkle tree over a channel's blocks from orderers, gateways or caches. Replies are
 * untrusted: proofs are computed from tiles and checked against the root of a trusted checkpoint.
 */
import {
  type Block,
  blockConsistency,
  blockHash,
  blockInclusion,
  blockLeaf,
  blockLeaves,
  type Certified,
  type Checkpoint,
  type Crypto,
  configBlockIn,
  decodeHeader,
  equalBytes,
  formatOrigin,
  HASH_BYTES,
  type Hash,
  hashesInEntryTile,
  isRecovery,
  LedgerError,
  orThrow,
  type ParsedProof,
  parseProof,
  parseUpdate,
  type ReadHashes,
  type Root,
  type SignedCheckpoint,
  shareClass,
  startChain,
  TILE_WIDTH,
  type Trust,
  tilePath,
  tileWidthAt,
  treeRoot,
  trustAfter,
  type Update,
  utf8Decode,
  verifyConsistency,
  verifyInclusion,
  type WalkedBlock,
  walkConfigs,
  walkHandovers,
} from '@cairn/ledger';
import { formatFetchRequest } from '@cairn/transport/fetch';
import { hasCode } from './fork-error.ts';

/**
 * Sends a request to any orderer, gateway or cache: `update <size>`, `proof <block>`, `handover
 * <block>` or the path of a tile. The reply is untrusted. Resolves to null if the requested item,
 * such as a handover, does not exist.
 */
export type LightFetch = (request: string) => Promise<Uint8Array | null>;

/**
 * The root of a prefix of the tree, and the consistency proof from that prefix to the whole tree.
 */
export interface TreePrefix {
  readonly root: Uint8Array;
  readonly proof: readonly Hash[];
}

export class TreeSource {
  readonly crypto: Crypto;
  readonly #fetch: LightFetch;

  constructor(crypto: Crypto, fetch: LightFetch) {
    this.crypto = crypto;
    this.#fetch = fetch;
  }

  /** Returns a `TreeSource` that caches replies. Use it to send many requests about one tree. */
  remembering(): TreeSource {
    const replies = new Map<string, Promise<Uint8Array | null>>();
    return new TreeSource(this.crypto, (request) => {
      const reply = replies.get(request) ?? this.#fetch(request);
      replies.set(request, reply);
      return reply;
    });
  }

  async #bytes(request: string): Promise<Uint8Array> {
    const bytes = await this.#fetch(request);
    if (bytes !== null) return bytes;
    throw new LedgerError('BAD_CHECKPOINT', `there is no answer to "${request}"`);
  }

  /** Fetches the latest checkpoint and its consistency proof from the first `size` blocks. */
  async update(size: number): Promise<Update> {
    const request = formatFetchRequest({ kind: 'update', size });
    return orThrow(parseUpdate(utf8Decode(await this.#bytes(request)) ?? ''));
  }

  async proof(number: number): Promise<ParsedProof> {
    const request = formatFetchRequest({ kind: 'proof', block: number });
    const text = utf8Decode(await this.#bytes(request)) ?? '';
    return orThrow(parseProof(this.crypto, text));
  }

  /** Fetches the first handover at or after block `from`. Returns null if there is none. */
  handover(from: number): Promise<Uint8Array | null> {
    return this.#fetch(formatFetchRequest({ kind: 'handover', block: from })).catch(nullIfMissing);
  }

  /**
   * Follows handovers to the voters that signed a checkpoint. `last` is the set of voters that was
   * trusted when the walk ended.
   */
  async certify(
    root: Root,
    checkpoint: SignedCheckpoint,
    signatures?: number,
  ): Promise<{ readonly found: Certified | LedgerError; readonly last: Trust }> {
    const way = walkHandovers(this.crypto, root, checkpoint, signatures);
    let last = root.trust;
    let step = way.next();
    while (step.done !== true) {
      last = step.value.trust;
      const bytes = await this.handover(step.value.from);
      step = way.next(bytes && (utf8Decode(bytes) ?? ''));
    }
    return { found: step.value, last };
  }

  /**
   * Returns the inclusion proof of block `number` in a tree of `size` blocks, or null if a tile is
   * malformed.
   */
  inclusion(number: number, size: number): Promise<Hash[] | null> {
    return this.compute(size, (read) => blockInclusion(this.crypto, read, number, size));
  }

  async covers({ size, root }: Checkpoint, number: number, hash: Uint8Array): Promise<boolean> {
    const proof = await this.inclusion(number, size);
    const claim = { leaf: blockLeaf(this.crypto, hash), index: number, treeSize: size, root };
    return proof !== null && verifyInclusion(this.crypto, { ...claim, proof });
  }

  /**
   * Returns the hashes of the up to 256 blocks in a tile, or null if they do not match the
   * checkpoint.
   */
  async blockHashes(checkpoint: Checkpoint, index: number): Promise<Uint8Array[] | null> {
    const { crypto } = this;
    const width = tileWidthAt(checkpoint.size, { level: 'entries', index });
    const tile = await this.#fetch(tilePath({ level: 'entries', index, width }));
    const hashes = tile && hashesInEntryTile(tile, width);
    if (hashes === null) return null;
    // The inclusion proof of the last block depends on all other hashes in the tile.
    const leaves = blockLeaves(crypto, hashes);
    const own = tilePath({ level: 0, index, width });
    const tree = new TreeSource(crypto, async (path) =>
      path === own ? leaves : this.#fetch(path),
    );
    const isTrue = await tree.covers(checkpoint, index * TILE_WIDTH + width - 1, hashes.at(-1)!);
    return isTrue ? hashes : null;
  }

  /**
   * Returns the prefix of `oldSize` blocks, or null if the tiles do not lead to the checkpoint's
   * root.
   */
  async beginning(
    oldSize: number,
    { size, root: newRoot }: Checkpoint,
  ): Promise<TreePrefix | null> {
    const { crypto } = this;
    const found = await this.compute(size, (read) => ({
      root: treeRoot(crypto, read, oldSize),
      proof: blockConsistency(crypto, read, oldSize, size),
    }));
    const claim = found && { oldSize, oldRoot: found.root, newSize: size, newRoot };
    return claim && verifyConsistency(crypto, { ...claim, proof: found.proof }) ? found : null;
  }

  /**
   * Runs `compute` twice: first to find which tiles of a tree of `size` blocks it reads, and then
   * with the fetched hashes. Returns null if a tile is too short.
   */
  async compute<T>(size: number, compute: (read: ReadHashes) => T): Promise<T | null> {
    const tiles = new Map<string, Uint8Array>();
    const pathAt = (level: number, first: number): string => {
      const index = Math.floor(first / TILE_WIDTH);
      return tilePath({ level, index, width: tileWidthAt(size, { level, index }) });
    };
    compute((level, first, count) => {
      tiles.set(pathAt(level, first), new Uint8Array(0));
      return new Uint8Array(count * HASH_BYTES);
    });
    const fetched = [...tiles.keys()].map(async (path) => tiles.set(path, await this.#bytes(path)));
    await Promise.all(fetched);
    let isComplete = true;
    const result = compute((level, first, count) => {
      const start = (first % TILE_WIDTH) * HASH_BYTES;
      const end = start + count * HASH_BYTES;
      const tile = tiles.get(pathAt(level, first));
      if (tile !== undefined && tile.length >= end) return tile.subarray(start, end);
      isComplete = false;
      return new Uint8Array(count * HASH_BYTES);
    });
    return isComplete ? result : null;
  }
}

shareClass(TreeSource, 'TreeSource');

/** Returns the block in a proof: a complete config block, or the header of a data block. */
export function blockIn(crypto: Crypto, proof: ParsedProof): WalkedBlock {
  const { content } = proof;
  if (content.kind === 'config') return orThrow(configBlockIn(crypto, proof));
  const { header } = content;
  return { header: orThrow(decodeHeader(header)), hash: blockHash(crypto, header) };
}

/**
 * Converts `BLOCK_NOT_FOUND` to null. Orderers return this error where an HTTP source returns null.
 */
export function nullIfMissing(error: unknown): null {
  if (hasCode(error, 'BLOCK_NOT_FOUND')) return null;
  throw error;
}

export interface ConfigHistory {
  /** The voters in force after the last block of the checkpoint. */
  readonly trust: Trust;
  /** All config blocks, from the genesis block to the one in force. */
  readonly blocks: readonly Block[];
}

/**
 * Reads and verifies the config blocks up to a checkpoint. Throws a `LedgerError` unless they
 * descend from `genesis`.
 */
export async function readConfigHistory(
  source: TreeSource,
  genesis: Trust,
  checkpoint: Checkpoint,
): Promise<ConfigHistory> {
  const { crypto } = source;
  const tree = source.remembering();
  const blocks: Block[] = [];
  const blockAt = async (number: number): Promise<WalkedBlock> => {
    const block = blockIn(crypto, await tree.proof(number));
    const isComplete = 'body' in block;
    // The header of a data block needs no inclusion proof, because the config block that follows it
    // contains its hash. The checkpoint's last block has no such successor.
    const isLinked = !isComplete && number < checkpoint.size - 1;
    if (
      block.header.number !== number ||
      !(isLinked || (await tree.covers(checkpoint, number, block.hash)))
    ) {
      throw invalidHistory(`block ${number} is not the one that the checkpoint covers`);
    }
    if (isComplete) blocks.unshift(block);
    return block;
  };
  const begin = (block: Block) => {
    if (equalBytes(block.hash, genesis.channelId)) return orThrow(startChain(crypto, block));
    throw invalidHistory('it starts with a different genesis block');
  };
  const last = await blockAt(checkpoint.size - 1);
  const walk = walkConfigs({ crypto, begin, known: () => undefined }, last.header.number, last);
  let step = walk.next();
  while (step.done !== true) step = walk.next(await blockAt(step.value));
  const found = step.value;
  if (!found.ok) throw invalidHistory(`block ${found.number}: ${found.message}`);
  const history = blocks.findLast(isRecovery)?.hash ?? genesis.channelId;
  const origin = formatOrigin({ channel: genesis.config.channel, history });
  if (checkpoint.origin !== origin) {
    throw invalidHistory(`its origin is ${checkpoint.origin}, not ${origin}`);
  }
  return { trust: orThrow(trustAfter(crypto, { ...genesis, origin }, blocks.at(-1)!)), blocks };
}

const invalidHistory = (why: string): LedgerError =>
  new LedgerError('BAD_CHECKPOINT', `the checkpoint does not follow from block 0: ${why}`);
