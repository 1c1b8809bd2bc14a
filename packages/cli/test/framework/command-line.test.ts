import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn, recordingTerminal } from '@cairn/test/support/session';
import { describe, expect, test } from 'vitest';
import { cheatSheet } from '../../src/commands/cheat.ts';
import { commands, topics } from '../../src/commands/index.ts';
import { parseCommandLine } from '../../src/framework/command-line.ts';
import { run } from '../../src/index.ts';

describe('the command line', () => {
  test('lists its commands on one screen, and omits none of them from the help', async () => {
    const { exitCode, out } = await cairn(['--help']);
    expect(exitCode).toBe(0);
    expect(out.split('\n').length).toBeLessThanOrEqual(50);
    const orderer = (await cairn(['orderer', '--help'])).out;
    for (const { name, hidden } of commands) {
      const text = name.includes(' ') ? orderer : out;
      if (hidden) expect(text).not.toMatch(new RegExp(`cairn ${name} `));
      else if (name.includes(' ')) expect(text).toContain(`\n  ${name.split(' ')[1]} `);
      else if (name !== 'version') expect(text).toContain(`cairn ${name}`);
    }
    expect(out).toContain('0 success, 1 rejected, 2 usage');
  });

  test('shows the most common commands if it is run without a command, and does nothing else', async () => {
    const { exitCode, out, notes } = await cairn([]);
    expect(exitCode).toBe(2);
    expect(out).toBe((await cairn(['cheat'])).out);
    expect(notes).toContain('cairn --help');
  });

  test.each([
    ['stop orderer3', 'orderer stop'],
    ['orderer stop orderer3', 'orderer stop'],
    ['orderer --dir there stop orderer3', 'orderer stop'],
    ['--dir there restart orderer3', 'orderer restart'],
    ['orderer rotate-key orderer3', 'orderer'],
    ['orderer --config stop', 'orderer'],
  ])('parses %s', (text, name) => {
    const { terminal } = recordingTerminal();
    const line = { commands, topics, version: '0', terminal, names: () => [] };
    expect(parseCommandLine(line, text.split(' '))).toMatchObject({ command: { name } });
  });

  test('parses every command in the cheat sheet', async () => {
    const { terminal } = recordingTerminal();
    const line = { commands, topics, version: '0', terminal, names: () => [] };
    for (const [text] of Object.values(cheatSheet).flat()) {
      const [, ...words] = text.replaceAll("'", '').split(' ');
      expect(parseCommandLine(line, words), text).toMatchObject({ kind: 'run' });
    }
  });

  test.each([
    'channel create -f audit.yaml',
    'channel config sign -f change.yaml',
    'member transfer-leader orderer2 -c mychannel',
  ])('rejects --dry-run where it is not supported: %s', async (text) => {
    const { exitCode, notes } = await cairn([...text.split(' '), '--dry-run']);
    expect({ exitCode, notes }).toEqual({
      exitCode: 2,
      notes: expect.stringMatching(/does not support --dry-run/),
    });
  });

  test('rejects two files to verify, because only one would be verified', () => {
    const { terminal } = recordingTerminal();
    const line = { commands, topics, version: '0', terminal, names: () => [] };
    const words = 'verify --proof a --proof b --genesis g'.split(' ');
    expect(() => parseCommandLine(line, words)).toThrow('--proof can be given only once.');
  });

  test.each([
    ['--dir down status', 'status', { dir: 'down' }],
    ['-c status submit pay', 'submit', { channel: 'status', payload: 'pay' }],
    ['--json -s up fetch 3', 'fetch', { json: true, server: 'up', block: '3' }],
    ['submit --json -- true', 'submit', { json: true, payload: 'true' }],
  ])('does not mistake a value for a command or a flag: %s', (text, name, values) => {
    const { terminal } = recordingTerminal();
    const line = { commands, topics, version: '0', terminal, names: () => [] };
    const parsed = parseCommandLine(line, text.split(' '));
    expect(parsed).toMatchObject({ kind: 'run', command: { name }, values });
  });

  test.each(['user add Bad_Name', 'user add Bad_Name --http', 'orderer rotate-key'])(
    'rejects a missing or invalid name before looking for a cluster: %s',
    async (text) => {
      const dir = join(temporaryFolder(), 'none');
      expect((await cairn([...text.split(' '), '--dir', dir])).exitCode).toBe(2);
      expect(existsSync(dir)).toBe(false);
    },
  );

  test('lists the orderer actions if the action is misspelled', async () => {
    const { exitCode, notes } = await cairn(['orderer', 'strat', 'orderer1']);
    expect(exitCode).toBe(2);
    const actions = commands.flatMap(({ name }) => /^orderer (.+)/.exec(name)?.[1] ?? []);
    expect(notes.split(/[ ,.]+/)).toEqual(expect.arrayContaining([...actions, 'rotate-key']));
  });

  test.each(['help completion', 'completion --help', 'completion zsh -h'])(
    '"%s" explains how to install the completion',
    async (line) => {
      expect((await cairn(line.split(' '))).out).toMatch(/^Usage: cairn completion.*fpath/s);
    },
  );

  test('uses the last value of a repeated option, so defaults can be overridden', async () => {
    const { terminal } = recordingTerminal();
    const line = { commands, topics, version: '0', terminal, names: () => [] };
    const words = 'fetch 3 -c other --dir there --json --json --dir here -c one'.split(' ');
    const values = { block: '3', channel: 'one', dir: 'here', json: true };
    expect(parseCommandLine(line, words)).toMatchObject({ kind: 'run', values });
  });

  test.each([
    'submit --atomic a --atomic b',
    'submit --lines a --lines b',
    'channel create -f a --file b',
    'history k --before 3 --before 4',
    'history k --since 1d --since 2d',
    'history k --until 1d --until 2d',
    'history k --limit 1 --limit 2',
  ])('rejects a second input file or filter, which would replace the first: %s', (text) => {
    const { terminal } = recordingTerminal();
    const line = { commands, topics, version: '0', terminal, names: () => [] };
    expect(() => parseCommandLine(line, text.split(' '))).toThrow('can be given only once.');
  });

  test('prints no colors with --no-color, in any position', async () => {
    const output = async (words: readonly string[]) => {
      const { terminal, out } = recordingTerminal({ TERM: 'xterm' }, true);
      await run(words, { terminal, signal: new AbortController().signal });
      return out.join('');
    };
    expect(await output(['explain', 'NO_LEADER'])).toContain('\u001b[1mNO_LEADER');
    expect(await output(['explain', 'NO_LEADER', '--no-color'])).toMatch(/^NO_LEADER/);
    expect(await output(['--no-color', 'explain', 'NO_LEADER'])).toMatch(/^NO_LEADER/);
  });

  test.each([
    ['submit -c one -4.5', { payload: '-4.5' }],
    ['submit --channel=one -- --json', { payload: '--json' }],
    ['submit --json true -c=one x', { payload: 'x', json: true }],
    ['--dir there submit -c one --no-json x', { payload: 'x', json: false, dir: 'there' }],
    ['logs -fn5', { follow: true, lines: 5 }],
    ['status -c help', { channel: 'help' }],
  ])('parses %j as earlier releases did', (text, values) => {
    const { terminal } = recordingTerminal();
    const line = { commands, topics, version: '0', terminal, names: () => [] };
    expect(parseCommandLine(line, text.split(' '))).toMatchObject({ kind: 'run', values });
  });

  test('prints only its version', async () => {
    const { exitCode, out } = await cairn(['--version']);
    expect(exitCode).toBe(0);
    expect(out).toMatch(/^\d+\.\d+\.\d+$/);
  });

  test.each(['completion', 'completion zsh --dir ledger'])('"%s" prints a script', async (line) => {
    const { exitCode, out } = await cairn(line.split(' '));
    expect(exitCode).toBe(0);
    expect(out).toContain('--get-yargs-completions');
  });

  test.each([
    [['cairn', 'stat'], 'status'],
    [['cairn', 'completion', ''], 'bash\nzsh'],
    [['cairn', 'fetch', ''], 'newest\noldest\nconfig'],
    [['cairn', 'member', 're'], 'remove\nreplace'],
    [['cairn', 'explain', 'NO_L'], 'NO_LEADER'],
    [['cairn', 'submit', '--chan'], '--channel'],
    [['cairn', 'version', '-'], '--json'],
    [['cairn', 'version', '--'], '--json'],
    [['cairn', 'channel', 'config', 'e'], 'edit'],
    [['cairn', 'channel', 'create', 'e'], ''],
    // The shell falls back to file names.
    [['cairn', 'submit', '--lines', ''], ''],
    [['cairn', 'restore', ''], ''],
    [['cairn', '--json', 'member', 're'], 'remove\nreplace'],
    [['cairn', 'orderer', 'st'], 'start\nstop'],
    [['cairn', 'orderer', 'r'], 'replace\nremove\nrotate-key\nrestart\nrestore'],
  ])('completes %j', async (words, completions) => {
    const { out } = await cairn(['--get-yargs-completions', ...words]);
    expect(out).toBe(completions);
  });

  test.each([
    [['--dir', 'there'], /Missing command/],
    [['completion', 'fish'], /supports bash and zsh, but not fish/],
    [['completion', 'zsh', 'bash'], /Unknown argument: bash/],
    [['sumbit'], /Unknown command sumbit; did you mean submit\?/],
    [['stat'], /Unknown command stat; did you mean (start|status)\?/],
    [['frobnicate'], /Unknown command frobnicate\. Run "cairn --help" to list/],
    [['up', '--frobnicate'], /Unknown argument: frobnicate\. See "cairn up --help"/],
    [['up', '--orderers', 'many'], /--orderers must be a whole number/],
    [['orderer', 'downgrade', ''], /<data> must not be empty/],
    [['up', '--orderers', '0'], /--orderers must be at least 1/],
    [['up', '--nats-port', '70000'], /--nats-port must be at most/],
    [['stop'], /<orderer> is missing\. See "cairn orderer stop --help"/],
    [['status', '--user', 'Admin'], /--user must /],
    [['stop', 'Orderer 1'], /<orderer> must be lower-case letters/],
    [['fetch', '-c', 'mychannel'], /<block> is missing/],
    [['submit', '--channel'], /--channel needs a value\. See/],
    [['version', '--json=maybe'], /--json must be a boolean/],
    [['status', '--server', 'not a url'], /--server must be NATS addresses/],
    [['status', '--server', 'http://127.0.0.1:1'], /--server must be NATS addresses/],
    [['fetch', '-1', '-c', 'mychannel'], /./],
    [
      ['fetch', '1.5', '-c', 'mychannel'],
      /<block> must be newest, oldest, config or a non-negative integer/,
    ],
    [['fetch', '7'], /--channel is missing/],
    [['submit', '-c', 'mychannel'], /Specify a payload/],
    [
      ['submit', '-c', 'mychannel', 'x', '--lines', 'y'],
      /submit --lines does not support <payload>/,
    ],
    [['submit', '-c', 'mychannel', 'package.json'], /is a file.* - < package\.json.* --lines /],
    [['submit', '-c', 'mychannel', '@package.json'], /is a file.* - < package\.json/],
    [
      ['submit', '-c', 'mychannel', '--lines', 'y', '--id', 'z'],
      /--lines does not support --id, which is for <payload>/,
    ],
    [['channel', 'remove', 'mychannel'], /use -c to name the channel/],
    [['submit', '-c', 'my.channel', 'x'], /--channel must be lower-case letters/],
    [['submit', '-c', 'raft', 'x'], /--channel is a reserved word/],
    [['verify'], /Choose what to verify/],
    [['verify', '-c', 'a', '--data', 'b'], /verify --channel does not support --data\./],
    [['verify', '--genesis', 'a', '--state', 'b'], /--state, which is for --channel, --archive/],
    [['verify', '-c', 'a', '--signatures', '2'], /--signatures, which is for --proof/],
    [['orderer'], /--config is missing/],
    [
      ['config', 'show'],
      /<action> must be print; for the settings of a channel, use "cairn channel config"/,
    ],
    [['follow', '-c', 'mychannel', '--from', 'yesterday'], /--from must be next/],
  ])('rejects %j with one sentence and exit code 2', async (words, sentence) => {
    const { exitCode, out, notes } = await cairn(words);
    expect(exitCode).toBe(2);
    expect(out).toBe('');
    expect(notes).toMatch(/^cairn: /);
    expect(notes).toMatch(sentence);
    expect(notes).not.toContain('\n');
  });

  test('reads options from environment variables, and flags override them', async () => {
    const fromVariable = await cairn(['up'], { CAIRN_ORDERERS: 'many' });
    expect(fromVariable.notes).toMatch(/--orderers must be a whole number/);
    const typed = await cairn(['up', '--orderers', '0'], { CAIRN_ORDERERS: 'many' });
    expect(typed.notes).toMatch(/--orderers must be at least 1/);
  });
});

test('a destructive command is never suggested', async () => {
  const ending = commands.filter(({ summary }) => /^(Stop|Kill|End|Remove|Delete)/.test(summary));
  expect(ending.map(({ name }) => name)).toEqual(
    expect.arrayContaining(['down', 'orderer stop', 'orderer kill']),
  );
  expect(ending.filter(({ isDestructive, hidden }) => !isDestructive && !hidden)).toEqual([]);
  const names = commands
    .filter(({ isDestructive }) => isDestructive)
    .map(({ name, formerly }) => formerly ?? name);
  const typed = ['key', ...names.flatMap((name) => [`${name}s`, name.slice(1), `x${name}`])];
  for (const word of typed) {
    const { exitCode, notes } = await cairn([word, 'rotate']);
    expect(exitCode).toBe(2);
    expect(notes).toMatch(new RegExp(`^cairn: Unknown command ${word}[;.]`));
    for (const name of names) expect(notes).not.toContain(`did you mean ${name}?`);
  }
});

test('a boolean flag accepts words for on and off', async () => {
  expect((await cairn(['version', '--json=no'])).out).toMatch(/^cairn /);
  expect(JSON.parse((await cairn(['version', '--json=yes'])).out)).toHaveProperty('cairn');
});

test.each([
  [['explain', 'NOPE', '--json'], 3, 'NOT_FOUND'],
  [['verify', '--genesis', '/nowhere', '--json'], 3, 'FILE_UNREADABLE'],
  [['fetch', '1.5', '-c', 'mychannel', '--json'], 2, 'USAGE'],
  [['stop', '--json'], 2, 'USAGE'],
])(
  'with --json, a failure of %j is reported as a single JSON object',
  async (words, exitCode, code) => {
    const failed = await cairn(words);
    expect(failed.exitCode).toBe(exitCode);
    expect(JSON.parse(failed.out)).toEqual({ error: { code, message: expect.any(String) } });
    expect(failed.notes).toMatch(/^cairn: /);
  },
);

test('everything after "--" is a value, even if it starts with a dash', async () => {
  const { exitCode, notes } = await cairn(['explain', '--', '--nope']);
  expect(exitCode).toBe(3);
  expect(notes).toContain('Unknown error code --NOPE');
});

test('a lone "-" is a value', async () => {
  expect((await cairn(['explain', '-'])).notes).toContain('Unknown error code -.');
});

test('"help" is a payload in "submit help", and a command in "help submit"', async () => {
  const submitted = await cairn(['submit', 'help']);
  expect([submitted.exitCode, submitted.notes]).toEqual([
    2,
    expect.stringContaining('--channel is missing'),
  ]);
  expect((await cairn(['help', 'submit'])).out).toBe((await cairn(['submit', '--help'])).out);
});

describe('explain', () => {
  test('explains an error code and its remedy, ignoring the case of the code', async () => {
    const { exitCode, out } = await cairn(['explain', 'no_leader']);
    expect(exitCode).toBe(0);
    expect(out).toMatch(/^NO_LEADER \(status 503/);
  });

  test('lists every code, as JSON lines with --json', async () => {
    const { out } = await cairn(['explain', '--json']);
    const codes = out.split('\n').map((line) => JSON.parse(line).code);
    expect(codes).toContain('OVERLOADED');
    expect(new Set(codes).size).toBe(codes.length);
  });

  test('exits with 3 for an unknown code', async () => {
    expect((await cairn(['explain', 'NOPE'])).exitCode).toBe(3);
  });
});

test('version includes the Node.js version', async () => {
  const { out } = await cairn(['version', '--json']);
  expect(JSON.parse(out)).toMatchObject({ cairn: expect.any(String), node: process.versions.node });
});
