/**
 * Runs the data-driven files of etcd's Raft suite against this core, and compares the transcripts.
 *
 * Log lines are ignored on both sides, because they are not part of the protocol. Messages, writes,
 * commits and progress must match exactly. A file is run only up to its first snapshot (see
 * `needsSnapshots`).
 */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { confChangeRunner } from './confchange.ts';
import { type Case, parseFile } from './datadriven.ts';
import { interactionRunner } from './interaction/directives.ts';
import { runQuorum } from './quorum.ts';

export interface Failure {
  readonly line: number;
  readonly command: string;
  readonly expected: string;
  readonly actual: string;
}

export interface FileReport {
  readonly path: string;
  readonly cases: number;
  readonly failure: Failure | null;
}

const notTests = new Set(['LICENSE', 'README', 'SOURCE.txt']);

/** Returns every data file under `directory`, sorted. */
export function findFiles(directory: string): string[] {
  return readdirSync(directory)
    .sort()
    .map((name) => ({ name, path: join(directory, name) }))
    .flatMap(({ name, path }) => {
      if (statSync(path).isDirectory()) return findFiles(path);
      return name.endsWith('.txt') && !notTests.has(name) ? [path] : [];
    });
}

/**
 * Returns whether a case needs compaction or a snapshot. This core has neither, because its log is
 * the ledger and new members receive all of it. Five of etcd's files have such a case.
 */
const needsSnapshots = ({ command, expected }: Case): boolean =>
  command === 'compact' || expected.includes('MsgSnap');

/** Stops at the first difference, because later cases depend on earlier ones. */
export function runFile(path: string): FileReport {
  const all = parseFile(readFileSync(path, 'utf8'));
  const end = all.findIndex(needsSnapshots);
  const cases = end < 0 ? all : all.slice(0, end);
  const run = runnerFor(cases);
  for (const test of cases) {
    const actual = run(test);
    if (comparable(actual) !== comparable(test.expected)) {
      const { line, command, expected } = test;
      return { path, cases: cases.length, failure: { line, command, expected, actual } };
    }
  }
  return { path, cases: cases.length, failure: null };
}

/** The first directive determines which suite a file belongs to. */
function runnerFor(cases: readonly Case[]): (test: Case) => string {
  const run = handlerFor(cases[0]?.command ?? '');
  return (test) => {
    try {
      return run(test);
    } catch (error) {
      return `threw ${error instanceof Error ? error.message : String(error)}`;
    }
  };
}

function handlerFor(command: string): (test: Case) => string {
  switch (command) {
    case 'committed':
    case 'vote':
      return runQuorum;
    case 'simple':
    case 'enter-joint':
    case 'leave-joint':
      return confChangeRunner();
    default:
      return interactionRunner();
  }
}

const logLine = /^\s*(DEBUG|INFO|WARN|ERROR|FATAL) /;

/** Removes log lines, and turns an empty transcript into `ok`. */
export function comparable(transcript: string): string {
  const lines = transcript.split('\n').filter((line) => line !== '' && !logLine.test(line));
  return lines.length === 0 ? 'ok' : lines.join('\n');
}
