/**
 * The inner nodes of one tile: the nodes between the tile's 256 hashes and its root.
 *
 *   row   0    1    2   3   4   5  6  7
 *   nodes 256  128  64  32  16  8  4  2
 *
 * Row 0 is the tile itself. Rows 2 to 7 are encoded one after another, and with a checksum they fill
 * one 4 KiB page. Row 1 would double that size, and save only one hash per path.
 */
import {
  asHash,
  type Crypto,
  HASH_BYTES,
  type Hash,
  merkleRoot,
  nodeHash,
  TILE_HEIGHT,
  TILE_WIDTH,
  viewOf,
} from '@cairn/ledger';

export const FIRST_STORED_ROW = 2;
/** The number of the tile's hashes under one node of the first stored row. */
export const GROUP_WIDTH = 2 ** FIRST_STORED_ROW;

const offsetOf = (row: number, index: number): number =>
  (2 * ((TILE_WIDTH >> FIRST_STORED_ROW) - (TILE_WIDTH >> row)) + index) * HASH_BYTES;

const ENCODED_BYTES = offsetOf(TILE_HEIGHT, 0);

export class InnerNodes {
  readonly bytes: Uint8Array;
  #width: number;

  /** Creates the nodes of an empty tile by default. */
  constructor(bytes: Uint8Array = new Uint8Array(ENCODED_BYTES), width = 0) {
    this.bytes = bytes;
    this.#width = width;
  }

  /** Decodes the nodes of a full tile. Returns null if the length is wrong. */
  static decode(bytes: Uint8Array | null): InnerNodes | null {
    return bytes?.length === ENCODED_BYTES ? new InnerNodes(bytes, TILE_WIDTH) : null;
  }

  /** The number of the tile's hashes that the nodes cover, which is a multiple of `GROUP_WIDTH`. */
  get width(): number {
    return this.#width;
  }

  at(row: number, index: number): Hash {
    const offset = offsetOf(row, index);
    return asHash(viewOf(this.bytes, offset, offset + HASH_BYTES));
  }

  /** Adds the nodes that the tile's next hashes complete. Takes whole groups, concatenated. */
  extend(crypto: Crypto, hashes: Uint8Array): void {
    const groupBytes = GROUP_WIDTH * HASH_BYTES;
    for (let start = 0; start < hashes.length; start += groupBytes) {
      let node = merkleRoot(crypto, viewOf(hashes, start, start + groupBytes), GROUP_WIDTH);
      for (let row = FIRST_STORED_ROW; ; row++) {
        const index = this.#width >> row;
        this.bytes.set(node, offsetOf(row, index));
        if (index % 2 === 0 || row === TILE_HEIGHT - 1) break;
        node = nodeHash(crypto, this.at(row, index - 1), node);
      }
      this.#width += GROUP_WIDTH;
    }
  }
}
