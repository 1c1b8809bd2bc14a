import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, onTestFinished, test } from 'vitest';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { isRunning, launch, stopProcess } from '../../src/directory/processes.ts';
import { runGuard } from '../../src/lifecycle/stop.ts';

function running() {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  const parameters = ['-e', 'setInterval(() => {}, 1000)'];
  const { ended, ...identity } = launch(clusterDir, {
    name: 'orderer1',
    command: process.execPath,
    parameters,
    environment: process.env,
  });
  onTestFinished(() => void stopProcess(clusterDir, 'orderer1', { isKilled: true, identity }));
  return { clusterDir, identity };
}

test('a guard stops the processes even if the cluster directory was deleted before the command was killed', async () => {
  const { clusterDir, identity } = running();
  async function* killed() {
    await sleep(600);
    rmSync(clusterDir.directory, { recursive: true });
    yield* [];
  }
  await runGuard(clusterDir, killed());
  expect(isRunning(identity)).toBe(false);
});

test('a released guard stops nothing', async () => {
  const { clusterDir, identity } = running();
  async function* released() {
    yield Buffer.from('end\n');
  }
  await runGuard(clusterDir, released());
  expect(isRunning(identity)).toBe(true);
});
