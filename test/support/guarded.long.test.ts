import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { makeGuardedDirectory } from './guarded-directory.ts';
import { startGuarded } from './guarded-process.ts';
import { hasProgram } from './programs.ts';
import { until } from './until.ts';

/** A script that creates a guarded directory and a guarded process, prints both, and waits. */
const holder = (support: string) => `
  const { spawn } = await import('node:child_process');
  const { makeGuardedDirectory } = await import('${support}/guarded-directory.js');
  const { startGuarded } = await import('${support}/guarded-process.js');
  const directory = makeGuardedDirectory('cairn-guard-', { hasDetached: true });
  const forever = 'setInterval(() => {}, 1000)';
  const detached = spawn(process.execPath, ['-e', forever, directory.path + '/state'], {
    detached: true, stdio: 'ignore',
  });
  const sleeper = await startGuarded({
    command: 'sleep', parameters: ['1000'], outputFile: directory.path + '/output',
  });
  console.log(JSON.stringify({ path: directory.path, pids: [sleeper.pid, detached.pid] }));
  setInterval(() => {}, 1000);
`;

/** Also returns false for a zombie process. */
function runs(pid: number): boolean {
  try {
    return !(readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1] ?? 'Z').startsWith('Z');
  } catch {
    return false;
  }
}

const hasPkill = hasProgram('pkill');

describe.skipIf(process.platform !== 'linux')('A guarded process', () => {
  test.runIf(hasPkill)('exits with the test process, even after SIGKILL', async () => {
    const support = join(import.meta.dirname, '..', 'dist', 'support');
    const child = spawn(process.execPath, ['--input-type=module', '-e', holder(support)], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const [line] = (await once(child.stdout, 'data')) as [Buffer];
    const { path, pids } = JSON.parse(line.toString()) as { path: string; pids: number[] };
    expect(pids.every(runs)).toBe(true);
    child.kill('SIGKILL');
    await until('both processes are gone', () => !pids.some(runs));
    await until('the directory is gone', () => !existsSync(path));
  });

  test('reports its exit code or signal', async () => {
    const directory = makeGuardedDirectory('cairn-guard-');
    const outputFile = join(directory.path, 'output');
    const failing = await startGuarded({
      command: 'sh',
      parameters: ['-c', 'echo said; exit 7'],
      outputFile,
    });
    expect(await failing.ended).toBe(7);
    expect(readFileSync(outputFile, 'utf8')).toBe('said\n');
    const sleeper = await startGuarded({ command: 'sleep', parameters: ['1000'], outputFile });
    sleeper.signal('SIGTERM');
    expect(await sleeper.ended).toBe(128 + 15);
    expect(sleeper.isRunning()).toBe(false);
    await directory.remove();
    expect(existsSync(directory.path)).toBe(false);
  });
});
