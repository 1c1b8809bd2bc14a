/** Tests which tokens `cairn gateway` requires when it is given the address of a NATS server. */
import { readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cairnHere, cairnProgram } from '../support/command.ts';
import { readCompleteText } from '../support/complete-lines.ts';
import { temporaryFolder } from '../support/folder.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { startNatsServer } from '../support/nats-server.ts';
import { until } from '../support/until.ts';

/** With a null `directory`, the gateway runs in an empty directory, and gets no --dir. */
async function requestWithoutToken(directory: string | null, host: string) {
  const nats = await startNatsServer();
  onTestFinished(() => nats.stop());
  const outputFile = join(temporaryFolder(), 'gateway.log');
  const dir = directory === null ? [] : ['--dir', directory];
  const options = [...dir, '--server', nats.url, '--host', host, '--port', '0'];
  const parameters = [cairnProgram, 'gateway', ...options];
  const gateway = await startGuarded({
    command: process.execPath,
    parameters,
    outputFile,
    workingDirectory: temporaryFolder(),
  });
  onTestFinished(async () => {
    gateway.signal('SIGTERM');
    await gateway.ended;
  });
  const readLog = () => readFileSync(outputFile, 'utf8');
  const readPort = () => {
    if (!gateway.isRunning()) throw new Error(readLog());
    return /"port":(\d+)/.exec(readCompleteText(outputFile))?.[1] ?? null;
  };
  const port = await until('the gateway serves', readPort, 60_000);
  const { status } = await fetch(`http://127.0.0.1:${port}/v1/whoami`);
  return { status, warns: readLog().includes('no token is required') };
}

test('a gateway requires the tokens of its directory, and is closed if they are lost', async () => {
  const directory = join(temporaryFolder(), 'cluster');
  for (const words of [['init'], ['user', 'add', 'shop', '--http']]) {
    expect(await cairnHere([...words, '--dir', directory])).toMatchObject({ exitCode: 0 });
  }
  expect(await requestWithoutToken(directory, '0.0.0.0')).toEqual({ status: 401, warns: false });
  rmSync(join(directory, 'http-users.json'));
  expect(await requestWithoutToken(directory, '0.0.0.0')).toEqual({ status: 503, warns: false });
});

test.each([
  ['0.0.0.0', true],
  ['127.0.0.1', false],
])('a gateway without tokens warns if other machines can reach it: %s', async (host, warns) => {
  expect(await requestWithoutToken(null, host)).toEqual({ status: 200, warns });
});

test.each(['127.0.0.1', '0.0.0.0'])(
  'a gateway on %s does not start if the specified directory has no cluster',
  async (host) => {
    const request = requestWithoutToken(temporaryFolder(), host);
    await expect(request).rejects.toThrow('neither a cluster nor token files');
  },
);

test('a gateway does not start if the specified directory does not exist', async () => {
  const mistyped = join(temporaryFolder(), 'clutser');
  await expect(requestWithoutToken(mistyped, '127.0.0.1')).rejects.toThrow('There is no directory');
});

test('a gateway is closed if its users file is a dangling link', async () => {
  const directory = temporaryFolder();
  symlinkSync('unmounted/http-users.json', join(directory, 'http-users.json'));
  expect(await requestWithoutToken(directory, '127.0.0.1')).toMatchObject({ status: 503 });
});
