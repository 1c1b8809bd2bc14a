import { expect, test } from 'vitest';
import { genesisIn } from '../src/genesis-file.ts';

const utf16le = (text: string): Buffer => Buffer.from(text, 'utf16le');

test('block 0 is read from raw bytes, and from base64 or hex saved by a text editor', () => {
  const block = Buffer.from([1, 0, 255, 254, 10, 13, 0]);
  expect(genesisIn(block)).toBe(block);
  const texts = [`\ufeff${block.toString('base64')}\r\n`, `${block.toString('hex')}\n`];
  for (const text of texts) expect(Buffer.from(genesisIn(utf16le(text)))).toEqual(block);
  const other = Buffer.from('none of these');
  expect(genesisIn(other)).toBe(other);
});
