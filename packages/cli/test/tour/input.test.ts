import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { gitHistory, sampleText, tourInput } from '../../src/tour/input.ts';

const hasGit = spawnSync('git', ['--version']).status === 0;

function repository(): string {
  const folder = temporaryFolder();
  const git = (...parameters: string[]) =>
    execFileSync('git', ['-c', 'user.name=A', '-c', 'user.email=a@example.com', ...parameters], {
      timeout: 30_000,
      cwd: folder,
      stdio: 'ignore',
    });
  git('init');
  git('commit', '--allow-empty', '-m', 'first\n\nwith a body');
  git('commit', '--allow-empty', '-m', 'second');
  return folder;
}

test.runIf(hasGit)(
  'a git history yields one transaction per commit, oldest first, with the hash as its id',
  () => {
    const input = gitHistory(repository());
    expect(input?.submissions).toHaveLength(2);
    const [first] = input?.submissions ?? [];
    expect(first?.id).toMatch(/^[0-9a-f]{40}$/);
    const text = Buffer.from(first?.payload ?? '').toString();
    expect(text).toMatch(/^first\n\nwith a body\n\nAuthor: A\nDate: \d{4}-/);
  },
);

test.runIf(hasGit)(
  "no git history is found in a repository's subfolder, or where there are no commits",
  () => {
    const folder = repository();
    mkdirSync(join(folder, 'inner'));
    expect(gitHistory(join(folder, 'inner'))).toBeNull();
    expect(gitHistory(temporaryFolder())).toBeNull();
  },
);

test('a text yields one transaction per line, with stable ids', () => {
  const path = join(temporaryFolder(), 'text');
  writeFileSync(path, 'one\n\n two \n');
  const { submissions } = sampleText(path);
  expect(submissions.map(({ payload }) => Buffer.from(payload).toString())).toEqual(['one', 'two']);
  expect(submissions.map(({ id }) => id)).toEqual(sampleText(path).submissions.map(({ id }) => id));
});

test('there is always a fallback input', () => {
  const { submissions } = tourInput();
  expect(submissions.length).toBeGreaterThan(10);
  expect(new Set(submissions.map(({ id }) => id)).size).toBe(submissions.length);
});
