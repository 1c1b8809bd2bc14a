/**
 * Formats transactions as CSV (RFC 4180) for a spreadsheet. Any writer chooses its ids and payloads,
 * so cells are made harmless, and are not byte-exact.
 */
import { isUtf8 } from 'node:buffer';
import type { StreamedTransaction } from '@cairn/client';
import { describeWriter, type KnownWriter } from '@cairn/cluster';
import { encodeKey, readableText, showCodePoint } from '@cairn/ledger';
import { hexText } from './present.ts';

export interface CsvOptions {
  /** These columns are optional, because released programs depend on the number of columns. */
  readonly dateColumn: boolean;
  readonly names?: boolean;
}

export const formatCsvHeader = ({ dateColumn, names }: CsvOptions): string =>
  `time,block,index,id,key,author,payload${dateColumn ? ',local_date' : ''}${names ? ',writer' : ''}`;

/**
 * Spreadsheets evaluate even quoted cells, and some trim whitespace or accept full-width signs. A
 * leading apostrophe is escaped too, so that removing one apostrophe always restores the text.
 */
const FORMULA_START = /^(?:'|\s*[=+\-@＝＋－＠])/;

/** Cannot be a formula, and an apostrophe would exclude it from a sum. Accepts either decimal separator. */
const PLAIN_NUMBER = /^[-+](?:\d+(?:[.,]\d+)*|\.\d+)(?:e[-+]?\d+)?$/i;

/**
 * A spreadsheet that expects semicolons ignores the quotes, starts a cell after each semicolon and line
 * break, and can drop quotes at its start. A number is not exempt, because that cell can extend into the
 * following columns.
 */
const SEPARATOR_BEFORE_FORMULA = /[;\n](?='|(?:[^\S\n]|")*[=+\-@＝＋－＠])/g;

/** Unlike a line break, this could overwrite a line if the file is printed on a terminal. */
const LONE_CARRIAGE_RETURN = /\r(?!\n)/g;

function formatCell(text: string): string {
  const escaped = text
    .replace(LONE_CARRIAGE_RETURN, showCodePoint)
    .replace(SEPARATOR_BEFORE_FORMULA, (separator) => `${separator}'`)
    .replaceAll('"', '""');
  const needsApostrophe = FORMULA_START.test(escaped) && !PLAIN_NUMBER.test(text);
  return `"${needsApostrophe ? "'" : ''}${escaped}"`;
}

/** Spreadsheets read a timestamp with a zone as text. The date is local, like those of `--since` and `--until`. */
function formatLocalDate(timestampMs: number): string {
  const offsetMs = new Date(timestampMs).getTimezoneOffset() * 60_000;
  return new Date(timestampMs - offsetMs).toISOString().split('T')[0]!;
}

function describeAuthor({ author, authorVerified }: StreamedTransaction): string {
  if (author === undefined) return '';
  return authorVerified ? encodeKey(author) : `(invalid signature) ${encodeKey(author)}`;
}

export function formatCsvRow(
  transaction: StreamedTransaction,
  { dateColumn, names }: CsvOptions,
  writer?: KnownWriter,
): string {
  const { timestamp, timestampMs, block, index, id, key = '', payload } = transaction;
  // Decoding invalid UTF-8 throws internally, which is slow.
  const text = isUtf8(payload) ? readableText(payload) : null;
  const texts = [id, key, describeAuthor(transaction), text ?? hexText(payload)];
  const date = dateColumn ? `,${formatLocalDate(timestampMs)}` : '';
  const name = names ? `,${formatCell(writer === undefined ? '' : describeWriter(writer))}` : '';
  return `"${timestamp}",${block},${index},${texts.map(formatCell).join(',')}${date}${name}`;
}
