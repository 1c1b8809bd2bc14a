import { existsSync, mkdirSync, readdirSync, readlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { asBackupWriter, removeAbandonedBackups } from '../../src/lmdb/backup-writers.ts';

const UNUSED_PID = 2 ** 31 - 1;
const nameOf = (day: number) => `2026-01-0${day}T00-00-00.000Z.part`;

async function markerOfExitedWriter(copy: string): Promise<string> {
  const folder = temporaryFolder();
  const [marker] = await asBackupWriter(join(folder, copy), async () => readdirSync(folder));
  return marker!.replace(`.${process.pid}@`, `.${UNUSED_PID}@`);
}

test.each([false, true])(
  'only copies without a live writer are deleted (isOwn: %s)',
  async (isOwn) => {
    const folder = temporaryFolder();
    const [live, exited, remote, unmarked] = [nameOf(1), nameOf(2), nameOf(3), nameOf(4)];
    const unrelated = ['2026-01-05T00-00-00.000Z', 'download.part'];
    for (const name of [live, exited, remote, unmarked, ...unrelated])
      mkdirSync(join(folder, name));
    const remoteMarker = `${remote}.${UNUSED_PID}@another-machine.writer`;
    for (const marker of [remoteMarker, await markerOfExitedWriter(exited)])
      writeFileSync(join(folder, marker), '');
    await asBackupWriter(join(folder, live), () => removeAbandonedBackups(folder, { isOwn }));
    const kept = [live, remote, remoteMarker, ...(isOwn ? [] : [unmarked]), ...unrelated];
    expect(readdirSync(folder).sort()).toEqual(kept);
  },
);

test.runIf(existsSync('/proc/self/ns/pid'))(
  'a copy is kept if its writer is in another container with the same host name',
  async () => {
    const [folder, copy] = [temporaryFolder(), nameOf(1)];
    const namespace = readlinkSync('/proc/self/ns/pid').replace(/\D/g, '');
    const marker = (await markerOfExitedWriter(copy)).replace(namespace, '1');
    mkdirSync(join(folder, copy));
    writeFileSync(join(folder, marker), '');
    await removeAbandonedBackups(folder);
    expect(readdirSync(folder).sort()).toEqual([copy, marker]);
  },
);
