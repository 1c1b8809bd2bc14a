/** The message shown when the command or the library is run with an unsupported Node.js version. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const pathOf = (path: string): string =>
  fileURLToPath(new URL(`../../../${path}`, import.meta.url));

/** Runs a module in a process that pretends to be Node.js 18. */
function runAs18(path: string): { readonly status: number | null; readonly stderr: string } {
  const pretend = `Object.defineProperty(process, 'versions', { value: { node: '18.20.8' } })`;
  const words = ['--import', `data:text/javascript,${encodeURIComponent(pretend)}`, pathOf(path)];
  return spawnSync(process.execPath, words, { encoding: 'utf8' });
}

const engines = JSON.parse(readFileSync(pathOf('packages/client/package.json'), 'utf8')).engines;
const sentence = `needs Node.js ${engines.node.replace('>=', '')} or newer; this is 18.20.8. Install a newer version from https://nodejs.org.`;

test.each(['packages/cli/bin/cairn.js', 'deploy/local/start.js', 'tools/build/build.js'])(
  '%s reports the required Node.js version',
  (path) => {
    expect(runAs18(path)).toMatchObject({ status: 1, stderr: `cairn: ${sentence}\n` });
  },
);

test('the library reports the required Node.js version', () => {
  const { status, stderr } = runAs18('packages/client/dist/index.js');
  expect(status).toBe(1);
  expect(stderr).toContain(`Error: @cairn/client ${sentence}`);
});
