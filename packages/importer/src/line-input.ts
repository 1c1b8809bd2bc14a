/**
 * The text whose records are submitted: a file, or a pipe.
 *
 * A file is read several times, so that nothing is submitted of one that cannot be read or understood. A pipe can be
 * read only once and may never end.
 */
import { randomBytes } from 'node:crypto';
import { createReadStream, fstatSync, openSync, read } from 'node:fs';
import { extname } from 'node:path';
import { promisify } from 'node:util';
import { textParts } from '@cairn/platform';
import { CommandError, readError, usageError } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';
import { marksOf, separatorIn } from './cells.ts';
import {
  Doubt,
  type Reading,
  RecordReader,
  type Rows,
  refusalOf,
  type Source,
  type Texts,
} from './records.ts';
import { TotalWatch } from './totals.ts';

export interface LineOptions extends Reading {
  readonly idPrefix?: string | undefined;
  /** The title of a column that the table must have. */
  readonly titled?: string | undefined;
}

export interface LineInput {
  readonly name: string;
  /** Given, or made for a pipe; null: the ids of a file come from its records. */
  readonly idPrefix: string | null;
  /** Null if the number of lines is known only at the end. */
  readonly lineCount: number | null;
  /** 0 if it is known only at the end. */
  readonly recordCount: number;
  /**
   * The decimal marks that tell a record from those of other texts. None if this one has both, because its records could
   * not be told from each other once they are sorted.
   */
  marksOf(record: Uint8Array): string;
  /** The whole text in UTF-8, as often as it is needed; null: a pipe, which is read only once. */
  readonly texts: (() => Texts) | null;
  /** The records to submit. Of a pipe they can be read only once. */
  records(): Rows;
  /** What the last reading of the records has shown. */
  reader(): RecordReader;
}

const STANDARD_INPUT = 0;
/** 80 bits. */
const PREFIX_BYTES = 10;

const isTableName = (path: string): boolean => /^\.[ct]sv$/i.test(extname(path));

/** In UTF-8, whatever its encoding. */
async function* textOf(chunks: AsyncIterable<Buffer>, name: string) {
  try {
    yield* textParts(chunks, name);
  } catch (error) {
    throw error instanceof CommandError ? error : readError(name, error);
  }
}

/** A pipe cannot be read before its records are submitted, so an error says how far that went. */
async function* sayingHowFar(rows: Rows, idPrefix: string): Rows {
  let last = 0;
  try {
    for await (const row of rows) {
      last = row.number;
      yield row;
    }
  } catch (error) {
    if (!(error instanceof CommandError) || last === 0) throw error;
    const advice = `The lines up to ${last} may be in a block: correct the others, and submit the whole input again with --id-prefix ${idPrefix}.`;
    throw new CommandError(
      'FILE_UNREADABLE',
      error.exitCode,
      `${error.message.replace('Nothing was submitted. ', '')} ${advice}`,
    );
  }
}

function openOrFail(path: string): number {
  if (path === '-') return STANDARD_INPUT;
  try {
    return openSync(path, 'r');
  } catch (error) {
    throw readError(path, error);
  }
}

/** Reads records, and turns a doubt into a refusal with advice that was tried. */
class Input {
  readonly #source: Source;
  readonly #options: LineOptions;
  reader: RecordReader;

  constructor(source: Source, options: LineOptions) {
    this.#source = source;
    this.#options = options;
    this.reader = new RecordReader(source, options);
  }

  async *records(texts: Texts, again: (() => Texts) | null): Rows {
    this.reader = new RecordReader(this.#source, this.#options);
    let beginning: Buffer | null = null;
    async function* kept() {
      for await (const text of texts) {
        beginning ??= text;
        yield text;
      }
    }
    try {
      yield* this.reader.records(kept());
    } catch (error) {
      if (!(error instanceof Doubt)) throw error;
      const known = async function* () {
        if (beginning !== null) yield beginning;
      };
      throw await refusalOf(error, again ?? known, again !== null, this.#source, this.#options);
    }
  }
}

/**
 * Opens the input only once, even if it has a name, because a path such as `<(...)` cannot be opened again. Throws
 * before it returns if a file cannot be read, or may mean something else than its lines.
 */
export async function openLines(path: string, options: LineOptions): Promise<LineInput> {
  const fd = openOrFail(path);
  const name = path === '-' ? 'Standard input' : path;
  const input = new Input({ name, isTable: isTableName(path), titled: options.titled }, options);
  const reader = () => input.reader;
  const stream = () => createReadStream('', { fd, autoClose: false });
  const { idPrefix = null } = options;
  const stat = fstatSync(fd);
  if (!stat.isFile()) {
    const prefix = idPrefix ?? randomBytes(PREFIX_BYTES).toString('hex');
    const chunks = path === '-' ? process.stdin : stream();
    const records = () => sayingHowFar(input.records(textOf(chunks, name), null), prefix);
    return {
      name,
      idPrefix: prefix,
      lineCount: null,
      recordCount: 0,
      marksOf,
      texts: null,
      records,
      reader,
    };
  }
  const { size } = stat;
  const start = path === '-' ? await unreadFrom(stream(), size) : 0;
  const texts = () => textOf(chunksOf(fd, start, size), name);
  const records = () => input.records(texts(), texts);
  let lineCount = 0;
  let recordCount = 0;
  const marks = new Set<string>();
  let totals: TotalWatch | null = null;
  for await (const { number, bytes } of records()) {
    lineCount = number;
    recordCount++;
    for (const mark of marksOf(bytes)) marks.add(mark);
    if (!input.reader.hasCells) continue;
    totals ??= new TotalWatch(separatorIn(input.reader.beginning));
    totals.see(bytes.toString('utf8'));
  }
  if (totals?.isTotal) {
    throw usageError(
      `${name} ends with a row of totals (line ${lineCount}), which is no transaction. Nothing was submitted. Delete the row, or submit each line as it stands with --records lines.`,
    );
  }
  return {
    name,
    idPrefix,
    lineCount,
    recordCount,
    marksOf: (record) => (marks.size > 1 ? '' : marksOf(record)),
    texts,
    records,
    reader,
  };
}

const CHUNK_BYTES = 64 * 1024;

/** Not with a stream, which closes the file when its reader stops early. */
async function* chunksOf(
  fd: number,
  start: number,
  end: number,
): AsyncGenerator<Buffer, void, undefined> {
  for (let position = start; position < end; ) {
    const length = Math.min(CHUNK_BYTES, end - position);
    const { bytesRead, buffer } = await promisify(read)(
      fd,
      Buffer.alloc(length),
      0,
      length,
      position,
    );
    if (bytesRead === 0) return;
    yield buffer.subarray(0, bytesRead);
    position += bytesRead;
  }
}

/** The shell may have read the beginning of standard input, so the start follows from the length of the rest. */
async function unreadFrom(
  unread: ReturnType<typeof createReadStream>,
  size: number,
): Promise<number> {
  for await (const _ of unread);
  if (fstatSync(STANDARD_INPUT).size === size) return size - unread.bytesRead;
  const message = 'Standard input is a growing file: pass its name with --lines.';
  throw new CommandError('FILE_UNREADABLE', exitCodes.refused, message);
}
