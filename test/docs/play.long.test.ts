/**
 * Runs the manual's commands verbatim on one local cluster. `cairn` runs in this process, which is
 * ten times faster, unless the command needs a shell.
 */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { cairnHere, cairnProgram } from '../support/command.ts';
import { manualPages } from './manual-pages.ts';
import { play } from './played.ts';
import { shellCommandsIn } from './shell-commands.ts';
import { wordsOf } from './transcript.ts';

const traced = manualPages()
  .flatMap(shellCommandsIn)
  .filter((command) => command.includes('traceparent'));
const steps = [...traced, ...play.split('\n').filter((line) => line !== '')];

let cluster: LocalCluster;
const before = process.cwd();
beforeAll(async () => {
  cluster = await startLocalCluster(5);
  process.chdir(dirname(cluster.dir));
  writeFileSync('cairn', `#!/bin/sh\nexec ${process.execPath} ${cairnProgram} "$@"\n`, {
    mode: 0o755,
  });
  writeFileSync('variables', '');
});
afterAll(async () => {
  process.chdir(before);
  await cluster?.close();
});

/** Replaces the placeholders for the reader's own names and paths. */
function asHere(command: string): string {
  const { console, orderers } = cluster.clusterJson();
  const places: readonly (readonly [string | RegExp, string])[] = [
    ['http://127.0.0.1:8080', `${console}`.replace(/(\/\/[^/]+).*/, '$1')],
    ['http://127.0.0.1:8081', `${orderers[0]?.http}`],
    [/\/etc\/cairn\/(orderers\/orderer1|orderer)\.yaml/, '.cairn/orderers/orderer1.yaml'],
    [/ PATH orderer1/, ' of-orderer1 orderer1'],
    [/ PATH\b|\/backup\/orderer5/, ' copy'],
    ['DATA_DIRECTORY', '.cairn/data/orderer5'],
    [' /archive', ' archive'],
    ['/mnt/backups', 'backups'],
    ['0.0.0.0:8000', '127.0.0.1:0'],
    ['/var/lib/cairn/orderer5', `elsewhere-${process.hrtime.bigint()}`],
    ['2026-12-22 --until 2026-12-23', '1h --until 0s'],
    ['fetch 42', 'fetch 1'],
  ];
  return places.reduce((text, [name, place]) => text.replace(name, place), command);
}

function inShell(command: string): Promise<{ exitCode: unknown; output: string }> {
  const { PATH, HOME } = process.env;
  const env = { PATH: `${process.cwd()}:${PATH}`, HOME };
  const script = `. ./variables\n${command}`;
  return new Promise((resolve) => {
    execFile('bash', ['-ec', script], { env }, (error, stdout, stderr) =>
      resolve({ exitCode: error === null ? 0 : error.code, output: `${stdout}${stderr}` }),
    );
  });
}

const needsShell = (command: string): boolean => !/^cairn [^<>|$]*$/.test(command);

async function typed(command: string) {
  if (needsShell(command)) return await inShell(command);
  const { exitCode, stdout, stderr } = await cairnHere(wordsOf(command).slice(1));
  return { exitCode, output: `${stdout}${stderr}` };
}

/** Runs a command that never exits by itself, and sends Ctrl-C after a second. */
async function interrupted(command: string) {
  if (needsShell(command))
    return await inShell(`timeout --signal INT 5 ${command} || [ $? = 124 ]`);
  const signal = AbortSignal.timeout(1_000);
  const { exitCode, stdout } = await cairnHere(wordsOf(command).slice(1), { signal });
  return { exitCode: exitCode === 130 ? 0 : exitCode, output: stdout };
}

test.each(steps)('%s', { timeout: 120_000 }, async (step) => {
  const [, mark, command = ''] = /^([+~] )?([\s\S]*)$/.exec(step) ?? [];
  const { exitCode, output } = await (mark === '~ ' ? interrupted : typed)(asHere(command));
  expect(exitCode, output).toBe(0);
  // A command that writes a file or waits for a block may print nothing.
  if (mark === undefined && !command.includes('>')) expect(output).not.toBe('');
});
