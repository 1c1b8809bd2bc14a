/**
 * The records of a JSON text: its values, or those of an array around them.
 *
 * People keep JSON as one value a line, over several lines, and in an array, with commas between the values, comments
 * above them and a comma behind the last item. Each record is given in one line without all that and without spaces, so
 * that the same value is the same transaction in each form.
 */
import { TRANSACTION_BYTES_MAX } from '@cairn/ledger';
import { trimmed } from '@cairn/platform';
import { CommandError, type Line } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';

const TOKEN =
  /"(?:[^"\\]|\\.)*"|“[^“”"\\]*”|\/\/.*|#.*|\/\*.*?(?:\*\/|$)|[[\]{}:,]|[^\s"[\]{}:,]+|"/g;
const SCALAR = /^(?:"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null|[[\]{}:,])$/;

/** Without comments, and with the quotes that a word processor has replaced. */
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
 * What a line shows of the JSON text that it stands in. `whole`: it is a value, or no JSON. `array`: it is an array of
 * records. `part`: it is a bracket, a property, or a value with a comma behind it.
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
  /** Whether the values stand in an array of the text itself. */
  #isListed = false;
  #begunAt = 1;
  #isInComment = false;

  constructor(source: string) {
    this.#source = source;
  }

  *recordsIn({ number, bytes }: Line): Generator<Line, void, undefined> {
    const text = this.#withoutComment(trimmed(bytes.toString('utf8')));
    const isAtRest = this.#depth === 0 && !this.#isListed;
    // A line that is an array of numbers or words is a record, as in `["alice",5]`.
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

  /** What stands behind a comment that an earlier line has begun. */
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
    // Two numbers side by side must not become one.
    const isValue = parsed(this.#tokens.join(' ')) !== undefined;
    this.#tokens = [];
    this.#bytes = 0;
    if (!isValue) throw this.#noJson(this.#begunAt, 'is no value');
    return { number: this.#begunAt, bytes: Buffer.from(text) };
  }

  #noJson(line: number, why: string): CommandError {
    const message = `${this.#source} is not JSON: what begins in line ${line} ${why}. Correct it, or submit each line by itself with --records lines.`;
    return new CommandError('FILE_UNREADABLE', exitCodes.refused, message);
  }
}

/** The records of a JSON text, with the numbers of their first lines. `source` names the text. */
export async function* jsonRecordsOf(
  lines: AsyncIterable<Line>,
  source: string,
): AsyncGenerator<Line, void, undefined> {
  const reader = new JsonReader(source);
  for await (const line of lines) yield* reader.recordsIn(line);
  reader.end();
}
