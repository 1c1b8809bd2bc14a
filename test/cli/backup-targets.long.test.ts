/** Backups on the media where people keep them, and what a restore reports about a backup. */
import { spawnSync } from 'node:child_process';
import fs, {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { namesIn } from '@cairn/platform/files';
import { lastBackupMs } from '@cairn/store';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';
import { hasProgram } from '../support/programs.ts';
import { commandsIn } from './support.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const FILES = ['backup.json', 'data.mdb'];

let cluster: TestCluster;
let commands: ReturnType<typeof commandsIn>;

beforeAll(async () => {
  cluster = await startCluster({ orderers: 1 });
  commands = commandsIn(cluster.directory);
  await (await cluster.sdk()).channel('mychannel').submit('pay 5');
});
afterAll(() => cluster?.close());

const data = () => cluster.place('orderer1').data;
const backUp = async (...words: string[]): Promise<string> =>
  JSON.parse(await commands.done('orderer', 'backup', 'orderer1', ...words, '--json')).path;

async function expectUsable(path: string): Promise<void> {
  await commands.done('verify', '--data', path);
  await commands.done('orderer', 'restore', path, '--to', temporaryFolder());
  expect(readdirSync(path).sort()).toEqual(FILES);
}

/** Makes each rename fail with the code that `codeOf` returns, if it returns one. */
function failRenames(codeOf: (from: string, to: string) => string | null): void {
  const { renameSync } = fs;
  const rename = vi.spyOn(fs, 'renameSync').mockImplementation((from, to) => {
    const code = codeOf(String(from), String(to));
    if (code === null) return renameSync(from, to);
    throw Object.assign(new Error(code), { code, syscall: 'rename' });
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    rename.mockRestore();
    syncBuiltinESMExports();
  });
}

test('a backup whose move fails is not recorded, and leaves no copy on the data volume', async () => {
  const [to, recordedMs] = [temporaryFolder(), lastBackupMs(data())];
  failRenames((_, target) => (target.startsWith(to) ? 'ENOSPC' : null));
  const { exitCode, stderr } = await commands.here('orderer', 'backup', 'orderer1', '--to', to);
  expect([exitCode, stderr]).toEqual([1, expect.stringContaining('the disk is full')]);
  expect(lastBackupMs(data())).toBe(recordedMs);
  expect([namesIn(to), namesIn(join(data(), 'backups'))]).toEqual([[], []]);
});

test.each(['--download', '--to'])('%s works on a bucket that cannot rename', async (option) => {
  const [bucket, recordedMs] = [temporaryFolder(), lastBackupMs(data()) ?? 0];
  failRenames((from, to) => {
    if (!to.startsWith(bucket)) return null;
    return from.startsWith(bucket) ? 'ENOSYS' : 'EXDEV';
  });
  await expectUsable(await backUp(option, bucket));
  expect(namesIn(bucket)).toHaveLength(1);
  expect(lastBackupMs(data())).toBeGreaterThan(recordedMs);
});

const canMount = hasProgram('rclone') && hasProgram('fusermount3') && existsSync('/dev/fuse');

test.skipIf(!canMount).for([
  ['--download', 'writes'],
  ['--to', 'writes'],
  ['--download', 'off'],
] as const)('%s works on rclone with the cache mode %s', async ([option, mode], { skip }) => {
  const [remote, bucket, cache] = [temporaryFolder(), temporaryFolder(), temporaryFolder()];
  const options = ['--config', '/dev/null', '--cache-dir', cache, '--vfs-cache-mode', mode];
  const mount = ['mount', remote, bucket, '--daemon', ...options];
  skip(spawnSync('rclone', mount, { stdio: 'ignore' }).status !== 0, 'cannot mount with FUSE');
  try {
    const path = await backUp(option, bucket);
    expect(namesIn(path.replace(bucket, remote))).toContain('data.mdb');
    await expectUsable(path);
  } finally {
    spawnSync('fusermount3', ['-uz', bucket]);
  }
});

test('a restore repeats the gaps that the backup has recorded, before it refuses', async () => {
  const path = await backUp('--download', temporaryFolder());
  const manifest = JSON.parse(readFileSync(join(path, 'backup.json'), 'utf8'));
  manifest.channels[0].state = 'unconfirmed';
  writeFileSync(join(path, 'backup.json'), JSON.stringify({ ...manifest, missing: ['trade'] }));
  const { exitCode, stderr } = await commands.here('orderer', 'restore', path, 'orderer1');
  expect(exitCode).toBe(1);
  expect(stderr).toMatch(/could not confirm its copy of mychannel.*should hold trade.*in use/s);
  const restore = async () =>
    JSON.parse(
      await commands.done('orderer', 'restore', path, '--to', temporaryFolder(), '--json'),
    );
  expect(await restore()).toMatchObject({
    channels: [{ state: 'unconfirmed', matchesGenesis: true }],
    missing: ['trade'],
  });
  writeFileSync(join(path, 'backup.json'), '{');
  expect(await restore()).toMatchObject({
    channels: [{ state: null }],
    warnings: [expect.stringContaining('backup.json is unreadable')],
  });
});

test('a backup of another ledger is restored only with --force, and with a warning', async () => {
  const path = await backUp('--download', temporaryFolder());
  const other = await startCluster({ orderers: 1 });
  onTestFinished(() => other.close());
  const to = join(temporaryFolder(), 'data');
  const words = ['orderer', 'restore', path, '--to', to, '--dir', other.directory];
  const stderr = expect.stringContaining('another ledger named mychannel');
  expect(await cairnHere(words)).toMatchObject({ exitCode: 1, stderr });
  expect(existsSync(to)).toBe(false);
  mkdirSync(to);
  writeFileSync(join(to, 'data.mdb'), 'earlier data');
  expect(await cairnHere(words)).toMatchObject({ exitCode: 1, stderr });
  expect(await cairnHere([...words, '--replace'])).toMatchObject({ exitCode: 1, stderr });
  expect(readFileSync(join(to, 'data.mdb'), 'utf8')).toBe('earlier data');
  const forced = await cairnHere([...words, '--force']);
  expect(forced).toMatchObject({ exitCode: 0, stderr });
  expect(forced.stdout).not.toContain('regains its vote');

  const genesisOf = (channel: string) => join(other.directory, 'channels', `${channel}.genesis`);
  renameSync(genesisOf('mychannel'), genesisOf('production'));
  expect(await cairnHere([...words, '--replace'])).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining("none of this cluster's channels"),
  });
});
