/**
 * The block files of an archive. Each holds 256 consecutive blocks and is named like the tile of
 * their hashes.
 *
 *   blocks/<index>[.p/<width>]      256 lengths u32 | canonical bytes of the blocks
 *
 * In a file with fewer blocks, the unused lengths are zero. A reader can therefore fetch any block
 * by reading the first 1,024 bytes and then one byte range.
 */
import { readU32, writeU32 } from '../encoding/bytes.ts';
import { assert, errorsOf, type LedgerError } from '../errors.ts';
import { BLOCK_BYTES_MAX, BODY_OFFSET } from '../limits.ts';
import { TILE_WIDTH, type Tile, tilePath } from './block-tree.ts';

/** The size of the length table at the start of each block file. */
export const BLOCK_LENGTHS_BYTES = TILE_WIDTH * 4;

export type BlockFile = Omit<Tile, 'level'>;

/** The position of a block in its file. `end` is exclusive. */
export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

const badFile = errorsOf('BAD_BLOCK_FILE', 'not a valid block file: ');

export const blockFilePath = ({ index, width }: BlockFile): string =>
  tilePath({ level: 'entries', index, width }).replace('tile/entries/', 'blocks/');

export function formatBlockLengths(lengths: readonly number[]): Uint8Array {
  assert(lengths.length <= TILE_WIDTH, 'a file can have at most 256 blocks');
  const bytes = new Uint8Array(BLOCK_LENGTHS_BYTES);
  for (const [at, length] of lengths.entries()) writeU32(bytes, at * 4, length);
  return bytes;
}

/**
 * Returns the byte range of each block, given the first 1,024 bytes of a file of `width` blocks.
 */
export function blockRangesIn(beginning: Uint8Array, width: number): ByteRange[] | LedgerError {
  if (beginning.length < BLOCK_LENGTHS_BYTES) return badFile('its length table is truncated');
  const ranges: ByteRange[] = [];
  let start = BLOCK_LENGTHS_BYTES;
  for (let at = 0; at < TILE_WIDTH; at++) {
    const length = readU32(beginning, at * 4);
    if (at >= width && length !== 0) return badFile(`it has more than ${width} blocks`);
    if (at >= width) continue;
    if (length < BODY_OFFSET || length > BLOCK_BYTES_MAX) {
      const entry = `entry ${at} of its length table is ${length} bytes`;
      return badFile(`${entry}, which is not a valid block size`);
    }
    ranges.push({ start, end: start + length });
    start += length;
  }
  return ranges;
}
