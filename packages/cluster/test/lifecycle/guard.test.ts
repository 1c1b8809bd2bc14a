import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../../../test/support/folder.ts';
import { homeAt } from '../../src/directory/paths.ts';
import { endProcess, isRunning, launch } from '../../src/directory/processes.ts';
import { keepGuard } from '../../src/lifecycle/stop.ts';

function running() {
  const home = homeAt(temporaryFolder());
  const parameters = ['-e', 'setInterval(() => {}, 1000)'];
  const { ended, ...identity } = launch(home, {
    ...{ name: 'orderer1', command: process.execPath, parameters, environment: process.env },
  });
  onTestFinished(() => void endProcess(home, 'orderer1', { isKilled: true, identity }));
  return { home, identity };
}

test('a guard ends the processes also if their directory was removed with the command', async () => {
  const { home, identity } = running();
  async function* killed() {
    await sleep(600);
    rmSync(home.directory, { recursive: true });
    yield* [];
  }
  await keepGuard(home, killed());
  expect(isRunning(identity)).toBe(false);
});

test('a guard that is released ends nothing', async () => {
  const { home, identity } = running();
  async function* released() {
    yield Buffer.from('end\n');
  }
  await keepGuard(home, released());
  expect(isRunning(identity)).toBe(true);
});
