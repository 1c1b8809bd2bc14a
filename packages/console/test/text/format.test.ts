/** How the console formats payloads, settings and URLs. */
import { utf8 } from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import {
  blockHref,
  keyHref,
  listHref,
  routeOf,
  searchHref,
  transactionHref,
} from '../../src/browser/routes.ts';
import { namesText, payloadTexts, timeText, yamlText } from '../../src/text/format.ts';

test.each([
  ['{"a":1}', ['JSON', 'text', 'hex']],
  ['{"a":', ['text', 'hex']],
  ['pay 5 to alice\n', ['text', 'hex']],
  ['a\u0000b', ['text', 'hex']],
  ['\u0001\u0000', ['hex']],
])('the payload %j is shown in suitable formats', (payload, forms) => {
  expect(payloadTexts(utf8(payload)).map(({ form }) => form)).toEqual(forms);
});

test('binary data is shown in hex', () => {
  expect(payloadTexts(Uint8Array.of(255, 0, 16))).toEqual([{ form: 'hex', text: 'ff 00 10 ' }]);
});

test('JSON keeps its numbers and names, and invisible characters are shown', () => {
  const [json] = payloadTexts(
    utf8('{"a": 12345678901234567890,"a":1.0, "b":[], "c":["\\"{", {}]}'),
  );
  expect(json!.text).toBe(
    '{\n  "a": 12345678901234567890,\n  "a": 1.0,\n  "b": [],\n  "c": [\n    "\\"{",\n    {}\n  ]\n}',
  );
  const [text] = payloadTexts(utf8('pay \u202eecila'));
  expect(text!.text).toBe('pay ⟨U+202E⟩ecila');
});

test.each([
  [0, '2026-01-01 00:00:00 UTC'],
  [-210, '2025-12-31 20:30:00 UTC-03:30'],
  [345, '2026-01-01 05:45:00 UTC+05:45'],
])('a time with an offset of %i minutes shows its zone', (offsetMinutes, text) => {
  expect(timeText(Date.UTC(2026, 0, 1), offsetMinutes)).toBe(text);
});

test('settings are YAML', () => {
  const value = { channel: 'a', batch: { timeoutMs: 5 }, members: [{ name: 'x', keys: [] }] };
  expect(yamlText(value)).toBe(
    'channel: a\nbatch:\n  timeoutMs: 5\nmembers:\n  - name: x\n    keys: []',
  );
});

test.each([
  [[], ''],
  [['a'], 'a'],
  [['a', 'b', 'c'], 'a, b and c'],
])('the names %j are formatted as %j', (names, text) => expect(namesText(names)).toBe(text));

describe('a URL path', () => {
  test.each([
    ['/', { page: 'home' }],
    ['/channels/', { page: 'channels' }],
    ['/channels/a/settings', { page: 'settings', channel: 'a' }],
    [blockHref('a', 12), { page: 'block', channel: 'a', number: 12 }],
    [transactionHref('a', 'x/y?#%'), { page: 'transaction', channel: 'a', id: 'x/y?#%' }],
    ['/channels/a/blocks/-1', { page: 'nowhere' }],
    ['/channels/%ff', { page: 'channel', channel: '%ff', start: { kind: 'live' } }],
    [
      listHref('a', 'after', { block: 7, index: 0 }),
      { page: 'channel', channel: 'a', start: { kind: 'after', block: 7, index: 0 } },
    ],
    ['/channels/a?from=seven', { page: 'nowhere' }],
    ...['Tuesday', '1766530800', '2026-03-01', '2026-03-01T12:00'].map((time): [string, object] => [
      `/channels/a?until=${time}`,
      { page: 'channel', channel: 'a', start: { kind: 'invalid-time' } },
    ]),
    [
      '/channels/a?until=2026-03-01T12:00:00+09:00',
      { page: 'channel', channel: 'a', start: { kind: 'time', atMs: Date.UTC(2026, 2, 1, 3) } },
    ],
    [
      keyHref('a', 'b:c', 3),
      { page: 'key', channel: 'a', name: 'b:c', start: { kind: 'version', version: 3 } },
    ],
    [searchHref('a', 'x+y?&'), { page: 'search', channel: 'a', query: 'x+y?&' }],
    ['/elsewhere', { page: 'nowhere' }],
  ])('%s leads to its page', (path, route) => expect(routeOf(path)).toEqual(route));
});
