import { expect, test } from 'vitest';
import { acceptsGzip, prefersHtml } from '../src/console.ts';

test.each([
  [undefined, false],
  ['', false],
  ['gzip', true],
  ['GZIP', true],
  ['x-gzip', true],
  ['br, gzip;q=0.5', true],
  ['gzip;q=0', false],
  ['gzip;q=0.000, br', false],
  ['br', false],
  ['*', true],
  ['*;q=0', false],
  ['gzip;q=0, *', false],
  ['identity;q=0, gzip', true],
  ['identity;q=0, *', true],
  ['identity, gzip;q=0.1', false],
  ['notgzip', false],
])('for Accept-Encoding %s, gzip is allowed: %s', (header, allowed) => {
  expect(acceptsGzip(header)).toBe(allowed);
});

test.each([
  [undefined, false],
  ['*/*', false],
  ['text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8', true],
  ['text/html;q=0', false],
  ['text/html;q=0, */*', false],
  ['application/json, text/html;q=0.5', false],
  ['text/plain;q=0.5, Text/HTML', true],
])('for Accept %s, an HTML page is preferred: %s', (header, isPreferred) => {
  expect(prefersHtml(header)).toBe(isPreferred);
});
