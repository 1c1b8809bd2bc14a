import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { generatedPages } from '@cairn/tools/docs/pages';
import { expect, test } from 'vitest';
import { checkout } from './checkout.ts';

test('the generated documentation is up to date (run "npm run docs" to update it)', async () => {
  for (const [path, text] of await generatedPages()) {
    expect(readFileSync(join(checkout, path), 'utf8'), path).toBe(text);
  }
});
