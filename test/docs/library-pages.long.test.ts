import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { libraryPages, listUndocumented } from '@cairn/tools/docs/library-pages';
import { expect, test } from 'vitest';
import { checkout } from './checkout.ts';

const pages = libraryPages();
const listHeadings = (text: string): string[] => text.match(/(?<=^#+ ).+/gm) ?? [];

test.each(pages)('%s is up to date (run "npm run docs" to update it)', (path, text) => {
  expect(readFileSync(join(checkout, path), 'utf8')).toBe(text);
});

test.each(pages)('no two headings in %s have the same anchor', (_path, text) => {
  const anchors = listHeadings(text).map((heading) => heading.toLowerCase().replaceAll('.', ''));
  expect(anchors).toEqual([...new Set(anchors)]);
});

test('the reference lists the exports of each entry point, except the deprecated ones', () => {
  const headings = pages.flatMap(([, text]) => listHeadings(text));
  const current = ['ChannelClient.readTree', 'surveyCluster', 'verifyProof', 'startTestLedger'];
  const deprecated = ['findTarget', 'Target', 'announceChannel', 'TreeSource'];
  expect([...current, ...deprecated].filter((name) => headings.includes(name))).toEqual(current);
});

test('every export and every method has a doc comment', () => {
  expect(listUndocumented()).toEqual([]);
});
