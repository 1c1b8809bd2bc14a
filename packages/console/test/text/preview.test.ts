import { utf8 } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { fieldsOf, previewOf } from '../../src/text/preview.ts';

test.each([
  ['€'.repeat(100), { form: 'text', text: '€€€€€€€€€ …', isCut: true }],
  ['a\t\t9  0\n', { form: 'text', text: 'a⇥⇥9  0↵', isCut: false }],
  ['sum: 196379', { form: 'text', text: 'sum:  …', isCut: true }],
  ['\0'.repeat(4), { form: 'hex', text: '00 00 00 …', isCut: true }],
])('the preview of %j marks what it omits', (payload, preview) => {
  expect(previewOf(utf8(payload), 9)).toEqual(preview);
});

test('JSON fields keep their numbers, types and duplicate names', () => {
  const json =
    '{"to": "a, b", "n": 12345678901234567890, "n": 1.0, "s": "5", "t": "true", "x": {"a": [1, 2]}, "e": "a\\nb", "r": "a\u202eb"}';
  expect(fieldsOf(utf8(json)).map((field) => field.join('='))).toEqual([
    ...['to=a, b', 'n=12345678901234567890', 'n=1.0', 's="5"', 't="true"'],
    ...['x={"a":[1, 2]}', 'e="a\\nb"', 'r=a⟨U+202E⟩b'],
  ]);
});

test.each(['{}', '[1]', '{"a":', 'pay 5'])('%s has no fields', (payload) => {
  expect(fieldsOf(utf8(payload))).toEqual([]);
});
