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
import { malformed } from './input-error.ts';

const TOKEN =
  /"(?:[^"\\]|\\.)*"|“[^“”"\\]*”|\/\/.*|#.*|\/\*.*?(?:\*\/|$)|[[\]{}:,]|[^\s"[\]{}:,]+|"/g;
const SCALAR = /^(?:"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null|[[\]{}:,])$/;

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

/**
 * Yields the records of a JSON text, each with the number of its first line. `source` names the
 * input in errors.
 */
export async function* jsonRecordsOf(
  lines: AsyncIterable<Line>,
  source: string,
): AsyncGenerator<Line> {
  const invalidJson = (line: number, why: string) =>
    malformed(source, 'JSON', `the value that starts on line ${line} ${why}`);
  const tokens: string[] = [];
  let size = 0;
  let depth = 0;
  let startLine = 1;
  // Whether the position is inside a top-level array of records.
  let isInArray = false;
  let isInComment = false;
  for await (const { number, bytes } of lines) {
    let text = trimmed(bytes.toString('utf8'));
    // Remove the rest of a block comment that started on an earlier line.
    if (isInComment && !text.includes('*/')) continue;
    if (isInComment) text = text.slice(text.indexOf('*/') + 2);
    const last = text.match(TOKEN)?.at(-1) ?? '';
    isInComment = last.startsWith('/*') && !last.endsWith('*/');
    // A line with an array of scalars, such as `["alice",5]`, is a single record.
    const isTuple: boolean =
      depth === 0 &&
      !isInArray &&
      text.startsWith('[') &&
      !isArrayOfRecords(parseJson(text) ?? [{}]);
    for (const token of tokensOf(text)) {
      if (depth === 0) {
        const isArrayBracket: boolean = isInArray ? token === ']' : token === '[' && !isTuple;
        if (isArrayBracket) isInArray = !isInArray;
        if (isArrayBracket || token === ',') continue;
        startLine = number;
      }
      if (token === '"') throw invalidJson(number, 'has a string that is never closed');
      if (!SCALAR.test(token)) throw invalidJson(number, `has ${token.slice(0, 20)}`);
      const isEnd = token === ']' || token === '}';
      if (isEnd && tokens.at(-1) === ',') tokens.pop();
      tokens.push(token);
      size += token.length;
      if (token === '{' || token === '[') depth++;
      if (isEnd) depth--;
      if (depth > 0 && size <= TRANSACTION_BYTES_MAX) continue;
      // Join with spaces, so that two adjacent numbers do not parse as one.
      if (parseJson(tokens.join(' ')) === undefined) throw invalidJson(startLine, 'is malformed');
      size = 0;
      yield { number: startLine, bytes: Buffer.from(tokens.splice(0).join('')) };
    }
  }
  if (depth > 0 || isInArray) throw invalidJson(startLine, 'is never closed');
}
