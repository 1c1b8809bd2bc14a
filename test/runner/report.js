/** Reads vitest's JSON report, and keeps the evidence of failed test files. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Returns the result of each test file, or null if vitest did not write a report. */
export function readResults(path) {
  try {
    return JSON.parse(readFileSync(path, 'utf8')).testResults;
  } catch {
    return null;
  }
}

/** supervisor.js writes this file among the logs of a test file that it has killed. */
export const STUCK_FILE = 'stuck.txt';

/** Marks a file as failed if its process was killed or crashed, which vitest's report does not do. */
export function failIfUnfinished(file, logs) {
  const stuck = join(logs, STUCK_FILE);
  const unfinished = file.assertionResults.find(({ status }) => status === 'pending');
  if (existsSync(stuck)) file.message = readFileSync(stuck, 'utf8');
  else if (unfinished !== undefined) file.message ||= `"${unfinished.fullName}" did not finish.`;
  else return;
  file.status = 'failed';
}

export const hasFailed = ({ status }) => status === 'failed';

export const testsIn = (files) => files.flatMap(({ assertionResults }) => assertionResults);

/**
 * Counts the failed tests. A file that failed without a failing test, for example because it did
 * not load, counts as one failure.
 */
export function countFailures(files) {
  return files
    .filter(hasFailed)
    .reduce((sum, file) => sum + Math.max(1, file.assertionResults.filter(hasFailed).length), 0);
}

/** Moves the process logs of a failed file to `target`, and adds its error messages. */
export function keepEvidence(file, logs, target) {
  mkdirSync(dirname(target), { recursive: true });
  if (existsSync(logs)) renameSync(logs, target);
  else mkdirSync(target);
  const failures = file.assertionResults
    .filter(hasFailed)
    .map(({ fullName, failureMessages }) => [fullName, ...failureMessages].join('\n'));
  const text = [file.message, ...failures].filter(Boolean).join('\n\n');
  writeFileSync(join(target, 'failures.txt'), `${text}\n`);
}
