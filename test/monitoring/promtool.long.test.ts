/** Validates the configuration and the rules with promtool, and runs the rules' unit tests. */
import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { prometheusFolder, ruleFiles, ruleTestsFolder } from './dashboard-files.ts';
import { hasPromtool, promtool } from './promtool.ts';

test.skipIf(!hasPromtool).each([
  ['config', ['prometheus.yml']],
  ['rules', ruleFiles],
])('promtool accepts the %s', (kind, files) => {
  const { isContent, text } = promtool(['check', kind, ...files], prometheusFolder);
  expect(isContent, text).toBe(true);
});

test.skipIf(!hasPromtool)('every rule passes its unit test', { timeout: 600_000 }, () => {
  const files = readdirSync(ruleTestsFolder);
  const { isContent, text } = promtool(['test', 'rules', ...files], ruleTestsFolder);
  expect(isContent, text).toBe(true);
});
