/**
 * Kills commands at each of their writes. Repeating the command must give the same result as an
 * uninterrupted run.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { exitCodes } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { cairn } from '@cairn/test/support/session';
import { expect, test } from 'vitest';
import { killedAt } from '../support/killed.ts';

/** Returns all file names and modes, and the listed users. Keys are omitted because they vary. */
function contentOf(clusterDir: string) {
  const names = readdirSync(clusterDir, { recursive: true, encoding: 'utf8' }).sort();
  const files = names.map((name) => {
    const mode = (statSync(join(clusterDir, name)).mode & 0o777).toString(8);
    return `${name.replace(/U[A-Z2-7]{55}/, 'KEY')} ${mode}`;
  });
  const usersIn = (file: string) =>
    readFileSync(join(clusterDir, file), 'utf8').match(/"name": .*|# .*/g);
  return { files: files.sort(), users: ['http-users.json', 'nats/users.conf'].map(usersIn) };
}

const ports = ['--nats-port', '24222', '--http-port', '24080', '--operations-port', '24180'];

const commands: readonly (readonly string[])[] = [
  ['init', '--orderers', '1', ...ports],
  ['user', 'add', 'shop'],
  ['user', 'add', 'web', '--http'],
  ['orderer', 'add', 'orderer2'],
  ['user', 'remove', 'web'],
  ['user', 'remove', 'shop'],
];

const run = (clusterDir: string, words: readonly string[]) =>
  cairn([...words, '--dir', clusterDir]);

async function homeBefore(command: number): Promise<string> {
  const clusterDir = join(temporaryFolder(), 'home');
  for (const words of commands.slice(0, command)) await run(clusterDir, words);
  return clusterDir;
}

test.each(commands.map((words, at) => [words.slice(0, 3).join(' '), at] as const))(
  'cairn %s can be repeated after it is killed at any write',
  async (_, command) => {
    const words = commands[command]!;
    const whole = await homeBefore(command);
    expect(await run(whole, words)).toMatchObject({ exitCode: exitCodes.done });
    const wanted = contentOf(whole);
    for (let at = 1; ; at++) {
      const clusterDir = await homeBefore(command);
      if (!(await killedAt(at, () => run(clusterDir, words)))) break;
      const { exitCode, notes } = await run(clusterDir, words);
      // If a removal was killed after its final write, the repeated command finds nothing to
      // remove.
      const isOver = words.includes('remove') && exitCode === exitCodes.notFound;
      expect({ at, notes, exitCode: isOver ? 0 : exitCode }).toMatchObject({ at, exitCode: 0 });
      expect({ at, ...contentOf(clusterDir) }).toEqual({ at, ...wanted });
    }
  },
);
