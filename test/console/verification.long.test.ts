/** Runs proofs and light clients in real Chromium, bundled from the packed library. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { blockConsistency, formatUpdate, proveHeader, proveTransaction } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { ModelChannel } from '../support/model-channel.ts';
import { chromiumProgram, hasChromium, pagesOf } from '../support/page-bundles.ts';

if (!hasChromium)
  process.stderr.write(`SKIPPED: verification.long.test.ts needs ${chromiumProgram}\n`);

/** Unpacks the library where npm would install it. It uses this checkout's dependencies. */
function installPacked(project: string): void {
  const modules = join(project, 'node_modules');
  mkdirSync(join(modules, '@cairn', 'client'), { recursive: true });
  const pack = join(checkout, 'tools', 'release', 'pack.js');
  const words = [pack, '--built', '--to', project];
  const [tarball = ''] = execFileSync(process.execPath, words, { encoding: 'utf8' }).split('\n');
  const target = ['-C', join(modules, '@cairn', 'client'), '--strip-components=1'];
  execFileSync('tar', ['-xzf', tarball, ...target]);
  for (const name of ['@noble', 'nats']) {
    symlinkSync(join(checkout, 'node_modules', name), join(modules, name));
  }
}

/** The global that the bundle defines. */
declare const cairn: typeof import('@cairn/client/verification');

describe.skipIf(!hasChromium)('in a page', () => {
  let browser: Browser;
  let pages: Record<string, string>;
  const project = makeGuardedDirectory('cairn-page-');
  const channel = new ModelChannel();
  channel.grow(9);
  const { read } = channel;
  const checkpoint = channel.checkpoint();
  const genesis = [...channel.genesis];

  beforeAll(async () => {
    installPacked(project.path);
    pages = await pagesOf(project.path);
    browser = await chromium.launch({ executablePath: chromiumProgram, args: ['--no-sandbox'] });
  }, 180_000);
  afterAll(async () => {
    await browser?.close();
    await project.remove();
  });

  async function pageBuiltWith(bundler: string): Promise<Page> {
    const page = await browser.newPage();
    await page.addScriptTag({ content: pages[bundler]! });
    return page;
  }

  test.each(['esbuild', 'Vite'])(
    'built with %s, a valid proof verifies and an invalid one does not',
    async (bundler) => {
      const page = await pageBuiltWith(bundler);
      const text = proveTransaction({ crypto, read, checkpoint }, channel.blocks[4]!, 1, []);
      const verify = (proof: string) =>
        page.evaluate(
          ([file, bytes]) => {
            try {
              const { block, id } = cairn.verifyProof(file, { genesis: Uint8Array.from(bytes) });
              return `${id} is in block ${block}`;
            } catch (error) {
              return String(error);
            }
          },
          [proof, genesis] as const,
        );
      expect(await verify(text)).toBe('tx-4-b is in block 4');
      expect(await verify(text.replace('index 4', 'index 5'))).toMatch(/^CairnError: .*block 5/);
    },
  );

  test('a light client follows the channel', async () => {
    const page = await pageBuiltWith('Vite');
    const replies = {
      'update 1': formatUpdate(1, blockConsistency(crypto, read, 1, 10), checkpoint),
      'proof 9': proveHeader({ crypto, read, checkpoint }, channel.blocks[9]!),
    };
    const height = await page.evaluate(
      async ([texts, bytes, nowMs]) => {
        const client = new cairn.LightClient({
          genesis: Uint8Array.from(bytes),
          now: () => nowMs,
          fetch: async (request) =>
            new TextEncoder().encode((texts as Record<string, string>)[request]),
        });
        return (await client.update()).height;
      },
      [replies, genesis, channel.timeS * 1000] as const,
    );
    expect(height).toBe(10);
  });
});
