/** Every `npm run` script must print its help on request, without side effects. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { checkout, listFiles } from './docs/checkout.ts';

const { scripts } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));

/** Runs a script as npm does. */
function run(script: string, word: string) {
  const PATH = [join(checkout, 'node_modules', '.bin'), process.env.PATH].join(delimiter);
  const { NODE_ENV: _, ...environment } = process.env;
  return spawnSync('sh', ['-c', `${script} ${word}`], {
    cwd: checkout,
    env: { ...environment, PATH },
    encoding: 'utf8',
    timeout: 60_000,
  });
}

const allFiles = listFiles();
const written = (): string[] =>
  allFiles.map((path) => `${path} ${statSync(join(checkout, path)).mtimeMs}`);

describe.each(Object.entries<string>(scripts))('npm run %s', (_name, script) => {
  test('-- --help prints help and touches nothing', { timeout: 90_000 }, () => {
    const before = written();
    const { status, stdout } = run(script, '--help');
    expect(status).toBe(0);
    expect(stdout).toMatch(/npm (run|start|test)|Usage:|OPTIONS/);
    expect(written()).toEqual(before);
  });

  test('rejects an unknown flag, and does nothing', { timeout: 90_000 }, () => {
    const before = written();
    const { status, stdout, stderr } = run(script, '--unheard-of');
    expect(status).toBeGreaterThan(0);
    expect(`${stdout}${stderr}`).toMatch(/unheard-of/);
    expect(`${stdout}${stderr}`).not.toMatch(/^ +at /m);
    expect(written()).toEqual(before);
  });
});

test('npm start explains what to install if the compiler is missing, for example after NODE_ENV=production npm ci', () => {
  const copy = mkdtempSync(join(tmpdir(), 'cairn-production-'));
  try {
    cpSync(join(checkout, 'deploy', 'local'), join(copy, 'deploy', 'local'), { recursive: true });
    cpSync(join(checkout, 'tools', 'build'), join(copy, 'tools', 'build'), { recursive: true });
    cpSync(join(checkout, 'packages', 'cli', 'bin'), join(copy, 'packages', 'cli', 'bin'), {
      recursive: true,
    });
    cpSync(
      join(checkout, 'packages', 'cli', 'package.json'),
      join(copy, 'packages', 'cli', 'package.json'),
    );
    mkdirSync(join(copy, 'node_modules'));
    const start = join(copy, 'deploy', 'local', 'start.js');
    const { status, stderr } = spawnSync(process.execPath, [start], {
      encoding: 'utf8',
      timeout: 30_000,
    });
    expect(status).toBe(1);
    expect(stderr).toMatch(/NODE_ENV=production.* Run "npm ci --include=dev" first\.\n$/);
  } finally {
    rmSync(copy, { recursive: true });
  }
});
