import { Readable } from 'node:stream';
import { linesOf } from '@cairn/toolkit';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { MultilineDetector, recordsOf } from '../src/csv-records.ts';

const rowsIn = (text: string) => linesOf(Readable.from([Buffer.from(text)]));

async function recordsIn(text: string): Promise<string[]> {
  const found: string[] = [];
  for await (const { number, bytes } of recordsOf(rowsIn(text), 'orders.csv')) {
    found.push(`${number} ${bytes}`);
  }
  return found;
}

/** Returns the line on which the first multi-line record starts, or null. */
async function severalLinesIn(text: string): Promise<number | null> {
  const watch = new MultilineDetector();
  for await (const row of rowsIn(text)) watch.see(row);
  return watch.found;
}

describe('a multi-line record', () => {
  test.each([
    ['17,"two boxes\nat the back door"\n', 1],
    ['a\r\n"b ""c""\r\n\r\nd";5\r\n', 2],
    ['x\t"\n"\n', 1],
  ])('is detected in %j', async (text, line) => {
    expect(await severalLinesIn(text)).toBe(line);
  });

  test('is not detected in a line that is too long for any transaction', async () => {
    expect(await severalLinesIn(`"${'""a"":1,'.repeat(5_000_000)}"\n5\n`)).toBeNull();
  });

  test.each([
    ['{"note":"a, \\"b\\"","n":1}\n{"note":"c"}\n'],
    ['["a","b\\"c"]\n["d"]\n'],
    ['5" pipe, 3" valve\n6" pipe\n'],
    ['"one","two"\n"three ""3""",4\n'],
    ['"never closed\nb\nc\n'],
    ['say "hello\nworld"\n'],
    [''],
  ])('is not detected in %j', async (text) => {
    expect(await severalLinesIn(text)).toBeNull();
  });

  test('is returned complete, with its first line number, for any line endings', async () => {
    const expected = ['1 a,b', '2 17,"two\n\nboxes"', '5 18,c'];
    const text = 'a,b\n17,"two\n\nboxes"\n18,c\n';
    expect(await recordsIn(text)).toEqual(expected);
    expect(await recordsIn(text.replaceAll('\n', '\r\n'))).toEqual(expected);
  });

  test('is read back unchanged from any generated table', async () => {
    const cell = fc.string({ unit: fc.constantFrom('a', '"', ',', '\n', ';', ' ') });
    const quoted = (text: string) => `"${text.replaceAll('"', '""')}"`;
    await fc.assert(
      fc.property(fc.array(fc.array(cell, { minLength: 1 })), async (table) => {
        const records = table.map((cells) => cells.map(quoted).join(','));
        const found = await recordsIn(records.map((record) => `${record}\n`).join(''));
        expect(found.map((record) => record.replace(/^\d+ /, ''))).toEqual(records);
      }),
    );
  });

  test.each([
    ['a\n"b" c,d\n', 2],
    ['a\n\n"b\nc\n', 3],
    [`"${'x'.repeat(1_000)}\n`.repeat(3), 1],
  ])('that is malformed is reported with its line number', async (text, line) => {
    await expect(recordsIn(text)).rejects.toMatchObject({
      code: 'FILE_UNREADABLE',
      message: expect.stringContaining(
        `orders.csv is not valid CSV: the record that starts on line ${line} `,
      ),
    });
  });
});
