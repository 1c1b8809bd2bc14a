/**
 * Formats transactions as CSV (RFC 4180) for a spreadsheet. Any writer chooses its ids and payloads,
 * so cells are made harmless, and are not byte-exact.
 */
import type { StreamedTransaction } from '@cairn/client';
import { encodeKey, readableText, showCodePoint } from '@cairn/ledger';
import { hexText } from './present.ts';

export const CSV_HEADER = 'time,block,index,id,key,author,payload';

/**
 * Spreadsheets evaluate even quoted cells, and some trim whitespace or accept full-width signs. A
 * leading apostrophe is escaped too, so that removing one apostrophe always restores the text.
 */
const FORMULA_START = /^(?:'|\s*[=+\-@＝＋－＠])/;

/** Unlike a line break, this could overwrite a line if the file is printed on a terminal. */
const LONE_CARRIAGE_RETURN = /\r(?!\n)/g;

function formatCell(text: string): string {
  const escaped = text.replace(LONE_CARRIAGE_RETURN, showCodePoint).replaceAll('"', '""');
  return `"${FORMULA_START.test(escaped) ? "'" : ''}${escaped}"`;
}

function describeAuthor({ author, authorVerified }: StreamedTransaction): string {
  if (author === undefined) return '';
  return authorVerified ? encodeKey(author) : `(invalid signature) ${encodeKey(author)}`;
}

export function formatCsvRow(transaction: StreamedTransaction): string {
  const { timestamp, block, index, id, key = '', payload } = transaction;
  const texts = [id, key, describeAuthor(transaction), readableText(payload) ?? hexText(payload)];
  return `"${timestamp}",${block},${index},${texts.map(formatCell).join(',')}`;
}
