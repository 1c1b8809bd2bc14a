/**
 * Opens the input of an import, which is a file or a pipe.
 *
 * A file is read several times, so that nothing is submitted if any part is unreadable or invalid.
 * A pipe can be read only once and may never end.
 */

import { randomBytes } from 'node:crypto';
import { createReadStream, fstatSync, type ReadStream, read } from 'node:fs';
import { extname } from 'node:path';
import { promisify } from 'node:util';
import { textParts } from '@cairn/platform';
import { openInput } from '@cairn/platform/files';
import { CommandError, type Line, readError, readOrFail } from '@cairn/toolkit';
import { isJson, separatorIn } from './cells.ts';
import { TotalsDetector } from './compat/totals.ts';
import { InputError, unreadable } from './input-error.ts';
import {
  AmbiguousInput,
  type ByteChunks,
  explainAmbiguity,
  type Format,
  RecordReader,
  type Rows,
  type Source,
} from './records.ts';

export interface LineOptions extends Format {
  readonly idPrefix?: string | undefined;
  /** The name of a column that the table must have. */
  readonly columnName?: string | undefined;
}

export interface LineInput {
  readonly name: string;
  /**
   * The prefix that the user gave, or a random one for a pipe. Null if ids come from the records.
   */
  readonly idPrefix: string | null;
  /** Null for a pipe, whose length is unknown in advance. */
  readonly lineCount: number | null;
  /** 0 for a pipe, whose length is unknown in advance. */
  readonly recordCount: number;
  /** True if the user ruled out a table, so that separators and quotes count as content. */
  readonly isVerbatim: boolean;
  /** Warnings about the input. */
  readonly notes: readonly string[];
  /** Reads the whole input as UTF-8, any number of times. Null for a pipe. */
  readonly texts: (() => ByteChunks) | null;
  /** Yields the records to submit. For a pipe, call this only once. */
  records(): Rows;
  /** Returns the reader of the most recent pass over the records. */
  reader(): RecordReader;
}

const STANDARD_INPUT = 0;
/** 10 bytes are 80 bits. */
const ID_PREFIX_BYTES = 10;

const hasTableExtension = (path: string): boolean => /^\.[ct]sv$/i.test(extname(path));

/** Converts the input to UTF-8. */
async function* textOf(chunks: AsyncIterable<Buffer>, name: string) {
  try {
    yield* textParts(chunks, name);
  } catch (error) {
    throw error instanceof CommandError ? error : readError(name, error);
  }
}

/**
 * Adds the progress so far to any error, because a pipe cannot be validated in advance and some
 * records may already have been submitted.
 */
async function* withProgressInErrors(rows: Rows, idPrefix: string): Rows {
  let last = 0;
  try {
    for await (const row of rows) {
      last = row.number;
      yield row;
    }
  } catch (error) {
    if (!(error instanceof CommandError) || last === 0) throw error;
    const advice = `Lines up to ${last} may already be in a block. Fix the later lines, then submit the whole input again with --id-prefix ${idPrefix}.`;
    const fault = error instanceof InputError ? error.withoutGuarantee : error.message;
    throw new CommandError('FILE_UNREADABLE', error.exitCode, `${fault} ${advice}`);
  }
}

/**
 * Throws if a table ends with a row of totals. Only the next record or the end of the input shows
 * whether such a row is the last, so the row is held back until then. No other row is delayed.
 */
async function* rejectFinalTotals(rows: Rows, name: string, reader: () => RecordReader): Rows {
  let totals: TotalsDetector | null = null;
  let held: Line | null = null;
  for await (const row of rows) {
    if (held !== null) yield held;
    if (reader().hasCells) totals ??= new TotalsDetector(separatorIn(reader().sample));
    totals?.see(row.bytes.toString('utf8'));
    held = totals?.isTotal ? row : null;
    if (held === null) yield row;
  }
  if (held === null) return;
  throw new InputError(
    `${name} ends with a row of totals (line ${held.number}), which is not a transaction`,
    `Delete the row, or use --records lines to submit each line as is.`,
  );
}

/** Reads records. If the input is ambiguous, the error suggests options that were tested on it. */
class Input {
  readonly #source: Source;
  readonly #options: LineOptions;
  reader: RecordReader;
  endsWithLineFeed = true;

  constructor(source: Source, options: LineOptions) {
    this.#source = source;
    this.#options = options;
    this.reader = new RecordReader(source, options);
  }

  async *records(texts: ByteChunks, again: (() => ByteChunks) | null): Rows {
    this.reader = new RecordReader(this.#source, this.#options);
    let sample: Buffer | null = null;
    async function* observed(input: Input) {
      for await (const text of texts) {
        sample ??= text;
        input.endsWithLineFeed = text.at(-1) === 0x0a;
        yield text;
      }
    }
    try {
      yield* this.reader.records(observed(this));
    } catch (error) {
      if (!(error instanceof AmbiguousInput)) throw error;
      const open = again ?? (() => (sample === null ? [] : [sample]));
      throw await explainAmbiguity(error, open, again !== null, this.#source, this.#options);
    }
  }
}

/**
 * Opens the input exactly once, because a path such as `<(...)` cannot be reopened. Throws if a
 * file is unreadable, or if its lines may not correspond to its records.
 */
export async function openLines(path: string, options: LineOptions): Promise<LineInput> {
  const fd = path === '-' ? STANDARD_INPUT : readOrFail(path, openInput);
  const name = path === '-' ? 'Standard input' : path;
  const source = { name, isTable: hasTableExtension(path), columnName: options.columnName };
  const input = new Input(source, options);
  const reader = () => input.reader;
  const stream = () => createReadStream('', { fd, autoClose: false });
  const { idPrefix = null } = options;
  const isVerbatim = options.records === 'lines' || options.records === 'json';
  const stat = fstatSync(fd);
  if (!stat.isFile()) {
    const prefix = idPrefix ?? randomBytes(ID_PREFIX_BYTES).toString('hex');
    const chunks = path === '-' ? process.stdin : stream();
    const rows = input.records(textOf(chunks, name), null);
    const records = () => withProgressInErrors(rejectFinalTotals(rows, name, reader), prefix);
    const unknown = { lineCount: null, recordCount: 0, texts: null };
    return { name, idPrefix: prefix, isVerbatim, notes: [], records, reader, ...unknown };
  }
  const { size } = stat;
  const start = path === '-' ? await findInputOffset(stream(), size) : 0;
  const texts = () => textOf(chunksOf(fd, start, size), name);
  const records = () => input.records(texts(), texts);
  let lineCount = 0;
  let recordCount = 0;
  let last = '';
  for await (const { number, bytes } of rejectFinalTotals(records(), name, reader)) {
    lineCount = number;
    recordCount++;
    last = bytes.toString('utf8');
  }
  // If a file was truncated within a line of plain text or within the last cell of a row, the
  // missing line ending is the only sign.
  const mayBeCut = recordCount > 0 && !input.endsWithLineFeed && !isJson(last);
  const note = `Line ${lineCount} has no line ending. If ${name} is still being written, that record may be incomplete.`;
  const notes = mayBeCut ? [note] : [];
  return { name, idPrefix, lineCount, recordCount, isVerbatim, notes, texts, records, reader };
}

const CHUNK_BYTES = 64 * 1024;

/** A stream would close the file when its consumer stops early, so this reads by position. */
async function* chunksOf(fd: number, start: number, end: number): AsyncGenerator<Buffer> {
  for (let position = start; position < end;) {
    const buffer = Buffer.alloc(Math.min(CHUNK_BYTES, end - position));
    const { bytesRead } = await promisify(read)(fd, buffer, 0, buffer.length, position);
    if (bytesRead === 0) return;
    yield buffer.subarray(0, bytesRead);
    position += bytesRead;
  }
}

/**
 * Returns the current offset of standard input. The shell may have consumed part of the file, so
 * the offset is computed from the length of the rest.
 */
async function findInputOffset(unread: ReadStream, size: number): Promise<number> {
  for await (const _ of unread);
  if (fstatSync(STANDARD_INPUT).size === size) return size - unread.bytesRead;
  throw unreadable(
    'Standard input is a file that is still growing. Pass its name to --lines instead.',
  );
}
