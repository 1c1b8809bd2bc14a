import { describe, expect, test } from 'vitest';
import { forwardedPrefix, rootFrom, stripPrefix } from '../src/forwarded.ts';

test.each([
  [undefined, ''],
  ['/', ''],
  ['/ledger', '/ledger'],
  ['/ledger/', '/ledger'],
  ['/a/b', '/a/b'],
  ['/outer, /inner/', '/outer/inner'],
  ['//evil.example', ''],
  ['ledger', ''],
  ['/"><script>', ''],
])('X-Forwarded-Prefix %s is the path "%s"', (header, prefix) => {
  expect(forwardedPrefix(header)).toBe(prefix);
});

describe('the request target', () => {
  test.each([
    ['/v1/channels', '', '/v1/channels'],
    ['//v1/channels', '', '/v1/channels'],
    ['/v1/channels', '/ledger', '/v1/channels'],
    ['/ledger/v1/channels?x', '/ledger', '/v1/channels?x'],
    ['/ledger', '/ledger', '/'],
    ['/ledger?x', '/ledger', '/?x'],
    ['/ledgers', '/ledger', '/ledgers'],
    ['http://host/v1', '', 'http://host/v1'],
  ])('%s under the prefix "%s" resolves to %s', (target, prefix, own) => {
    expect(stripPrefix(target, prefix)).toBe(own);
  });
});

test.each([
  ['/', '', ''],
  ['/channels', '', ''],
  ['/channels/a/blocks/1', '', '../../../'],
  ['/channels/', '', '../'],
  ['/channels/a', '/ledger', '/ledger/'],
])('a page at %s under the prefix "%s" has its root at "%s"', (path, prefix, root) => {
  expect(rootFrom(path, prefix)).toBe(root);
});
