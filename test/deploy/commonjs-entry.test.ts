/** The published entry points for `require` blame Node.js only if it is too old. */
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';

const { commonJsEntry } = await import(join(checkout, 'tools', 'release', 'libraries.js'));

test.each([
  ['26.1.0', 'the error of Jest'],
  ['26.10.0', 'the error of Jest'],
  ['28.0.0', 'the error of Jest'],
  ['22.11.0', '@cairn/client needs Node.js 26.1 or newer; this is 22.11.0.'],
  ['26.0.0', 'needs Node.js 26.1'],
])('on Node.js %s, a failed require reports "%s"', (node, message) => {
  const process = { versions: { node }, features: { require_module: false } };
  const require = () => {
    throw Object.assign(new Error('the error of Jest'), { code: 'ERR_REQUIRE_ESM' });
  };
  const code = commonJsEntry('index', '@cairn/client');
  expect(() => runInNewContext(code, { process, require, module: {} })).toThrow(message);
});
