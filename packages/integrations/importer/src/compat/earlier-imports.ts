/**
 * Finds the lines that releases before 0.5 imported, so that they are not submitted again.
 *
 * Those releases built ids from a hash of the whole file and the line number. The file may have
 * grown since, so the channel is queried for the first record under the hash of each prefix of the
 * file. That takes one lookup per line, and lookups are batched. An import cannot be found if its
 * lines have since been edited, or if release 0.1 submitted it under random ids.
 */
import { createHash, type Hash } from 'node:crypto';
import { type Line, linesOf } from '@cairn/toolkit';
import { contentIds, type IdOf, lineId } from '../import-ids.ts';
import { filterKnown, type LookupOptions, type Transactions } from '../ledger-lookup.ts';
import { type ByteChunks, isBlank, type Rows } from '../records.ts';

/** 20 hex digits are 80 bits. */
const ID_PREFIX_DIGITS = 20;

/** An import of the lines up to `lastLine`. */
export interface EarlierImport {
  readonly idPrefix: string;
  readonly lastLine: number;
}

const idPrefixOf = (hash: Hash): string => hash.copy().digest('hex').slice(0, ID_PREFIX_DIGITS);

const endsWithSpace = (bytes: Buffer): boolean => [0x20, 0x09, 0x0d].includes(bytes.at(-1) ?? 0);

/** Hashes the text with one kind of line ending, as releases 0.2 and 0.3 did. */
class RawTextHasher {
  readonly #hash = createHash('sha256');
  readonly #lineEnd: string;
  #hasLines = false;

  constructor(mark: string, lineEnd: string) {
    this.#hash.update(mark);
    this.#lineEnd = lineEnd;
  }

  add({ bytes }: Line): void {
    if (this.#hasLines) this.#hash.update(this.#lineEnd);
    this.#hasLines = true;
    this.#hash.update(bytes);
  }

  /** Returns the id prefix for a file that ends here, with a final line ending. */
  idPrefixWithLineEnd(): string {
    return idPrefixOf(this.#hash.copy().update(this.#lineEnd));
  }

  idPrefixWithoutLineEnd(): string {
    return idPrefixOf(this.#hash);
  }
}

/** Hashes the lines without trailing whitespace, as release 0.4 did. */
class TrimmedLinesHasher {
  readonly #hash = createHash('sha256');
  #lastLine = 1;

  add({ number, bytes }: Line): string {
    let kept = bytes;
    while (endsWithSpace(kept)) kept = kept.subarray(0, -1);
    this.#hash.update('\n'.repeat(number - this.#lastLine)).update(kept);
    this.#lastLine = number;
    return this.#hash.copy().update('\n').digest('hex').slice(0, ID_PREFIX_DIGITS);
  }
}

class Samples {
  readonly lines: number[] = [];
  #unsampledBytes = SAMPLE_BYTES;

  add({ number, bytes }: Line): void {
    if (this.#unsampledBytes >= SAMPLE_BYTES && this.lines.length < SAMPLES_MAX) {
      this.lines.push(number);
      this.#unsampledBytes = 0;
    }
    this.#unsampledBytes += bytes.length + SAMPLE_LINE_BYTES;
  }
}

/**
 * An interrupted import may have committed only some of its frames, not necessarily the first.
 * Earlier releases kept 16 MiB in flight, in frames of at least 64 KiB or 2,000 lines. With this
 * sampling interval, at least one line of every such frame is looked up.
 */
const SAMPLE_BYTES = 32 * 1024;
const SAMPLE_LINE_BYTES = 33;
const SAMPLES_MAX = 576;

/** An id to look up. If it exists, the channel has an import that ends at `lastLine`. */
interface Lookup extends EarlierImport {
  readonly id: string;
}

/**
 * Yields the lookups that detect an earlier import. `firstLine` is the line of the first record.
 */
async function* lookupsFor(
  texts: ByteChunks,
  firstLine: number,
): AsyncGenerator<Lookup, void, undefined> {
  const plain = new TrimmedLinesHasher();
  const lineFeeds = new RawTextHasher('', '\n');
  const returns = new RawTextHasher('', '\r\n');
  const marked = ['\n', '\r\n'].map((lineEnd) => new RawTextHasher('\ufeff', lineEnd));
  const fileHash = createHash('sha256');
  const samples = new Samples();
  let lastLine = 0;
  let idPrefix = '';
  let hasReturns = false;
  async function* seen() {
    for await (const text of texts) {
      fileHash.update(text);
      hasReturns ||= text.includes('\r\n');
      yield text;
    }
  }
  for await (const line of linesOf(seen())) {
    for (const text of [lineFeeds, returns, ...marked]) text.add(line);
    if (isBlank(line)) continue;
    idPrefix = plain.add(line);
    samples.add(line);
    lastLine = line.number;
    if (lastLine < firstLine) continue;
    for (const each of new Set([
      idPrefix,
      (hasReturns ? returns : lineFeeds).idPrefixWithLineEnd(),
    ]))
      yield { idPrefix: each, lastLine, id: lineId(each, firstLine) };
  }
  for (const each of new Set([idPrefix, idPrefixOf(fileHash)]))
    for (const sample of samples.lines)
      yield { idPrefix: each, lastLine, id: lineId(each, sample) };
  for (const text of [lineFeeds, returns, ...marked])
    for (const each of [text.idPrefixWithoutLineEnd(), text.idPrefixWithLineEnd()])
      yield { idPrefix: each, lastLine, id: lineId(each, firstLine) };
}

/** Tracks which lines earlier releases submitted. These lines keep their existing ids. */
export class EarlierLines {
  /** Sorted with the longest import first. */
  readonly #imports: readonly EarlierImport[];
  /** For each line, the 1-based index of its import, or 0 if no earlier release submitted it. */
  readonly #importOf: Uint16Array;
  count = 0;

  constructor(imports: readonly EarlierImport[]) {
    this.#imports = imports;
    this.#importOf = new Uint16Array(this.lastLine + 1);
  }

  /**
   * The last line of the longest import. The imports are recognized only while this line and all
   * earlier lines are unchanged.
   */
  get lastLine(): number {
    return this.#imports[0]?.lastLine ?? 0;
  }

  idOf(line: number): string | null {
    const at = this.#importOf[line] ?? 0;
    return at === 0 ? null : lineId(this.#imports[at - 1]!.idPrefix, line);
  }

  /**
   * Looks up every record, because an import may have been interrupted, or the file may have been
   * imported again after it grew.
   */
  async find(channel: Transactions, records: () => Rows, options: LookupOptions): Promise<void> {
    const importOf = this.#importOf;
    for (const [at, { idPrefix, lastLine }] of this.#imports.entries()) {
      let missing = 0;
      async function* lookups() {
        for await (const { number } of records()) {
          if (number > lastLine) return;
          if (importOf[number] !== 0) continue;
          missing++;
          yield { id: lineId(idPrefix, number), number };
        }
      }
      for await (const { number } of filterKnown(channel, lookups(), options)) {
        importOf[number] = at + 1;
        this.count++;
        missing--;
      }
      if (missing === 0) return;
    }
  }
}

/** Two files are assumed not to share this many leading records by chance. */
const LEADING_RECORDS = 20;

interface LeadingRecord {
  readonly id: string;
  readonly number: number;
}

/** Returns the content ids and line numbers of the first records. */
async function leadingRecordsOf(records: Rows): Promise<LeadingRecord[]> {
  const idOf = contentIds();
  const leading: LeadingRecord[] = [];
  for await (const record of records) {
    if (leading.push({ id: idOf(record), number: record.number }) === LEADING_RECORDS) break;
  }
  return leading;
}

async function areAllKnown(
  channel: Transactions,
  records: readonly LeadingRecord[],
  options: LookupOptions,
): Promise<boolean> {
  let known = 0;
  for await (const _ of filterKnown(channel, records, options)) known++;
  return known === records.length;
}

/** Finds the earlier imports of an input. `records` yields the records to be submitted. */
export async function findEarlierLines(
  channel: Transactions,
  { texts, records }: { readonly texts: () => ByteChunks; readonly records: () => Rows },
  options: LookupOptions,
): Promise<EarlierLines> {
  const leading = await leadingRecordsOf(records());
  // The run that submitted these records under content ids has already checked for earlier imports.
  if (await areAllKnown(channel, leading, options)) return new EarlierLines([]);
  const found = new Map<string, EarlierImport>();
  const lookups = lookupsFor(texts(), leading[0]!.number);
  for await (const each of filterKnown(channel, lookups, options)) found.set(each.idPrefix, each);
  const longestFirst = [...found.values()].sort((a, b) => b.lastLine - a.lastLine);
  const lines = new EarlierLines(longestFirst);
  await lines.find(channel, records, options);
  return lines;
}

/** Keeps the ids of lines that earlier releases submitted, and assigns content ids to the rest. */
export function continuedIds(earlier: EarlierLines): IdOf {
  const contentIdOf = contentIds();
  return (record) => {
    // Call this for every record, because it counts repeated records.
    const id = contentIdOf(record);
    return earlier.idOf(record.number) ?? id;
  };
}
