import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type Line, linesOf } from '../src/lines.ts';

async function* chunked(bytes: Buffer, sizes: readonly number[]): AsyncGenerator<Buffer> {
  let start = 0;
  for (let i = 0; start < bytes.length; i++) {
    const end = start + (sizes[i % sizes.length] ?? 1);
    yield bytes.subarray(start, end);
    start = end;
  }
}

async function collect(lines: AsyncIterable<Line>): Promise<string[]> {
  const texts: string[] = [];
  for await (const { bytes } of lines) texts.push(bytes.toString('latin1'));
  return texts;
}

const sizesArbitrary = fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1 });

test('lines do not depend on how the bytes are chunked, and no byte is changed', async () => {
  const lineArbitrary = fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.from(bytes));
  await fc.assert(
    fc.property(fc.array(lineArbitrary), sizesArbitrary, async (raw, sizes) => {
      const lines = raw.map((line) => line.filter((byte) => byte !== 10 && byte !== 13));
      const bytes = Buffer.concat(lines.flatMap((line) => [line, Buffer.from('\n')]));
      const expected = lines.map((line) => Buffer.from(line).toString('latin1'));
      expect(await collect(linesOf(chunked(bytes, sizes)))).toEqual(expected);
    }),
  );
});

test('a carriage return before a newline is dropped, and the last line needs no newline', async () => {
  const bytes = Buffer.from('one\r\n\r\n\ntwo\r\nthree');
  expect(await collect(linesOf(chunked(bytes, [4])))).toEqual(['one', '', '', 'two', 'three']);
});

test('lines are numbered as in an editor, including empty ones', async () => {
  const numbers: number[] = [];
  for await (const { number } of linesOf(chunked(Buffer.from('one\n\nthree\nfour'), [3]))) {
    numbers.push(number);
  }
  expect(numbers).toEqual([1, 2, 3, 4]);
});
