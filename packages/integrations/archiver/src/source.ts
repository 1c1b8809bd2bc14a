/** Reads the archived files of one channel from a directory or a web server. */

import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { LightFetch } from '@cairn/client/verification';
import {
  BLOCK_LENGTHS_BYTES,
  blockRangesIn,
  HASH_BYTES,
  LedgerError,
  normalizeNoteText,
  orThrow,
  parseCheckpoint,
  parseTilePath,
  type SignedCheckpoint,
  TILE_WIDTH,
  type Tile,
  tilePath,
  utf8Decode,
} from '@cairn/ledger';
import {
  classifyBody,
  classifyError,
  classifyStatus,
  errorCodeOfStatus,
  type NetworkFailure,
} from '@cairn/platform';
import { resolveLinks } from '@cairn/platform/files';
import { readAtMost, readError } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';

export interface ArchiveSource {
  /** Returns the full path or URL of a file, for messages. */
  nameOf(path: string): string;
  /** Returns the content of a file in chunks, or null if the file does not exist. */
  open(path: string): Promise<AsyncIterable<Uint8Array> | null>;
  /** Returns a clause that explains, as far as is known, why `open` returned null. */
  whyMissing(path: string): string;
  /** Returns whether the server denied access to the file with this full name. */
  wasDenied?(name: string): boolean;
}

export const MISSING_REASON = 'it is missing';

const PIECE_BYTES = 256 * 1024;

export function directorySource(directory: string): ArchiveSource {
  const nameOf = (path: string): string => join(directory, path);
  return {
    nameOf,
    whyMissing: () => MISSING_REASON,
    open: async (path) => {
      try {
        const file = await open(resolveLinks(nameOf(path)));
        return file.createReadStream({ highWaterMark: PIECE_BYTES });
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        if (code === 'ENOENT' || code === 'ENOTDIR') return null;
        throw readError(nameOf(path), error);
      }
    },
  };
}

export function httpSource(address: string, signal: AbortSignal): ArchiveSource {
  const nameOf = (path: string): string => `${address.replace(/\/+$/, '')}/${path}`;
  /**
   * Object stores return "access denied" for an unreadable file. If listing is not allowed, they
   * return the same error for a file that does not exist.
   */
  const notAllowed = new Map<string, string>();
  return {
    nameOf,
    wasDenied: (url) => notAllowed.has(url),
    whyMissing: (path) => {
      const text = notAllowed.get(nameOf(path));
      return text === undefined ? MISSING_REASON : `${MISSING_REASON} or not readable: ${text}`;
    },
    open: async (path) => {
      const url = nameOf(path);
      const noResponse = (cause: unknown) => {
        signal.throwIfAborted();
        const message = `${url} cannot be read: ${classifyError(cause).text}.`;
        return cairnError('NO_ANSWER', { message }, cause);
      };
      const response = await fetch(url, { redirect: 'manual', signal }).catch((cause: unknown) => {
        throw noResponse(cause);
      });
      const { status, body, headers } = response;
      if (status === 200) return filePieces(url, response, noResponse);
      await body?.cancel();
      const found = classifyStatus(status, headers.get('location'));
      if (found.cause === 'notAllowed') notAllowed.set(url, found.text);
      if (found.cause === 'missing' || found.cause === 'notAllowed') return null;
      throw responseError(url, status, found);
    },
  };
}

const responseError = (url: string, status: number, { text }: NetworkFailure): Error =>
  cairnError(errorCodeOfStatus(status), { message: `${url} cannot be read: ${text}.` });

/**
 * Throws if the server returned an HTML page instead of the file, which would otherwise be reported
 * as damaged.
 */
async function* filePieces(url: string, response: Response, noResponse: (cause: unknown) => Error) {
  let type = response.headers.get('content-type');
  try {
    for await (const piece of response.body ?? []) {
      const page = classifyBody(type, piece);
      if (page !== null) throw responseError(url, response.status, page);
      // Check only the first chunk: a later chunk may start with a payload that contains HTML.
      type = null;
      yield piece;
    }
  } catch (error) {
    throw error instanceof CairnError ? error : noResponse(error);
  }
}

/** Exceeds the size of the proof of the largest config block. */
const SMALL_FILE_BYTES_MAX = 1024 * 1024;

/** Reads a whole file other than a block file. Returns null if it is missing or too large. */
export async function readSmallFile(
  source: ArchiveSource,
  path: string,
): Promise<Uint8Array | null> {
  const pieces = await source.open(path);
  return pieces && (await readAtMost(pieces, SMALL_FILE_BYTES_MAX));
}

/** Parses the checkpoint file, even if a copy has changed its line endings. */
export const parseCheckpointFile = (note: Uint8Array | null): SignedCheckpoint | LedgerError =>
  parseCheckpoint(normalizeNoteText((note && utf8Decode(note)) ?? ''));

/**
 * Git can mistake a tile of a few hashes for text, and convert its line endings. All other binary
 * files contain a zero byte, which prevents that. The result is verified like any other tile.
 */
function restoreTile(bytes: Uint8Array, { level, width }: Tile): Uint8Array {
  if (level === 'entries' || bytes.length <= width * HASH_BYTES) return bytes;
  return Buffer.from(Buffer.from(bytes).toString('latin1').replaceAll('\r\n', '\n'), 'latin1');
}

/**
 * Serves tiles and handovers from the archive as an orderer would. A partial tile may have been
 * replaced by the complete tile, which starts with the same hashes.
 */
export function fetchFromArchive(source: ArchiveSource): LightFetch {
  return async (request) => {
    const path = request.replace(' ', '/');
    const found = await readSmallFile(source, path);
    const tile = parseTilePath(path);
    if (tile instanceof LedgerError) return found;
    if (found !== null) return restoreTile(found, tile);
    const whole = await readSmallFile(source, tilePath({ ...tile, width: TILE_WIDTH }));
    return whole?.subarray(0, (whole.length / TILE_WIDTH) * tile.width) ?? null;
  };
}

/** Reads exact byte counts from a stream of chunks. */
class ByteReader {
  readonly #pieces: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array(0);

  constructor(pieces: AsyncIterable<Uint8Array>) {
    this.#pieces = pieces[Symbol.asyncIterator]();
  }

  /** Returns the next `count` bytes, or fewer at the end of the stream. */
  async take(count: number): Promise<Uint8Array> {
    const taken: Uint8Array[] = [];
    let missing = count;
    while (missing > 0) {
      if (this.#rest.length === 0) {
        const next = await this.#pieces.next();
        if (next.done === true) break;
        this.#rest = next.value;
      }
      const part = this.#rest.subarray(0, missing);
      this.#rest = this.#rest.subarray(part.length);
      missing -= part.length;
      taken.push(part);
    }
    return Buffer.concat(taken);
  }

  async close(): Promise<void> {
    await this.#pieces.return?.();
  }
}

/** A batch ends at the first of these limits. One `await` per block would cost more than its hashes. */
const BATCH_BLOCKS_MAX = 64;
const BATCH_BYTES_MAX = PIECE_BYTES;

/**
 * Yields the blocks of a block file in batches. If the file is damaged, throws a `LedgerError` after
 * the last complete block.
 */
export async function* readBlockFile(
  pieces: AsyncIterable<Uint8Array>,
  width: number,
): AsyncGenerator<readonly Uint8Array[]> {
  const reader = new ByteReader(pieces);
  try {
    const ranges = [...orThrow(blockRangesIn(await reader.take(BLOCK_LENGTHS_BYTES), width))];
    while (ranges.length > 0) {
      const offset = ranges[0]!.start;
      const count = ranges.findIndex(
        ({ start }, at) => at === BATCH_BLOCKS_MAX || start - offset >= BATCH_BYTES_MAX,
      );
      const batch = ranges.splice(0, count < 0 ? ranges.length : count);
      const bytes = await reader.take(batch.at(-1)!.end - offset);
      const complete = batch.filter(({ end }) => end - offset <= bytes.length);
      yield complete.map(({ start, end }) => bytes.subarray(start - offset, end - offset));
      if (complete.length < batch.length) throw damaged('it is too short');
    }
    if ((await reader.take(1)).length > 0) throw damaged('it is too long');
  } finally {
    await reader.close();
  }
}

const damaged = (why: string): LedgerError => new LedgerError('BAD_BLOCK_FILE', why);
