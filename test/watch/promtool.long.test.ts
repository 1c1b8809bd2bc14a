/** Runs the rules' unit tests with promtool. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { prometheusFolder } from './dashboard-files.ts';
import { hasPromtool, promtool } from './promtool.ts';

test.skipIf(!hasPromtool)('every rule passes its unit test', { timeout: 600_000 }, () => {
  const files = readdirSync(join(prometheusFolder, 'tests')).map((name) => join('tests', name));
  const { isContent, text } = promtool(['test', 'rules', ...files], prometheusFolder);
  expect(isContent, text).toBe(true);
});
