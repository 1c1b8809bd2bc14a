import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
} from 'node:fs';
import { createServer, Server } from 'node:net';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { openLmdbDisk, verifyStore } from '../../src/index.ts';
import { bundleChild, startChild } from '../support/children.ts';
import { nextWrite, openStore } from '../support/fixture.ts';

const directory = temporaryFolder(afterAll);
const open = (data: string, readOnly = false) =>
  openLmdbDisk({ directory: data, mapBytes: 2 ** 32, fatal, readOnly });

describe('a data directory', () => {
  test('can be opened only once at a time in a process, and again after closing', async () => {
    const data = `${directory}/once`;
    const disk = await open(data);
    await expect(open(data)).rejects.toMatchObject({
      code: 'DATA_DIRECTORY_IN_USE',
      details: { pid: process.pid, path: data },
    });
    await expect(open(`${data}/../once`, true)).rejects.toThrow(
      `in use by process ${process.pid}: stop it first`,
    );
    await disk.close();
    await (await open(data)).close();
  });

  test('that is in use is rejected with the pid of the process that holds it, and is free once that process is killed', async () => {
    const data = `${directory}/other`;
    const writer = await bundleChild('writer', directory);
    let begun = () => {};
    const ready = new Promise<void>((resolve) => {
      begun = resolve;
    });
    const child = startChild([process.execPath, writer, data, '1000000', '1'], {}, () => begun());
    await ready;
    await expect(open(data)).rejects.toMatchObject({
      code: 'DATA_DIRECTORY_IN_USE',
      details: { pid: child.process.pid },
    });
    child.process.kill('SIGKILL');
    await child.ended;
    await (await open(data)).close();
  });

  test('that several processes open concurrently is held by one of them', async () => {
    const data = `${directory}/race`;
    const writer = await bundleChild('writer', directory);
    const command = [process.execPath, writer, data, '1000000', '1'];
    const winners: number[] = [];
    const children = Array.from({ length: 6 }, (_, at) =>
      startChild(command, {}, (text) => {
        if (text.startsWith('begin')) winners.push(at);
      }),
    );
    const ended = children.map(({ ended: end }, at) => end.then(() => at));
    const losers = new Set<number>();
    while (losers.size < children.length - 1) {
      losers.add(await Promise.race(ended.filter((_, at) => !losers.has(at))));
    }
    await expect.poll(() => winners.length, { timeout: 20_000 }).toBe(1);
    expect(losers).not.toContain(winners[0]);
    children[winners[0]!]!.process.kill('SIGKILL');
    for (const { errors } of await Promise.all(children.map((child) => child.ended))) {
      if (errors !== '') expect(errors).toContain('DATA_DIRECTORY_IN_USE');
    }
    await (await open(data)).close();
  });

  test.skipIf(process.platform !== 'linux')(
    'is locked by a file inside it, which no other user can reach',
    async () => {
      const data = `${directory}/private`;
      await (await open(data)).close();
      expect(statSync(`${data}/lock`).mode & 0o777).toBe(0o700);
      for (const name of readdirSync(`${data}/lock`)) {
        expect(statSync(`${data}/lock/${name}`).mode & 0o077).toBe(0);
      }
      // Earlier versions locked a name that any user of the machine could take.
      const stats = statSync(data, { bigint: true });
      const name = `cairn-data-${stats.dev.toString(16)}-${stats.ino.toString(16)}`;
      const squatter = createServer().listen({ path: `\0${name}`, exclusive: true });
      await once(squatter, 'listening');
      await (await open(data)).close();
      squatter.close();
    },
  );

  test('is inspected without changing a byte', async () => {
    const data = `${directory}/inspected`;
    const disk = await open(data);
    const channel = await openStore(disk);
    await new Promise<void>((done) => channel.store.commit([nextWrite(channel, 1)], done));
    await disk.close();
    const before = readFileSync(`${data}/data.mdb`);
    const inspected = await open(data, true);
    expect([...verifyStore(inspected)].filter(({ type }) => type === 'block')).toHaveLength(2);
    expect(() => inspected.commit([], () => {})).toThrow(/read-only/);
    await inspected.close();
    expect(Buffer.compare(readFileSync(`${data}/data.mdb`), before)).toBe(0);
  });

  test('can be inspected and restored if it is read-only or belongs to another user', async () => {
    const data = `${directory}/foreign`;
    const disk = await open(data);
    const channel = await openStore(disk);
    await new Promise<void>((done) => channel.store.commit([nextWrite(channel, 1)], done));
    await disk.close();
    rmSync(`${data}/lock`, { recursive: true });
    const program = await bundleChild('foreign-reader', directory);
    const to = `${directory}/restored`;
    mkdirSync(to);
    if (process.getuid?.() === 0) chownSync(to, 65_534, 65_534);
    chmodSync(directory, 0o755);
    for (const name of ['data.mdb', 'lock.mdb']) chmodSync(`${data}/${name}`, 0o444);
    chmodSync(data, 0o555);
    const { output, errors } = await startChild([process.execPath, program, data, to]).ended;
    chmodSync(data, 0o755);
    expect(errors).toBe('');
    expect(output).toBe('2\n');
    await (await open(to)).close();
  });

  test("is inspected unlocked without touching LMDB's lock file", async () => {
    const data = `${directory}/shared`;
    const disk = await open(data);
    const channel = await openStore(disk);
    await new Promise<void>((done) => channel.store.commit([nextWrite(channel, 1)], done));
    const program = await bundleChild('foreign-reader', directory);
    for (const path of [directory, data]) chmodSync(path, 0o755);
    for (const name of ['data.mdb', 'lock.mdb']) chmodSync(`${data}/${name}`, 0o666);
    chmodSync(`${data}/lock`, 0o000);
    const before = readFileSync(`${data}/lock.mdb`);
    const to = `${directory}/shared-copy`;
    mkdirSync(to);
    if (process.getuid?.() === 0) chownSync(to, 65_534, 65_534);
    const { output, errors } = await startChild([process.execPath, program, data, to]).ended;
    const after = readFileSync(`${data}/lock.mdb`);
    chmodSync(`${data}/lock`, 0o700);
    await disk.close();
    expect([output, errors]).toEqual(['2\n', '']);
    expect(after.equals(before)).toBe(true);
  });

  test('that is a backup is inspected without a socket, and gains no file', async () => {
    const [data, backup] = [`${directory}/original`, `${directory}/backup`];
    const disk = await open(data);
    await openStore(disk);
    await disk.copyTo(backup);
    await disk.close();
    const listen = vi.spyOn(Server.prototype, 'listen');
    onTestFinished(() => listen.mockRestore());
    const inspected = await open(backup, true);
    expect([...verifyStore(inspected)].filter(({ type }) => type === 'block')).toHaveLength(1);
    await inspected.close();
    expect(listen).not.toHaveBeenCalled();
    expect(readdirSync(backup)).toEqual(['data.mdb']);
  });

  test.each(['EIO', 'EPERM'])(
    'that has the lock of an earlier reader is inspected where sockets fail with %s',
    async (code) => {
      const data = `${directory}/socketless-${code}`;
      await (await open(data)).close();
      rmSync(`${data}/lock.mdb`);
      const listen = vi.spyOn(Server.prototype, 'listen').mockImplementation(() => {
        throw Object.assign(new Error(code), { code, syscall: 'listen' });
      });
      const warn = vi.spyOn(process, 'emitWarning');
      onTestFinished(() => void vi.restoreAllMocks());
      await (await open(data, true)).close();
      expect(listen).toHaveBeenCalled();
      expect(warn).not.toHaveBeenCalled();
      expect(readdirSync(data).sort()).toEqual(['data.mdb', 'lock']);
    },
  );

  test('that does not exist is created for writing, but not for inspection', async () => {
    await expect(open(`${directory}/nowhere`, true)).rejects.toMatchObject({
      code: 'DATA_FILE_UNUSABLE',
    });
    expect(existsSync(`${directory}/nowhere`)).toBe(false);
    await (await open(`${directory}/some/where.new`)).close();
    expect(existsSync(`${directory}/some/where.new/data.mdb`)).toBe(true);
  });
});
