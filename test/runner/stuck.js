/**
 * A vitest reporter that aborts the run if a test file hangs, and reports that file.
 *
 * The timeouts of vitest cannot interrupt a test that blocks its process, for example by looping
 * forever or by waiting for a program without a timeout.
 */
import { spawnSync } from 'node:child_process';
import { relative } from 'node:path';

/** On a busy machine, a deployment test can take over 25 minutes, and a full campaign an hour. */
const LIMIT_MINUTES = process.env.CAIRN_CAMPAIGN === 'full' ? 240 : 45;

export default class StuckFiles {
  #timers = new Map();

  onTestModuleQueued({ moduleId }) {
    const timer = setTimeout(() => endRun(moduleId), LIMIT_MINUTES * 60_000);
    this.#timers.set(moduleId, timer.unref());
  }

  onTestModuleEnd({ moduleId }) {
    clearTimeout(this.#timers.get(moduleId));
  }
}

function endRun(file) {
  const name = relative(process.cwd(), file);
  process.stderr.write(`\nSTUCK: ${name} has not ended for ${LIMIT_MINUTES} minutes. Running:\n`);
  const descendants = descendantsOf(process.pid);
  for (const { line } of descendants) process.stderr.write(`${line}\n`);
  for (const { pid } of [...descendants, process]) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It has exited since the listing, for example together with its parent.
    }
  }
}

function descendantsOf(ancestor) {
  const { stdout } = spawnSync('ps', ['-eo', 'pid,ppid,etime,args'], { encoding: 'utf8' });
  const known = new Set([ancestor]);
  return (stdout ?? '').split('\n').flatMap((line) => {
    const [pid, parent] = line.trim().split(/ +/, 2).map(Number);
    if (!known.has(parent) || line.includes('ps -eo')) return [];
    known.add(pid);
    return [{ pid, line }];
  });
}
