/** The first release locked data directories differently. */
import { once } from 'node:events';
import { existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, expect, test } from 'vitest';
import { storeKey } from '../../src/format/keys.ts';
import { bytes, fields, put, u32 } from '../../src/format/records.ts';
import { openDataDirectory, openLmdbDisk } from '../../src/index.ts';

const directory = temporaryFolder(afterAll);
const isLinux = process.platform === 'linux';

test.runIf(isLinux)(
  'the data directory of a running first-release orderer is not opened',
  async () => {
    const path = join(directory, 'data');
    mkdirSync(path);
    const options = { directory: path, mapBytes: 2 ** 30, fatal };
    await (await openLmdbDisk(options)).close();
    // Take the lock as that orderer does at startup.
    const { dev, ino } = statSync(path, { bigint: true });
    const lock = createServer();
    lock.listen(`\0cairn-data-${dev.toString(16)}-${ino.toString(16)}`);
    await once(lock, 'listening');
    writeFileSync(join(path, 'orderer.pid'), '4711\n');
    const inUse = { code: 'DATA_DIRECTORY_IN_USE', details: { pid: 4711, path } };
    await expect(openLmdbDisk(options)).rejects.toMatchObject(inUse);
    await expect(openLmdbDisk({ ...options, readOnly: true })).rejects.toMatchObject(inUse);
    lock.close();
    await once(lock, 'close');
    // The orderer was killed. Its lock file alone locks nothing.
    expect(existsSync(join(path, 'orderer.pid'))).toBe(true);
    await (await openLmdbDisk(options)).close();
    await (await openLmdbDisk(options)).close();
  },
);

test.runIf(isLinux)(
  'data is not migrated if a first-release orderer starts in the meantime',
  async () => {
    const path = join(directory, 'old');
    const disk = await openLmdbDisk({ directory: path, fatal });
    const form = fields({ formatVersion: u32, directory: bytes(8), channelCount: u32 });
    const store = { formatVersion: 1, directory: new Uint8Array(8), channelCount: 0 };
    await new Promise<void>((resolve) => disk.commit([put(storeKey(), form, store)], resolve));
    await disk.close();
    const { dev, ino } = statSync(path, { bigint: true });
    const lock = createServer();
    lock.listen(`\0cairn-data-${dev.toString(16)}-${ino.toString(16)}`);
    await once(lock, 'listening');
    const options = {
      directory: path,
      fatal,
      /** This option is read after the directory is locked and before the data is read. */
      get stallMs() {
        writeFileSync(join(path, 'orderer.pid'), '4711\n');
        return 30_000;
      },
    };
    const ports = {
      wallMs: () => 0,
      setAside: () => {},
      migrated: () => {},
      numbers: () => ({ known: 1, fresh: 2 }),
    };
    const opened = openDataDirectory(options, ports);
    await expect(opened).rejects.toMatchObject({ code: 'DATA_DIRECTORY_IN_USE' });
    lock.close();
  },
);
