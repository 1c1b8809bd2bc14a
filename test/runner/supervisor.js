/**
 * A vitest reporter that admits test files, and kills a file that hangs, so that the run continues.
 *
 * The timeouts of vitest cannot interrupt a test that blocks its process, for example by looping
 * forever or by waiting for a program without a timeout.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { Admission } from './admission.js';
import { STUCK_FILE } from './report.js';

/**
 * A file is stuck if none of its tests, hooks or story steps has ended for this long. A step of a
 * deployment times out earlier, with its output. One test of a full campaign can take an hour.
 */
const LIMIT_MINUTES = process.env.CAIRN_CAMPAIGN === 'full' ? 240 : 20;

const EARLY_ERROR_CHARACTERS_MAX = 20_000;

/** Keeps both ends, because a failed procedure reports its steps first and its cause last. */
function abridge(text) {
  if (text.length <= EARLY_ERROR_CHARACTERS_MAX) return text;
  const half = EARLY_ERROR_CHARACTERS_MAX / 2;
  return `${text.slice(0, half)}\n[...]\n${text.slice(-half)}`;
}

const logsOf = (file) => join(process.env.TEST_LOGS_ROOT, relative(process.cwd(), file));

export default class Supervisor {
  #admission = process.env.TEST_ADMISSION === 'true' ? new Admission() : null;
  #timers = new Map();

  constructor() {
    // setup.ts compares this with its parent, because a test may start another vitest.
    if (this.#admission !== null) process.env.TEST_ADMITTED_BY = `${process.pid}`;
  }

  async onTestModuleQueued({ moduleId }) {
    if (this.#admission !== null) {
      await this.#admission.enter(moduleId);
      // Vitest does not wait for this method, so setup.ts waits for the marker.
      mkdirSync(dirname(logsOf(moduleId)), { recursive: true });
      writeFileSync(`${logsOf(moduleId)}.admitted`, '');
    }
    const timer = setTimeout(() => {
      killStuckFile(moduleId);
      this.onTestModuleEnd({ moduleId });
    }, LIMIT_MINUTES * 60_000);
    this.#timers.set(moduleId, timer.unref());
  }

  onTestCaseResult(test) {
    this.#timers.get(test.module.moduleId)?.refresh();
    // Vitest reports errors only at the end of a run, which may be an hour away.
    if (process.env.CAIRN_TESTS !== 'long') return;
    for (const { message, diff = '' } of test.result().errors ?? []) {
      const error = abridge(`${message}\n${diff}`);
      process.stdout.write(`\nFAILING: ${test.fullName}\n${error}\n`);
    }
  }

  /** A story annotates its test after each step. */
  onTestCaseAnnotate(test) {
    this.#timers.get(test.module.moduleId)?.refresh();
  }

  onHookEnd({ entity }) {
    this.#timers.get((entity.module ?? entity).moduleId)?.refresh();
  }

  onTestModuleEnd({ moduleId }) {
    clearTimeout(this.#timers.get(moduleId));
    this.#timers.delete(moduleId);
    this.#admission?.leave(moduleId);
  }
}

function killStuckFile(file) {
  const name = relative(process.cwd(), file);
  const logs = logsOf(file);
  // setup.ts writes this file.
  const pidFile = `${logs}.pid`;
  const worker = existsSync(pidFile) ? Number(readFileSync(pidFile, 'utf8')) : null;
  const listing = listProcesses();
  // Without `ps`, the id may belong to another process by now, so the whole run ends instead.
  const isWorkerKnown = worker !== null && listing.length > 0;
  const processes = isWorkerKnown
    ? familyOf(listing, ({ pid, parent }) => pid === worker && parent === process.pid)
    : familyOf(listing, ({ parent }) => parent === process.pid);
  const heading = `STUCK: ${name} has made no progress for ${LIMIT_MINUTES} minutes. Running:`;
  const report = `${[heading, ...processes.map(({ line }) => line)].join('\n')}\n`;
  process.stderr.write(`\n${report}`);
  mkdirSync(logs, { recursive: true });
  writeFileSync(join(logs, STUCK_FILE), report);
  for (const { pid } of isWorkerKnown ? processes : [...processes, process]) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It has exited since the listing, for example together with its parent.
    }
  }
}

function listProcesses() {
  const { stdout } = spawnSync('ps', ['-eo', 'pid,ppid,etime,args'], { encoding: 'utf8' });
  return (stdout ?? '').split('\n').flatMap((line) => {
    const [pid, parent] = line.trim().split(/ +/, 2).map(Number);
    return pid > 0 && !line.includes('ps -eo') ? [{ pid, parent, line }] : [];
  });
}

/** Returns the matching processes and their descendants. */
function familyOf(listing, matches) {
  return listing
    .filter(matches)
    .flatMap((each) => [each, ...familyOf(listing, ({ parent }) => parent === each.pid)]);
}
