import { Buffer } from 'node:buffer';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { credsIn, seedIn } from '../src/key-files.ts';
import { decodeText, textParts, trimmed, variableIn, withoutSpaces } from '../src/text.ts';

const utf16le = (text: string): Buffer => Buffer.from(text, 'utf16le');
const utf16be = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16();
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(' ', ''), 'hex');

async function* chunked(bytes: Buffer, sizes: readonly number[]): AsyncGenerator<Buffer> {
  let start = 0;
  for (let i = 0; start < bytes.length; i++) {
    const end = start + (sizes[i % sizes.length] ?? 1);
    yield bytes.subarray(start, end);
    start = end;
  }
}

async function streamed(bytes: Buffer, sizes: readonly number[] = [7]): Promise<Buffer> {
  const parts: Buffer[] = [];
  for await (const part of textParts(chunked(bytes, sizes), 'a.txt')) parts.push(part);
  return Buffer.concat(parts);
}

const text = 'name: Zoë\nunits: 10 €\nplace: 東京 😀\n';

describe('the same text is read', () => {
  const windows = text.replaceAll('\n', '\r\n');
  const files: Readonly<Record<string, Buffer>> = {
    'UTF-8': Buffer.from(text),
    'UTF-8 with a mark': Buffer.from(`\ufeff${windows}`),
    'UTF-16, little end first': utf16le(`\ufeff${windows}`),
    'UTF-16, big end first': utf16be(`\ufeff${windows}`),
    'UTF-16 without a mark, little end first': utf16le(windows),
    'UTF-16 without a mark, big end first': utf16be(windows),
  };

  test.each(Object.entries(files))('from %s', async (_name, bytes) => {
    expect(decodeText(bytes, 'a.txt')).toBe(text);
    for (const sizes of [[1], [2, 3], [5], [1000]]) {
      // UTF-16 without a byte order mark is detected from the first chunk.
      if (_name.includes('without') && sizes[0]! < 5) continue;
      expect(`${await streamed(bytes, sizes)}`.replaceAll('\r\n', '\n')).toBe(text);
    }
  });

  test('from lines that end with a lone carriage return, or with a DOS end-of-file mark', async () => {
    expect(decodeText(Buffer.from('a\rb\r'), 'a.txt')).toBe('a\nb\n');
    expect(`${await streamed(Buffer.from('a\rb\r'))}`).toBe('a\nb\n');
    expect(decodeText(Buffer.from('a\r\n\u001a'), 'a.txt')).toBe('a\n');
  });

  test('from concatenated files that each have a byte order mark', async () => {
    expect(`${await streamed(Buffer.from('\ufeffa\n\ufeffb\n\ufeffc'), [100])}`).toBe('a\nb\nc');
    expect(`${await streamed(Buffer.from('\ufeffa\n\ufeffb\n\ufeffc'), [1])}`).toBe('a\nb\nc');
  });
});

test.each(['€', '😀'])(
  'a first chunk that ends within %s is not mistaken for UTF-16',
  async (character) => {
    const bytes = Buffer.from(`begin\n\0a\0\na${character}\n`);
    for (let size = 4; size <= bytes.length; size++) {
      expect((await streamed(bytes, [size, 4])).equals(bytes), `${size}`).toBe(true);
    }
  },
);

test('a UTF-8 stream is passed through unchanged, however it is chunked', async () => {
  const character = fc.constantFrom('a', ' ', '\t', 'ë', '€', '東', '😀', '\0', '\u001a');
  const line = fc.array(character, { maxLength: 12 }).map((characters) => characters.join(''));
  const sizes = fc.array(fc.integer({ min: 4, max: 30 }), { minLength: 1 });
  await fc.assert(
    fc.property(fc.array(line), sizes, async (lines, sizes) => {
      const bytes = Buffer.from(['begin', ...lines, ''].join('\n'));
      expect((await streamed(bytes, sizes)).equals(bytes)).toBe(true);
    }),
  );
});

describe('other content is rejected with the file name, line and byte', () => {
  const files: readonly (readonly [string, Buffer, RegExp])[] = [
    ['Latin-1', latin1('a\nGr\xfc\xdfe an Zo\xeb\n'), /UTF-8 text: line 2, byte 3 \(0xFC\)\. Save/],
    ['Windows-1252', latin1('10 \x80, \x93as is\x94, it\x92s'), /line 1, byte 4 \(0x80\)/],
    ['French', latin1('un \xe9l\xe9ment \xe0 c\xf4t\xe9'), /line 1, byte 4/],
    ['Shift-JIS', hex('612c 938c8b9e 0d0a 83658358836781420a'), /line 1, byte 3/],
    ['Windows-1251', hex('cff0e8e2e5f2 20 ece8f0'), /line 1, byte 1/],
    ['GBK', hex('b1b1bea9 2c c9cfbaa3'), /line 1, byte 1/],
    ['ZIP', hex('504b0304 1400'), /not text but a ZIP archive/],
    ['gzip', gzipSync('{"a":1}\n'), /not text but gzip/],
    ['RTF', Buffer.from('{\\rtf1\\ansi a}'), /RTF/],
    ['UTF-32', hex('fffe0000 61000000'), /UTF-32/],
    ['random bytes', hex('61 0a 01 9c ff 02'), /line 2, byte 2/],
    [
      'UTF-8 that was cut off',
      Buffer.from('a\nZo\u00eb').subarray(0, 5),
      /ends in the middle of a character: line 2, byte 3/,
    ],
    [
      'UTF-16 that was cut off',
      utf16le('\ufeffa\nb😀').subarray(0, 10),
      /line 2 contains an incomplete character/,
    ],
  ];

  test.each(files)('%s', async (_name, bytes, message) => {
    expect(() => decodeText(bytes, 'a.txt')).toThrow(message);
    await expect(streamed(bytes, [1000])).rejects.toThrow(message);
  });

  test('zero bytes in settings', () => {
    expect(() => decodeText(Buffer.from('a: 1\nb: \0xyz'), 'a.yaml')).toThrow(/line 2 .*zero byte/);
  });
});

test('spaces around and within keys are removed, including invisible ones', () => {
  const seed = `SU${'A'.repeat(56)}`;
  expect(seedIn(`\n\u00a0${seed.slice(0, 20)} ${seed.slice(20)}\u200b \n\n`)).toBe(seed);
  expect(seedIn(`${seed}\nU${'B'.repeat(55)}\n`)).toBe(seed);
  expect(seedIn(`${seed}\nSU${'B'.repeat(56)}\n`)).toBeNull();
  expect(seedIn('')).toBeNull();
  expect(trimmed('\ufeff\u00a0 a b\t\u200b\r\n')).toBe('a b');
  expect(withoutSpaces('ab\u00a0c\n')).toBe('abc');
});

test('a .creds file is normalized to the form that the NATS library reads', () => {
  const given =
    '\n-----BEGIN NATS USER JWT-----\r\n\u00a0eyJ.a.b \r\n------END NATS USER JWT------';
  const expected = '-----BEGIN NATS USER JWT-----\neyJ.a.b\n------END NATS USER JWT------\n';
  expect(credsIn(given)).toBe(expected);
});

test('a variable from a file with Windows line endings is read without the carriage return', () => {
  const environment = { A: 'nats://a \r', B: ' \r', C: undefined };
  expect(variableIn(environment, 'A')).toBe('nats://a');
  expect(variableIn(environment, 'B')).toBeUndefined();
  expect(variableIn(environment, 'C')).toBeUndefined();
});
