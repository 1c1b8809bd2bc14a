import { mkdirSync, realpathSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { cairnExecutable } from '@cairn/cluster';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { quoteForShell } from '../../src/framework/command.ts';
import {
  commandPrefixOf,
  typedCommand,
  withTypedCommands,
} from '../../src/framework/typed-commands.ts';

function folderWith(link: string, target: string): string {
  const folder = realpathSync(temporaryFolder());
  mkdirSync(join(folder, link, '..'), { recursive: true });
  symlinkSync(target, join(folder, link));
  return folder;
}

const cliPackage = join(cairnExecutable, '..', '..');

test('a suggested command invokes cairn in a way that works for this user', () => {
  const elsewhere = realpathSync(temporaryFolder());
  const withCommand = folderWith('cairn', cairnExecutable);
  const withAnother = folderWith('cairn', process.execPath);
  expect(commandPrefixOf({ PATH: `/none:${withCommand}` }, elsewhere)).toBe('cairn');
  expect(commandPrefixOf({ PATH: withAnother }, elsewhere)).toBe(
    `node ${quoteForShell(cairnExecutable)}`,
  );

  const project = folderWith('node_modules/@cairn/cli', cliPackage);
  expect(commandPrefixOf({ PATH: '/none' }, project)).toBe(
    `node ${quoteForShell(cairnExecutable)}`,
  );
});

test("entries that npm adds to PATH do not count as the user's PATH", () => {
  const elsewhere = realpathSync(temporaryFolder());
  const project = folderWith('node_modules/.bin/cairn', cairnExecutable);
  const PATH = join(project, 'node_modules', '.bin');
  expect(commandPrefixOf({ PATH, npm_command: 'exec' }, elsewhere)).toBe(
    `node ${quoteForShell(cairnExecutable)}`,
  );
  expect(commandPrefixOf({ PATH }, elsewhere)).toBe('cairn');
});

test('only quoted commands are rewritten in a message', () => {
  const terminal = { environment: { PATH: '/none' } };
  const text = (start: string) =>
    `Run "${start} up" or \`${start} --help\`. cairn is down. line 3: cairn status\n  cairn/mychannel`;
  const start = commandPrefixOf(terminal.environment);
  expect(start).not.toBe('cairn');
  expect(withTypedCommands(terminal, text('cairn'))).toBe(text(start));
  expect(typedCommand(terminal, 'cairn status')).toBe(`${start} status`);
});

test('suggested commands include --dir if the user specified it', () => {
  const reader = { environment: {}, directory: '/tmp/my cluster' };
  const typed = (command: string): string => typedCommand(reader, command);
  const dir = "--dir '/tmp/my cluster'";
  expect(typed('cairn channel info -c a --state > a.state')).toBe(
    `cairn channel info -c a --state ${dir} > a.state`,
  );
  expect(withTypedCommands(reader, 'Run "cairn up", then `cairn prove x -c a`.')).toBe(
    `Run "cairn up ${dir}", then \`cairn prove x -c a ${dir}\`.`,
  );
  expect(typed('cairn submit -c a "b c"')).toBe(`cairn submit -c a "b c" ${dir}`);
  expect(typed('cairn verify -c a --genesis b')).toContain(dir);
  const unchanged = [
    `cairn submit -c a --lines x ${dir}`,
    'cairn verify --proof x --genesis y --state z',
    'cairn explain NO_LEADER',
    'cairn --help',
    'cairn: it is down',
  ];
  for (const command of unchanged) expect(typed(command)).toBe(command);
});

test.each([
  'globex-1 receives no blocks until its owner runs "cairn channel join -f a.genesis".',
  'An owner must run "cairn channel join" first.',
  'Ask globex and initech to run "cairn doctor".',
])('a command for someone else does not get the --dir of the reader: %s', (advice) => {
  const reader = { environment: {}, directory: 'acme' };
  expect(withTypedCommands(reader, `${advice} Then run "cairn status".`)).toBe(
    `${advice} Then run "cairn status --dir acme".`,
  );
});
