/** Stopping npm must stop its script. An intermediate shell would swallow the signal. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { until } from '../support/until.ts';

const { scripts } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
const RECORD =
  "require('node:fs').writeFileSync('pid', String(process.pid)); setInterval(() => {}, 1e3);";

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

/** Tests the long-running scripts, with a stub in place of the real program. */
test.each(['start', 'watch', 'chaos'])('npm run %s exits with npm', async (name) => {
  const folder = makeGuardedDirectory('cairn-npm-');
  onTestFinished(() => folder.remove());
  const place = /exec node (\S+)/.exec(scripts[name])![1]!;
  mkdirSync(join(folder.path, dirname(place)), { recursive: true });
  writeFileSync(join(folder.path, place), RECORD);
  cpSync(
    join(checkout, 'tools/build/require-posix.js'),
    join(folder.path, 'tools/build/require-posix.js'),
  );
  writeFileSync(join(folder.path, 'package.json'), JSON.stringify({ scripts }));
  const npm = spawn('npm', ['run', name], { cwd: folder.path, stdio: 'ignore' });
  const pidFile = join(folder.path, 'pid');
  const pid = await until('the program runs', async () =>
    existsSync(pidFile) ? Number(readFileSync(pidFile, 'utf8')) || null : null,
  );
  onTestFinished(() => void (isRunning(pid) && process.kill(pid, 'SIGKILL')));
  npm.kill('SIGTERM');
  await until('the program has ended', async () => !isRunning(pid));
  expect(isRunning(pid)).toBe(false);
});

test.each(['start', 'watch'])('npm run %s prints its help without a build', (name) => {
  const script = join(checkout, 'deploy', 'local', `${name}.js`);
  const help = execFileSync(process.execPath, [script, '--help'], { encoding: 'utf8' });
  expect(help).toMatch(new RegExp(`^\`?npm (run )?${name}\\b`));
});

test('on Windows, each script that needs a POSIX shell stops immediately with a one-sentence error', () => {
  const guard = 'tools/build/require-posix.js';
  const needShell = Object.values<string>(scripts).filter((script) => /\bexec /.test(script));
  expect(needShell).toContain(scripts.start);
  expect(needShell.filter((script) => !script.startsWith(`node ${guard} && `))).toEqual([]);
  const windows = "data:text/javascript,Object.defineProperty(process,'platform',{value:'win32'})";
  const options = { cwd: checkout, encoding: 'utf8' } as const;
  expect(spawnSync(process.execPath, ['--import', windows, guard], options)).toMatchObject({
    status: 1,
    stderr: 'This command needs Linux or macOS: on Windows, run it inside WSL.\n',
  });
});

test.each(['build', 'pack', 'prepare'])('npm run %s needs no shell syntax', (name) => {
  expect(scripts[name]).toMatch(/^node [\w/.]+$/);
});

test('the lock file pins the contents of every package, and has no alias to another project', () => {
  const lock = JSON.parse(readFileSync(join(checkout, 'package-lock.json'), 'utf8'));
  const installed = Object.entries<Record<string, string>>(lock.packages).filter(
    ([path, { link }]) => path.includes('node_modules/') && !link,
  );
  const unpinned = installed.filter(([, { integrity, resolved }]) => !integrity || resolved);
  expect(unpinned.map(([path]) => path)).toEqual([]);
  expect(installed.filter(([, { name }]) => name?.startsWith('@types/'))).toEqual([]);
});

test('no page or message suggests npx for Cairn, which is not in the registry', () => {
  const words = ['grep', '-lE', 'npx +(-[a-z-]+ +)*@?cairn', '--', '.', ':!CHANGELOG.md'];
  expect(spawnSync('git', words, { cwd: checkout, encoding: 'utf8' }).stdout).toBe('');
});
