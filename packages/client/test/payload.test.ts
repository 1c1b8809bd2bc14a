import { runInNewContext } from 'node:vm';
import { utf8 } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { jsonOf, textOf } from '../src/index.ts';

test.each([
  [utf8('{"pay":5}'), '{"pay":5}', { pay: 5 }],
  [utf8('null'), 'null', null],
  [utf8('pay 5 to Zoë'), 'pay 5 to Zoë', undefined],
  [Uint8Array.of(0x7b, 0xff, 0x7d), undefined, undefined],
  [Uint8Array.of(0x0a, 0x24, 0x31), '\n$1', undefined],
])('a payload is decoded as text and as JSON where possible', (payload, text, json) => {
  expect(textOf({ payload })).toBe(text);
  expect(jsonOf({ payload })).toEqual(json);
});

test.each(['Uint8Array.of(0x35)', 'Uint8Array.of(0x35).buffer'])(
  '%s from another realm is decoded',
  (code) => {
    expect(jsonOf({ payload: runInNewContext(code) })).toBe(5);
  },
);

test.each([
  '{"payload":"NQ=="}',
  '{"payload":{"type":"Buffer","data":[53]}}',
  '{"payload":null}',
  '{}',
])('%s is rejected, because its payload is not bytes', (json) => {
  for (const decode of [textOf, jsonOf])
    expect(() => decode(JSON.parse(json))).toThrow(/payload must be bytes/);
});
