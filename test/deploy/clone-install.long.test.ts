/**
 * Installs this repository into an empty project from a git URL and from a local clone. The CLI
 * must start a cluster there, and the library must work in every module format.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { anyFreePorts } from '../cli/support.ts';
import { checkout } from '../docs/checkout.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { pagesOf } from '../support/page-bundles.ts';

const INSTALL_MS = 15 * 60_000;
const guarded = makeGuardedDirectory('cairn-clone-install-', { hasDetached: true });
afterAll(() => guarded.remove());

const others = Object.entries(process.env).filter(
  ([name]) => !/^(CAIRN_|NATS_URL|npm_)/.test(name),
);

function done(project: string, command: string, ...words: readonly string[]): string {
  const options = { cwd: project, env: Object.fromEntries(others), encoding: 'utf8' } as const;
  const { status, stdout, stderr } = spawnSync(command, words, options);
  if (status === 0) return stdout;
  throw new Error(`${command} ${words.join(' ')} ended with ${status}:\n${stdout}${stderr}`);
}

const submitting = `
  const client = await connect();
  const receipt = await client.channel('mychannel').submit('pay 5');
  const block = await client.channel('mychannel').block(receipt.block);
  console.log(receipt.status, new TextDecoder().decode(block.transactions[0].payload));
  await client.close();
`;
const programs = {
  'module.mjs': `import { connect } from '@cairn/client';${submitting}`,
  'common.cjs': `const { connect } = require('@cairn/client');(async () => {${submitting}})();`,
  'typed.cts': `import { connect } from '@cairn/client';(async () => {${submitting}})();`,
};

/** An installation rewrites the clone's `dist`, which other tests are loading from this checkout. */
function createClone(): string {
  const clone = join(guarded.path, 'clone');
  done(guarded.path, 'git', 'clone', '--quiet', checkout, clone);
  return clone;
}

describe.each([
  ['a git URL', () => `git+file://${checkout.replace(/\/$/, '')}`],
  ['the path of a clone', createClone],
])('installed from %s', (name, prepareSource) => {
  test('the CLI and the library work', { timeout: INSTALL_MS }, async () => {
    const project = join(guarded.path, name.replaceAll(' ', '-'));
    mkdirSync(project);
    writeFileSync(join(project, 'package.json'), '{}');
    done(
      project,
      'npm',
      'install',
      '--allow-git=all',
      '--prefer-offline',
      '--no-audit',
      '--no-fund',
      prepareSource(),
    );
    const cairn = (...words: readonly string[]) => done(project, 'npx', 'cairn', ...words);
    try {
      cairn('up', '--detach', '--orderers', '1', ...anyFreePorts);
      expect(cairn('submit', '-c', 'mychannel', 'hello')).toContain('transaction 0 of block 1');
      expect(cairn('fetch', '1', '-c', 'mychannel')).toContain('hello');
      expect(cairn('verify', '-c', 'mychannel')).toContain('verified');
      for (const [file, code] of Object.entries(programs)) writeFileSync(join(project, file), code);
      const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
      const types = ['--typeRoots', join(checkout, 'node_modules', '@types'), '--types', 'node'];
      const form = ['--strict', '--target', 'es2022', '--module', 'node16', ...types];
      done(project, process.execPath, compiler, ...form, 'typed.cts');
      for (const file of ['module.mjs', 'common.cjs', 'typed.cjs']) {
        expect(done(project, process.execPath, file), file).toBe('200 pay 5\n');
      }
      // These browser bundles are only inspected here. `test/console/verification.long.test.ts`
      // runs the same kind of bundle in a browser.
      for (const script of Object.values(await pagesOf(project))) {
        expect(script).toContain('c2sp.org/tlog-proof@v1');
      }
    } finally {
      cairn('down');
    }
  });
});
