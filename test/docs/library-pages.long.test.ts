import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { libraryPages, listUndocumented } from '@cairn/tools/docs/library-pages';
import { expect, test } from 'vitest';
import { checkout } from './checkout.ts';

const pages = libraryPages();
/** Returns the headings, and the names of the entries that are summarized in one line. */
const listEntries = (text: string): string[] => text.match(/(?<=^#+ ).+|(?<=<\/a>\[`)\w+/gm) ?? [];

test.each(pages)('%s is up to date (run "npm run docs" to update it)', (path, text) => {
  expect(readFileSync(join(checkout, path), 'utf8')).toBe(text);
});

test.each(pages)('no two entries in %s have the same anchor', (_path, text) => {
  const anchors = listEntries(text).map((name) => name.toLowerCase().replaceAll('.', ''));
  expect(anchors).toEqual([...new Set(anchors)]);
});

test('the reference lists the exports of each entry point, except the deprecated ones', () => {
  const entries = pages.flatMap(([, text]) => listEntries(text));
  const current = ['ChannelClient.readTree', 'surveyCluster', 'verifyProof', 'startTestLedger'];
  const deprecated = ['findTarget', 'Target', 'announceChannel', 'TreeSource'];
  expect([...current, ...deprecated].filter((name) => entries.includes(name))).toEqual(current);
});

test('every export and every method has a doc comment', () => {
  expect(listUndocumented()).toEqual([]);
});
