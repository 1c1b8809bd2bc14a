import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { pretendPlatform } from '@cairn/test/support/pretend-platform';
import { expect, onTestFinished, test, vi } from 'vitest';
import { withProcessLock } from '../../src/directory/lock.ts';
import { type ClusterDirectory, clusterDirectoryAt } from '../../src/directory/paths.ts';
import {
  isRunning,
  launch,
  runningNames,
  runningProcess,
  statusFromPs,
  statusOf,
  stopProcess,
} from '../../src/directory/processes.ts';

function launchNode(clusterDir: ClusterDirectory, name: string, script: string) {
  const started = launch(clusterDir, {
    name,
    command: process.execPath,
    parameters: ['-e', script],
    environment: process.env,
  });
  onTestFinished(() => void stopProcess(clusterDir, name, { isKilled: true }));
  return started;
}

/** A minimal Debian has no `ps`. */
const hasPs = spawnSync('ps').error === undefined;

const STAYS = 'process.stdout.write("here\\n"); setInterval(() => {}, 1000)';

test.for(['linux', 'darwin'] as const)(
  'on %s, a started process is tracked until it exits, and its output is logged',
  async (platform, { skip }) => {
    skip(platform === 'linux' && process.platform !== 'linux', 'needs /proc');
    pretendPlatform(platform);
    const clusterDir = clusterDirectoryAt(temporaryFolder());
    const started = launchNode(clusterDir, 'orderer1', STAYS);
    expect(runningProcess(clusterDir, 'orderer1')?.pid).toBe(started.pid);
    expect(runningNames(clusterDir)).toEqual(['orderer1']);
    await expect.poll(() => readFileSync(clusterDir.log('orderer1'), 'utf8')).toBe('here\n');
    expect(await stopProcess(clusterDir, 'orderer1')).toBe('stopped');
    expect(isRunning(started)).toBe(false);
    expect(await stopProcess(clusterDir, 'orderer1')).toBe('notRunning');
  },
);

test('stopProcess returns only after the killed process has exited', async () => {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  const started = launchNode(clusterDir, 'orderer1', `process.on('SIGTERM', () => {}); ${STAYS}`);
  expect(await stopProcess(clusterDir, 'orderer1', { isKilled: true })).toBe('killed');
  expect(isRunning(started)).toBe(false);
});

test.runIf(process.platform === 'linux')(
  'a killed process counts as running until its last thread has exited',
  async () => {
    const clusterDir = clusterDirectoryAt(temporaryFolder());
    // The last thread frees the process's memory before it releases the ports and locks, which
    // makes the race easier to hit.
    const started = launchNode(
      clusterDir,
      'orderer1',
      `globalThis.kept = Buffer.alloc(1e8, 1); ${STAYS}`,
    );
    await expect.poll(() => readFileSync(clusterDir.log('orderer1'), 'utf8')).toBe('here\n');
    process.kill(started.pid, 'SIGKILL');
    // Polling synchronously keeps Node.js from reaping the process.
    while (isRunning(started));
    expect(readdirSync(`/proc/${started.pid}/task`)).toHaveLength(1);
  },
);

test('a process that survives SIGKILL is not reported as stopped', async () => {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  const started = launchNode(clusterDir, 'orderer1', STAYS);
  let nowMs = performance.now();
  const spies = [
    vi.spyOn(process, 'kill').mockReturnValue(true),
    vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 60_000)),
  ];
  const error = await stopProcess(clusterDir, 'orderer1').catch((reason: unknown) => reason);
  for (const spy of spies) spy.mockRestore();
  expect(error).toMatchObject({ code: 'STOP_FAILED' });
  expect(runningProcess(clusterDir, 'orderer1')?.pid).toBe(started.pid);
  expect(await stopProcess(clusterDir, 'orderer1', { isKilled: true })).toBe('killed');
});

test('an unrelated process that has reused the process id is left alone', async () => {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  mkdirSync(clusterDir.runDirectory);
  const stranger = { pid: process.pid, startTime: 'another time' };
  writeFileSync(clusterDir.run('orderer1'), JSON.stringify(stranger));
  expect(runningProcess(clusterDir, 'orderer1')).toBeNull();
  expect(await stopProcess(clusterDir, 'orderer1', { isKilled: true })).toBe('notRunning');
});

test.runIf(hasPs)(
  'a process is found by its command line if the file that records it is damaged',
  async () => {
    const clusterDir = clusterDirectoryAt(temporaryFolder());
    const [script, config] = [
      join(clusterDir.directory, 'stay.js'),
      clusterDir.ordererFile('orderer1'),
    ];
    writeFileSync(script, STAYS);
    mkdirSync(dirname(config));
    writeFileSync(config, '');
    const parameters = [script, 'orderer', '--config', config];
    const name = 'orderer1';
    const identity = launch(clusterDir, {
      name,
      command: process.execPath,
      parameters,
      environment: {},
    });
    onTestFinished(async () => void (await stopProcess(clusterDir, name, { identity })));
    await expect.poll(() => readFileSync(clusterDir.log(name), 'utf8')).toBe('here\n');
    writeFileSync(clusterDir.run(name), '');
    expect(await stopProcess(clusterDir, name)).toBe('stopped');
    expect(isRunning(identity)).toBe(false);
  },
);

test('a damaged record is ignored if no such process is running', () => {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  mkdirSync(clusterDir.runDirectory);
  writeFileSync(clusterDir.run('orderer1'), '{');
  expect(runningNames(clusterDir)).toEqual([]);
});

test('an executable that cannot be started is reported immediately', async () => {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  const launchIt = { name: 'x', command: '/nonexistent', parameters: [], environment: {} };
  const started = launch(clusterDir, launchIt);
  expect(await started.ended).toBeNull();
  expect(runningProcess(clusterDir, 'x')).toBeNull();
});

test('no process is found for process id 0 or for an unused id', () => {
  expect(statusOf(process.pid)).not.toBeNull();
  expect(statusOf(2 ** 30)).toBeNull();
});

test.runIf(hasPs)(
  'a process is recognized in a process list with another language or time zone',
  () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    const here = statusFromPs(process.pid).startTime;
    expect(here).toMatch(/^\w{3} \w{3} +\d+ [\d:]{8} \d{4}$/);
    vi.stubEnv('TZ', 'Asia/Tokyo');
    vi.stubEnv('LC_ALL', 'de_DE.UTF-8');
    expect(statusFromPs(process.pid).startTime).toBe(here);
  },
);

test('native Windows is rejected before any process is started', async () => {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  pretendPlatform('win32');
  await expect(withProcessLock(clusterDir, async () => {})).rejects.toThrow('run it inside WSL');
});
