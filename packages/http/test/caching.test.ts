import { expect, test } from 'vitest';
import { hasTag } from '../src/caching.ts';

const tag = '"ab12.json"';

test.each([
  [undefined, false],
  ['"ab12"', false],
  ['"ab12.json"', true],
  ['W/"ab12.json"', true],
  ['"x", W/"y" , W/"ab12.json"', true],
  ['"ab12.json-gzip"', true],
  ['*', true],
])('If-None-Match: %s matches the tag: %s', (header, isNamed) => {
  expect(hasTag(header, tag)).toBe(isNamed);
});
