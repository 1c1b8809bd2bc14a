import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { commands } from '@cairn/cli';
import { expect, test } from 'vitest';
import { checkout } from './checkout.ts';
import { elsewhere, play } from './played.ts';
import { shellCommandsIn } from './shell-commands.ts';

const folders = ['guides', 'internals', 'languages', 'operations', 'reference'];
const pages = [
  '.',
  'docs',
  ...folders.map((name) => `docs/${name}`),
  'packages/cli',
  'packages/client',
]
  .flatMap((folder) =>
    readdirSync(join(checkout, folder)).map((name) => join(checkout, folder, name)),
  )
  .filter((path) => path.endsWith('.md'));
/** Examples that only add --json need no separate test. */
const examples = commands
  .filter(({ hidden }) => !hidden)
  .flatMap((command) => Object.entries(command.examples))
  .filter(([, meaning]) => !/^print (it|them|the \w+) as JSON$/.test(meaning))
  .map(([text]) => text);
const inPages = pages.flatMap((page) => shellCommandsIn(readFileSync(page, 'utf8')));
const shown = new Set([...inPages, ...examples]);
const played = play
  .split('\n')
  .filter((line) => line !== '' && !line.startsWith('+'))
  .map((line) => line.replace(/^~ /, ''));
const isElsewhere = (command: string): boolean =>
  elsewhere.some(({ commands }) => commands.some((pattern) => pattern.test(command)));

test('every shell command in the manual and in --help is tested, or is listed with a reason for not testing it', () => {
  expect(inPages).not.toEqual([]);
  const nowhere = [...shown].filter(
    (command) => !played.includes(command) && !isElsewhere(command),
  );
  expect(nowhere).toEqual([]);
});

test('the tests that are listed for a command exist', () => {
  const tests = elsewhere.map(({ where }) => where).filter((where) => where.startsWith('test/'));
  expect(tests.filter((path) => !existsSync(join(checkout, path)))).toEqual([]);
});

test('comments are not part of a command, and a loop is one command', () => {
  const page =
    '```sh\ncairn up   # starts it\n# a remark\n```\n```sh\nfor a in b; do\n  c\ndone\n```\n';
  expect(shellCommandsIn(page)).toEqual(['cairn up', 'for a in b; do\n  c\ndone']);
});
