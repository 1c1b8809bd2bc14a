import { afterAll, beforeAll, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { commandsIn } from './support.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCluster({ orderers: 1 });
});
afterAll(() => cluster?.close());

const run = (...words: string[]) => commandsIn(cluster.directory).here(...words, '-c', 'mychannel');
const event = (eventId: string) => JSON.stringify({ eventId });
const append = (after: number, eventId: string) =>
  run('submit', '--key', 'account-7', '--after', String(after), event(eventId));
const linesOf = ({ stdout }: { readonly stdout: string }) =>
  stdout.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]));

test('submit --key appends conditionally, and history prints the versions', async () => {
  expect((await run('history', 'account-7')).exitCode).toBe(3);
  expect((await append(0, 'a')).stdout).toContain('account-7@1 is transaction 0');
  expect(await append(0, 'b')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('already has version 1'),
  });
  await append(1, 'b');
  expect((await run('history', 'account-7')).stdout).toMatch(/^ +1 .*"a"\}\n +2 .*"b"\}\n$/);
  for (const narrowed of [
    ['--newest'],
    ['--after', '1'],
    ['--reverse', '--limit', '1', '--since', '1h'],
  ]) {
    const entries = linesOf(await run('history', 'account-7', '--json', ...narrowed));
    expect(entries).toMatchObject([{ version: 2, payload: btoa(event('b')) }]);
  }
  expect(await run('history', 'account-7', '--after', '2')).toMatchObject({
    exitCode: 0,
    stdout: '',
  });
  expect(linesOf(await run('history', 'account-7', '--json', '--before', '2'))).toHaveLength(1);
  expect(await run('history', 'account-7', '--until', '1h')).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining('no versions in this range'),
  });
  expect((await run('history', 'acount-7', '--since', '1h')).exitCode).toBe(3);
  expect((await run('history', 'account-7', '--since', '1h', '--until', '2h')).exitCode).toBe(2);
  expect((await run('history', 'account-7', '--newest', '--limit', '2')).exitCode).toBe(2);
});

test.each([
  ['--key', 'a', event('a')],
  ['--after', '0', event('a')],
  ['--key', 'a', '--after', '0', '--id', 'b', event('a')],
  ['--key', 'a', '--after', '0', '--lines', '-'],
])('submit rejects %s %s %s as a usage error', async (...words) => {
  expect((await run('submit', ...words)).exitCode).toBe(2);
});

test('follow --until prints a time range and exits', async () => {
  for (const payload of ['a', 'b', 'c']) await run('submit', payload);
  const all = linesOf(await run('follow', '--json', '--until', '2999-01-01'));
  const [since, until] = [all.at(-3).timestamp, all.at(-1).timestamp];
  const expected = all.filter(({ timestamp }) => timestamp >= since && timestamp < until);
  expect(all[0].number).toBe(0);
  expect(linesOf(await run('follow', '--json', '--since', since, '--until', until))).toEqual(
    expected,
  );
  expect((await run('follow', '--since', '1h', '--until', '2h')).exitCode).toBe(2);
});

test('follow --until reports a range that can still grow', async () => {
  expect((await run('follow', '--until', '2999-01-01')).stderr).toContain('incomplete');
  expect((await run('follow', '--until', '2020-01-01')).stderr).toBe('');
});

test.each([
  ['--from', '0', '--after', `0:${'0'.repeat(64)}`],
  ['--from', 'next', '--since', '1h'],
  ['--from', 'next', '--until', '1h'],
])('follow rejects %s %s %s instead of ignoring one option', async (...words) => {
  expect((await run('follow', ...words)).exitCode).toBe(2);
});
