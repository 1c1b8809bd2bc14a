import type { StreamedTransaction } from '@cairn/client';
import { encodeKey, parseTxId, utf8 } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { formatCsvRow } from '../../src/terminal/csv.ts';

const position = {
  block: 4,
  index: 2,
  blockHash: '',
  timestamp: 'T',
  timestampMs: 0,
  certified: true,
};
const rowOf = (text: string, more: Partial<StreamedTransaction> = {}) =>
  formatCsvRow({ ...position, id: parseTxId('-a'), payload: utf8(text), ...more });

test.each([
  ...['=1', '+1', '-1', '@a', '\n =1', '＝1', "'a"].map((text) => [text, `'${text}`]),
  ['é "a",\r\nb\n', 'é ""a"",\r\nb\n'],
  ['\r\u001b[2J', '⟨U+000D⟩⟨U+001B⟩[2J'],
])('the payload %j becomes a harmless cell', (text, cell) => {
  expect(rowOf(text!)).toBe(`"T",4,2,"'-a","","","${cell}"`);
});

test('a row has the key and the author, and marks an invalid signature', () => {
  const author = new Uint8Array(32);
  expect(rowOf('', { key: 'a', author, authorVerified: true })).toContain(
    `"a","${encodeKey(author)}"`,
  );
  expect(rowOf('', { author, authorVerified: false })).toContain('"(invalid signature) ');
});
