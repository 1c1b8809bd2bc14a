/**
 * The records of a CSV text: one cell may have several lines.
 */
import { TRANSACTION_BYTES_MAX } from '@cairn/ledger';
import { CommandError, type Line } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';

/** In quotes, where two quotes stand for one, or without any at its beginning. */
const CELL = '(?:"[^"]*(?:""[^"]*)*"|(?!")[^,;\\t]*)';
const WHOLE = new RegExp(`^${CELL}(?:[,;\\t]${CELL})*$`);
const OPEN = new RegExp(`^(?:${CELL}[,;\\t])*"[^"]*(?:""[^"]*)*$`);

/** Where a reader of CSV is behind a line; `broken`: text follows a closing quote. */
type LineEnd = 'whole' | 'open' | 'broken';

/** `isOpen`: the line begins within a quoted cell. */
function endOf(line: Uint8Array, isOpen: boolean): LineEnd {
  // No transaction is so long, and the expressions would fail on some: the line is refused by itself.
  if (line.length > TRANSACTION_BYTES_MAX) return 'whole';
  const text = `${isOpen ? '"' : ''}${Buffer.from(line).toString('latin1')}`;
  if (!text.includes('"') || WHOLE.test(text)) return 'whole';
  return OPEN.test(text) ? 'open' : 'broken';
}

/** No cell has so many lines: a quote that is still open after them means something else. */
const CELL_LINES_MAX = 1_000;

/** Notices records of several lines in a text that nobody has called CSV. */
export class RecordWatch {
  /** The line with which the first one begins; null: there was none. */
  found: number | null = null;
  #openedAt: number | null = null;

  /** Whether the last line may go on in the next one. */
  get isOpen(): boolean {
    return this.#openedAt !== null;
  }

  see(line: Line): void {
    const openedAt = this.#openedAt;
    const end = endOf(line.bytes, openedAt !== null);
    this.#openedAt = null;
    if (openedAt === null) {
      if (end === 'open') this.#openedAt = line.number;
    } else if (end === 'broken') this.see(line);
    else if (end === 'whole') this.found ??= openedAt;
    else if (line.number - openedAt < CELL_LINES_MAX) this.#openedAt = openedAt;
  }
}

const LINE_END = Buffer.from('\n');

/** The records of a CSV text. Line ends within a cell become line feeds. `source` names the text. */
export async function* recordsOf(
  lines: AsyncIterable<Line>,
  source: string,
): AsyncGenerator<Line, void, undefined> {
  let open: Buffer[] = [];
  let size = 0;
  let number = 1;
  const noCsv = (why: string) => {
    const message = `${source} is not CSV: the record that begins in line ${number} ${why}. Correct it, or submit each line by itself with --records lines.`;
    return new CommandError('FILE_UNREADABLE', exitCodes.refused, message);
  };
  for await (const line of lines) {
    const end = endOf(line.bytes, open.length > 0);
    if (open.length === 0) number = line.number;
    if (end === 'broken') throw noCsv('has text after a closing quote');
    open.push(line.bytes);
    size += line.bytes.length;
    if (end === 'open' && size > TRANSACTION_BYTES_MAX) break;
    if (end === 'open') {
      open.push(LINE_END);
      continue;
    }
    yield { number, bytes: Buffer.concat(open) };
    open = [];
    size = 0;
  }
  if (open.length > 0) throw noCsv('has a quote that is never closed');
}
