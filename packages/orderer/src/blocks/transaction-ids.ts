/**
 * Holds the ids that the id index does not cover yet: those in the tail (in the log but not yet
 * applied) and those in recent blocks (applied but not yet indexed).
 *
 * To detect a duplicate, the leader looks up its id in the queue, then here, and then in the id
 * index. Invariant: this set contains every id of every data block after the latest indexed block,
 * and no id of a truncated block.
 */
import type { BlockHeader, BlockNumber, BodyIndex } from '@cairn/ledger';
import { IdTable, NO_LOCATION, POSITION_LIMIT } from './id-table.ts';

export interface TransactionPosition {
  readonly block: BlockNumber;
  readonly index: number;
}

interface BlockOfIds {
  readonly body: BodyIndex;
  readonly header: Pick<BlockHeader, 'kind' | 'number'>;
}

export class TransactionIds {
  readonly #locations: IdTable;
  /** The bodies of the blocks whose ids are in `#locations`, by block number. */
  readonly #bodies = new Map<number, BodyIndex>();
  /**
   * Blocks not yet added to `#locations`. A follower rarely looks up an id, so most of its blocks
   * stay here. A Set would keep removed blocks alive until the next full garbage collection.
   */
  #unread: BlockOfIds[] = [];

  /** `seed` is the secret hash seed. See `IdTable`. */
  constructor(seed: number) {
    this.#locations = new IdTable(seed, (location) => {
      const index = location % POSITION_LIMIT;
      const { bytes, idStarts, idLengths } = this.#bodies.get((location - index) / POSITION_LIMIT)!;
      return bytes.subarray(idStarts[index], idStarts[index]! + idLengths[index]!);
    });
  }

  add(block: BlockOfIds): void {
    if (block.header.kind === 'data') this.#unread.push(block);
  }

  /** Removes a block's ids after the block has been truncated or indexed. */
  remove(block: BlockOfIds): void {
    const at = this.#unread.indexOf(block);
    // Blocks are indexed oldest first. V8 shifts an array of a few thousand blocks without copying.
    if (at === 0) this.#unread.shift();
    else if (at > 0) this.#unread.splice(at, 1);
    else this.#forget(block);
  }

  /** Returns the position in the chain of the id at [start, start + length) of `bytes`. */
  find(bytes: Uint8Array, start: number, length: number): TransactionPosition | undefined {
    if (this.#unread.length > 0) this.#readAll();
    const location = this.#locations.find(bytes, start, length);
    if (location === NO_LOCATION) return undefined;
    const index = location % POSITION_LIMIT;
    return { block: ((location - index) / POSITION_LIMIT) as BlockNumber, index };
  }

  #readAll(): void {
    for (const { header, body } of this.#unread) {
      const base = header.number * POSITION_LIMIT;
      this.#bodies.set(header.number, body);
      for (let at = 0; at < body.count; at++) {
        this.#locations.set(body.bytes, body.idStarts[at]!, body.idLengths[at]!, base + at);
      }
    }
    this.#unread = [];
  }

  #forget({ header, body }: BlockOfIds): void {
    if (this.#bodies.get(header.number) !== body) return;
    const base = header.number * POSITION_LIMIT;
    for (let at = 0; at < body.count; at++) {
      this.#locations.delete(body.bytes, body.idStarts[at]!, body.idLengths[at]!, base + at);
    }
    this.#bodies.delete(header.number);
  }
}
