/** The published entry points for `require` blame Node.js only if it cannot load ES modules. */
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';

const { commonJsEntry } = await import(join(checkout, 'tools', 'release', 'libraries.js'));

test.each([
  [true, 'the error of Jest'],
  [undefined, 'needs Node.js 20.19'],
])('if require_module is %s, a failed require reports "%s"', (isSupported, message) => {
  const process = { versions: {}, features: { require_module: isSupported } };
  const require = () => {
    throw Object.assign(new Error('the error of Jest'), { code: 'ERR_REQUIRE_ESM' });
  };
  const code = commonJsEntry('index', '@cairn/client');
  expect(() => runInNewContext(code, { process, require, module: {} })).toThrow(message);
});
