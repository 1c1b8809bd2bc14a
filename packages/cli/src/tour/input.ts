/**
 * The tour's transactions: one per commit in this checkout's git history, or one per line of a
 * bundled text if there is no history.
 *
 * Ids are derived from the content, so repeating the tour orders nothing twice.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { readTextOrFail } from '@cairn/toolkit';

export interface TourInput {
  /** For example `commits of this repository`. */
  readonly description: string;
  readonly submissions: readonly { readonly id: string; readonly payload: Uint8Array }[];
}

const checkout = fileURLToPath(new URL('../../../../', import.meta.url));
const sampleFile = fileURLToPath(new URL('../../../../deploy/local/sample.txt', import.meta.url));

const GIT_OUTPUT_BYTES_MAX = 512 * 1024 * 1024;

function git(folder: string, parameters: readonly string[]): Buffer | null {
  const options = { cwd: folder, maxBuffer: GIT_OUTPUT_BYTES_MAX, timeout: 60_000 };
  const done = spawnSync('git', parameters, { ...options, stdio: ['ignore', 'pipe', 'ignore'] });
  return done.status === 0 ? done.stdout : null;
}

function submissionOf(commit: string): TourInput['submissions'][number] {
  const lineEnd = commit.indexOf('\n');
  return { id: commit.slice(0, lineEnd), payload: Buffer.from(commit.slice(lineEnd + 1).trim()) };
}

/**
 * Returns the commits, oldest first, with the hash as the id and the message, author and time as
 * the payload. Returns null if there is no history.
 */
export function gitHistory(folder: string): TourInput | null {
  // Use only a repository root. A subdirectory would pick up the enclosing repository's history.
  if (git(folder, ['rev-parse', '--show-cdup'])?.toString('utf8').trim() !== '') return null;
  const format = '--format=tformat:%H%n%B%nAuthor: %an%nDate: %aI';
  const log = git(folder, ['log', '--reverse', '-z', '--no-show-signature', format]);
  const commits = log?.toString('utf8').split('\0') ?? [];
  const submissions = commits.filter((commit) => commit !== '').map(submissionOf);
  if (submissions.length === 0) return null;
  return { description: 'commits of this repository', submissions };
}

/** Returns one transaction per non-empty line. */
export function sampleText(path: string): TourInput {
  const lines = readTextOrFail(path)
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '');
  const submissions = lines.map((line, i) => {
    const fingerprint = createHash('sha256').update(line).digest('hex').slice(0, 16);
    return { id: `line-${i + 1}-${fingerprint}`, payload: Buffer.from(line) };
  });
  return { description: 'lines of a bundled text', submissions };
}

export function tourInput(): TourInput {
  return gitHistory(checkout) ?? sampleText(sampleFile);
}
