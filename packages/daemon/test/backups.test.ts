import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type BackupCopy, type BackupOutcome, silentLogger } from '@cairn/orderer';
import { DATA_FILE, type FileDisk, lastBackupMs } from '@cairn/store';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { readManifest } from '../src/backup-manifest.ts';
import { OnlineBackups } from '../src/backups.ts';
import { generateEphemeralKey } from '../src/download-protocol.ts';

const directory = temporaryFolder(afterAll);
const MEBIBYTE = 1024 ** 2;
const NAME = '2026-01-01T00-00-00.000Z';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] }));
afterEach(() => void vi.useRealTimers());

/** A disk with 8 MiB to copy and a reserve of 50 MiB. A copy runs until the test ends it. */
function setUp(freeMiB: number) {
  const sizes = { freeMiB, diskMiB: 108 };
  let finish = (): void => {};
  let onCopying = (): void => {};
  const copying = new Promise<void>((resolve) => {
    onCopying = resolve;
  });
  const copyTo = vi.fn<FileDisk['copyTo']>(
    (_path, _onProgress, signal) =>
      new Promise((resolve, reject) => {
        finish = resolve;
        onCopying();
        signal?.addEventListener('abort', () => reject(signal.reason));
      }),
  );
  const backups = new OnlineBackups(directory, 50 * MEBIBYTE, {
    copyTo,
    freeBytes: () => sizes.freeMiB * MEBIBYTE,
    diskBytes: () => sizes.diskMiB * MEBIBYTE,
    reusableBytes: () => 100 * MEBIBYTE,
  });
  const backUp = (offered: string | null = null) =>
    new Promise<BackupOutcome>((resolve) => backups.create(offered, resolve));
  const advance = async (copiedMiB: number, grownMiB: number): Promise<void> => {
    await copying;
    Object.assign(sizes, { freeMiB: freeMiB - copiedMiB - grownMiB, diskMiB: 108 + grownMiB });
    copyTo.mock.lastCall![1]!(copiedMiB * MEBIBYTE, 8 * MEBIBYTE);
    vi.advanceTimersToNextTimer();
  };
  return { sizes, copyTo, backups, backUp, advance, finish: () => copying.then(() => finish()) };
}

test('a backup that failed for lack of space succeeds once space is available', async () => {
  const { sizes, copyTo, backUp, finish } = setUp(57);
  expect(await backUp()).toEqual({ fault: expect.stringMatching(/no room.* 8 MiB for the copy/) });
  expect(copyTo).not.toHaveBeenCalled();
  expect(lastBackupMs(directory)).toBeNull();
  sizes.freeMiB = 58;
  const outcome = backUp();
  await finish();
  expect(await outcome).toHaveProperty('path', expect.stringContaining(join(directory, 'backups')));
});

test('a copy is recorded only on request, and can be described and discarded', async () => {
  const { backUp, finish } = setUp(100);
  const outcome = backUp();
  await finish();
  const copy = (await outcome) as BackupCopy;
  expect(lastBackupMs(directory)).toBeNull();
  copy.record();
  expect(lastBackupMs(directory)).toBeGreaterThan(0);
  mkdirSync(copy.path);
  copy.describe({ channels: [], missing: ['trade'] });
  expect(readManifest(copy.path)).toMatchObject({ missing: ['trade'] });
  expect(await new Promise((resolve) => copy.discard(resolve))).toBeNull();
  // A copy that has been moved away must not come back as an empty directory.
  copy.describe({ channels: [] });
  expect(existsSync(copy.path)).toBe(false);
});

test('an abandoned copy is deleted before the free space is checked', async () => {
  const abandoned = join(directory, 'backups', `${NAME}.part`);
  mkdirSync(abandoned, { recursive: true });
  expect(await setUp(57).backUp()).toHaveProperty('fault');
  expect(existsSync(abandoned)).toBe(false);
});

test('a backup reports its progress, and survives an early burst of growth', async () => {
  const { backups, backUp, advance, finish } = setUp(100);
  const outcome = backUp();
  await advance(1, 10);
  expect(backups.progress).toMatchObject({ doneBytes: MEBIBYTE, totalBytes: 8 * MEBIBYTE });
  await advance(4, 20);
  await finish();
  expect(await outcome).toHaveProperty('path');
  expect(backups.progress).toBeNull();
});

test.each([
  ['the rest of the copy would use the reserve', 1, 43, /cancelled.* 7 MiB for the copy plus a/],
  ['the growth would use the reserve at its rate', 2, 11, /cancelled.* 33 MiB for the data file/],
])('a backup is cancelled if %s', async (_, copiedMiB, grownMiB, fault) => {
  const { backUp, advance } = setUp(100);
  const outcome = backUp();
  await advance(copiedMiB, grownMiB);
  expect(await outcome).toEqual({ fault: expect.stringMatching(fault) });
});

test('a backup on another volume needs only the reserve on the data volume', async ({ skip }) => {
  const hasVolume = existsSync('/dev/shm') && statSync('/dev/shm').dev !== statSync(directory).dev;
  skip(!hasVolume, 'needs a second file system');
  const volume = mkdtempSync('/dev/shm/cairn-backups-');
  onTestFinished(() => rmSync(volume, { recursive: true }));
  mkdirSync(join(volume, `${NAME}.part`));
  const { backUp, finish } = setUp(50);
  const outcome = backUp(join(volume, `${NAME}.part`));
  await finish();
  expect(await outcome).toHaveProperty('path', join(volume, NAME));
});

test('a request can choose only an empty directory that was created for a backup', async () => {
  const { backUp, copyTo } = setUp(100);
  const [other, used] = [join(directory, 'other.part'), join(directory, 'used', `${NAME}.part`)];
  for (const path of [other, used]) mkdirSync(path, { recursive: true });
  writeFileSync(join(used, 'data.mdb'), '');
  for (const path of [other, used, join(directory, `${NAME}.part`), '']) {
    expect(await backUp(path)).toEqual({ fault: expect.stringContaining('not an empty backup') });
  }
  expect(copyTo).not.toHaveBeenCalled();
});

/** Copies 8 MiB for a download, with a reserve of 50 MiB. `warn` receives any failure. */
async function startDownload(freeMiB: number) {
  const sizes = { freeMiB };
  const warn = vi.fn();
  const disk = {
    async copyTo(path: string) {
      mkdirSync(path, { recursive: true });
      writeFileSync(join(path, DATA_FILE), 'blocks');
    },
    freeBytes: () => sizes.freeMiB * MEBIBYTE,
    diskBytes: () => 8 * MEBIBYTE,
    reusableBytes: () => 0,
  };
  const { downloads } = new OnlineBackups(directory, 50 * MEBIBYTE, disk, {
    ...silentLogger,
    warn,
  });
  const [signer, caller] = [generateEphemeralKey(), generateEphemeralKey()];
  const download = downloads.open({ signer, callerKey: caller.publicKey, payloadBytesMax: 65_536 });
  onTestFinished(() => download.fail('The test has finished.'));
  await new Promise<void>((resolve) => download.copy(resolve));
  return { sizes, warn };
}

test('a download is cancelled before the free space falls to the reserve', async () => {
  const { sizes, warn } = await startDownload(200);
  sizes.freeMiB = 114;
  vi.advanceTimersToNextTimer();
  expect(warn).not.toHaveBeenCalled();
  sizes.freeMiB = 113;
  vi.advanceTimersToNextTimer();
  expect(warn).toHaveBeenCalledWith(
    { code: 'BACKUP_FAILED' },
    expect.stringContaining('cancelled'),
  );
});

test('a download is rejected if it would be cancelled right after its copy', async () => {
  const { warn } = await startDownload(121);
  expect(warn).toHaveBeenCalledWith(
    { code: 'BACKUP_FAILED' },
    expect.stringContaining('a reserve of 114 MiB'),
  );
});
