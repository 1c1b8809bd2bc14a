/**
 * Installs and builds `grafana/preview` on first use, because `npm ci` in the root omits it.
 *
 * The preview and the dashboard tests use `@grafana/data`, which has the Apache license. Grafana's
 * panel plugins and its Prometheus data source are under the AGPL, so the preview reproduces the
 * few behaviors that it needs. `@grafana/data` needs about 200 packages, so the preview has its own
 * lock file.
 */
import { exec } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { lockFolder } from '@cairn/platform/lock';
import { exitCodes, WatchError } from './watch/errors.ts';

export const previewDirectory = fileURLToPath(new URL('../preview', import.meta.url));

const LOCK_WAIT_MS = 10 * 60_000;

async function run(command: string): Promise<void> {
  // Inside an npm script, these variables would direct npm to the root project.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^npm_config_(local_)?prefix$/.test(name)),
  );
  await promisify(exec)(command, { cwd: previewDirectory, env }).catch(({ stdout, stderr }) => {
    const message = `Cannot prepare the dashboard preview: "${command}" failed in ${previewDirectory}.\n${stdout}${stderr}`;
    throw new WatchError(exitCodes.unavailable, message);
  });
}

async function install(): Promise<void> {
  const locked = readFileSync(join(previewDirectory, 'package-lock.json'), 'utf8');
  // This copy is written last, so an interrupted installation is repeated.
  const installed = join(previewDirectory, 'node_modules', '.installed-lock.json');
  if (existsSync(installed) && readFileSync(installed, 'utf8') === locked) return;
  process.stderr.write('Installing the dependencies of the dashboard preview.\n');
  await run('npm ci --ignore-scripts --no-audit --no-fund');
  writeFileSync(installed, locked);
}

export async function preparePreview(): Promise<void> {
  const cache = join(previewDirectory, '..', '..', 'node_modules', '.cache');
  const lock = await lockFolder(join(cache, 'cairn-preview'), LOCK_WAIT_MS);
  if ('pid' in lock) {
    const message = `Process ${lock.pid} is still preparing the dashboard preview: wait for it, or stop it.`;
    throw new WatchError(exitCodes.unavailable, message);
  }
  try {
    await install();
    await run('node ../../node_modules/typescript/bin/tsc -b . page');
  } finally {
    await lock.release();
  }
}
