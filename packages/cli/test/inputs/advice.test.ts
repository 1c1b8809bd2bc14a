/** Checks that messages advise only flags that the command in question accepts. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { actionAt, actionIn, modesUsing } from '../../src/framework/modes.ts';
import { findCommand } from '../../src/framework/tokens.ts';
import { commands } from '../../src/index.ts';

const packages = fileURLToPath(new URL('../../..', import.meta.url));

/** Returns each file's code without its comments, by the file's path within the directory. */
const sourcesIn = (directory: string) =>
  readdirSync(join(packages, directory), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => {
      const text = readFileSync(join(packages, directory, file), 'utf8');
      return { file, code: text.replace(/^ *(?:\/\/|\/?\*).*/gm, '') };
    });

const QUOTED_COMMAND = /(?<=["'`]cairn )[a-z](?:\$\{[^}]*\}|[^"'`\n])*/g;
const flagsIn = (text: string): string[] => text.match(/(?<![\w-])--[a-z][a-z-]*/g) ?? [];

/** `line` is a command line without "cairn". */
function accepts(line: string, flag: string): boolean {
  const { command, rest } = findCommand(commands, line.split(' '))!;
  const action = actionAt(command, rest.join(' '));
  const option = command.options.find((it) => !it.positional && `--${it.flag}` === flag);
  if (option === undefined) return flag === '--help';
  const isOfAction = (mode: string) => `${action} `.startsWith(`${actionIn(mode)} `);
  const modes = Object.keys(command.modes).filter(isOfAction);
  const using = modesUsing(command, option.key);
  return action === '' || modes.length === 0 || modes.some((mode) => using.includes(mode));
}

test('a command that a message quotes accepts its flags', () => {
  const lines = ['cli', 'client', 'cluster', 'daemon', 'store', 'transport']
    .flatMap((name) => sourcesIn(`${name}/src`))
    .flatMap(({ code }) => code.match(QUOTED_COMMAND) ?? [])
    .map((line) => line.replace(/\$\{[^}]*\}/g, 'VALUE').replace(/ [|>&;].*/, ''))
    // The name of a subcommand may be a variable.
    .filter((line) => !/^\w+ VALUE/.test(line) && findCommand(commands, line.split(' ')) !== null);
  expect(lines).toContain('orderer replace VALUE --machine HOST');
  expect(lines.filter((line) => flagsIn(line).some((flag) => !accepts(line, flag)))).toEqual([]);
});

const ROLLOUT_COMMANDS = ['deploy', 'orderer add', 'orderer replace', 'orderer restore'];

/** The commands that print a file's messages, if they are not all commands that run a rollout. */
const commandsByFile: Readonly<Record<string, readonly string[]>> = {
  'control.ts': ['orderer stop', 'orderer restart'],
  'members.ts': ['orderer add', 'orderer replace'],
  'offline-seeds.ts': ['deploy', 'orderer restore'],
  'restore.ts': ['orderer restore'],
  'setup.ts': ['init'],
};

const BARE_FLAG = /\b(?:add|and|another|omit|or|pass|use|with|without) (--[a-z][a-z-]*)/gi;

test('code for machines advises a bare flag only if every command that runs it accepts that flag', () => {
  const advice = sourcesIn('cluster/src/machines').flatMap(({ file, code }) =>
    [...code.replace(QUOTED_COMMAND, '').matchAll(BARE_FLAG)].flatMap(([, flag = '']) =>
      (commandsByFile[file] ?? ROLLOUT_COMMANDS).map((line) => ({ file, line, flag })),
    ),
  );
  expect(advice).toContainEqual({ file: 'control.ts', line: 'orderer stop', flag: '--force' });
  const rejected = advice.filter(({ line, flag }) => !accepts(line, flag));
  expect(rejected, 'Quote a whole command, or use adviseFlag.').toEqual([]);
});
