import { createHash } from 'node:crypto';
import { closeSync, openSync, renameSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, expect, test } from 'vitest';
import { HttpUsers } from '../../src/access/http-users.ts';
import { infoOf, respondOn, serveGateway, subjects } from '../support/served-gateway.ts';

const folder = temporaryFolder(afterAll);

const tokenSha256 = createHash('sha256').update('secret').digest('hex');
const web = { name: 'web', tokenSha256, maySubmit: true, channels: null };
const ignored = { changed: () => {}, unusable: () => {}, keysUnavailable: () => {} };

test('an invalid value in the file is reported', () => {
  const path = join(folder, 'wrong.json');
  const reasons: string[] = [];
  const events = { ...ignored, unusable: (reason: string) => void reasons.push(reason) };
  const user = { ...web, maySubmit: 'maybe', colour: 'red' };
  writeFileSync(path, JSON.stringify({ tokensRequired: true, users: [user] }));
  new HttpUsers(path, events).refresh();
  expect(reasons).toEqual([
    `${path}: line 1: "users.0.maySubmit" must be true or false; line 1: unknown key "users.0.colour".`,
  ]);
});

test('a hand-edited file is read as intended', () => {
  const path = join(folder, 'edited.json');
  const reasons: string[] = [];
  const events = { ...ignored, unusable: (reason: string) => void reasons.push(reason) };
  const text = JSON.stringify({ tokensRequired: true, users: [{ ...web, name: 'Web' }] }, null, 2);
  writeFileSync(path, `\ufeff// the website\r\n${text.replace(/\n\}$/, ',$&')}`);
  const users = new HttpUsers(path, events);
  expect(reasons).toEqual([]);
  expect(users.identify(undefined)).toMatchObject({ error: { code: 'NOT_AUTHENTICATED' } });
  writeFileSync(path, text.replace('"users"', 'users'));
  users.refresh();
  expect(reasons).toEqual([`${path} is not JSON: see line 3, column 3.`]);
});

test('a missing, damaged or replaced file takes effect on the next request', () => {
  const path = join(folder, 'users.json');
  const reasons: string[] = [];
  const events = { ...ignored, unusable: (reason: string) => void reasons.push(reason) };
  const users = new HttpUsers(path, events);
  const response = (header?: string) => {
    const access = users.identify(header);
    return 'error' in access ? access.error.code : 'allowed';
  };
  expect(response('Bearer secret')).toBe('AUTH_UNAVAILABLE');
  writeFileSync(path, JSON.stringify({ tokensRequired: false, users: [] }));
  expect(response()).toBe('allowed');
  writeFileSync(path, JSON.stringify({ tokensRequired: true, users: [web] }));
  expect(response('Bearer secret')).toBe('allowed');
  expect(response('bearer  secret ')).toBe('allowed');
  const rejected = [undefined, '', 'secret', 'Basic secret', 'Bearer ', `Bearer ${tokenSha256}`];
  for (const header of [...rejected, 'Bearer secret, Bearer x', `Bearer ${'x'.repeat(9_000)}`]) {
    expect(response(header), header).toBe('NOT_AUTHENTICATED');
  }
  writeFileSync(path, '{"tokensRequired": false');
  expect(response()).toBe('AUTH_UNAVAILABLE');
  expect(reasons).toHaveLength(2);
});

const usersWith = (...users: readonly object[]): string =>
  JSON.stringify({ tokensRequired: true, users });

test("a change takes effect even if the file's time and size stay the same", () => {
  const path = join(folder, 'same.json');
  const other = { ...web, tokenSha256: createHash('sha256').update('other').digest('hex') };
  const now = new Date();
  const write = (user: object): void => {
    writeFileSync(path, usersWith(user));
    utimesSync(path, now, now);
  };
  write(web);
  const users = new HttpUsers(path, ignored);
  expect(users.identify('Bearer secret')).not.toHaveProperty('error');
  write(other);
  expect(users.identify('Bearer secret')).toHaveProperty('error');
  expect(users.identify('Bearer other')).not.toHaveProperty('error');
});

test('a request shares only a check that began after the request arrived', () => {
  const path = join(folder, 'shared.json');
  writeFileSync(path, usersWith(web));
  const users = new HttpUsers(path, ignored);
  const beforeCheckMs = performance.now();
  expect(users.identify('Bearer secret', beforeCheckMs)).not.toHaveProperty('error');
  writeFileSync(path, usersWith());
  const afterRemovalMs = performance.now();
  expect(users.identify('Bearer secret', beforeCheckMs)).not.toHaveProperty('error');
  expect(users.identify('Bearer secret', afterRemovalMs)).toHaveProperty('error');
});

test('a busy gateway rejects the first request that is sent after a user was removed', async () => {
  const usersFile = join(folder, 'busy.json');
  writeFileSync(usersFile, usersWith(web));
  const { url, close } = await serveGateway({ usersFile });
  // An authenticated request for this invalid block gets 400 without an orderer.
  const query = async (): Promise<number> => {
    const headers = { Authorization: 'Bearer secret' };
    const response = await fetch(`${url}/payments/blocks/none`, { headers });
    await response.arrayBuffer();
    return response.status;
  };
  let isDone = false;
  const load = Array.from({ length: 4 }, async () => {
    while (!isDone) await query();
  });
  try {
    for (let round = 0; round < 15; round++) {
      writeFileSync(usersFile, usersWith(web));
      expect(await query()).toBe(400);
      writeFileSync(usersFile, usersWith());
      expect(await query()).toBe(401);
    }
  } finally {
    isDone = true;
    await Promise.all(load);
    await close();
  }
});

test('a read that is still waiting when its user is removed returns no data', async () => {
  const usersFile = join(folder, 'waiting.json');
  writeFileSync(usersFile, usersWith(web));
  const { url, orderers, close } = await serveGateway({ usersFile });
  let users = [web];
  respondOn(orderers, subjects.info('payments'), () => {
    writeFileSync(usersFile, usersWith(...users));
    return infoOf('payments', 'ab'.repeat(32));
  });
  const read = () => fetch(`${url}/payments`, { headers: { Authorization: 'Bearer secret' } });
  try {
    expect(await (await read()).json()).toMatchObject({ status: 200, height: 5 });
    users = [];
    expect(await (await read()).json()).toMatchObject({ error: { code: 'NOT_AUTHENTICATED' } });
  } finally {
    await close();
  }
});

test.skipIf(process.platform !== 'linux')(
  'a file that was replaced behind a single-file bind mount denies all access',
  () => {
    const path = join(folder, 'mounted.json');
    writeFileSync(path, usersWith(web));
    // Like a single-file bind mount, this descriptor keeps referring to the old file.
    const file = openSync(path, 'r');
    const reasons: string[] = [];
    const unusable = (reason: string) => void reasons.push(reason);
    const users = new HttpUsers(`/proc/self/fd/${file}`, { ...ignored, unusable });
    expect(users.identify('Bearer secret')).not.toHaveProperty('error');
    writeFileSync(`${path}.new`, usersWith());
    renameSync(`${path}.new`, path);
    for (let count = 0; count < 2; count++) {
      expect(users.identify('Bearer secret')).toHaveProperty('error');
    }
    expect(reasons).toEqual([expect.stringContaining('was replaced on the host')]);
    closeSync(file);
  },
);
