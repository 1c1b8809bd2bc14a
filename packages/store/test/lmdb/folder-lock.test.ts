import { existsSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Server } from 'node:net';
import os, { hostname } from 'node:os';
import { join, relative } from 'node:path';
import { type FolderLock, lockFolder } from '@cairn/platform/lock';
import { temporaryFolder } from '@cairn/test/support/folder';
import { pretendPlatform } from '@cairn/test/support/pretend-platform';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { downgradeData } from '../../src/compat/downgrade.ts';
import { lockDirectory } from '../../src/lmdb/directory-lock.ts';
import { openLmdbDisk } from '../../src/open-disk.ts';
import { bundleChild, startChild } from '../support/children.ts';

const directory = temporaryFolder(afterAll);

async function taken(folder: string): Promise<FolderLock> {
  const lock = await lockFolder(folder, 0);
  if ('pid' in lock) throw new Error(`held by ${lock.pid}`);
  return lock;
}

describe('a folder lock', () => {
  test('names its holder, and is free after it is released', async () => {
    const folder = join(directory, 'named');
    const lock = await taken(folder);
    const holder = { pid: process.pid, host: hostname().slice(0, 30) };
    expect(await lockFolder(folder, 0)).toEqual(holder);
    const waiting = lockFolder(folder, 20_000);
    await lock.release();
    const second = await waiting;
    expect(second).not.toHaveProperty('pid');
    await (second as FolderLock).release();
    expect(readdirSync(folder)).toEqual([]);
  });

  test('has a socket that every user can probe', async () => {
    const folder = join(directory, 'probed');
    const lock = await taken(folder);
    onTestFinished(() => lock.release());
    const modes = readdirSync(folder).map((name) => statSync(join(folder, name)).mode & 0o222);
    expect(modes).toEqual([0o222]);
  });

  test('is free once its holder is killed', async () => {
    const folder = join(directory, 'killed');
    mkdirSync(folder);
    const program = await bundleChild('folder-user', directory);
    const child = startChild([process.execPath, program, folder, '1', '60000']);
    await expect.poll(() => existsSync(`${folder}/alone`), { timeout: 20_000 }).toBe(true);
    const lockIn = join(folder, 'lock');
    expect(await lockFolder(lockIn, 0)).toMatchObject({ pid: child.process.pid });
    child.process.kill('SIGKILL');
    await child.ended;
    await (await taken(lockIn)).release();
  });

  test('works if the path is too long for a socket address', async () => {
    const folder = join(directory, 'long'.repeat(20), 'long'.repeat(20));
    const lock = await taken(folder);
    expect(await lockFolder(folder, 0)).toMatchObject({ pid: process.pid });
    await lock.release();
  });

  test('is reported as unavailable on a file system without sockets', async () => {
    // Mounting such a file system requires root, so its error is injected.
    vi.spyOn(Server.prototype, 'listen').mockImplementation(() => {
      throw Object.assign(new Error('listen EPERM'), { code: 'EPERM' });
    });
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => void vi.restoreAllMocks());
    await (await taken(join(directory, 'share', 'lock'))).release();
    expect(warn).toHaveBeenCalledWith(expect.stringMatching(/^Cannot lock .*share, .*EPERM/), {
      code: 'LOCK_UNAVAILABLE',
    });
  });

  test('admits one process at a time', async () => {
    const folder = join(directory, 'many');
    mkdirSync(folder);
    const program = await bundleChild('folder-user', directory);
    const command = [process.execPath, program, folder, '15', '1'];
    const children = Array.from({ length: 6 }, () => startChild(command));
    for (const { errors, code } of await Promise.all(children.map(({ ended }) => ended))) {
      expect({ errors, code }).toEqual({ errors: '', code: 0 });
    }
  });

  // When only LMDB's own lock was used, two processes held the lock together in a few of every
  // thousand attempts.
  test('is part of the data directory lock', async () => {
    const data = join(directory, 'data');
    mkdirSync(data);
    const lock = await lockDirectory(data);
    expect(await lockFolder(join(data, 'lock'), 0)).toMatchObject({ pid: process.pid });
    await lock.release();
    await (await taken(join(data, 'lock'))).release();
    expect(readdirSync(join(data, 'lock')).sort()).toEqual(['data.mdb', 'lock.mdb']);
  });

  test('is not mistaken for a data directory, although it contains a data.mdb', async () => {
    const data = join(directory, 'mistaken');
    await (await openLmdbDisk({ directory: data, fatal: () => {} })).close();
    await expect(downgradeData(join(data, 'lock'), () => {})).rejects.toThrow(
      `holds only the lock of the data directory ${data}.`,
    );
    await expect(downgradeData(join(data, 'none'), () => {})).rejects.toThrow('does not exist');
    expect(readdirSync(join(data, 'lock')).sort()).toEqual(['data.mdb', 'lock.mdb']);
  });
});

describe('a folder lock on macOS', () => {
  /**
   * Locks the folder, and checks that a second caller is rejected and that nothing is left over.
   */
  async function expectExclusive(folder: string): Promise<void> {
    pretendPlatform('darwin');
    const lock = await taken(folder);
    const holder = await lockFolder(folder, 0);
    expect(holder).toMatchObject({ pid: process.pid });
    expect(hostname()).toContain(Object(holder).host);
    await lock.release();
    expect(readdirSync(folder)).toEqual([]);
  }

  test.for(['Alexanders-MacBook-Pro.local', '会議室'.repeat(7)])(
    'works with a long temporary directory and the host name %s',
    async (host) => {
      const temporary = join(directory, 'T'.repeat(48));
      mkdirSync(temporary, { recursive: true });
      vi.stubEnv('TMPDIR', temporary);
      vi.spyOn(os, 'hostname').mockReturnValue(host);
      syncBuiltinESMExports();
      onTestFinished(() => {
        vi.unstubAllEnvs();
        vi.restoreAllMocks();
        syncBuiltinESMExports();
      });
      await expectExclusive(join(directory, 'mac'));
      expect(readdirSync(temporary)).toEqual([]);
    },
  );

  test('works with a relative path', async () => {
    await expectExclusive(relative(process.cwd(), join(directory, 'relative')));
  });
});
