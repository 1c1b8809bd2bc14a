/**
 * Splits JSON text into records: its top-level values, or the elements of a top-level array.
 *
 * Values may be on one line each, span several lines, or be in an array. Commas between values,
 * comments and trailing commas are accepted. Each record is emitted as compact JSON on one line, so
 * that a value yields the same transaction in every layout.
 */
import { TRANSACTION_BYTES_MAX } from '@cairn/ledger';
import { trimmed } from '@cairn/platform';
import type { Line } from '@cairn/toolkit';
import { parseJson } from '@cairn/transport';
import { malformed, tooLarge } from './input-error.ts';

const TOKEN =
  /"[^"\\]*(?:\\.[^"\\]*)*"|“[^“”"\\]*”|\/\/.*|#.*|\/\*.*?(?:\*\/|$)|[[\]{}:,]|[^\s"[\]{}:,]+|"/g;
const SCALAR =
  /^(?:"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null|[[\]{}:,])$/;

/** Tokenizes a line, dropping comments and straightening curly quotes from word processors. */
const tokensOf = (text: string): string[] =>
  (text.match(TOKEN) ?? [])
    .filter((token) => !/^(?:\/\/|#|\/\*)/.test(token))
    .map((token) => (token.startsWith('“') ? JSON.stringify(token.slice(1, -1)) : token));

const isArrayOfRecords = (value: unknown): boolean =>
  Array.isArray(value) && value.every((each) => typeof each === 'object' && each !== null);

/**
 * Parses JSON without losing digits. Each number becomes a string that consists of the prefix `n`
 * and the number's source text. Each string or key gets the prefix `s`.
 */
export const parseTagged = (text: string): unknown =>
  JSON.parse(
    text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, (token) =>
      token.startsWith('"') ? `"s${token.slice(1)}` : `"n${token}"`,
    ),
  );

/**
 * Classifies a line. `array` is an array of records, and `value` is any other valid JSON. `part` is
 * a bracket, a truncated record, or a value followed by a comma. `text` is anything else.
 */
export function classifyJson(line: Uint8Array): 'value' | 'array' | 'part' | 'text' {
  // Accept an oversized line here, so that it is rejected later for its size and not its format.
  if (line.length > TRANSACTION_BYTES_MAX) return 'value';
  const text = Buffer.from(line).toString('utf8').trim();
  if (!/^[[{]/.test(text)) return SCALAR.test(text) && !/^[\]}:,]/.test(text) ? 'value' : 'text';
  const value = parseJson(text);
  if (value !== undefined) return isArrayOfRecords(value) ? 'array' : 'value';
  const isPart =
    /^(?:\[\s*)?\{\s*"/.test(text) || tokensOf(text).every((each) => SCALAR.test(each));
  return isPart ? 'part' : 'text';
}

const SIZE_ADVICE = `If it wraps an array of records, extract them first, for example with jq -c '.Records[]'. Otherwise, check that its brackets are closed, or submit its hash instead.`;

class JsonReader {
  readonly #source: string;
  #tokens: string[] = [];
  #bytes = 0;
  #depth = 0;
  /** Whether the reader is inside a top-level array of records. */
  #isInArray = false;
  #startLine = 1;
  #isInComment = false;

  constructor(source: string) {
    this.#source = source;
  }

  *recordsIn({ number, bytes }: Line): Generator<Line, void, undefined> {
    const text = this.#withoutComment(trimmed(bytes.toString('utf8')));
    const isTopLevel = this.#depth === 0 && !this.#isInArray;
    // A line with an array of scalars, such as `["alice",5]`, is a single record.
    const isTuple =
      isTopLevel && text.startsWith('[') && !isArrayOfRecords(parseJson(text) ?? [{}]);
    for (const token of tokensOf(text)) {
      if (this.#depth === 0) {
        if (token === ',') continue;
        if (token === '[' && !this.#isInArray && !isTuple) {
          this.#isInArray = true;
          continue;
        }
        if (token === ']' && this.#isInArray) {
          this.#isInArray = false;
          continue;
        }
        this.#startLine = number;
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
    if (this.#depth > 0 || this.#isInArray)
      throw this.#invalidJson(this.#startLine, 'is never closed');
  }

  #take(token: string, line: number): Line | null {
    if (token === '"') throw this.#invalidJson(line, 'has a string that is never closed');
    if (!SCALAR.test(token)) throw this.#invalidJson(line, `has ${token.slice(0, 20)}`);
    const isEnd = token === ']' || token === '}';
    if (isEnd && this.#tokens.at(-1) === ',') this.#tokens.pop();
    this.#tokens.push(token);
    this.#bytes += token.length;
    if (token === '{' || token === '[') this.#depth++;
    if (isEnd) this.#depth--;
    if (this.#depth > 0 && this.#bytes <= TRANSACTION_BYTES_MAX) return null;
    if (this.#depth > 0) throw tooLarge(this.#source, this.#startLine, SIZE_ADVICE);
    const text = this.#tokens.join('');
    // Join with spaces, so that two adjacent numbers do not parse as one.
    const isValue = parseJson(this.#tokens.join(' ')) !== undefined;
    this.#tokens = [];
    this.#bytes = 0;
    if (!isValue) throw this.#invalidJson(this.#startLine, 'is malformed');
    return { number: this.#startLine, bytes: Buffer.from(text) };
  }

  #invalidJson(line: number, why: string): Error {
    return malformed(this.#source, 'JSON', `the value that starts on line ${line} ${why}`);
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
