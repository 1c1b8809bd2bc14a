import { stripVTControlCharacters } from 'node:util';
import type { HeaderJson, TxId } from '@cairn/ledger';
import { formatCount, formatNumber } from '@cairn/toolkit';
import { describe, expect, test } from 'vitest';
import {
  blockView,
  clip,
  columns,
  payloadPreview,
  transactionLine,
  transactionView,
} from '../../src/terminal/present.ts';

describe('a payload', () => {
  test('that is text is shown as text on one line', () => {
    expect(payloadPreview(Buffer.from('rent\t\t9\nfuel\n'), 40)).toBe('rent⇥⇥9↵fuel');
  });

  test.each([
    ['res=failed\u001dUID="root"', 'res=failed⟨U+001D⟩UID="root"'],
    ['\u001b[2Jgone\u009b\0', '⟨U+001B⟩[2Jgone⟨U+009B⟩⟨U+0000⟩'],
    ['👩\u200d💻 \u202e05\u{e0041}', '👩⟨U+200D⟩💻 ⟨U+202E⟩05⟨U+E0041⟩'],
  ])('with hidden characters stays text: %j', (text, shown) => {
    const transaction = { id: 'a' as TxId, payload: Buffer.from(text) };
    const position = { channel: 'mychannel', block: 1, index: 0, timestamp: '' };
    expect(payloadPreview(transaction.payload, 80)).toBe(shown);
    expect(transactionLine('a', { ...transaction, ...position })).toContain(shown);
    expect(transactionView(transaction, position)).toContain(shown);
  });

  test('that is binary is labeled as hex', () => {
    expect(payloadPreview(Uint8Array.of(0xff, 0x00, 0x10), 40)).toBe('(hex) ff0010');
    const position = { channel: 'mychannel', block: 1, index: 0, timestamp: '' };
    const view = transactionView({ id: 'a' as TxId, payload: Uint8Array.of(0x10, 0x00) }, position);
    expect(view).toMatch(/\n\(hex\) 1000$/);
  });

  test('that is long is truncated', () => {
    expect(payloadPreview(Buffer.from('x'.repeat(1000)), 10)).toBe(`${'x'.repeat(10)} …`);
    expect(payloadPreview(Buffer.from('balance:196379'), 10)).toBe('balance: …');
  });
});

test('the count of omitted transactions has its own line', () => {
  const header = { hash: '', previousHash: '', transactionsRoot: '', timestamp: '', channelId: '' };
  const transactions = ['a', 'b'].map((id) => ({ id: id as TxId, payload: Buffer.from('paid') }));
  const view = blockView({ ...(header as HeaderJson), transactions }, 1, 80);
  expect(stripVTControlCharacters(view)).toMatch(/paid\nand 1 more; /);
});

test('columns line up without borders', () => {
  expect(
    columns([
      ['a', 'bb'],
      ['ccc', 'd'],
    ]),
  ).toBe('a    bb\nccc  d');
});

test('numbers have separators and nouns are pluralized', () => {
  expect(formatNumber(1234567)).toBe('1,234,567');
  expect(formatCount(1, 'block')).toBe('1 block');
  expect(formatCount(2000, 'block')).toBe('2,000 blocks');
  expect(clip('abc', 3)).toBe('abc');
});
