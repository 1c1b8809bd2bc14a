/** Splits CSV text into records. A quoted cell can span several lines. */
import { TRANSACTION_BYTES_MAX } from '@cairn/ledger';
import type { Line } from '@cairn/toolkit';
import { malformed, tooLarge } from './input-error.ts';

/**
 * Matches a quoted cell, in which quotes are doubled, or a cell that does not start with a quote.
 */
const CELL = '(?:"[^"]*(?:""[^"]*)*"|(?!")[^,;\\t]*)';
const COMPLETE_RECORD = new RegExp(`^${CELL}(?:[,;\\t]${CELL})*$`);
const UNCLOSED_QUOTE = new RegExp(`^(?:${CELL}[,;\\t])*"[^"]*(?:""[^"]*)*$`);

/** The parser state at the end of a line. `broken` means that text follows a closing quote. */
type LineEnd = 'complete' | 'open' | 'broken';

/** `isOpen` is true if the line starts inside a quoted cell. */
function stateAtLineEnd(line: Uint8Array, isOpen: boolean): LineEnd {
  // The regular expressions can fail on very long lines. Such a line exceeds the transaction size
  // limit and is rejected later anyway.
  if (line.length > TRANSACTION_BYTES_MAX) return 'complete';
  const text = `${isOpen ? '"' : ''}${Buffer.from(line).toString('latin1')}`;
  if (!text.includes('"') || COMPLETE_RECORD.test(text)) return 'complete';
  return UNCLOSED_QUOTE.test(text) ? 'open' : 'broken';
}

export const endsInsideQuotes = (record: Uint8Array): boolean =>
  stateAtLineEnd(record, false) === 'open';

/** A quote that is still open after this many lines is assumed not to start a cell. */
const CELL_LINES_MAX = 1_000;

/** Detects multi-line records in input that was not declared as CSV. */
export class MultilineDetector {
  /** The line on which the first multi-line record starts, or null if there is none. */
  found: number | null = null;
  #openedAt: number | null = null;

  /** Whether the last line may continue on the next line. */
  get isOpen(): boolean {
    return this.#openedAt !== null;
  }

  see(line: Line): void {
    const openedAt = this.#openedAt;
    const end = stateAtLineEnd(line.bytes, openedAt !== null);
    this.#openedAt = null;
    if (openedAt === null) {
      if (end === 'open') this.#openedAt = line.number;
    } else if (end === 'broken') this.see(line);
    else if (end === 'complete') this.found ??= openedAt;
    else if (line.number - openedAt < CELL_LINES_MAX) this.#openedAt = openedAt;
  }
}

const LINE_END = Buffer.from('\n');
const QUOTE = 0x22;

/** Detects an open cell in a record whose last line is too long for `stateAtLineEnd`. */
const hasUnpairedQuote = (record: Buffer): boolean =>
  record.reduce((count, byte) => count + Number(byte === QUOTE), 0) % 2 === 1;

/**
 * Yields the records of a CSV text. Line endings within a cell become line feeds. `source` names
 * the input in errors.
 */
export async function* recordsOf(lines: AsyncIterable<Line>, source: string): AsyncGenerator<Line> {
  let open: Buffer[] = [];
  let size = 0;
  let number = 1;
  const invalidCsv = (why: string) =>
    malformed(source, 'CSV', `the record that starts on line ${number} ${why}`);
  for await (const line of lines) {
    const end = stateAtLineEnd(line.bytes, open.length > 0);
    if (open.length === 0) number = line.number;
    if (end === 'broken') throw invalidCsv('has text after a closing quote');
    open.push(line.bytes);
    size += line.bytes.length;
    if (size > TRANSACTION_BYTES_MAX && (end === 'open' || hasUnpairedQuote(Buffer.concat(open)))) {
      throw tooLarge(
        source,
        number,
        'Check that its quotes are closed, or submit its hash instead.',
      );
    }
    if (end === 'open') {
      open.push(LINE_END);
      continue;
    }
    yield { number, bytes: Buffer.concat(open) };
    open = [];
    size = 0;
  }
  if (open.length > 0) throw invalidCsv('has a quote that is never closed');
}
