/**
 * An in-memory archive port for tests and the simulator, with injectable faults for each address.
 */
import {
  blockFilePath,
  blockRangesIn,
  concatBytes,
  formatBlockLengths,
  orThrow,
  TILE_WIDTH,
} from '@cairn/ledger';
import type { Archive, ArchiveRead, ArchiveResponse } from '@cairn/orderer';
import { type NetworkFailure, networkFailure } from '@cairn/platform';

export interface MemoryArchiveOptions {
  /** Must call `action` later, or at the request's timeout if `isSilent` is true. */
  readonly schedule: (action: () => void, isSilent: boolean) => void;
}

/** Encodes a file of `TILE_WIDTH` consecutive blocks, as `cairn archive` does. */
export const fileOfBlocks = (blocks: readonly Uint8Array[]): Uint8Array =>
  concatBytes(formatBlockLengths(blocks.map(({ length }) => length)), ...blocks);

export const pathOfBlocks = (channelId: string, index: number): string =>
  `${channelId}/${blockFilePath({ index, width: TILE_WIDTH })}`;

export class MemoryArchive implements Archive {
  /** Keyed by `ADDRESS/PATH`. */
  readonly files = new Map<string, Uint8Array>();
  /** The addresses that do not respond. */
  readonly silent = new Set<string>();
  /** The errors to return instead of files, keyed by `ADDRESS/PATH` or by address. */
  readonly refused = new Map<string, NetworkFailure>();
  readonly reads: ArchiveRead[] = [];
  readonly #schedule: MemoryArchiveOptions['schedule'];

  constructor({ schedule }: MemoryArchiveOptions) {
    this.#schedule = schedule;
  }

  read(read: ArchiveRead, done: (reply: ArchiveResponse) => void): void {
    this.reads.push(read);
    const { address, path, from, to } = read;
    const isSilent = this.silent.has(address);
    this.#schedule(() => {
      if (isSilent) return done(networkFailure('silent'));
      const file = `${address}/${path}`;
      const rejected = this.refused.get(file) ?? this.refused.get(address);
      done(rejected ?? this.files.get(file)?.slice(from, to) ?? networkFailure('missing'));
    }, isSilent);
  }

  /** Writes all complete files, as `cairn archive` does. */
  fill(address: string, channelId: string, blocks: readonly Uint8Array[]): void {
    for (let index = 0; (index + 1) * TILE_WIDTH <= blocks.length; index += 1) {
      const own = blocks.slice(index * TILE_WIDTH, (index + 1) * TILE_WIDTH);
      this.files.set(`${address}/${pathOfBlocks(channelId, index)}`, fileOfBlocks(own));
    }
  }

  /** Changes the last byte of a block in the archive at this address. */
  damage(address: string, channelId: string, number: number): void {
    const path = pathOfBlocks(channelId, Math.floor(number / TILE_WIDTH));
    const file = this.files.get(`${address}/${path}`)!;
    const { end } = orThrow(blockRangesIn(file, TILE_WIDTH))[number % TILE_WIDTH]!;
    file[end - 1]! ^= 1;
  }
}
