import { expect, test } from 'vitest';
import { parseEditedJson } from '../../src/compat/edited-json.ts';

test.each([
  ['{"status":NaN,"channel":"a"}', /^is not JSON: see line 1, column 11$/],
  ['{\n"a": 1,\nusers: [\n1]}', /^is not JSON: see line 3, column 1$/],
  ['{"a": 1 "b": 2}', /^is not JSON: see line 1, column 9$/],
  ['{"a": nul, "b": 1}', /^is not JSON: see line 1, column 10$/],
  ['{"end of": x}', /^is not JSON: see line 1, column 12$/],
  ['{"a": [tru', /^is truncated/],
  ['{"a": "x\\u00', /^is truncated/],
  ['{"a": -', /^is truncated/],
  ['[1, 2', /^is truncated/],
  ['  ', /^is empty$/],
  ['a: 1', /^is not JSON: it must start with/],
])('%s is rejected with the position of the error', (text, fault) => {
  expect(() => parseEditedJson(text)).toThrow(fault);
});
