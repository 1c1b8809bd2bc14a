/** Files of an archive on file systems that can do less than a disk. */
import {
  chownSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { pinArchiveDirectory } from '../src/archive-id.ts';
import { ArchiveWriter } from '../src/files.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'cairn-written-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
});

const pieces = (...texts: readonly string[]) => texts.map((text) => Buffer.from(text));

/** As Mountpoint for Amazon S3 answers, and a full disk. */
const failing = (code: string) => {
  let tries = 0;
  const rename = async (): Promise<void> => {
    tries += 1;
    throw Object.assign(new Error(code), { code, syscall: 'rename' });
  };
  return { rename, tries: () => tries };
};

test('are written under their names where nothing can be renamed, without asking for the blocks twice', async () => {
  const { rename, tries } = failing('ENOSYS');
  const writer = new ArchiveWriter(rename);
  let gathered = 0;
  const gather =
    (...texts: readonly string[]) =>
    async () => {
      gathered += 1;
      return pieces(...texts);
    };
  await writer.write(join(folder, 'blocks', '000'), gather('lengths', 'block 0', 'block 1'));
  await writer.write(join(folder, 'checkpoint'), gather('a longer first one'));
  await writer.write(join(folder, 'checkpoint'), gather('second'));
  expect(readFileSync(join(folder, 'blocks', '000'), 'utf8')).toBe('lengthsblock 0block 1');
  expect(readFileSync(join(folder, 'checkpoint'), 'utf8')).toBe('second');
  expect(readdirSync(folder, { recursive: true }).toSorted()).toEqual([
    'blocks',
    'blocks/000',
    'checkpoint',
  ]);
  expect([tries(), gathered]).toEqual([1, 3]);
});

test('stay as they were if a disk that can rename has failed', async () => {
  const path = join(folder, 'checkpoint');
  writeFileSync(path, 'first');
  const { rename } = failing('ENOSPC');
  const written = new ArchiveWriter(rename).write(path, async () => pieces('second'));
  await expect(written).rejects.toMatchObject({ code: 'ENOSPC' });
  expect(readdirSync(folder)).toEqual(['checkpoint']);
  expect(readFileSync(path, 'utf8')).toBe('first');
});

test.runIf(process.getuid?.() === 0).each([
  ['can rename', undefined],
  ['cannot rename', failing('ENOSYS').rename],
])('belong to the owner of an archive that %s, if root writes them', async (_, rename) => {
  chownSync(folder, 65_534, 65_534);
  await pinArchiveDirectory(folder);
  await new ArchiveWriter(rename).write(join(folder, 'id/blocks/000'), async () => pieces('x'));
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  expect(names).toHaveLength(4);
  expect(names.filter((name) => statSync(join(folder, name)).uid !== 65_534)).toEqual([]);
});
