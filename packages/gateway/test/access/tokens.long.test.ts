/** Tokens from `cairn user` that expire, rotate or have mixed rights, as the gateway sees them. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { beforeEach, expect, test, vi } from 'vitest';
import { HttpUsers } from '../../src/access/http-users.ts';

const MINUTE_MS = 60_000;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.parse('2030-01-01T00:00:00Z') });
  return () => void vi.useRealTimers();
});

function directory() {
  const dir = temporaryFolder();
  const files = {
    httpUsers: join(dir, 'http-users.json'),
    httpAccess: join(dir, 'http-access.json'),
  };
  const user = (words: string) => cairn(['user', ...words.split(' '), '--dir', dir]);
  /** Runs a command, and returns the token of its user. */
  const tokenFrom = async (words: string): Promise<string> => {
    expect(await user(words)).toMatchObject({ exitCode: 0 });
    return readFileSync(join(dir, 'keys', `${words.split(' ')[1]}.token`), 'utf8').trim();
  };
  const identify = (token: string) => {
    const events = { changed() {}, unusable() {}, keysUnavailable() {} };
    return new HttpUsers(files.httpUsers, events).identify(`Bearer ${token}`);
  };
  const accepted = (...tokens: string[]) => tokens.map((token) => 'access' in identify(token));
  return { files, user, tokenFrom, identify, accepted };
}

test('a token works until it expires, and the list shows its expiry', async () => {
  const { user, tokenFrom, accepted } = directory();
  const token = await tokenFrom('add web --http --expires 90d');
  expect(await tokenFrom('add web --http --expires 90d')).toBe(token);
  expect((await user('list')).out).toContain('token expires at 2030-04-01T00:00:00.000Z');
  vi.setSystemTime('2030-03-31T23:59:59Z');
  expect(accepted(token)).toEqual([true]);
  vi.advanceTimersByTime(1_000);
  expect(accepted(token)).toEqual([false]);
  expect((await user('list')).out).toContain('token expired at 2030-04-01');
  expect((await user('add web --http --expires 90d')).notes).toContain('cairn user rotate web');
  expect(accepted(token, await tokenFrom('rotate web --expires 1d'))).toEqual([false, true]);
});

test('a rotated token works for the overlap, which a later rotation never extends', async () => {
  const { user, tokenFrom, accepted } = directory();
  const first = await tokenFrom('add web --http');
  const second = await tokenFrom('rotate web');
  const third = await tokenFrom('rotate web --overlap 2h --expires 3h');
  expect(JSON.parse((await user('list --json')).out)).toMatchObject([
    {
      expiresAt: '2030-01-01T03:00:00.000Z',
      rotatedExpireAt: ['2030-01-01T01:00:00.000Z', '2030-01-01T02:00:00.000Z'],
    },
  ]);
  for (const validFrom of [0, 1, 2, 3]) {
    expect(accepted(first, second, third)).toEqual([0, 1, 2].map((at) => at >= validFrom));
    vi.advanceTimersByTime(60 * MINUTE_MS);
  }
});

test('a rotation keeps the rights, and an overlap of 0s revokes every earlier token', async () => {
  const { tokenFrom, accepted, identify } = directory();
  const first = await tokenFrom('add web --http --channels payments --read-channels audit');
  const second = await tokenFrom('rotate web');
  const third = await tokenFrom('rotate web --overlap 0s');
  expect(accepted(first, second)).toEqual([false, false]);
  expect(identify(third)).toEqual({
    principal: { user: 'web' },
    access: { maySubmit: true, channels: ['payments'], readChannels: ['audit'] },
    expiresAtMs: null,
  });
});

test('removing a user revokes its tokens in both files, and keeps the issuers', async () => {
  const { files, user, tokenFrom, accepted } = directory();
  const issuers = [{ issuer: 'a', audience: 'b', jwksFile: 'keys.json', grants: [] }];
  writeFileSync(files.httpAccess, JSON.stringify({ issuers }));
  const tokens = [await tokenFrom('add web --http'), await tokenFrom('rotate web')];
  const other = await tokenFrom('add shop --http --expires 1d');
  expect((await user('remove web')).exitCode).toBe(0);
  expect(accepted(...tokens, other)).toEqual([false, false, true]);
  expect(JSON.parse(readFileSync(files.httpAccess, 'utf8')).issuers).toEqual(issuers);
});

test('removing a user does not replace a lost users file with an open one', async () => {
  const { files, user, tokenFrom } = directory();
  await tokenFrom('add web --http --expires 1d');
  rmSync(files.httpUsers);
  expect((await user('remove web')).exitCode).toBe(0);
  expect(existsSync(files.httpUsers)).toBe(false);
});

test('a damaged access file is never overwritten, and makes a removal incomplete', async () => {
  const { files, user, tokenFrom } = directory();
  await tokenFrom('add web --http');
  writeFileSync(files.httpAccess, '{ "users": [');
  for (const words of ['add shop --http --expires 1d', 'rotate web', 'remove web']) {
    const { exitCode, notes } = await user(words);
    expect(exitCode, words).not.toBe(0);
    expect(notes, words).toContain(files.httpAccess);
  }
  expect(readFileSync(files.httpAccess, 'utf8')).toBe('{ "users": [');
  expect(readFileSync(files.httpUsers, 'utf8')).not.toContain('web');
});

test('an invalid command changes nothing', async () => {
  const { user, tokenFrom, accepted } = directory();
  const tokens = [await tokenFrom('add web --http'), await tokenFrom('add ci --http --expires 1d')];
  await user('add billing');
  const before = await user('list');
  for (const [words, message] of Object.entries({
    'add new --http --expires 90': 'must be a duration',
    'add new --http --expires 0d': 'longer than 0s',
    'add new --expires 1d': '--expires',
    'add new --http --overlap 1h': '--overlap',
    'add new --read-channels audit': 'requires --channels',
    'add new --read-only --channels a --read-channels b': '--read-only',
    'add new --channels a --read-channels a': 'in both',
    'add web --http --expires 1d': 'never expires',
    'add ci --http': 'expires at',
    'rotate ci': 'needs a lifetime',
    'rotate web --read-only': '--read-only',
    'rotate billing': 'NATS user',
    'rotate nobody': 'no user',
  })) {
    const { exitCode, notes } = await user(words);
    expect(exitCode, words).not.toBe(0);
    expect(notes, words).toContain(message);
  }
  expect(await user('list')).toEqual(before);
  expect(accepted(...tokens)).toEqual([true, true]);
});

test('adding a user again fails if its token would outlive the requested lifetime', async () => {
  const { user, tokenFrom } = directory();
  await tokenFrom('add web --http --expires 90d');
  expect(await user('add web --http --expires 1d')).toMatchObject({ exitCode: 1 });
});
