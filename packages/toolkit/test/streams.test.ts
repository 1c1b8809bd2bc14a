import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { readAtMost } from '../src/streams.ts';

const streamOf = (...texts: string[]) => Readable.from(texts.map((text) => Buffer.from(text)));

test('a stream of exactly the limit is read in full', async () => {
  expect(await readAtMost(streamOf('ab', 'cd'), 4)).toEqual(Buffer.from('abcd'));
});

test('a longer stream is canceled', async () => {
  const stream = streamOf('ab', 'cd', 'ef');
  expect(await readAtMost(stream, 3)).toBeNull();
  expect(stream.destroyed).toBe(true);
});
