/** The package must run in a browser, without any Node.js API. */

import { runInNewContext } from 'node:vm';
import { encodeConfig, toHex } from '@cairn/ledger';
import { build } from 'vite';
import { expect, test } from 'vitest';
import { config, genesis } from './sample.ts';

// With `new URL`, knip would consider every export of this file used.
const entry = `${import.meta.dirname}/../src/index.ts`;

async function bundleForBrowser(): Promise<string> {
  const result = await build({
    configFile: false,
    logLevel: 'silent',
    build: {
      write: false,
      minify: true,
      lib: { entry, formats: ['iife'], name: 'ledger', fileName: 'ledger' },
    },
  });
  const [bundle] = Array.isArray(result) ? result : [result];
  if (bundle === undefined || !('output' in bundle)) throw new Error('vite made no bundle');
  return bundle.output.map((file) => (file.type === 'chunk' ? file.code : '')).join('\n');
}

test('a browser bundle has no references to Node.js APIs', async () => {
  const code = await bundleForBrowser();
  expect(code.match(/node:[a-z]*|\brequire\(|vite-browser-external/g)).toBeNull();
  expect(code.match(/\bBuffer\b/g)).toBeNull();
});

test('the bundle creates and decodes block 0 using only browser globals', async () => {
  const script = `${await bundleForBrowser()}
    ;const block = ledger.genesisBlock(ledger.parseConfig(configBytes).config);
    ledger.toHex(ledger.orThrow(ledger.decodeBlock(ledger.nobleCrypto, block.bytes)).hash);`;
  const globals = { TextEncoder, TextDecoder, Uint8Array, configBytes: encodeConfig(config) };
  expect(runInNewContext(script, globals)).toBe(toHex(genesis.hash));
});
