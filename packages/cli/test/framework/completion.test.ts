import { expect, test } from 'vitest';
import { commands } from '../../src/commands/index.ts';
import { completionsFor, expandShellWord } from '../../src/framework/completion.ts';

const complete = (text: string): string[] =>
  completionsFor(commands, (kind) => [`local-${kind}`], `cairn ${text}`.split(' '));

test.each([
  ['channel list --', '--server', '--file'],
  ['channel -c one list --', '--json', '--channel'],
  ['channel --', '--dir', '--force'],
  ['channel config show --', '--channel', '--file'],
  ['channel freeze --dry-run --', '--force', '--out'],
  ['member add one --all --', '--learner', '--channel'],
  ['submit --lines a --', '--id-column', '--key'],
  ['submit hello --', '--key', '--id-column'],
  ['verify --server a --data b --', '--genesis', '--creds'],
  ['orderer --', '--config', '--all'],
  ['fabric --', '--join', '--from'],
  ['user list ', '--json', '--http'],
  ['help channel ', 'list', '--json'],
  ['help ', 'connection', 'guard'],
])('after "%s", offers %s but not %s', (text, offered, omitted) => {
  expect(complete(text)).toContain(offered);
  expect(complete(text)).not.toContain(omitted);
});

test.each([
  ['submit --server nats : //host : 4222 --li', '--lines'],
  ['channel --dir = there create --rep', '--replicas'],
  ['follow --key-prefix account : --cs', '--csv'],
  ['status --channel = lo', 'local-channels'],
  ['status --channel =', 'local-channels'],
])('completes words that bash has split: %s', (text, offered) => {
  expect(complete(text)).toEqual([offered]);
});

test.each([
  ['status --channel=lo', ['--channel=local-channels']],
  ['status --dir=there --channel=', ['--channel=local-channels']],
  ['follow --kind=c', ['--kind=config']],
  ['status --channel=other', []],
  ['status --dir=', []],
  ['status --json=', []],
  ['--dir=', []],
])('completes a value that zsh has not split from its flag: %s', (text, offered) => {
  expect(complete(text)).toEqual(offered);
});

test.each([
  ['~', '/home/$A b'],
  ['~/ledger', '/home/$A b/ledger'],
  ['$HOME/ledger', '/home/$A b/ledger'],
  [`"\${A}"/$A$UNSET`, 'x/x'],
  ['my\\ ledger/\\$A', 'my ledger/$A'],
  [`'$A'"'\\$A\\b"`, "$A'$A\\b"],
  ['"~"/a/~', '~/a/~'],
  ['$(touch file)', '$(touch file)'],
])('expands the word %s to %s', (word, expanded) => {
  expect(expandShellWord(word, { HOME: '/home/$A b', A: 'x' })).toBe(expanded);
});
