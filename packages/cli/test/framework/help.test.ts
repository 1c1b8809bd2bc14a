import { recordingTerminal } from '@cairn/test/support/session';
import { describe, expect, test } from 'vitest';
import { commands, topics } from '../../src/commands/index.ts';
import { parseCommandLine } from '../../src/framework/command-line.ts';
import { actionIn } from '../../src/framework/modes.ts';
import { actionsOf } from '../../src/framework/usage.ts';
import { parse } from '../inputs/command-probes.ts';

function print(text: string, columns = 100): string {
  const terminal = { ...recordingTerminal().terminal, columns };
  const parsed = parseCommandLine(
    { commands, topics, version: '0', terminal, names: () => [] },
    text.split(' '),
  );
  if (parsed.kind !== 'print') throw new Error(`${text} prints no help.`);
  return parsed.text;
}

const flagsIn = (page: string): string[] => page.match(/(?<=^ {2}(-\w,| {3}) )--[\w-]+/gm) ?? [];

describe.each(commands.filter(({ hidden }) => !hidden))('the help of $name', (command) => {
  const actions = actionsOf(command).map(({ name }) => name);
  const lines = ['', ...actions].map((action) => `help ${command.name} ${action}`.trim());

  test('shows every option and example, and has an example for each action', () => {
    const pages = lines.map((line) => print(line));
    for (const page of pages) expect(page).toMatch(/^(Examples|Actions):$/m);
    const all = pages.join('\n');
    const examples = Object.keys(command.examples);
    expect(examples.length).toBeGreaterThanOrEqual(3);
    for (const example of examples) expect(all).toContain(`  ${example}\n`);
    const folded = all.includes('"cairn help connection"') ? print('help connection') : '';
    const flags = command.options
      .filter(({ positional }) => !positional)
      .map(({ flag }) => `--${flag}`);
    expect(new Set(flagsIn(`${all}\n${folded}`))).toEqual(new Set(flags));
  });

  test('has a page for each action that its modes and options mention', () => {
    const ofModes = new Set(Object.keys(command.modes).map(actionIn));
    const ofOptions = command.options.flatMap((option) =>
      Object.keys(option.descriptionByAction ?? {}),
    );
    const needed = [...(ofModes.size > 1 ? ofModes : []), ...ofOptions];
    expect(needed.filter((action) => action !== '' && !actions.includes(action))).toEqual([]);
  });

  test('fits a narrow terminal, except for the commands to copy', () => {
    const printed = lines.flatMap((line) => print(line, 45).split('\n'));
    expect(printed.filter((line) => line.length > 45 && !/^ {2}(\S.*)?cairn /.test(line))).toEqual(
      [],
    );
  });
});

test('an action shows only its own options, descriptions and examples', () => {
  expect(flagsIn(print('channel list --help'))).toEqual(['--dir', '--json']);
  expect(print('channel list --help')).not.toContain('channel create');
  expect(print('channel join --help')).toMatch(/--file FILE +Genesis block/);
  expect(flagsIn(print('orderer add --help'))).toEqual([
    ...['--all', '--machine', '--channels', '--learner', '--backup', '--overwrite'],
    ...['--dir', '--json', '--sign-with'],
  ]);
  expect(print('orderer add --help')).toContain('cairn member add orderer6');
  expect(print('user add --help')).not.toContain('help connection');
});

test('the help of channel config shows the steps of a change together', () => {
  expect(print('channel config --help')).toMatch(/config show .*config sign .*config apply /s);
});

test.each(['channel list', 'member add', 'orderer backup'])(
  'the help of %s has at most 30 lines',
  (name) => {
    expect(print(`${name} --help`).split('\n').length).toBeLessThanOrEqual(30);
  },
);

test.each([
  ['help channel list', 'channel list'],
  ['channel list help', 'channel list'],
  ['channel -h list', 'channel list'],
  ['--dir create channel -c remove list --help', 'channel list'],
  ['channel config set a=1 -h', 'channel config set <numbers>'],
  ['channel lsit -h', 'channel <action>'],
  ['backup --help', 'orderer backup <orderer>'],
])('"%s" prints the help of %s', (text, usage) => {
  expect(print(text).split('\n')[0]).toBe(`cairn ${usage}`);
});

test('options show their values, choices and defaults', () => {
  expect(print('help follow')).toMatch(/--since TIME .*--count N /s);
  expect(print('help follow')).toContain('a number; default next');
  expect(print('help gateway')).toMatch(/--log-level LEVEL .*debug, info/);
  expect(print('help submit')).toContain('Cluster directory; default: .cairn');
  expect(print('help connection')).toMatch(/--timeout-ms MS .*default 10000/);
});

test('the import options of submit form a group', () => {
  const [general = '', imports = ''] = print('help submit').split('Import options');
  expect(flagsIn(general)).not.toContain('--id-column');
  expect(flagsIn(imports)).toEqual(expect.arrayContaining(['--lines', '--id-column']));
});

test.each(['--nope', '--replicas many', '--skip-removed'])(
  'the usage error for %s refers to the help of the action',
  (flag) => {
    expect(() => {
      const { command, values, typed } = parse(`channel ${flag} config diff`.split(' '));
      command.check(values, typed);
    }).toThrow('See "cairn channel config diff --help".');
  },
);
