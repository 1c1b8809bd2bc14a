/**
 * Splits JSON text into records: its top-level values, or the elements of a top-level array.
 *
 * Values may be on one line each, span several lines, or be in an array. Commas between values,
 * comments and trailing commas are accepted. Each record is emitted as compact JSON on one line, so
 * that a value yields the same transaction in every layout.
 */
import { TRANSACTION_BYTES_MAX } from '@cairn/ledger';
import { trimmed } from '@cairn/platform';
import { CommandError, type Line } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';

const TOKEN =
  /"(?:[^"\\]|\\.)*"|“[^“”"\\]*”|\/\/.*|#.*|\/\*.*?(?:\*\/|$)|[[\]{}:,]|[^\s"[\]{}:,]+|"/g;
const SCALAR = /^(?:"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null|[[\]{}:,])$/;

/** Tokenizes a line, dropping comments and straightening curly quotes from word processors. */
const tokensOf = (text: string): string[] =>
  (text.match(TOKEN) ?? [])
    .filter((token) => !/^(?:\/\/|#|\/\*)/.test(token))
    .map((token) => (token.startsWith('“') ? JSON.stringify(token.slice(1, -1)) : token));

const parsed = (text: string): unknown => {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
};

const isArrayOfRecords = (value: unknown): boolean =>
  Array.isArray(value) && value.every((each) => typeof each === 'object' && each !== null);

/**
 * Classifies a line. `whole` is a complete value or not JSON at all. `array` is an array of
 * records. `part` is a bracket, a property, or a value followed by a comma.
 */
export function jsonIn(line: Uint8Array): 'whole' | 'array' | 'part' {
  if (line.length > TRANSACTION_BYTES_MAX) return 'whole';
  const text = Buffer.from(line).toString('utf8').trim();
  if (!/^[[{]/.test(text)) return 'whole';
  const value = parsed(text);
  if (value !== undefined) return isArrayOfRecords(value) ? 'array' : 'whole';
  return tokensOf(text).every((token) => SCALAR.test(token)) ? 'part' : 'whole';
}

class JsonReader {
  readonly #source: string;
  #tokens: string[] = [];
  #bytes = 0;
  #depth = 0;
  /** Whether the reader is inside a top-level array of records. */
  #isListed = false;
  #begunAt = 1;
  #isInComment = false;

  constructor(source: string) {
    this.#source = source;
  }

  *recordsIn({ number, bytes }: Line): Generator<Line, void, undefined> {
    const text = this.#withoutComment(trimmed(bytes.toString('utf8')));
    const isAtRest = this.#depth === 0 && !this.#isListed;
    // A line with an array of scalars, such as `["alice",5]`, is a single record.
    const isTuple = isAtRest && text.startsWith('[') && !isArrayOfRecords(parsed(text) ?? [{}]);
    for (const token of tokensOf(text)) {
      if (this.#depth === 0) {
        if (token === ',') continue;
        if (token === '[' && !this.#isListed && !isTuple) {
          this.#isListed = true;
          continue;
        }
        if (token === ']' && this.#isListed) {
          this.#isListed = false;
          continue;
        }
        this.#begunAt = number;
      }
      const record = this.#take(token, number);
      if (record !== null) yield record;
    }
  }

  /** Removes the rest of a block comment that started on an earlier line. */
  #withoutComment(text: string): string {
    const end = text.indexOf('*/');
    if (this.#isInComment && end < 0) return '';
    const rest = this.#isInComment ? text.slice(end + 2) : text;
    const last = rest.match(TOKEN)?.at(-1) ?? '';
    this.#isInComment = last.startsWith('/*') && !last.endsWith('*/');
    return rest;
  }

  end(): void {
    if (this.#depth > 0 || this.#isListed) throw this.#noJson(this.#begunAt, 'is never closed');
  }

  #take(token: string, line: number): Line | null {
    if (!SCALAR.test(token)) throw this.#noJson(line, `has ${token.slice(0, 20)}`);
    const isEnd = token === ']' || token === '}';
    if (isEnd && this.#tokens.at(-1) === ',') this.#tokens.pop();
    this.#tokens.push(token);
    this.#bytes += token.length;
    if (token === '{' || token === '[') this.#depth++;
    if (isEnd) this.#depth--;
    if (this.#depth > 0 && this.#bytes <= TRANSACTION_BYTES_MAX) return null;
    const text = this.#tokens.join('');
    // Join with spaces, so that two adjacent numbers do not parse as one.
    const isValue = parsed(this.#tokens.join(' ')) !== undefined;
    this.#tokens = [];
    this.#bytes = 0;
    if (!isValue) throw this.#noJson(this.#begunAt, 'is malformed');
    return { number: this.#begunAt, bytes: Buffer.from(text) };
  }

  #noJson(line: number, why: string): CommandError {
    const message = `${this.#source} is not valid JSON: the value that starts on line ${line} ${why}. Fix it, or use --records lines to submit each line separately.`;
    return new CommandError('FILE_UNREADABLE', exitCodes.refused, message);
  }
}

/**
 * Yields the records of a JSON text, each with the number of its first line. `source` names the
 * input in errors.
 */
export async function* jsonRecordsOf(
  lines: AsyncIterable<Line>,
  source: string,
): AsyncGenerator<Line, void, undefined> {
  const reader = new JsonReader(source);
  for await (const line of lines) yield* reader.recordsIn(line);
  reader.end();
}
