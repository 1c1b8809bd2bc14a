import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeSeed } from '@cairn/ledger';
import { temporaryFolder } from '@cairn/test/support/folder';
import { startNatsServer } from '@cairn/test/support/nats-server';
import { cairn, recordingTerminal } from '@cairn/test/support/session';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type ConnectionInput, targetOf } from '../../src/framework/connection.ts';

const SEED = encodeSeed(new Uint8Array(32).fill(3));
const CREDS = `-----BEGIN NATS USER JWT-----\nabc\n-----END-----\n${SEED}\n`;

function home(): string {
  const dir = temporaryFolder();
  writeFileSync(join(dir, 'client.nk'), `${SEED}\n`, { mode: 0o600 });
  const cluster = {
    nats: 'nats://127.0.0.1:4333',
    creds: join(dir, 'client.nk'),
    orderers: [],
    channels: ['mychannel'],
  };
  writeFileSync(join(dir, 'cluster.json'), JSON.stringify(cluster));
  return dir;
}

function target(input: Partial<ConnectionInput>, environment: Record<string, string> = {}) {
  const { terminal } = recordingTerminal(environment);
  const signal = new AbortController().signal;
  const defaults = { dir: temporaryFolder(), prefix: 'cairn', timeoutMs: 1000 };
  return targetOf({ ...defaults, ...input }, { terminal, signal });
}

describe('the server that a command connects to', () => {
  test('defaults to the local cluster, with its client login', () => {
    expect(target({ dir: home() })).toMatchObject({
      servers: ['nats://127.0.0.1:4333'],
      credentials: { kind: 'nkeySeed', nkeySeed: SEED },
      inboxPrefix: '_INBOX.client',
      cluster: { channels: ['mychannel'] },
    });
  });

  test("is the specified server, which never receives the local cluster's credentials", () => {
    expect(target({ dir: home(), server: 'nats://a:1, nats://b:2' })).toMatchObject({
      servers: ['nats://a:1', 'nats://b:2'],
      credentials: { kind: 'none' },
      inboxPrefix: undefined,
      cluster: null,
    });
  });

  test.each([
    ...['127.0.0.1:4333', 'localhost:4333', 'NATS://LocalHost:4333/', ' nats://127.1:4333'],
    'nats://0.0.0.0:4333, 127.0.0.1:4333',
  ])('is the local cluster, however its address is written: %s', (server) => {
    expect(target({ dir: home(), server })).toMatchObject({
      credentials: { kind: 'nkeySeed', nkeySeed: SEED },
      inboxPrefix: '_INBOX.client',
      cluster: { channels: ['mychannel'] },
    });
  });

  test.each(['127.0.0.1', 'localhost:43330', '127.0.0.2:4333', 'localhost:4333, elsewhere:4333'])(
    'is not the local cluster at %s',
    (server) => {
      expect(target({ dir: home(), server })).toMatchObject({
        credentials: { kind: 'none' },
        cluster: null,
      });
    },
  );

  test('uses the login in its URL, even for the local cluster', () => {
    const server = 'nats://alice:secret@localhost:4333';
    const found = target({ dir: home(), server });
    expect(found).toMatchObject({ servers: [server], credentials: { kind: 'none' } });
    expect(found.inboxPrefix).toBeUndefined();
  });

  test('is reported with the source of its address if it is unreachable', async () => {
    const closed = '127.0.0.1:1';
    const words = ['status', '--dir', temporaryFolder(), '--timeout-ms', '1'];
    const fromVariable = await cairn(words, { NATS_URL: closed });
    expect(fromVariable.exitCode).toBe(4);
    expect(fromVariable.notes).toMatch(
      /\(no process listens there\).* The address is from NATS_URL\.$/,
    );
    const fromFlag = await cairn([...words, '--server', closed], { NATS_URL: 'other:1' });
    expect(fromFlag.notes).toMatch(/The address is from --server\.$/);
  });

  test('never falls back to a default if a directory was specified', () => {
    expect(() => target({})).toThrow(/^There is no cluster in /);
  });
});

describe('credentials', () => {
  test('are read from the given files', () => {
    const dir = home();
    writeFileSync(join(dir, 'user.creds'), CREDS, { mode: 0o600 });
    expect(target({ creds: join(dir, 'user.creds') }).credentials).toEqual({
      kind: 'credsFile',
      credsFile: CREDS,
    });
    expect(target({ nkey: join(dir, 'client.nk') }).credentials.kind).toBe('nkeySeed');
  });

  test('are rejected with exit code 2 if invalid', async () => {
    const dir = home();
    writeFileSync(join(dir, 'wrong.nk'), 'x', { mode: 0o600 });
    expect(() => target({ nkey: join(dir, 'wrong.nk') })).toThrow(/contains neither the seed/);
    expect(() => target({ creds: join(dir, 'wrong.nk') })).toThrow(/nor a \.creds file/);
    expect(() => target({ creds: join(dir, 'missing') })).toThrow(/no such file/);
    const { exitCode } = await cairn(['status', '--dir', dir, '--nkey', join(dir, 'missing')]);
    expect(exitCode).toBe(2);
    writeFileSync(join(dir, 'mistyped.nk'), `SU${'A'.repeat(56)}`, { mode: 0o600 });
    expect(() => target({ nkey: join(dir, 'mistyped.nk') })).toThrow(/contains neither the seed/);
  });

  test('that expire soon cause a warning in long-running commands', async () => {
    const server = await startNatsServer();
    onTestFinished(() => server.stop());
    const notesOf = async (days: number, ...words: readonly string[]): Promise<string> => {
      const exp = Math.floor(Date.now() / 1000) + days * 86_400;
      const jwt = `e30.${Buffer.from(JSON.stringify({ exp })).toString('base64url')}.c2ln`;
      const creds = join(temporaryFolder(), 'user.creds');
      const part = (name: string, text: string) =>
        `-----BEGIN ${name}-----\n${text}\n------END ${name}------\n`;
      writeFileSync(creds, part('NATS USER JWT', jwt) + part('USER NKEY SEED', SEED), {
        mode: 0o600,
      });
      const login = ['--server', server.url, '--creds', creds, '--timeout-ms', '100'];
      return (await cairn([...words, '-c', 'mychannel', ...login])).notes;
    };
    const archive = ['archive', '--to', temporaryFolder(), '--once'];
    const warning = /The NATS login can be used for new connections until \d{4}-/;
    expect(await notesOf(3, ...archive)).toMatch(warning);
    expect(await notesOf(30, ...archive)).not.toMatch(warning);
    expect(await notesOf(3, 'fetch', '0')).not.toMatch(warning);
  });

  test("that other users can read are rejected, as an orderer's credentials are", () => {
    const dir = home();
    writeFileSync(join(dir, 'user.creds'), CREDS, { mode: 0o644 });
    expect(() => target({ creds: join(dir, 'user.creds') })).toThrow(/chmod 600/);
    chmodSync(join(dir, 'client.nk'), 0o644);
    expect(() => target({ nkey: join(dir, 'client.nk') })).toThrow(/chmod 600/);
    expect(() => target({ dir })).toThrow(/chmod 600/);
  });

  test.runIf(process.getuid?.() === 0)("are not read from another user's directory", async () => {
    const dir = home();
    chownSync(dir, 65_534, 65_534);
    expect(() => target({ dir })).toThrow(/belongs to another user/);
    const init = await cairn(['init', '--dir', dir]);
    expect([init.exitCode, init.notes]).toEqual([1, expect.stringMatching(/another user/)]);
  });
});

describe('a NATS CLI context', () => {
  function withContext(content: object): Record<string, string> {
    const configuration = temporaryFolder();
    mkdirSync(join(configuration, 'nats', 'context'), { recursive: true });
    const path = join(configuration, 'nats', 'context', 'prod.json');
    writeFileSync(path, JSON.stringify(content));
    return { XDG_CONFIG_HOME: configuration };
  }

  test('provides server, login and inbox prefix', () => {
    const environment = withContext({
      url: 'nats://prod:4222',
      user: 'me',
      password: 'secret',
      token: '',
      inbox_prefix: '_INBOX.me',
      description: 'not for us',
    });
    expect(target({ context: 'prod' }, environment)).toMatchObject({
      servers: ['nats://prod:4222'],
      credentials: { kind: 'password', user: 'me', password: 'secret' },
      inboxPrefix: '_INBOX.me',
    });
  });

  test('is overridden by flags', () => {
    const environment = withContext({ url: 'nats://prod:4222', token: 'abc' });
    const found = target({ context: 'prod', server: 'nats://x:1' }, environment);
    expect(found.servers).toEqual(['nats://x:1']);
    expect(found.credentials).toEqual({ kind: 'token', token: 'abc' });
  });

  test('is reported with its path if it does not exist', () => {
    expect(() => target({ context: 'nope' }, withContext({}))).toThrow(/nope\.json/);
  });
});
