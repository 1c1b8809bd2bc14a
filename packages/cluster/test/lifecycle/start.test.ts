import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, onTestFinished, test, vi } from 'vitest';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { launch, stopProcess } from '../../src/directory/processes.ts';
import { waitFor } from '../../src/lifecycle/start.ts';

function launched(script: string) {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  const parameters = ['-e', script];
  const name = 'orderer1';
  const started = launch(clusterDir, {
    name,
    command: process.execPath,
    parameters,
    environment: process.env,
  });
  onTestFinished(() => void stopProcess(clusterDir, name, { isKilled: true }));
  return { clusterDir, name, started };
}

const STAYS = 'setInterval(() => {}, 1000)';

test('a process that never becomes ready is reported, with what it is waiting for', async () => {
  const { clusterDir, ...one } = launched(STAYS);
  const look = async () => ({ problem: 'audit: It knows no leader.' });
  await expect(waitFor(clusterDir, { ...one, timeoutMs: 100, look })).rejects.toMatchObject({
    code: 'START_FAILED',
    exitCode: 4,
    message: expect.stringMatching(
      /^orderer1 is running but not ready.*audit: It knows no leader\.$/,
    ),
  });
});

test('a process that exits during startup is reported with its message and exit code', async () => {
  const { clusterDir, ...one } = launched(
    'console.log("{}\\ncairn: The disk is full."); process.exit(3)',
  );
  const look = async () => ({});
  await expect(waitFor(clusterDir, { ...one, timeoutMs: 10_000, look })).rejects.toMatchObject({
    exitCode: 3,
    message: 'orderer1 failed to start: The disk is full.',
  });
});

test('a wait times out if the orderer gets no new block, even while the others keep ordering', async () => {
  const { clusterDir, ...one } = launched(STAYS);
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  // The orderer briefly stops responding, and then reports the same height as before.
  const heldAt = (ms: number): number => (ms < 300 ? 1 : ms < 600 ? 4_478 : ms < 700 ? 0 : 4_478);
  const look = async () => {
    nowMs += 100;
    return { held: heldAt(nowMs) };
  };
  await expect(waitFor(clusterDir, { ...one, timeoutMs: 500, look })).rejects.toThrow(
    'but not ready',
  );
  // This is the first poll more than 500 ms after the last new block.
  expect(nowMs).toBe(900);
});
