/** Reads a file at every point where a reader could interrupt its writer. */
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readCompleteLines, readCompleteText } from './complete-lines.ts';
import { temporaryFolder } from './folder.ts';

test('a line is returned once its line feed is written, even if it is empty or malformed', () => {
  const path = join(temporaryFolder(), 'log');
  const complete: string[] = [];
  for (const line of ['{"port":8080}', '', '{"malformed":', '{"price":{"unit":"€"}}']) {
    for (const byte of Buffer.from(line)) {
      appendFileSync(path, Uint8Array.of(byte));
      expect(readCompleteLines(path)).toEqual(complete);
      expect(readCompleteText(path)).toBe([...complete, ''].join('\n'));
    }
    appendFileSync(path, '\n');
    complete.push(line);
    expect(readCompleteLines(path)).toEqual(complete);
  }
});

test('an offset counts bytes, and may be beyond the end of a rotated file', () => {
  const path = join(temporaryFolder(), 'log');
  writeFileSync(path, '€\nsecond\nthi');
  expect(readCompleteLines(path, Buffer.byteLength('€\n'))).toEqual(['second']);
  expect(readCompleteLines(path, 100)).toEqual([]);
});
