import { existsSync, mkdirSync, readdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryFolder } from '../../../../test/support/folder.ts';
import { moveDirectory } from '../../src/directory/move-directory.ts';

const HOUR_S = 3_600;

/** Creates a partial copy whose data is the given number of hours old. */
function copyIn(folder: string, name: string, ageHours: number): string {
  const path = join(folder, name);
  const seconds = Date.now() / 1000 - ageHours * HOUR_S;
  mkdirSync(path);
  writeFileSync(join(path, 'data.mdb'), name);
  utimesSync(join(path, 'data.mdb'), seconds, seconds);
  utimesSync(path, seconds - HOUR_S, seconds - HOUR_S);
  return path;
}

test("a killed command's partial copy is removed, but those of running commands are kept", async () => {
  const [from, to] = [temporaryFolder(), temporaryFolder()];
  copyIn(to, 'killed.part', 2);
  copyIn(to, 'running.part', 0.5);
  copyIn(to, 'earlier', 48);
  const moved = await moveDirectory(copyIn(from, 'newest', 0), to);
  expect(moved).toBe(join(to, 'newest'));
  expect(existsSync(join(moved, 'data.mdb'))).toBe(true);
  expect(readdirSync(to).sort()).toEqual(['earlier', 'newest', 'running.part']);
});
