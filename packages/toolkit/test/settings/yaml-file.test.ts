import { expect, test } from 'vitest';
import { parseYaml } from '../../src/settings/yaml-file.ts';

const parse = (text: string) => parseYaml('a.yaml', text, (message) => new Error(message));

test.each([
  ['brackets', `${'['.repeat(20_000)}${']'.repeat(20_000)}`],
  ['braces', '{a: '.repeat(20_000)],
  ['dashes', `${'- '.repeat(20_000)}a`],
])('deeply nested %s are rejected before they can exhaust the stack', (_, text) => {
  expect(() => parse(`# comment\n${text}`)).toThrow(/line 2, .*nested too deeply/);
});

test('a long document with shallow nesting is parsed', () => {
  expect(parse('- { a: [[1]] }\n'.repeat(1_000))).toHaveLength(1_000);
});
