import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { describe, expect, test } from 'vitest';
import { type LineOptions, openLines } from '../src/line-input.ts';

function open(name: string, text: string, options: LineOptions) {
  const path = join(temporaryFolder(), name);
  writeFileSync(path, text);
  return openLines(path, options);
}

const header = 'number,to,pay\n';
const rows = '11,alice,5\n12,bob,7\n';

describe.each([
  ['a.csv', { headerRows: 1 }],
  ['a.txt', { headerRows: 1 }],
  ['a.txt', { headerRows: 1, records: 'csv' }],
] as const)('%s with %j', (name, options) => {
  test.each([
    [`${header}${rows}13,car`, /line 4 has 2 columns, but line 1 has 3: <13,car>/],
    [`${header}11,al12,bob,7\n${rows}`, /line 2 has 4 columns/],
    [`${header}${rows}(2 rows)\n`, /line 4 has 1 column/],
    [`${header}${rows}13,carol,"1,2`, /line 4 has a quote that is never closed/],
    [`${header}${rows}${header}${rows}`, /line 4 repeats the header row on line 1/],
    [`${header}${rows}"Pay","Number","To"\n`, /line 4 repeats the header row/],
    [`${header}${rows}number,to,amount\n`, /line 4 repeats the header row/],
    [`Payments of May\n${header}${rows}`, /Add --header-rows 2 to submit 2 transactions/],
    [`Payments,,\n${header}${rows}`, /Add --header-rows 2 to submit 2 transactions/],
    [`sep=,\n${header}${rows}`, /Add --header-rows 2 to submit 2 transactions/],
    [`Bank\nDate,2026-05-01\n\n${header}${rows}`, /Add --header-rows 4 to submit 2 transactions/],
    ['name,city\nalice,Paris\nname,city\n', /line 3 repeats the header row/],
    ['name,city\nalice,Paris\nbob,Paris,Texas\n', /line 3 has 3 columns/],
  ])('rejects %j, unless each line is a record', async (text, message) => {
    await expect(open(name, text, options)).rejects.toThrow(message);
    await open(name, text, { headerRows: 1, records: 'lines' });
  });

  test.each([
    `${header}11,alice,5,\n12,,\n`,
    `number,to,pay,\n${rows}`,
    `${header}11,"a, b",5\n12,5" pipe,7\n`,
    ',to,pay\n0,alice,5\n1,bob,7\n',
    'from,to\nJFK,LAX\nSFO,ORD\n',
    'name,phone\nalice,555\nbob,unknown\n',
    'name,phone\nalice,n/a\nbob,555\n',
    'name,2025,2026\nalice,5,6\nbob,7,8\n',
    'Kunde;Betrag\nWeber;12,50\nKaya;7\n',
    'to|note\nalice|one, two\nbob|three\n',
  ])('accepts %j', async (text) => {
    expect((await open(name, text, options)).recordCount).toBe(2);
  });
});

test.each([
  ['a.csv', `${rows}13,car`, /line 3 has 2 columns, but line 1 has 3/],
  ['sorted.csv', `${rows}${header}`, /line 3 appears to be a header row/],
  ['a.jsonl', '{"a":1}\n{"a":"car', /line 2 has a string that is never closed/],
  ['a.jsonl', '{"a":"car', /line 1 has a string that is never closed/],
  ['a.jsonl', '{"a":1}\n{"a":tr', /line 2 has tr/],
  ['a.jsonl', '{"a":1}\n{"a":12', /line 2 is never closed/],
  ['a.jsonl', '{"a":1}\n{"a":"car{"a":3}\n', /line 2 has/],
  ['a.jsonl', '{"a":1}\nol","pay":5}\n{"a":3}\n', /line 2 has ol/],
  ['a.jsonl', '{"a":1}\nConnection reset\n', /line 2 has Connection/],
  ['a.jsonl', '["a",1]\n["b', /line 2 has a string that is never closed/],
])('without options, %s with %j is rejected', async (name, text, message) => {
  await expect(open(name, text, {})).rejects.toThrow(message);
});

test.each([
  ['hello, world\nbye\n', {}],
  ['[info] started, ok\n{name} has paid\n', {}],
  ['{"a":1}\n{"b":[2],"c":3}\n', {}],
  ['Log of May\nstarted, ok\nstopped\n', { headerRows: 1 }],
])('plain text or varied JSON such as %j is accepted', async (text, options) => {
  expect(await open('a.txt', text, options)).toMatchObject({ recordCount: 2, notes: [] });
});

test.each([
  ['a.jsonl', '{"a":1}\nnull\n{"a":3}\n', /not a JSON object or array \(see line 2\)/],
  ['a.jsonl', '{"a":1}\n{"a":2}\n2\n', /line 3.*--records json to submit 3 transactions/],
  ['a.txt', 'pay 1 to bob\n\0\0\0\0\npay 3 to bob\n', /line 2 starts with a NUL byte/],
  ['a.csv', `${rows}\0\0\0\x0013,carol,9\n`, /line 3 starts with a NUL byte/],
])(
  '%s with the stray line in %j is rejected, unless each line is a record',
  async (name, text, message) => {
    await expect(open(name, text, {})).rejects.toThrow(message);
    expect((await open(name, text, { records: 'lines' })).recordCount).toBe(3);
  },
);

test('a last line that may be truncated within its last cell gets a warning', async () => {
  const { notes } = await open('a.csv', `${header}13,carol,12`, { headerRows: 1 });
  expect(notes).toEqual([expect.stringMatching(/^Line 2 has no line ending/)]);
});

test.each([
  [`${header}${rows}Nummer,An,Betrag\n`, /line 4 appears to be a header row/],
  [`${header}Nummer,An,Betrag\n${rows}`, /line 2 appears to be a header row/],
  [`${header}-,,EUR\n${rows}`, /Add --header-rows 2 to submit 2 transactions/],
  [`${header}draft,carol,pending\n${rows}`, /is a record, use --records csv --header-rows 1\./],
  ['from,to,fare\nJFK,LAX,\nSFO,ORD,7\nSFO,JFK,9\n', /2 header rows/],
])(
  '--records csv with --header-rows overrules the suspected header in %j',
  async (text, message) => {
    for (const name of ['a.csv', 'a.txt']) {
      await expect(open(name, text, { headerRows: 1 })).rejects.toThrow(message);
      expect((await open(name, text, { headerRows: 1, records: 'csv' })).recordCount).toBe(3);
    }
  },
);
