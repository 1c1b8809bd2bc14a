/** Packs the CLI of this checkout or of a release, for installation on simulated machines. */
import { execFile } from 'node:child_process';
import { copyFileSync, cpSync, existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { TestContext } from 'vitest';
import { checkout } from '../../docs/checkout.ts';
import { releaseCache, requireCommit } from '../../releases/released-code.ts';
import { buildOnce } from './build-once.ts';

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
export async function packCli(directory: string): Promise<string> {
  const packed = await buildOnce('packages', (target) => pack(checkout, target, '--built'));
  cpSync(packed, directory, { recursive: true });
  return join(directory, readdirSync(packed).find((name) => /^cairn-cli-.*\.tgz$/.test(name))!);
}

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
  await buildOnce(`cli-${release}`, async (path) => {
    if (existsSync(cached)) return;
    await runOnHost(path, 'git', 'clone', '--quiet', '--shared', '--no-checkout', checkout, '.');
    await runOnHost(path, 'git', 'checkout', '--quiet', commit);
    await runOnHost(path, 'npm', 'ci', '--prefer-offline', '--no-audit', '--no-fund');
    const built = await pack(path, join(path, 'release'));
    // An interrupted run must not leave a partly written tarball in the cache.
    mkdirSync(releaseCache, { recursive: true });
    copyFileSync(built, `${cached}.${process.pid}`);
    renameSync(`${cached}.${process.pid}`, cached);
  });
  const tarball = join(directory, `released-${release}.tgz`);
  copyFileSync(cached, tarball);
  return tarball;
}
