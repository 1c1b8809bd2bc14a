import { Readable } from 'node:stream';
import { linesOf } from '@cairn/toolkit';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { classifyJson, jsonRecordsOf } from '../src/json-records.ts';

async function recordsIn(text: string): Promise<string[]> {
  const found: string[] = [];
  const lines = linesOf(Readable.from([Buffer.from(text)]));
  for await (const { number, bytes } of jsonRecordsOf(lines, 'orders.json')) {
    found.push(`${number} ${bytes}`);
  }
  return found;
}

const withoutLines = (records: readonly string[]) =>
  records.map((each) => each.replace(/^\d+ /, ''));

test('the same values yield the same records in every common JSON layout', async () => {
  const value = fc.record({
    order: fc.integer(),
    note: fc.string(),
    items: fc.array(fc.jsonValue()),
  });
  await fc.assert(
    fc.property(fc.array(value, { minLength: 1 }), async (values) => {
      const whole = values.map((each) => JSON.stringify(each));
      const forms = [
        whole.join('\n'),
        `[\n${whole.join(',\n')}\n]\n`,
        JSON.stringify(values),
        JSON.stringify(values, null, 2),
        values.map((each) => JSON.stringify(each, null, '\t')).join('\r\n'),
        whole.join(',\n'),
      ];
      for (const form of forms) expect(withoutLines(await recordsIn(form))).toEqual(whole);
    }),
    { numRuns: 30 },
  );
});

test('lines that are arrays of strings and numbers are records, with their line numbers', async () => {
  expect(await recordsIn('["alice",5]\n["bob",6]\n')).toEqual(['1 ["alice",5]', '2 ["bob",6]']);
  expect(await recordsIn('[\n  {\n "a": 1.50\n },\n "b"\n]')).toEqual(['2 {"a":1.50}', '5 "b"']);
});

test.each([
  ['{"a":1}\n{"a":2,,}\n', /line 2 is malformed/],
  ['{"a":1} /* orders\n[\n{"b": x}]\n*/ y', /line 4 has y/],
  ['[\n{"a":1}\n', /never closed/],
  ['{"a":NaN}', /line 1 has NaN/],
  ['{"a" 1}', /line 1 is malformed/],
])('%j is rejected with the reason', async (text, cause) => {
  await expect(recordsIn(text)).rejects.toThrow(cause);
});

describe('a line', () => {
  test.each([
    ['{"a":1}', 'value'],
    ['["a",1]', 'value'],
    ['[info] started', 'text'],
    ['{name} has paid', 'text'],
    ['pay 5 to alice', 'text'],
    ['{"a":"car', 'part'],
    ['[', 'part'],
    ['  {', 'part'],
    ['{"a":1},', 'part'],
    ['[{"a":1},{"a":2}]', 'array'],
  ])('%j is classified as %s', (line, kind) => {
    expect(classifyJson(Buffer.from(line))).toBe(kind);
  });
});
