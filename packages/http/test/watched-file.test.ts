import { utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterEach, expect, test, vi } from 'vitest';
import { WatchedFile } from '../src/watched-file.ts';

afterEach(() => void vi.useRealTimers().restoreAllMocks());

const skipOneHour = () => vi.setSystemTime(Date.now() + 3_600_000);

function watch(text: string) {
  const path = join(temporaryFolder(), 'file');
  const write = (content: string): void => {
    writeFileSync(path, content);
    utimesSync(path, 1, 1);
  };
  write(text);
  return { file: new WatchedFile(path, (content) => content), write };
}

test('an unchanged file is read again only after a failure, which is reported once', () => {
  const { file } = watch('one');
  skipOneHour();
  // Every read checks the decoded bytes, and can fail there without a change to the file.
  const read = vi.spyOn(Buffer.prototype, 'subarray').mockImplementation(() => {
    throw new Error('EMFILE');
  });
  const failures = [file.refresh(), file.refresh(), `${file.content}`];
  read.mockReset();
  expect(failures).toEqual([true, false, 'Error: EMFILE']);
  expect([file.refresh(), file.content]).toEqual([true, 'one']);
  read.mockClear();
  expect(file.refresh()).toBe(false);
  expect(read).not.toHaveBeenCalled();
});

test('a copy that preserves the size and the modification time is noticed', () => {
  const { file, write } = watch('one');
  file.refresh();
  write('two');
  skipOneHour();
  expect([file.refresh(), file.content]).toEqual([true, 'two']);
});
