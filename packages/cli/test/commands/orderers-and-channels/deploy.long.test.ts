/** `cairn init --machines`, and what the commands for machines do before they reach one. */
import {
  appendFileSync,
  chmodSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { findTarget } from '@cairn/client/internal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

const root = temporaryFolder(afterAll);
const dir = join(root, 'a $(cluster) "here"');
const textOf = (file: string) => readFileSync(join(dir, file), 'utf8');
const run = (...words: string[]) => cairn([...words, '--dir', dir]);
const HOSTS = ['a.invalid', 'b.invalid', 'c.invalid', 'd.invalid'];

beforeAll(async () => {
  // No test may reach a real host.
  const ssh = join(root, 'ssh');
  writeFileSync(ssh, `#!/bin/sh\necho "$@" >>"$0.log"; echo 'No route to host' >&2; exit 255\n`);
  chmodSync(ssh, 0o755);
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`);
  expect((await run('init', '--machines', `admin@${HOSTS.join(',')}`)).exitCode).toBe(0);
});
afterAll(() => vi.unstubAllEnvs());

test('a new deployment is closed, and has no signing seed of an orderer even after another init', async () => {
  expect((await run('init')).exitCode).toBe(0);
  expect(readdirSync(join(dir, 'keys')).filter((file) => /^orderer.\.sign/.test(file))).toEqual([]);
  expect(JSON.parse(textOf('http-users.json')).tokensRequired).toBe(true);
  expect(textOf('cairn.env')).toContain('CAIRN_HTTP_USERS_FILE=/etc/cairn/http-users.json');
  expect(JSON.parse(textOf('prometheus/targets/cairn.json'))).toHaveLength(HOSTS.length);
});

test("the directory's login and authority are used only for its own servers", () => {
  const targetOf = (servers?: string) =>
    findTarget({ directory: dir, servers }, {}, { servers: '', credentials: '', user: '' });
  expect(targetOf()).toMatchObject({
    servers: HOSTS.slice(0, 3).map((host) => `tls://${host}:4222`),
    tls: { caFile: join(dir, 'tls', 'ca.pem') },
    user: 'client',
  });
  expect(targetOf('tls://other.invalid')).toMatchObject({
    tls: undefined,
    credentials: { kind: 'none' },
  });
});

test.each([
  'a b',
  "a'b",
  '$(id)',
  '-oProxyCommand=id',
  '-l@a',
  'a@',
  'a:22',
  'a;id',
  'a\nb',
  'a@b@c',
])('the machine %j is rejected', async (machine) => {
  const fresh = join(root, 'fresh');
  const results = [
    await cairn(['init', `--machines=${machine}`, '--dir', fresh]),
    await run('orderer', 'add', 'orderer5', `--machine=${machine}`),
    await run('orderer', 'replace', 'orderer1', `--machine=${machine}`),
  ];
  for (const result of results)
    expect(result).toMatchObject({
      exitCode: 2,
      notes: expect.stringContaining('is not a machine'),
    });
  expect(existsSync(fresh)).toBe(false);
});

test('every unreachable machine is named, and the command line of ssh never varies', async () => {
  const { exitCode, out } = await run('deploy', '--json');
  expect(exitCode).toBe(4);
  expect(JSON.parse(out).error.steps).toEqual([
    ...HOSTS.map((host) => expect.stringContaining(host)),
    ...HOSTS.map((_, at) => expect.stringContaining(`orderer replace orderer${at + 1} --machine`)),
  ]);
  const calls = readFileSync(join(root, 'ssh.log'), 'utf8').trim().split('\n');
  expect(calls[0]).toContain('-- admin@a.invalid ');
  expect(new Set(calls.map((call) => call.replace(/ -- \S+/, ''))).size).toBe(1);
});

test.each([
  ['deploy'],
  ['orderer', 'replace', 'orderer1'],
  ['orderer', 'add', 'orderer5', '--machine', 'e.invalid'],
])('an unreadable key stops %s %s before it contacts a machine', async (...words) => {
  for (const flag of words[0] === 'deploy' ? ['--nkey'] : ['--nkey', '--sign-with']) {
    const { exitCode, notes } = await run(...words, flag, join(root, 'missing.nk'));
    expect([exitCode, notes]).toEqual([2, expect.stringContaining('missing.nk')]);
    expect(notes).not.toContain('checking');
  }
});

test('a channel whose definition is deleted before its creation is forgotten', async () => {
  rmSync(join(dir, 'channels', 'mychannel.yaml'));
  writeFileSync(join(dir, 'channels', 'payments.yaml'), 'channel: payments\n');
  await run('deploy');
  expect(JSON.parse(textOf('cluster.json')).channels).not.toContain('mychannel');
});

test('a file that is not a package is rejected', async () => {
  const { exitCode, notes } = await run('deploy', '--package', join(dir, 'cairn.env'));
  expect([exitCode, notes]).toEqual([2, expect.stringContaining('is not a package')]);
});

test('a deployment cannot be started as a local cluster', async () => {
  expect((await run('up', '--detach')).notes).toContain('describes a deployment on machines');
});

test('a misspelled value is rejected before any orderer is restarted with it', async () => {
  appendFileSync(join(dir, 'orderer3.env'), 'CAIRN_LOG_LEVEL=verbose\n');
  const { exitCode, notes } = await run('deploy');
  expect([exitCode, notes]).toEqual([2, expect.stringContaining('CAIRN_LOG_LEVEL')]);
  expect(notes).not.toContain('checking');
});

test('a line that systemd would ignore is rejected', async () => {
  appendFileSync(join(dir, 'orderer2.env'), '\uFEFFCAIRN_SITE=north\r\nexport CAIRN_KEEP=30d\r\n');
  expect((await run('deploy')).notes).toMatch(/Line 2 of .*orderer2\.env must have the form/);
});
