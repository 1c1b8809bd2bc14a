/**
 * Finds the lines that releases before 0.5 imported, so that they are not submitted again.
 *
 * Those releases built ids from a hash of the whole file and the line number. The file may have
 * grown since, so the channel is queried for the first record under the hash of each prefix of the
 * file. That takes one lookup per line, and lookups are batched. An import cannot be found if its
 * lines have since been edited, or if release 0.1 submitted it under random ids.
 */
import { createHash, type Hash } from 'node:crypto';
import { linesOf } from '@cairn/toolkit';
import { contentIds, type IdOf, lineId } from './import-ids.ts';
import { filterKnown, type LookupOptions, type Transactions } from './ledger-lookup.ts';
import { isBlank, type Rows, type Texts } from './records.ts';

/** 20 hex digits are 80 bits. */
const PREFIX_DIGITS = 20;

/** An import of the lines up to `lastLine`. */
export interface EarlierImport {
  readonly idPrefix: string;
  readonly lastLine: number;
}

/** Returns the id prefix of a file that consists of the hashed text and `ending`. */
const prefixOf = (hash: Hash, ending = ''): string =>
  hash.copy().update(ending).digest('hex').slice(0, PREFIX_DIGITS);

const endsWithSpace = (bytes: Buffer): boolean => [0x20, 0x09, 0x0d].includes(bytes.at(-1) ?? 0);

/** Hashes the text with one kind of line ending, as releases 0.2 and 0.3 did. */
const savedText = (mark: string, lineEnd: string) => ({
  hash: createHash('sha256').update(mark),
  lineEnd,
});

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
async function* lookupsFor(texts: Texts, firstLine: number): AsyncGenerator<Lookup> {
  const [lineFeeds, returns] = [savedText('', '\n'), savedText('', '\r\n')];
  const saved = [lineFeeds, returns, savedText('\ufeff', '\n'), savedText('\ufeff', '\r\n')];
  // Release 0.4 hashed the lines without their trailing whitespace.
  const plainHash = createHash('sha256');
  const fileHash = createHash('sha256');
  const samples: number[] = [];
  let unsampledBytes = SAMPLE_BYTES;
  let lastLine = 0;
  let plainPrefix = '';
  let hasReturns = false;
  const lookup = (idPrefix: string, line: number) => ({
    idPrefix,
    lastLine,
    id: lineId(idPrefix, line),
  });
  async function* seen() {
    for await (const text of texts) {
      fileHash.update(text);
      hasReturns ||= text.includes('\r\n');
      yield text;
    }
  }
  for await (const line of linesOf(seen())) {
    const { number, bytes } = line;
    for (const { hash, lineEnd } of saved) hash.update(number > 1 ? lineEnd : '').update(bytes);
    if (isBlank(line)) continue;
    let kept = bytes;
    while (endsWithSpace(kept)) kept = kept.subarray(0, -1);
    plainHash.update('\n'.repeat(number - Math.max(1, lastLine))).update(kept);
    plainPrefix = prefixOf(plainHash, '\n');
    if (unsampledBytes >= SAMPLE_BYTES && samples.length < SAMPLES_MAX) {
      samples.push(number);
      unsampledBytes = 0;
    }
    unsampledBytes += bytes.length + SAMPLE_LINE_BYTES;
    lastLine = number;
    if (lastLine < firstLine) continue;
    const { hash, lineEnd } = hasReturns ? returns : lineFeeds;
    for (const each of new Set([plainPrefix, prefixOf(hash, lineEnd)]))
      yield lookup(each, firstLine);
  }
  for (const each of new Set([plainPrefix, prefixOf(fileHash)])) {
    for (const sample of samples) yield lookup(each, sample);
  }
  for (const { hash, lineEnd } of saved) {
    for (const ending of ['', lineEnd]) yield lookup(prefixOf(hash, ending), firstLine);
  }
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

/** Finds the earlier imports of an input. `records` yields the records to be submitted. */
export async function earlierLinesOf(
  channel: Transactions,
  { texts, records }: { readonly texts: () => Texts; readonly records: () => Rows },
  options: LookupOptions,
): Promise<EarlierLines> {
  const idOf = contentIds();
  const leading: { readonly id: string; readonly number: number }[] = [];
  for await (const record of records()) {
    if (leading.push({ id: idOf(record), number: record.number }) === LEADING_RECORDS) break;
  }
  let known = 0;
  for await (const _ of filterKnown(channel, leading, options)) known++;
  // The run that submitted these records under content ids has already checked for earlier imports.
  if (known === leading.length) return new EarlierLines([]);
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
