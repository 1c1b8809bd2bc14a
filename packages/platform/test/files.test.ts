import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { temporaryFolder } from '@cairn/test/support/folder';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  cloneFile,
  createFile,
  makeDirectory,
  movePath,
  openFile,
  overwriteFile,
  removeFile,
  removeTree,
  withSafeFiles,
  writeFile,
  writeLargeFile,
  writeOutput,
} from '../src/files/index.ts';
import { readTextFile } from '../src/text.ts';

const NOBODY = 65_534;
const isRoot = process.getuid?.() === 0;

let folder: string;
beforeEach(() => {
  folder = temporaryFolder();
});
const at = (...names: string[]): string => join(folder, ...names);
const read = (...names: string[]): string => fs.readFileSync(at(...names), 'utf8');
const modeOf = (name: string): number => fs.statSync(at(name)).mode & 0o777;

function applyMocks(): void {
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
}

/** Makes a system call fail, in both its synchronous and asynchronous forms. */
function failWith(syscall: 'rename' | 'fsync', code: string): void {
  const error = Object.assign(new Error(code), { code, syscall });
  vi.spyOn(fs, `${syscall}Sync`).mockImplementation(() => {
    throw error;
  });
  if (syscall === 'rename') vi.spyOn(fs.promises, 'rename').mockRejectedValue(error);
  else vi.spyOn(fs, 'fsync').mockImplementation((_, done) => done(error));
  applyMocks();
}

const writers = {
  writeFile: async (path: string, content: string) => writeFile(path, content),
  writeLargeFile: (path: string, content: string) =>
    writeLargeFile(path, async () => [...content].map((each) => Buffer.from(each))),
};

describe.each(Object.entries(writers))('%s', (_, write) => {
  test('keeps the mode of the file that it replaces, and a link to the file', async () => {
    await write(at('new/file'), 'old');
    fs.chmodSync(at('new/file'), 0o640);
    fs.symlinkSync('new/file', at('link'));
    await write(at('link'), 'new');
    expect([read('new/file'), modeOf('new/file')]).toEqual(['new', 0o640]);
    expect(fs.readdirSync(at('new'))).toEqual(['file']);
  });

  test('writes under the final name on a file system that cannot rename', async () => {
    failWith('rename', 'ENOSYS');
    await write(at('file'), 'a longer first text');
    await write(at('file'), 'second');
    expect([fs.readdirSync(folder), read('file')]).toEqual([['file'], 'second']);
  });

  test.each([
    ['rename', 'ENOSPC'],
    ['fsync', 'EIO'],
  ] as const)(
    'keeps the old file and names it in the error if %s fails with %s',
    async (syscall, code) => {
      fs.writeFileSync(at('file'), 'old');
      failWith(syscall, code);
      await expect(write(at('file'), 'new')).rejects.toThrow(/^Cannot write .*\/file: /);
      expect([fs.readdirSync(folder), read('file')]).toEqual([['file'], 'old']);
    },
  );

  test('accepts a file system that does not support syncing', async () => {
    failWith('fsync', 'ENOTSUP');
    await write(at('new/file'), 'new');
    expect(read('new/file')).toBe('new');
  });

  test.runIf(isRoot)('as root, keeps the owner of a file or directory', async () => {
    fs.chownSync(folder, NOBODY, NOBODY);
    await write(at('new/file'), 'x');
    expect(['new', 'new/file'].map((name) => fs.statSync(at(name)).uid)).toEqual([NOBODY, NOBODY]);
    for (const id of [1, 0]) {
      fs.chownSync(at('new/file'), id, 2);
      await write(at('new/file'), 'y');
      expect(fs.statSync(at('new/file'))).toMatchObject({ uid: id, gid: 2 });
    }
  });
});

test('a write deletes the temporary files of killed processes, and no others', () => {
  const { pid: ended } = spawnSync('true');
  const others = [
    `key.${process.ppid}-0123abcd.tmp`,
    `other.${ended}-0123abcd.tmp`,
    `key.${ended}.tmp`,
    `key.${ended}-12.tmp`,
  ];
  for (const name of [`key.${ended}-0123abcd.tmp`, ...others]) {
    fs.writeFileSync(at(name), 'ha');
  }
  writeFile(at('key'), 'secret', { mode: 0o600 });
  expect(fs.readdirSync(folder).sort()).toEqual(['key', ...others].sort());
  expect([read('key'), modeOf('key')]).toEqual(['secret', 0o600]);
});

test('a pipe or device is written directly, and a directory is rejected', async () => {
  execFileSync('mkfifo', [at('pipe')]);
  const reader = spawn('cat', [at('pipe')]);
  writeFile(at('pipe'), 'piped');
  expect(await text(reader.stdout)).toBe('piped');
  writeFile('/dev/null', 'x');
  expect(fs.statSync('/dev/null').isCharacterDevice()).toBe(true);
  expect(() => writeFile(folder, 'x')).toThrow(/it is a directory/);
});

test('a file that cannot be renamed is kept if its new content cannot be gathered', async () => {
  failWith('rename', 'ENOSYS');
  await writers.writeLargeFile(at('file'), 'last copy');
  const pruned = () => Promise.reject(new Error('pruned'));
  await expect(writeLargeFile(at('file'), pruned)).rejects.toThrow('pruned');
  expect(read('file')).toBe('last copy');
});

test('a large write deletes its own abandoned partial files, and no others', async () => {
  const others = ['database.tar.001.part', 'file.part'];
  for (const name of [`file.${randomUUID()}.part`, ...others]) {
    fs.writeFileSync(at(name), 'old');
    fs.utimesSync(at(name), 0, 0);
  }
  await writers.writeLargeFile(at('file'), 'new');
  expect(fs.readdirSync(folder).sort()).toEqual(['file', ...others].sort());
});

test.each(['a', 'w'])('output to a descriptor opened with "%s" keeps the other lines', (flags) => {
  const descriptor = fs.openSync(at('job.log'), flags);
  onTestFinished(() => fs.closeSync(descriptor));
  fs.symlinkSync(`/dev/fd/${descriptor}`, at('stdout'));
  fs.writeSync(descriptor, 'earlier\n');
  writeOutput(at('stdout'), 'proof\n');
  fs.writeSync(descriptor, 'later\n');
  expect(read('job.log')).toBe('earlier\nproof\nlater\n');
});

test.runIf(process.platform === 'linux')("output is appended to another process's log", () => {
  fs.writeFileSync(at('job.log'), 'earlier\n');
  const log = fs.openSync(at('job.log'), 'a');
  const other = spawn('cat', { stdio: ['pipe', log, 'ignore'] });
  onTestFinished(() => void other.kill());
  fs.closeSync(log);
  writeOutput(`/proc/${other.pid}/fd/1`, 'proof\n');
  expect(read('job.log')).toBe('earlier\nproof\n');
});

test('a mount point is overwritten with output, but never with data that must be atomic', () => {
  fs.writeFileSync(at('file'), 'a longer text');
  failWith('rename', 'EBUSY');
  expect(() => writeFile(at('file'), 'state')).toThrow(/it is a mount point/);
  expect(read('file')).toBe('a longer text');
  writeOutput(at('file'), 'proof');
  expect([fs.readdirSync(folder), read('file')]).toEqual([['file'], 'proof']);
});

/** Runs `work` without root's exemption from file permissions. */
function unprivileged(work: () => void): void {
  if (!isRoot) return work();
  fs.chownSync(folder, NOBODY, NOBODY);
  process.seteuid!(NOBODY);
  try {
    work();
  } finally {
    process.seteuid!(0);
  }
}

test('a private directory does not make its new parents private', () => {
  makeDirectory(at('ordinary'));
  makeDirectory(at('cairn/orderer1'), 0o700);
  expect([modeOf('cairn'), modeOf('cairn/orderer1')]).toEqual([modeOf('ordinary'), 0o700]);
});

test('files are written and moved into a directory that cannot be read', () => {
  unprivileged(() => {
    fs.mkdirSync(at('drop'), 0o300);
    writeOutput(at('drop/proof'), 'proof');
    writeFile(at('backup/data'), 'blocks');
    movePath(at('backup'), at('drop/backup'));
    makeDirectory(at('drop/new'));
  });
  fs.chmodSync(at('drop'), 0o700);
  expect([read('drop/proof'), read('drop/backup/data')]).toEqual(['proof', 'blocks']);
});

test('output overwrites a writable file in a directory that is not writable', () => {
  unprivileged(() => {
    writeFile(at('fixed/proof'), 'a longer text');
    fs.chmodSync(at('fixed'), 0o500);
    writeOutput(at('fixed/proof'), 'proof');
    expect(() => writeOutput(at('fixed/other'), 'x')).toThrow(/permission denied/);
  });
  fs.chmodSync(at('fixed'), 0o700);
  expect(read('fixed/proof')).toBe('proof');
});

test.runIf(isRoot && process.platform === 'linux')(
  "root opens another user's files without a temporary directory, or explains what it needs",
  () => {
    fs.chownSync(folder, NOBODY, NOBODY);
    fs.writeFileSync(at('data'), 'blocks');
    vi.stubEnv('TMPDIR', at('missing'));
    onTestFinished(() => void vi.unstubAllEnvs());
    const open = () =>
      withSafeFiles(folder, { names: ['data'], mode: 0o600 }, (safe) =>
        fs.readFileSync(join(safe, 'data'), 'utf8'),
      );
    expect(open()).toBe('blocks');
    vi.spyOn(fs, 'mkdtempSync').mockImplementation(() => {
      throw Object.assign(new Error('EROFS'), { code: 'EROFS' });
    });
    applyMocks();
    expect(open).toThrow(/missing: the file system is read-only. Set TMPDIR/);
  },
);

test('output creates no directories', () => {
  const write = () => writeOutput(at('missing/file'), 'x');
  expect(write).toThrow(/no such file or directory/);
  expect(fs.readdirSync(folder)).toEqual([]);
});

test('createFile keeps an existing file', () => {
  createFile(at('file'), 'first');
  createFile(at('file'), 'second');
  expect(read('file')).toBe('first');
});

test('a clone is private and writable even if the original is read-only', async () => {
  fs.writeFileSync(at('backup'), 'blocks', { mode: 0o444 });
  await cloneFile(at('backup'), at('clone'), () => {});
  expect([read('clone'), modeOf('clone')]).toEqual(['blocks', 0o600]);
});

describe.runIf(isRoot).each([
  ['belongs to another user', () => fs.chownSync(at('shared'), NOBODY, NOBODY)],
  ['a group can write to', () => fs.chmodSync(at('shared'), 0o770)],
])('file access as root, in a directory that %s,', (_, share) => {
  beforeEach(() => {
    for (const name of ['shared', 'private']) fs.mkdirSync(at(name));
    fs.writeFileSync(at('private/file'), 'private');
    for (const [target, name] of [
      ['private/file', 'file'],
      ['private/missing', 'dangling'],
      ['private', 'directory'],
    ] as const) {
      fs.symlinkSync(at(target), at('shared', name));
      fs.lchownSync(at('shared', name), NOBODY, NOBODY);
    }
    share();
    return () => {
      expect([fs.readdirSync(at('private')), read('private/file')]).toEqual([['file'], 'private']);
      expect(fs.statSync(at('private/file')).uid).toBe(0);
    };
  });

  const changes: Record<string, (path: string) => unknown> = {
    writeFile: (path) => writeFile(path, 'x'),
    writeLargeFile: (path) => writers.writeLargeFile(path, 'x'),
    createFile: (path) => createFile(path, 'x'),
    overwriteFile: (path) => overwriteFile(path, Buffer.from('x')),
    openFile: (path) => openFile(path, 'a'),
    makeDirectory: (path) => makeDirectory(path),
    readTextFile,
    cloneFile: (path) => cloneFile(path, at('shared/clone'), () => {}),
  };

  test.each(Object.entries(changes))('follows no link in %s', async (_, change) => {
    for (const name of ['file', 'dangling', 'directory/file', 'directory/new']) {
      await expect(async () => change(at('shared', name))).rejects.toThrow(/is a link/);
    }
  });

  test("reads through root's own links, as in a Kubernetes secret", () => {
    fs.mkdirSync(at('shared/..2026'));
    fs.writeFileSync(at('shared/..2026/seed'), 'seed');
    fs.symlinkSync('..2026', at('shared/..data'));
    fs.symlinkSync('..data/seed', at('shared/seed'));
    expect(readTextFile(at('shared/seed'))).toBe('seed');
  });

  test('reports a missing file under the path that the caller gave', () => {
    const path = at('shared/missing');
    expect(() => readTextFile(path)).toThrow(
      expect.objectContaining({ code: 'ENOENT', path, message: expect.stringContaining(path) }),
    );
  });

  test('does not read through a link that is redirected after its target was checked', () => {
    fs.writeFileSync(at('shared/own'), 'own');
    fs.symlinkSync('own', at('shared/input'));
    for (const name of ['own', 'input']) fs.lchownSync(at('shared', name), NOBODY, NOBODY);
    const { readlinkSync } = fs;
    vi.spyOn(fs, 'readlinkSync').mockImplementation((path) => {
      if (`${path}`.endsWith('/input') && readlinkSync(path) === 'own') {
        fs.renameSync(at('shared/file'), path);
      }
      return readlinkSync(path);
    });
    applyMocks();
    expect(() => readTextFile(at('shared/input'))).toThrow(/is a link/);
  });

  test('moves and deletes nothing behind a link', async () => {
    const behind = at('shared/directory/file');
    expect(() => removeFile(behind)).toThrow(/is a link/);
    expect(() => movePath(behind, at('shared/moved'))).toThrow(/is a link/);
    await expect(removeTree(behind)).rejects.toThrow(/is a link/);
    await removeTree(at('shared'));
    expect(fs.readdirSync(folder)).toEqual(['private']);
  });

  test.runIf(process.platform === 'linux')(
    'is not misled by a link that appears during the operation',
    async () => {
      const replaceWithLink = (name: string, target: string): void => {
        fs.renameSync(at('shared', name), at('shared', `${name}.old`));
        fs.symlinkSync(at(target), at('shared', name));
      };
      await writeLargeFile(at('shared/inner/file'), async () => {
        replaceWithLink('inner', 'private');
        return [Buffer.from('x')];
      }).catch(() => {});
      expect(read('shared/inner.old/file')).toBe('x');
      withSafeFiles(at('shared'), { names: ['lock'], mode: 0o600 }, (safe) => {
        replaceWithLink('lock', 'private/file');
        fs.writeFileSync(join(safe, 'lock'), 'y');
      });
      expect(read('shared/lock.old')).toBe('y');
    },
  );
});

test.runIf(isRoot)(
  "root follows a user's link if it points to a directory that the same user owns",
  () => {
    fs.mkdirSync(at('disk'));
    fs.symlinkSync('disk', at('data'));
    for (const name of ['', 'disk', 'data']) fs.lchownSync(at(name), NOBODY, NOBODY);
    writeFile(at('data/file'), 'x');
    expect([read('disk/file'), readTextFile(at('data/file'))]).toEqual(['x', 'x']);
  },
);

test.runIf(isRoot)("root does not write through a hard link in another user's directory", () => {
  fs.writeFileSync(at('private'), 'secret');
  fs.mkdirSync(at('data'));
  fs.chownSync(at('data'), NOBODY, NOBODY);
  fs.linkSync(at('private'), at('data/log'));
  for (const flags of ['w', 'a'] as const) {
    expect(() => openFile(at('data/log'), flags)).toThrow(/is a link/);
  }
  expect(read('private')).toBe('secret');
});
