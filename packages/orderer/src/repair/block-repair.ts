/**
 * Repairs committed records that are damaged on this disk.
 *
 * A damaged block is fetched from another member. Invariants:
 * - The sender is not trusted. The block's hash must match the one recorded in the next block, and
 *   its transactions and signature must be valid.
 * - Nothing beyond the commit index is changed, because no other member can know which uncommitted
 *   entries this orderer has acknowledged.
 *
 * A damaged log entry is rebuilt from other local records. Fetched block hashes are verified
 * against the stored root of their 256-block subtree.
 */
import {
  blockLeaves,
  decodeBlock,
  equalBytes,
  type Hash,
  hashesInEntryTile,
  LedgerError,
  merkleRoot,
  TILE_WIDTH,
  tilePath,
} from '@cairn/ledger';
import { toIndex } from '@cairn/raft';
import type { RepairedChannel } from './repaired-channel.ts';

export class BlockRepair {
  readonly #chain: RepairedChannel;

  constructor(chain: RepairedChannel) {
    this.#chain = chain;
  }

  repairEntries(): void {
    const { damage, store, log } = this.#chain;
    for (const number of damage.numbersOf('entry')) {
      const index = toIndex(number);
      if (index > log.base.index) continue;
      store.repairEntry(index, () => damage.repaired('entry', number));
    }
  }

  /**
   * The damaged blocks to request from other members. The latest comes first, because each block is
   * verified against its successor.
   */
  get wanted(): readonly number[] {
    const { damage, log } = this.#chain;
    const committed = damage.numbersOf('block').filter((number) => number < log.height);
    return committed.sort((one, other) => other - one);
  }

  /**
   * Returns the resource to request from another member: the block itself or, if the hash of a
   * pruned block is lost, the tile that contains that hash.
   */
  requestFor(number: number): number | `tile/${string}` {
    if (!this.#isHashLost(number)) return number;
    const index = Math.floor(number / TILE_WIDTH);
    return tilePath({ level: 'entries', index, width: TILE_WIDTH }) as `tile/${string}`;
  }

  #isHashLost(number: number): boolean {
    const { store } = this.#chain;
    return number < store.kept && store.tree.hashes(number, number + 1)[0] === null;
  }

  /** Verifies and stores a response. Returns false if it is not the requested data. */
  accept(number: number, answer: Uint8Array): boolean {
    return this.#isHashLost(number)
      ? this.#acceptHashes(number, answer)
      : this.#acceptBlock(number, answer);
  }

  /** Verifies the hashes against the stored root of their subtree. */
  #acceptHashes(number: number, tile: Uint8Array): boolean {
    const { crypto, store, damage } = this.#chain;
    const index = Math.floor(number / TILE_WIDTH);
    const found = hashesInEntryTile(tile, TILE_WIDTH);
    const root = store.tree.root(1, index);
    if (found === null || root === null) return false;
    if (!equalBytes(root, merkleRoot(crypto, blockLeaves(crypto, found), TILE_WIDTH))) return false;
    const hashes = found.map((hash, at) => ({ number: index * TILE_WIDTH + at, hash }));
    store.tree.complete({ hashes, roots: [] }, () => {
      for (const each of hashes) damage.repaired('block', each.number);
    });
    return true;
  }

  #acceptBlock(number: number, bytes: Uint8Array): boolean {
    const { crypto, store, damage, blocks } = this.#chain;
    const block = decodeBlock(crypto, bytes);
    const proved = this.#hashOf(number);
    if (block instanceof LedgerError || proved === null) return false;
    if (!blocks.isIntact(block, proved)) return false;
    const { bytes: whole, hash } = block;
    store.repairBlock({ number, bytes: whole, hash }, () => damage.repaired('block', number));
    return true;
  }

  /**
   * Returns the expected hash of a damaged block, or null if the next block, which records that
   * hash, is damaged too. The next block is then repaired first.
   */
  #hashOf(number: number): Hash | null {
    const { log, damage, blocks } = this.#chain;
    const { state } = log.base;
    if (number === state.number) return state.hash;
    try {
      return blocks.hashNamedAfter(number);
    } catch (error) {
      if (damage.note(error) === null) throw error;
      return null;
    }
  }
}
