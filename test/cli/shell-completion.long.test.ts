/** Loads the completion scripts in real shells. */
import { spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { cairnHere, cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { temporaryFolder } from '../support/folder.ts';
import { hasProgram } from '../support/programs.ts';

let home: string;

beforeEach(async () => {
  home = temporaryFolder();
  const ports = ['--nats-port', '0', '--http-port', '0', '--operations-port', '0'];
  await cairnHere(['init', '--dir', join(home, 'ledger'), '--orderers', '1', ...ports]);
});

/** Runs a script in which `$1` is the word after `--dir`, and returns its output. */
function runIn(shell: 'bash' | 'zsh', script: string, word: string): string {
  const cairn = `cairn() { "${process.execPath}" "${cairnProgram}" "$@"; }`;
  const { stdout, stderr } = spawnSync(shell, ['-fc', `${cairn}\n${script}`, shell, word], {
    cwd: home,
    env: { ...environmentWithoutSettings(), HOME: home },
    encoding: 'utf8',
    timeout: 60_000,
  });
  return (stdout + stderr).trim();
}

test.each(['', 'bash'])('bash completes names with "cairn completion %s"', (argument) => {
  const script = `eval "$(cairn completion ${argument})"
    COMP_WORDS=(cairn status --dir "$1" -c my); COMP_CWORD=5; _cairn; echo $COMPREPLY`;
  for (const word of ['~/ledger', '"$HOME/ledger"']) {
    expect(runIn('bash', script, word)).toBe('mychannel');
  }
  expect(runIn('bash', script, '$(touch evaluated)')).toBe('');
  expect(existsSync(join(home, 'evaluated'))).toBe(false);
});

test.skipIf(!hasProgram('zsh')).each(['', 'zsh'])(
  'zsh completes names with "cairn completion %s", from fpath or after compinit',
  async (argument) => {
    const compinit = 'autoload -U compinit; compinit -u -D';
    // The real compadd works only in the line editor.
    const pressTab = `compadd() { shift; print -r -- "$@"; }
      words=(cairn status --dir "$1" -c my); CURRENT=6; $_comps[cairn]`;
    const evaluated = `${compinit}; eval "$(cairn completion ${argument})"`;
    expect(runIn('zsh', `${evaluated}\n${pressTab}`, '~/ledger')).toBe('mychannel');
    const joined = pressTab.replace('-c my); CURRENT=6', '--channel=my); CURRENT=5');
    expect(runIn('zsh', `${evaluated}\n${joined}`, '~/ledger')).toBe('--channel=mychannel');
    const { stdout } = await cairnHere(`completion ${argument}`.trim().split(' '));
    writeFileSync(join(home, '_cairn'), stdout);
    const installed = `fpath=($HOME $fpath); ${compinit}`;
    expect(runIn('zsh', `${installed}\n${pressTab}`, '~/ledger')).toBe('mychannel');
  },
);
