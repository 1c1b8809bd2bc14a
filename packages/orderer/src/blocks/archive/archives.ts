/**
 * Reads consecutive blocks from this orderer's archives, trying each address in turn.
 *
 * A block file starts with a table of block lengths. The table is cached, so one request is usually
 * enough. An address that does not respond is skipped briefly, because otherwise every reader would
 * wait for it. Caches may serve reads, but a file is reported as missing or damaged only after
 * contacting the origin server.
 */
import {
  BLOCK_BYTES_MAX,
  BLOCK_LENGTHS_BYTES,
  type ByteRange,
  blockFilePath,
  blockRangesIn,
  LedgerError,
  TILE_WIDTH,
  toHex,
} from '@cairn/ledger';
import { getOrCreate, type NetworkFailure, networkFailure, type Random } from '@cairn/platform';
import {
  ARCHIVE_READ_BYTES_MAX,
  type ArchiveRead,
  type ArchiveResponse,
  type ArchiveSettings,
  type Ports,
} from '../../ports.ts';

const BACKOFF_MS = 3_000;
/** Number of files whose length tables are cached. */
const CACHED_FILES_MAX = 64;
/** Target transfer time of a response. The reader has to wait for the whole response. */
const TARGET_TRANSFER_MS = 200;
/** Any longer delay is attributed to the size of the response. */
const ROUND_TRIP_MS_MAX = 500;
const REQUEST_BYTES_MIN = 64 * 1024;

export interface WantedBlocks {
  /** The channel id in hex. */
  readonly channelId: string;
  readonly number: number;
  /** Maximum number of bytes to read ahead. */
  readonly bytesMax: number;
  /** Verifies the first block. The caller must verify the following blocks separately. */
  readonly isFirst: (bytes: Uint8Array) => boolean;
}

/** Returns the path of a block's file, relative to an archive's address. */
export const archivedFileOf = (channelId: string, number: number): string =>
  `${channelId}/${blockFilePath({ index: Math.floor(number / TILE_WIDTH), width: TILE_WIDTH })}`;

/** Returns a unique cache-busting token for one logical read. */
export const newNonce = (random: Random): string => toHex(random.bytes(16));

/** Returns whether the archive responded but does not have the requested data intact. */
export const isMissingOrDamaged = ({ cause }: NetworkFailure): boolean =>
  cause === 'missing' || cause === 'damaged';

/**
 * Returns whether the failure means that the archive responded, but the bytes might have come from
 * a cache rather than from the archive itself.
 */
export const isPossiblyCached = ({ cause }: NetworkFailure): boolean =>
  cause === 'cached' || cause === 'unasked';

/**
 * Returns whether an error concerns only one file, so that other files at the address may be
 * readable.
 */
export const isFileFailure = (each: NetworkFailure): boolean =>
  isMissingOrDamaged(each) ||
  isPossiblyCached(each) ||
  each.cause === 'notAllowed' ||
  each.cause === 'webPage';

/** The blocks starting at the requested one, or the error from each archive. */
export type ArchiveResult =
  | { readonly blocks: readonly Uint8Array[] }
  | { readonly blocks: null; readonly failures: readonly NetworkFailure[] };

type BlocksCallback = (blocks: readonly Uint8Array[] | NetworkFailure) => void;

/** Called when an archive responded but did not return a block. */
type MissCallback = (address: string, wanted: WantedBlocks) => void;

type ArchivedFile = Omit<ArchiveRead, 'from' | 'to'>;

type ArchivePorts = Pick<Ports, 'archive' | 'clock' | 'random'>;

/** Why an address is skipped, and until when. */
export interface Backoff {
  readonly untilMs: number;
  readonly why: NetworkFailure;
}

export class Archives {
  readonly #ports: ArchivePorts;
  readonly #missed: MissCallback;
  /** The most recently successful address comes first. */
  #addresses: readonly string[];
  readonly #backoffs = new Map<string, Backoff>();
  readonly #ranges = new Map<string, readonly ByteRange[]>();
  /** The fastest response from each address, which approximates the round trip. */
  readonly #roundTripsMs = new Map<string, number>();
  #bytesMax = ARCHIVE_READ_BYTES_MAX;

  constructor(ports: ArchivePorts, settings: ArchiveSettings | undefined, missed: MissCallback) {
    this.#ports = ports;
    this.#missed = missed;
    this.#addresses = settings?.addresses ?? [];
  }

  get addresses(): readonly string[] {
    return this.#addresses;
  }

  /** Returns the worst-case memory use of a request for `bytesMax` bytes. */
  static memoryBytesFor(bytesMax: number): number {
    return BLOCK_LENGTHS_BYTES + Math.max(bytesMax, BLOCK_BYTES_MAX);
  }

  read(wanted: WantedBlocks, done: (found: ArchiveResult) => void): void {
    const backoffs = this.#addresses.map((each) => this.#backoffOf(each));
    const available = this.#addresses.filter((_, at) => backoffs[at] === null);
    const skipped = backoffs.flatMap((backoff) => backoff?.why ?? []);
    this.#readFrom(available, wanted, skipped, done);
  }

  #backoffOf(address: string): Backoff | null {
    const backoff = this.#backoffs.get(address);
    return backoff !== undefined && backoff.untilMs > this.#ports.clock.monotonicMs()
      ? backoff
      : null;
  }

  #readFrom(
    [address, ...others]: readonly string[],
    wanted: WantedBlocks,
    failures: readonly NetworkFailure[],
    done: (found: ArchiveResult) => void,
  ): void {
    if (address === undefined) return done({ blocks: null, failures });
    const path = archivedFileOf(wanted.channelId, wanted.number);
    const take = (found: readonly Uint8Array[] | NetworkFailure, isUncached: boolean): void => {
      if (!('cause' in found)) {
        this.#prefer(address);
        return done({ blocks: found });
      }
      if (isMissingOrDamaged(found) && !isUncached) {
        const nonce = newNonce(this.#ports.random);
        return this.#readVerified({ address, path, nonce }, wanted, (again) =>
          // Some servers return "not found" for any URL with a query string.
          take('cause' in again && isMissingOrDamaged(again) ? found : again, true),
        );
      }
      if (isFileFailure(found)) this.#missed(address, wanted);
      this.#readFrom(others, wanted, [...failures, found], done);
    };
    this.#readVerified({ address, path, nonce: null }, wanted, (found) => take(found, false));
  }

  #prefer(address: string): void {
    this.#addresses = [address, ...this.#addresses.filter((each) => each !== address)];
  }

  /** Reads blocks, and returns them only if the first one passes verification. */
  #readVerified(file: ArchivedFile, wanted: WantedBlocks, take: BlocksCallback): void {
    this.#readFile(file, wanted, (found) => {
      const isVerified = !('cause' in found) && found[0] !== undefined && wanted.isFirst(found[0]);
      if (isVerified) return take(found);
      // The file may have been replaced since its lengths were read.
      this.#ranges.delete(nameOf(file));
      take('cause' in found ? found : networkFailure('damaged'));
    });
  }

  /**
   * Reads blocks from a file. The file's first blocks are fetched together with its length table.
   */
  #readFile(file: ArchivedFile, { number, bytesMax }: WantedBlocks, take: BlocksCallback): void {
    const position = number % TILE_WIDTH;
    /** Reads as many blocks as fit in `bytesMax`, and always at least the first. */
    const readBlocks = (all: readonly ByteRange[]): void => {
      const ranges = all.slice(position);
      const [first] = ranges as [ByteRange];
      const limit = first.start + Math.min(bytesMax, this.#bytesMax);
      const { end } = ranges.findLast((range) => range.end <= limit) ?? first;
      this.#request({ ...file, from: first.start, to: end }, (bytes) =>
        take('cause' in bytes ? bytes : blocksIn(bytes, first.start, ranges)),
      );
    };
    const known = this.#ranges.get(nameOf(file));
    if (known !== undefined) return readBlocks(known);
    const more = position === 0 ? Math.min(bytesMax, this.#bytesMax - BLOCK_LENGTHS_BYTES) : 0;
    this.#request({ ...file, from: 0, to: BLOCK_LENGTHS_BYTES + more }, (bytes) => {
      if ('cause' in bytes) return take(bytes);
      const ranges = blockRangesIn(bytes, TILE_WIDTH);
      if (ranges instanceof LedgerError) return take([]);
      getOrCreate(this.#ranges, nameOf(file), () => ranges, CACHED_FILES_MAX);
      const blocks = position === 0 ? blocksIn(bytes, 0, ranges) : [];
      if (blocks.length > 0) take(blocks);
      else readBlocks(ranges);
    });
  }

  #request(read: ArchiveRead, take: (response: ArchiveResponse) => void): void {
    const { archive, clock } = this.#ports;
    const requestedAtMs = clock.monotonicMs();
    archive!.read(read, (response) => {
      const nowMs = clock.monotonicMs();
      if (!('cause' in response)) {
        this.#adjustRequestSize(read.address, response.length, nowMs - requestedAtMs);
      } else if (!isFileFailure(response)) {
        this.#backoffs.set(read.address, { untilMs: nowMs + BACKOFF_MS, why: response });
      }
      take(response);
    });
  }

  /** Adapts the request size to the bandwidth. Smaller requests cannot shorten the round trip. */
  #adjustRequestSize(address: string, bytes: number, tookMs: number): void {
    const roundTripMs = Math.min(tookMs, this.#roundTripsMs.get(address) ?? ROUND_TRIP_MS_MAX);
    this.#roundTripsMs.set(address, roundTripMs);
    // A response ends at a block boundary, so it rarely fills even the smallest request.
    if (bytes < REQUEST_BYTES_MIN / 2) return;
    const targetMs = roundTripMs + TARGET_TRANSFER_MS;
    const isSlow = tookMs > targetMs;
    const fitting = isSlow ? Math.floor((bytes * targetMs) / tookMs) : this.#bytesMax * 2;
    this.#bytesMax = Math.min(ARCHIVE_READ_BYTES_MAX, Math.max(REQUEST_BYTES_MIN, fitting));
  }
}

const nameOf = ({ address, path }: ArchivedFile): string => `${address} ${path}`;

/** Returns the blocks that are fully contained in `bytes`, which start at file offset `start`. */
function blocksIn(bytes: Uint8Array, start: number, ranges: readonly ByteRange[]): Uint8Array[] {
  const contained = ranges.filter(({ end }) => end - start <= bytes.length);
  return contained.map((range) => bytes.subarray(range.start - start, range.end - start));
}
