import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from './checkout.ts';
import { withExcerpts } from './excerpts.ts';

const path = join(checkout, 'docs/internals/consensus.md');

test('the traces in docs/internals/consensus.md match the stories', () => {
  const page = readFileSync(path, 'utf8');
  const now = withExcerpts(page, (story) => readFileSync(join(checkout, story), 'utf8'));
  if (process.env.CAIRN_UPDATE === '1') writeFileSync(path, now);
  else expect(now).toBe(page);
});

test('docs/internals/consensus.md shows at least one trace per chapter', () => {
  const [, ...chapters] = readFileSync(path, 'utf8').split('\n## ');
  expect(chapters.length).toBeGreaterThanOrEqual(4);
  expect(chapters.filter((text) => !text.includes('<!-- test/stories'))).toEqual([]);
});

test('requesting an excerpt for a command that is not in the story is an error', () => {
  const page = '<!-- test/stories/any.txt: fly -->\n```text\n```\n';
  expect(() => withExcerpts(page, () => '> start\n')).toThrow('"fly" occurs 0 times');
});
