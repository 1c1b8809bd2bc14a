/**
 * `npm run conformance -- DIR`: runs every data-driven Raft file under DIR, and prints a summary.
 *
 * Exits with 0 if all pass, 1 if a file differs, and 2 if the directory is missing, unreadable or
 * empty.
 */

import { relative, resolve } from 'node:path';
import { stderr, stdout } from 'node:process';
import { parseArgs } from 'node:util';
import { type FileReport, findFiles, runFile } from './runner.ts';

function main(args: readonly string[]): number {
  const directory = args[0];
  if (directory === undefined || args.length !== 1) {
    return reject('Usage: npm run conformance -- DIR (a directory of data-driven Raft test files)');
  }
  const files = list(resolve(directory));
  if (files === null) return reject(`cannot read directory ${directory}`);
  if (files.length === 0) return reject(`no data files (*.txt) below ${directory}`);
  const reports = files.map(runFile);
  for (const report of reports) stdout.write(describe(report, resolve(directory)));
  return summarize(reports);
}

function list(directory: string): string[] | null {
  try {
    return findFiles(directory);
  } catch {
    return null;
  }
}

function reject(sentence: string): number {
  stderr.write(`${sentence}\n`);
  return 2;
}

function describe(report: FileReport, root: string): string {
  const name = relative(root, report.path);
  const { failure } = report;
  if (failure === null) return `pass ${name} (${report.cases} cases)\n`;
  const where = `line ${failure.line}, ${failure.command}`;
  return `FAIL ${name} (${where})\n--- expected\n${failure.expected}\n--- actual\n${failure.actual}\n`;
}

function summarize(reports: readonly FileReport[]): number {
  const failed = reports.filter((report) => report.failure !== null).length;
  const cases = reports.reduce((sum, report) => sum + report.cases, 0);
  stdout.write(`${reports.length - failed} of ${reports.length} files pass, ${cases} cases\n`);
  return failed === 0 ? 0 : 1;
}

process.exitCode = main(parseArgs({ allowPositionals: true }).positionals);
