/**
 * The release version and, in a Git checkout, the commit, which distinguishes builds between
 * releases.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const packageFile = new URL('../package.json', import.meta.url);
const checkout = fileURLToPath(new URL('../../../', import.meta.url));

export const { version } = JSON.parse(readFileSync(packageFile, 'utf8')) as { version: string };

/** Returns the abbreviated commit hash, or null if Cairn was installed as a package. */
export function commitHash(): string | null {
  if (!existsSync(`${checkout}.git`)) return null;
  const args = ['-C', checkout, 'rev-parse', '--short=8', 'HEAD'];
  const { status, stdout } = spawnSync('git', args, { encoding: 'utf8', timeout: 2_000 });
  return status === 0 ? stdout.trim() : null;
}
