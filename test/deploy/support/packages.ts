/** Packs the CLI of this checkout or of a release, for installation on simulated machines. */
import { execFile } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { TestContext } from 'vitest';
import { checkout } from '../../docs/checkout.ts';
import { releaseCache, requireCommit } from '../../releases/released-code.ts';
import { makeGuardedDirectory } from '../../support/guarded-directory.ts';

/** Returns the command's output. The variables that `npm test` sets would redirect a nested npm. */
export async function runOnHost(cwd: string, command: string, ...words: string[]): Promise<string> {
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith('npm_')),
  );
  const { stdout } = await promisify(execFile)(command, words, { cwd, env });
  return stdout.trim();
}

async function pack(sources: string, directory: string, ...options: string[]): Promise<string> {
  const script = join(sources, 'tools', 'release', 'pack.js');
  const output = await runOnHost(sources, process.execPath, script, ...options, '--to', directory);
  return /^.*cairn-cli-[^/]*\.tgz$/m.exec(output)![0];
}

/** Writes this checkout's packages to the directory, and returns the path of the CLI's tarball. */
export const packCli = (directory: string): Promise<string> => pack(checkout, directory, '--built');

/**
 * Writes the CLI's tarball of a release, such as `0.13.0`, to the directory as `released-0.13.0.tgz`,
 * and returns its path. The first call builds the release from the git history with its own lock file.
 */
export async function packReleasedCli(
  release: string,
  directory: string,
  skip: TestContext['skip'],
): Promise<string> {
  const commit = requireCommit(release, skip);
  const cached = join(releaseCache, `cli-${commit.slice(0, 8)}.tgz`);
  if (!existsSync(cached)) {
    const { path, remove } = makeGuardedDirectory('cairn-release-');
    try {
      await runOnHost(path, 'git', 'clone', '--quiet', '--shared', '--no-checkout', checkout, '.');
      await runOnHost(path, 'git', 'checkout', '--quiet', commit);
      await runOnHost(path, 'npm', 'ci', '--prefer-offline', '--no-audit', '--no-fund');
      const built = await pack(path, join(path, 'release'));
      // Test files run in parallel, and none of them may see a partly written tarball.
      mkdirSync(releaseCache, { recursive: true });
      copyFileSync(built, `${cached}.${process.pid}`);
      renameSync(`${cached}.${process.pid}`, cached);
    } finally {
      await remove();
    }
  }
  const tarball = join(directory, `released-${release}.tgz`);
  copyFileSync(cached, tarball);
  return tarball;
}
