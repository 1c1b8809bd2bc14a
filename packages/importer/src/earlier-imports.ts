/**
 * Finds what releases before 0.5 have imported of a text, so that none of it is ordered again.
 *
 * Their ids were a hash of the whole text and the number of the line. The text may have grown since, so the channel is
 * asked for the first record under the hash of each beginning of the text: one question a line, shared by many. An
 * import that was changed within its lines since, or that 0.1 made under random ids, cannot be found by ids.
 */
import { createHash, type Hash } from 'node:crypto';
import type { ChannelClient } from '@cairn/client';
import { type Line, linesOf } from '@cairn/toolkit';
import { ContentIds, type ImportIds, lineId } from './import-ids.ts';
import { isBlank, type Rows, type Texts } from './records.ts';

/** 80 bits. */
const PREFIX_DIGITS = 20;

/** An import of the lines up to `lastLine`. */
export interface EarlierImport {
  readonly idPrefix: string;
  readonly lastLine: number;
}

const prefixOf = (hash: Hash): string => hash.copy().digest('hex').slice(0, PREFIX_DIGITS);

const endsWithSpace = (bytes: Buffer): boolean => [0x20, 0x09, 0x0d].includes(bytes.at(-1) ?? 0);

/** A text that ends each line in one way, as 0.2 and 0.3 hashed it. */
class SavedText {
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

  /** If the text ends with the last line, and with a line end. */
  ended(): string {
    return prefixOf(this.#hash.copy().update(this.#lineEnd));
  }

  bare(): string {
    return prefixOf(this.#hash);
  }
}

/** The lines as 0.4 hashed them: without spaces at their ends. */
class PlainLines {
  readonly #hash = createHash('sha256');
  #lastLine = 1;

  add({ number, bytes }: Line): string {
    let kept = bytes;
    while (endsWithSpace(kept)) kept = kept.subarray(0, -1);
    this.#hash.update('\n'.repeat(number - this.#lastLine)).update(kept);
    this.#lastLine = number;
    return this.#hash.copy().update('\n').digest('hex').slice(0, PREFIX_DIGITS);
  }
}

/**
 * An interrupted import has some of its frames in the channel, not always the first. Earlier releases had 16 MiB
 * under way at a time, in frames of at least 64 KiB or 2,000 lines, so these samples meet each frame.
 */
const SAMPLE_BYTES = 32 * 1024;
const SAMPLE_LINE_BYTES = 33;
const SAMPLES_MAX = 576;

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

/** The import that ends with `lastLine` has this id if it has anything. */
interface Question extends EarlierImport {
  readonly id: string;
}

/** The questions that find an earlier import of the text; `firstLine` has the first record. */
async function* questionsFor(
  texts: Texts,
  firstLine: number,
): AsyncGenerator<Question, void, undefined> {
  const plain = new PlainLines();
  const lineFeeds = new SavedText('', '\n');
  const returns = new SavedText('', '\r\n');
  const marked = ['\n', '\r\n'].map((lineEnd) => new SavedText('\ufeff', lineEnd));
  const whole = createHash('sha256');
  const samples = new Samples();
  let lastLine = 0;
  let idPrefix = '';
  let hasReturns = false;
  async function* seen() {
    for await (const text of texts) {
      whole.update(text);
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
    for (const each of new Set([idPrefix, (hasReturns ? returns : lineFeeds).ended()]))
      yield { idPrefix: each, lastLine, id: lineId(each, firstLine) };
  }
  for (const each of new Set([idPrefix, prefixOf(whole)]))
    for (const sample of samples.lines)
      yield { idPrefix: each, lastLine, id: lineId(each, sample) };
  for (const text of [lineFeeds, returns, ...marked])
    for (const each of [text.bare(), text.ended()])
      yield { idPrefix: each, lastLine, id: lineId(each, firstLine) };
}

const QUESTIONS_AT_ONCE = 1_000;

type Transactions = Pick<ChannelClient, 'transaction'>;

/** Passes on the questions whose id the channel has. */
export async function* knownOf<Each extends { readonly id: string }>(
  channel: Transactions,
  questions: AsyncIterable<Each> | Iterable<Each>,
  options: { readonly signal: AbortSignal },
): AsyncGenerator<Each, void, undefined> {
  let open: Each[] = [];
  const answered = async () => {
    const asked = open;
    open = [];
    const replies = await Promise.all(asked.map(({ id }) => channel.transaction(id, options)));
    return asked.filter((_, at) => replies[at]!.state !== 'unknown');
  };
  for await (const question of questions) {
    if (open.push(question) === QUESTIONS_AT_ONCE) yield* await answered();
  }
  yield* await answered();
}

/** What earlier releases have ordered of a text: which lines keep the ids that they have. */
export class EarlierLines {
  /** The longest import first. */
  readonly #imports: readonly EarlierImport[];
  /** For each line the number of its import, from 1; 0: the channel does not have it from an earlier release. */
  readonly #importOf: Uint16Array;
  count = 0;

  constructor(imports: readonly EarlierImport[]) {
    this.#imports = imports;
    this.#importOf = new Uint16Array(this.lastLine + 1);
  }

  /** They are recognised as long as no line up to this one changes. */
  get lastLine(): number {
    return this.#imports[0]?.lastLine ?? 0;
  }

  idOf(line: number): string | null {
    const at = this.#importOf[line] ?? 0;
    return at === 0 ? null : lineId(this.#imports[at - 1]!.idPrefix, line);
  }

  /** Asks for each record, because an import may have been interrupted, or the text imported again after it grew. */
  async find(
    channel: Transactions,
    records: () => Rows,
    options: { readonly signal: AbortSignal },
  ): Promise<void> {
    const importOf = this.#importOf;
    for (const [at, { idPrefix, lastLine }] of this.#imports.entries()) {
      let missing = 0;
      async function* questions() {
        for await (const { number } of records()) {
          if (number > lastLine) return;
          if (importOf[number] !== 0) continue;
          missing++;
          yield { id: lineId(idPrefix, number), number };
        }
      }
      for await (const { number } of knownOf(channel, questions(), options)) {
        importOf[number] = at + 1;
        this.count++;
        missing--;
      }
      if (missing === 0) return;
    }
  }
}

/** So many records are not the same in two files by chance. */
const BEGINNING_RECORDS = 20;

/** Whether this release has ordered the beginning of a text. It would have found an earlier import then. */
async function isOfThisRelease(
  channel: Transactions,
  records: () => Rows,
  options: { readonly signal: AbortSignal },
): Promise<boolean> {
  const ids = new ContentIds();
  const beginning: { readonly id: string }[] = [];
  for await (const record of records()) {
    if (beginning.push({ id: ids.idOf(record) }) === BEGINNING_RECORDS) break;
  }
  let known = 0;
  for await (const _ of knownOf(channel, beginning, options)) known++;
  return known === beginning.length;
}

/** `records` are those that will be submitted. */
export async function earlierLinesOf(
  channel: Transactions,
  { texts, records }: { readonly texts: () => Texts; readonly records: () => Rows },
  options: { readonly signal: AbortSignal },
): Promise<EarlierLines> {
  if (await isOfThisRelease(channel, records, options)) return new EarlierLines([]);
  const found = new Map<string, EarlierImport>();
  for await (const { number } of records()) {
    const questions = questionsFor(texts(), number);
    for await (const each of knownOf(channel, questions, options)) found.set(each.idPrefix, each);
    break;
  }
  const longestFirst = [...found.values()].sort((a, b) => b.lastLine - a.lastLine);
  const lines = new EarlierLines(longestFirst);
  await lines.find(channel, records, options);
  return lines;
}

/** What earlier releases have ordered keeps its ids; the rest gets those of this release. */
export class ContinuedIds implements ImportIds {
  readonly #earlier: EarlierLines;
  readonly #contents = new ContentIds();

  constructor(earlier: EarlierLines) {
    this.#earlier = earlier;
  }

  idOf(record: Line): string {
    // Asked for each record, because it counts them.
    const id = this.#contents.idOf(record);
    return this.#earlier.idOf(record.number) ?? id;
  }
}
