/** Advice that replaces an orderer's data must be safe to follow word for word. */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { commandsIn } from '../deploy/support/manual.ts';
import { temporaryFolder } from '../support/folder.ts';
import { cairn } from '../support/session.ts';

const moveSteps = ['systemctl', 'cp', 'mv', 'install', 'mount'];
const [backup, data] = [temporaryFolder(afterAll), temporaryFolder(afterAll)];

test.each(moveSteps)('moving an orderer stops when %s fails', (failing) => {
  const stubs = moveSteps.map((name) => `${name}() { echo ${name}; ${name !== failing}; }`);
  const script = [...stubs, ...commandsIn('maintain.md#move-an-orderer')].join('\n');
  // Without a search path, a command that has no stub cannot change this machine.
  const { stdout } = spawnSync('/bin/sh', ['-c', script], {
    env: { PATH: data },
    encoding: 'utf8',
  });
  expect(stdout.trim().split('\n')).toEqual(moveSteps.slice(0, moveSteps.indexOf(failing) + 1));
});

test('a restore over existing data advises a quorum check before --replace', async () => {
  for (const directory of [backup, data]) writeFileSync(join(directory, 'data.mdb'), 'data');
  const { notes } = await cairn(['orderer', 'restore', backup, '--to', data, '--dir', backup]);
  expect(notes).toMatch(/already contains data.*a leader for each of its channels.*--replace/s);
});
