import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from './checkout.ts';

const textOf = (path: string): string => readFileSync(join(checkout, path), 'utf8');

test('the frame kinds and numbers in docs/reference/nats.md match the code', () => {
  const source = textOf('packages/orderer/src/frames/envelope.ts');
  const [, list = ''] = /^const kinds = \[([^\]]+)\]/m.exec(source) ?? [];
  const frames = [...list.matchAll(/'(\w+)'/g)].map(([, kind], at) => `${at + 1} ${kind}`);
  expect(frames).toContain('1 vote');
  const rows = textOf('docs/reference/nats.md').matchAll(/^\| (\d+) `(\w+)` \|/gm);
  expect(Array.from(rows, ([, number, kind]) => `${number} ${kind}`)).toEqual(frames);
});
