/** A crash counts as a mere kill only if there is evidence that it lost no write. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from '@cairn/platform/files';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { MountState } from '../../src/lmdb/mount-state.ts';
import {
  OpenMarker,
  REPEATED_CRASH_WINDOW_MS,
  readPreviousRun,
} from '../../src/lmdb/open-marker.ts';

let mount: MountState | null;
const setMount = (state: MountState | null): void => {
  mount = state;
};

const root = temporaryFolder(afterAll);
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(`${root}/data-`);
  writeFileSync(`${directory}/data.mdb`, 'data');
  setMount({ id: 'first', errors: 2 });
});
afterEach(() => void vi.useRealTimers());

function start(): OpenMarker {
  const marker = new OpenMarker(directory);
  marker.opened(mount);
  return marker;
}

test('a clean stop leaves no files', () => {
  start().close();
  expect(readPreviousRun(directory, mount)).toBe('closed');
  expect(readdirSync(directory)).toEqual(['data.mdb']);
});

test('a kill leaves the empty marker that release 0.12 expects', () => {
  start();
  expect(readPreviousRun(directory, mount)).toBe('killed');
  expect(readFileSync(`${directory}/open`, 'utf8')).toBe('');
});

test.each([
  ['a reboot or a new mount', 'interrupted', () => setMount({ id: 'second', errors: 0 })],
  ['an error that only the kernel recorded', 'suspect', () => setMount({ id: 'first', errors: 3 })],
  ['a run of release 0.12', 'suspect', () => writeFile(`${directory}/open`, '')],
  ['a new data file', 'suspect', () => writeFile(`${directory}/data.mdb`, 'data')],
  ['a missing stamp', 'suspect', () => rmSync(`${directory}/open.stamp`)],
  ['a torn stamp', 'suspect', () => writeFileSync(`${directory}/open.stamp`, '{"files":')],
])('a crash with %s counts as %s', (_name, expected, change) => {
  start();
  change();
  expect(readPreviousRun(directory, mount)).toBe(expected);
});

test('a mount that cannot be identified never counts as the same mount', () => {
  setMount(null);
  start();
  expect(readPreviousRun(directory, mount)).toBe('interrupted');
});

test('a copy is suspect, even if it overwrites the original files', async () => {
  start();
  cpSync(directory, `${root}/copy`, { recursive: true, preserveTimestamps: true });
  expect(readPreviousRun(`${root}/copy`, mount)).toBe('suspect');
  // File times advance in ticks, so an immediate copy can get the original's change time.
  await vi.waitFor(() => {
    for (const name of readdirSync(directory))
      writeFileSync(`${directory}/${name}`, readFileSync(`${root}/copy/${name}`));
    expect(readPreviousRun(directory, mount)).toBe('suspect');
  }, 5_000);
});

test('an error is recorded immediately, and outlasts a clean stop', () => {
  const marker = start();
  marker.markSuspect();
  expect(readPreviousRun(directory, mount)).toBe('suspect');
  marker.close();
  expect(readPreviousRun(directory, mount)).toBe('suspect');
});

test.each([
  ['killed', 'no error', () => {}],
  ['suspect', 'an error', (marker: OpenMarker) => marker.markSuspect()],
  ['suspect', 'a kernel error', () => setMount({ id: 'first', errors: 3 })],
])('a second crash counts as repeated, and later as %s after %s', (expected, _name, change) => {
  vi.useFakeTimers();
  start();
  change(start());
  vi.advanceTimersByTime(REPEATED_CRASH_WINDOW_MS - 1);
  expect(readPreviousRun(directory, mount)).toBe('crashedAgain');
  vi.advanceTimersByTime(1);
  expect(readPreviousRun(directory, mount)).toBe(expected);
});
