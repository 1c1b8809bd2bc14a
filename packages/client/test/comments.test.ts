import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const sourceOf = (file: string): string =>
  readFileSync(new URL(`../src/${file}`, import.meta.url), 'utf8');

/** Editors show a function's doc comment at the call site. */
test.each([
  ['client.ts', ['connect', 'channel']],
  [
    'channel.ts',
    ['submit', 'submitMany', 'transaction', 'block', 'blocks', 'follow', 'info', 'prove'],
  ],
  ['verify/verify-proof.ts', ['verifyProof']],
])('the main functions of %s have an example', (file, names) => {
  const source = sourceOf(file);
  const inComment = String.raw`(?:(?!\*/)[^])*`;
  const isShown = (name: string): boolean =>
    new RegExp(
      String.raw`/\*\*${inComment}@example${inComment}\*/\s+(?:export )?(?:async )?(?:function )?${name}\(`,
    ).test(source);
  expect(names.filter((name) => !isShown(name))).toEqual([]);
});

test.each(['submit/frame-sender.ts', 'verify/certified-height.ts'])(
  'the state table in %s names only functions that exist in the file',
  (file) => {
    const source = sourceOf(file);
    const lastCells = Array.from(source.matchAll(/^ \*.*\| (#?\w+)$/gm), ([, name]) => name);
    const [title, ...names] = lastCells;
    expect([title, names.length > 0]).toEqual(['function', true]);
    const isThere = (name?: string) => new RegExp(`^  (async )?${name}\\(`, 'm').test(source);
    expect(names.filter((name) => !isThere(name))).toEqual([]);
  },
);
