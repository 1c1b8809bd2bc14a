import { existsSync, mkdirSync, readdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { moveDirectory } from '../../src/directory/move-directory.ts';

const HOUR_S = 3_600;

/** Creates a partial copy whose data is the given number of hours old. */
function copyIn(folder: string, name: string, ageHours: number, file = 'data.mdb'): string {
  const path = join(folder, name);
  const seconds = Date.now() / 1000 - ageHours * HOUR_S;
  mkdirSync(path);
  writeFileSync(join(path, file), name);
  utimesSync(join(path, file), seconds, seconds);
  utimesSync(path, seconds - HOUR_S, seconds - HOUR_S);
  return path;
}

test("a killed command's partial copy is removed, but those of running commands are kept", async () => {
  const [from, to] = [temporaryFolder(), temporaryFolder()];
  copyIn(to, '2026-01-01T00-00-00.000Z.part', 2);
  const running = '2026-01-02T00-00-00.000Z.part';
  copyIn(to, running, 0.5);
  copyIn(to, 'earlier', 48);
  const moved = await moveDirectory(copyIn(from, 'newest', 0), to);
  expect(moved).toBe(join(to, 'newest'));
  expect(existsSync(join(moved, 'data.mdb'))).toBe(true);
  expect(readdirSync(to).sort()).toEqual([running, 'earlier', 'newest']);
});

test("other programs' partial files are kept, however old they are", async () => {
  const [from, to] = [temporaryFolder(), temporaryFolder()];
  copyIn(to, 'database.part', 48);
  copyIn(to, '2026-01-01T00-00-00.000Z.part', 48, 'gear.step');
  for (const name of ['payment-18.part', '2026-01-02T00-00-00.000Z.part']) {
    writeFileSync(join(to, name), 'keep');
    utimesSync(join(to, name), 0, 0);
  }
  const others = readdirSync(to);
  await moveDirectory(copyIn(from, 'newest', 0), to);
  expect(readdirSync(to).sort()).toEqual([...others, 'newest'].sort());
});
