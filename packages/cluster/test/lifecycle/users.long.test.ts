import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  readSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn, recordingTerminal, run } from '@cairn/test/support/session';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { readHttpUsers } from '../../src/directory/user-lists.ts';
import { initialise } from '../../src/lifecycle/init.ts';

const ports = { nats: 30_000, console: 30_001, orderers: [{ http: 30_010, operations: 30_020 }] };

function clusterThatIsDown() {
  const folder = temporaryFolder();
  const channelsDirectory = join(folder, 'channels');
  mkdirSync(channelsDirectory);
  writeFileSync(join(channelsDirectory, 'mychannel.yaml'), 'channel: mychannel\n');
  const clusterDir = clusterDirectoryAt(join(folder, '.cairn'));
  const options = { channelsDirectory, ports };
  const init = () => initialise(clusterDir, options);
  init();
  return { clusterDir, init };
}

describe('cairn user add', () => {
  test.each([
    ['no', 1, false],
    ['yes', 0, true],
  ])(
    'prompts for confirmation before adding the first token, which makes the REST API require tokens: %s',
    async (reply, exitCode, isClosed) => {
      const { clusterDir } = clusterThatIsDown();
      const keyboard = Object.assign(Readable.from([`${reply}\n`]), { isTTY: true });
      const stdin = vi
        .spyOn(process, 'stdin', 'get')
        .mockReturnValue(keyboard as typeof process.stdin);
      onTestFinished(() => stdin.mockRestore());
      const { terminal, notes } = recordingTerminal({}, true);
      const words = ['user', 'add', 'web', '--http', '--dir', clusterDir.directory];
      expect(await run(words, { terminal, signal: new AbortController().signal })).toBe(exitCode);
      expect(notes[0]).toContain('they reject requests without a token');
      expect(readHttpUsers(clusterDir).tokensRequired).toBe(isClosed);
    },
  );

  test("adds the user to a stopped cluster's configuration, and init keeps it", async () => {
    const { clusterDir, init } = clusterThatIsDown();
    const { exitCode, out } = await cairn([
      'user',
      'add',
      'billing',
      '--dir',
      clusterDir.directory,
    ]);
    expect(exitCode).toBe(0);
    expect(out).toContain(clusterDir.loginSeed('billing'));
    expect(out).toContain('--user billing');
    expect(statSync(clusterDir.loginSeed('billing')).mode & 0o777).toBe(0o600);
    init();
    for (const file of [clusterDir.natsConfiguration, clusterDir.natsUsers]) {
      expect(readFileSync(file, 'utf8')).toContain('cairn.*.submit.*.billing');
    }
  });

  test('changes nothing for an existing user, and reports that', async () => {
    const { clusterDir } = clusterThatIsDown();
    const words = ['user', 'add', 'billing', '--dir', clusterDir.directory];
    await cairn(words);
    const files = [clusterDir.users, clusterDir.natsUsers, clusterDir.loginSeed('billing')];
    const before = files.map((file) => readFileSync(file, 'utf8'));
    const again = await cairn(words);
    expect(again).toMatchObject({ exitCode: 0 });
    expect(again.out).toContain('already exists');
    expect(files.map((file) => readFileSync(file, 'utf8'))).toEqual(before);
  });

  test('prints the NATS server entry if there is no cluster', async () => {
    const clusterDir = clusterDirectoryAt(join(temporaryFolder(), 'keys-only'));
    const { exitCode, out } = await cairn([
      'user',
      'add',
      'billing',
      '--dir',
      clusterDir.directory,
    ]);
    expect(exitCode).toBe(0);
    expect(out).toContain('authorization.users');
    expect(out).toMatch(/nkey: U[A-Z2-7]{55}/);
    expect(existsSync(clusterDir.loginSeed('billing'))).toBe(true);
  });

  test.each(['client', 'orderer1', 'orderer7', 'any', 'members', 'submit', 'Big', 'a.b', '*'])(
    'rejects the name %s',
    async (name) => {
      const { clusterDir } = clusterThatIsDown();
      const { exitCode } = await cairn(['user', 'add', name, '--dir', clusterDir.directory]);
      expect(exitCode).toBe(2);
      expect(existsSync(clusterDir.users)).toBe(false);
    },
  );
});

test('a user is listed with its permissions, and adding it again cannot change them', async () => {
  const { clusterDir } = clusterThatIsDown();
  const user = (...words: string[]) => cairn(['user', ...words, '--dir', clusterDir.directory]);
  await user('add', 'reader', '--read-only', '--channels', 'mychannel');
  await user('add', 'web', '--http');
  const list = async () => (await user('list')).out.split('\n').map((line) => line.split(/ {2,}/));
  const reader = ['reader', 'NATS', 'may read mychannel'];
  const web = ['web', 'REST API', 'may submit and read all channels'];
  expect(await list()).toEqual([reader, web]);
  for (const words of [['reader'], ['reader', '--http'], ['web'], ['web', '--http', '--read-only']])
    expect(await user('add', ...words)).toMatchObject({ exitCode: 1, out: '' });
  expect(await list()).toEqual([reader, web]);
  expect((await user('remove', 'reader')).exitCode).toBe(0);
  expect(existsSync(clusterDir.loginSeed('reader'))).toBe(false);
  expect(readFileSync(clusterDir.natsConfiguration, 'utf8')).not.toContain('reader');
  expect(await list()).toEqual([web]);
});

test('config print shows the source of each value, and no password', async () => {
  const { clusterDir } = clusterThatIsDown();
  const values = async (words: readonly string[], environment: Record<string, string> = {}) => {
    const { out } = await cairn(['config', 'print', ...words, '--json'], environment);
    const list = JSON.parse(out) as { key: string; value: unknown; from: string }[];
    return new Map(list.map(({ key, value, from }) => [key, [value, from]]));
  };
  const named = await values(['orderer1', '--dir', clusterDir.directory], { CAIRN_HTTP_PORT: '1' });
  expect(named.get('http.port')).toEqual([30_010, 'file']);
  expect(named.get('http.host')).toEqual(['127.0.0.1', 'default']);
  const file = await values(['--config', clusterDir.ordererFile('orderer1')], {
    CAIRN_HTTP_PORT: '1',
  });
  expect(file.get('http.port')).toEqual([1, 'CAIRN_HTTP_PORT']);
  const words = ['--dir', clusterDir.directory, '--timeout-ms', '5'];
  const own = await values(words, { NATS_URL: 'nats://me:secret@far:1' });
  expect(own.get('server')).toEqual([['nats://far:1'], 'NATS_URL']);
  expect(own.get('login')).toEqual(['password', 'NATS_URL']);
  expect(own.get('timeoutMs')).toEqual([5, '--timeout-ms']);
  expect(own.get('prefix')).toEqual(['cairn', 'default']);
});

test('the configuration has no deny rules, which nats-server does not apply to overlapping wildcards', () => {
  const { clusterDir } = clusterThatIsDown();
  expect(readFileSync(clusterDir.natsConfiguration, 'utf8')).not.toContain('deny');
});

test('the users file is updated in place, so that a container that bind-mounts the file sees changes', async () => {
  const { clusterDir } = clusterThatIsDown();
  const user = (...words: string[]) => cairn(['user', ...words, '--dir', clusterDir.directory]);
  // An open file descriptor keeps its inode, like a single-file mount.
  const [http, nats] = [clusterDir.httpUsers, clusterDir.natsUsers].map((path) =>
    openSync(path, 'r'),
  );
  const mounted = (file: number) => {
    const bytes = Buffer.alloc(1_000_000);
    return bytes.toString('utf8', 0, readSync(file, bytes, 0, bytes.length, 0));
  };
  await user('add', 'web', '--http');
  await user('add', 'billing');
  expect(mounted(http!)).toContain('web');
  expect(mounted(nats!)).toContain('billing');
  await user('remove', 'web');
  await user('remove', 'billing');
  expect(mounted(http!)).not.toContain('web');
  expect(mounted(nats!)).not.toContain('billing');
  closeSync(http!);
  closeSync(nats!);
});
