import type { StreamedTransaction } from '@cairn/client';
import { encodeKey, parseTxId, utf8 } from '@cairn/ledger';
import { expect, onTestFinished, test, vi } from 'vitest';
import { formatCsvRow } from '../../src/terminal/csv.ts';

const position = {
  block: 4,
  index: 2,
  blockHash: '',
  timestamp: 'T',
  timestampMs: 0,
  certified: true,
};
const rowOf = (text: string, more: Partial<StreamedTransaction> = {}, dateColumn = false) =>
  formatCsvRow({ ...position, id: parseTxId('-a'), payload: utf8(text), ...more }, { dateColumn });

test.each([
  ...['=1', '+1+1', '-1-1', '-1e', '-A1', '-1\n', '@a', ' =1', '＝1', "'a"].map((text) => [
    text,
    `'${text}`,
  ]),
  ...['100', '-30', '-5.00', '+7', '-1.234,50', '-.5', '-2E-3', 'a;b\nc'].map((text) => [
    text,
    text,
  ]),
  ['\n =1', "\n' =1"],
  ["a;=1;;+1; @b;'c;-5", "a;'=1;;'+1;' @b;''c;'-5"],
  ['a;"=1"\r\n-b', 'a;\'""=1""\r\n\'-b'],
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

test('no cell is a formula if rows are split on semicolons and line breaks', () => {
  const characters = [...';\n" =-1'];
  let texts = [''];
  for (let length = 0; length < 5; length++) {
    texts = texts.flatMap((text) => characters.map((character) => text + character));
  }
  const cells = texts.flatMap((text) => rowOf(text, { id: parseTxId('a;=1') }).split(/[;\n]/));
  expect(cells.filter((cell) => /^[\s"]*[=-]/.test(cell))).toEqual([]);
});

test.each([
  ['UTC', '2026-03-31'],
  ['Europe/Berlin', '2026-04-01'],
])('the date column has the local date in %s', (zone, date) => {
  vi.stubEnv('TZ', zone);
  onTestFinished(() => void vi.unstubAllEnvs());
  const timestampMs = Date.parse('2026-03-31T22:30Z');
  expect(rowOf('a', { timestampMs }, true)).toBe(`${rowOf('a')},${date}`);
});

test('a payload that is not UTF-8 appears in hex, without an attempt to decode it', () => {
  const decode = vi.spyOn(TextDecoder.prototype, 'decode');
  onTestFinished(() => decode.mockRestore());
  expect(rowOf('', { payload: Uint8Array.of(255, 0) })).toContain('"(hex) ff00"');
  expect(decode).not.toHaveBeenCalled();
});
