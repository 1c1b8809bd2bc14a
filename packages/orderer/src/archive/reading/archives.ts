/**
 * Reads neighbouring blocks from the archives of this orderer, one address after the other.
 *
 * A file of blocks begins with their lengths, which are kept, so that mostly one request is enough. An address that does
 * not answer rests for a moment: otherwise every reader would wait for it. Caches may answer, but only the server itself can
 * say that a file is lost or damaged.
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
import { type Random, type Trouble, trouble } from '@cairn/platform';
import { getOrMake } from '../../get-or-make.ts';
import {
  ARCHIVE_READ_BYTES_MAX,
  type Archive,
  type ArchiveAnswer,
  type ArchiveSettings,
  type Clock,
} from '../../ports.ts';

const RESTS_MS = 3_000;
/** Files whose lengths are kept. */
const FILES_MAX = 64;
/** A request should not take longer, because its reader waits for all of it. */
const REQUEST_MS = 200;
const BYTES_MIN = 64 * 1024;

export interface WantedBlocks {
  /** In hex. */
  readonly channelId: string;
  readonly number: number;
  /** How many bytes of the following blocks may come, too. */
  readonly bytesMax: number;
  /** Whether these are the bytes of the first one. Those of the others have to be judged, too. */
  readonly isFirst: (bytes: Uint8Array) => boolean;
}

/** The file of a block, below the address of an archive. */
export const archivedFileOf = (channelId: string, number: number): string =>
  `${channelId}/${blockFilePath({ index: Math.floor(number / TILE_WIDTH), width: TILE_WIDTH })}`;

/** A word for one reading that nobody has used before. */
export const newQuestion = (random: Random): string => toHex(random.bytes(16));

/** Whether the archive has answered, and does not have what was asked for. */
export const isLack = ({ cause }: Trouble): boolean => cause === 'missing' || cause === 'damaged';

/** Whether the bytes came, and nobody knows whether the archive itself still has them. */
export const isUnproved = ({ cause }: Trouble): boolean =>
  cause === 'cached' || cause === 'unasked';

/** Whether other files at the same address may be read all the same. */
export const isOfFile = (each: Trouble): boolean =>
  isLack(each) || isUnproved(each) || each.cause === 'notAllowed' || each.cause === 'webPage';

/** The blocks from the wanted one on, or why each archive has not given it. */
export type Found =
  | { readonly blocks: readonly Uint8Array[] }
  | { readonly blocks: null; readonly troubles: readonly Trouble[] };

type TakeBlocks = (blocks: readonly Uint8Array[] | Trouble) => void;

/** Told of a block that an archive has not given, although it has answered. */
type Missed = (address: string, wanted: WantedBlocks) => void;

interface ArchivedFile {
  readonly address: string;
  readonly path: string;
  readonly question: string | null;
}

interface ArchivesNeeds {
  readonly archive: Archive | undefined;
  readonly settings: ArchiveSettings | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly missed: Missed;
}

interface Rest {
  readonly untilMs: number;
  readonly why: Trouble;
}

export class Archives {
  readonly #needs: ArchivesNeeds;
  /** The one that answered last comes first. */
  #addresses: readonly string[];
  readonly #rests = new Map<string, Rest>();
  readonly #ranges = new Map<string, readonly ByteRange[]>();
  #bytesMax = ARCHIVE_READ_BYTES_MAX;

  constructor(needs: ArchivesNeeds) {
    this.#needs = needs;
    this.#addresses = needs.settings?.addresses ?? [];
  }

  /** The most that a request for so many bytes takes. */
  static bytesFor(bytesMax: number): number {
    return BLOCK_LENGTHS_BYTES + Math.max(bytesMax, BLOCK_BYTES_MAX);
  }

  read(wanted: WantedBlocks, done: (found: Found) => void): void {
    const awake = this.#addresses.filter((each) => this.#restOf(each) === null);
    const resting = this.#addresses.flatMap((each) => this.#restOf(each)?.why ?? []);
    this.#readFrom(awake, wanted, resting, done);
  }

  #restOf(address: string): Rest | null {
    const rest = this.#rests.get(address);
    return rest !== undefined && rest.untilMs > this.#needs.clock.monotonicMs() ? rest : null;
  }

  #readFrom(
    [address, ...others]: readonly string[],
    wanted: WantedBlocks,
    troubles: readonly Trouble[],
    done: (found: Found) => void,
  ): void {
    if (address === undefined) return done({ blocks: null, troubles });
    const path = archivedFileOf(wanted.channelId, wanted.number);
    const take = (found: readonly Uint8Array[] | Trouble, isAsked: boolean): void => {
      if (!('cause' in found)) {
        this.#prefer(address);
        return done({ blocks: found });
      }
      if (isLack(found) && !isAsked) {
        const question = newQuestion(this.#needs.random);
        return this.#readTrue({ address, path, question }, wanted, (again) =>
          // Some servers find nothing with a query string.
          take('cause' in again && isLack(again) ? found : again, true),
        );
      }
      if (isOfFile(found)) this.#needs.missed(address, wanted);
      this.#readFrom(others, wanted, [...troubles, found], done);
    };
    this.#readTrue({ address, path, question: null }, wanted, (found) => take(found, false));
  }

  /** Gives blocks only if the first is the wanted one. */
  #readTrue(file: ArchivedFile, wanted: WantedBlocks, take: TakeBlocks): void {
    this.#readFile(file, wanted, (found) => {
      const isTrue = !('cause' in found) && found[0] !== undefined && wanted.isFirst(found[0]);
      if (isTrue) return take(found);
      // The file may have been replaced since its lengths were read.
      this.#ranges.delete(nameOf(file));
      take('cause' in found ? found : trouble('damaged'));
    });
  }

  /** The first blocks of a file come with the lengths. */
  #readFile(file: ArchivedFile, { number, bytesMax }: WantedBlocks, take: TakeBlocks): void {
    const position = number % TILE_WIDTH;
    const known = this.#ranges.get(nameOf(file));
    if (known !== undefined) return this.#readRanges(file, known.slice(position), bytesMax, take);
    const more = position === 0 ? Math.min(bytesMax, this.#bytesMax - BLOCK_LENGTHS_BYTES) : 0;
    this.#ask(file, 0, BLOCK_LENGTHS_BYTES + more, (bytes) => {
      if ('cause' in bytes) return take(bytes);
      const ranges = blockRangesIn(bytes, TILE_WIDTH);
      if (ranges instanceof LedgerError) return take([]);
      getOrMake(this.#ranges, nameOf(file), () => ranges, FILES_MAX);
      const blocks = position === 0 ? blocksIn(bytes, 0, ranges) : [];
      if (blocks.length > 0) take(blocks);
      else this.#readRanges(file, ranges.slice(position), bytesMax, take);
    });
  }

  /** At least the first one. */
  #readRanges(
    file: ArchivedFile,
    ranges: readonly ByteRange[],
    bytesMax: number,
    take: TakeBlocks,
  ): void {
    const [first] = ranges as [ByteRange];
    const end = first.start + Math.min(bytesMax, this.#bytesMax);
    const last = ranges.findLast((range) => range.end <= end) ?? first;
    this.#ask(file, first.start, last.end, (bytes) =>
      take('cause' in bytes ? bytes : blocksIn(bytes, first.start, ranges)),
    );
  }

  #prefer(address: string): void {
    if (this.#addresses[0] === address) return;
    this.#addresses = [address, ...this.#addresses.filter((each) => each !== address)];
  }

  #ask(file: ArchivedFile, from: number, to: number, take: (answer: ArchiveAnswer) => void): void {
    const { archive, clock } = this.#needs;
    const askedAtMs = clock.monotonicMs();
    archive!.read({ ...file, from, to }, (answer) => {
      const nowMs = clock.monotonicMs();
      if (!('cause' in answer)) {
        if (answer.length >= BYTES_MIN) this.#keepPace(answer.length, nowMs - askedAtMs);
      } else if (!isOfFile(answer)) {
        this.#rests.set(file.address, { untilMs: nowMs + RESTS_MS, why: answer });
      }
      take(answer);
    });
  }

  /** Over a slow line, requests become smaller, and then larger again. */
  #keepPace(bytes: number, tookMs: number): void {
    const isSlow = tookMs > REQUEST_MS;
    const fitting = isSlow ? Math.floor((bytes * REQUEST_MS) / tookMs) : this.#bytesMax * 2;
    this.#bytesMax = Math.min(ARCHIVE_READ_BYTES_MAX, Math.max(BYTES_MIN, fitting));
  }
}

const nameOf = ({ address, path }: Pick<ArchivedFile, 'address' | 'path'>): string =>
  `${address} ${path}`;

/** Those that are whole in `bytes`, which begin at `start` of their file. */
function blocksIn(bytes: Uint8Array, start: number, ranges: readonly ByteRange[]): Uint8Array[] {
  const blocks: Uint8Array[] = [];
  for (const range of ranges) {
    if (range.end - start > bytes.length) break;
    blocks.push(bytes.subarray(range.start - start, range.end - start));
  }
  return blocks;
}
