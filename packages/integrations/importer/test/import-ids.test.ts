import { Readable } from 'node:stream';
import { textParts } from '@cairn/platform';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { normalizeRecord } from '../src/cells.ts';
import { contentIds, lineId } from '../src/import-ids.ts';
import { RecordReader } from '../src/records.ts';

type Row = readonly [customer: string, amount: string, note: string];

const quoted = (cell: string): string => `"${cell.replaceAll('"', '""')}"`;
const written = (rows: readonly Row[], separator: string, end: string, quote: boolean): string =>
  rows
    .map((row) =>
      row.map((cell) => (quote || /[",;\t\n]/.test(cell) ? quoted(cell) : cell)).join(separator),
    )
    .join(end);

/** The same table, as different editors and spreadsheets save it. */
const saves: Readonly<Record<string, (rows: readonly Row[]) => Buffer>> = {
  plain: (rows) => Buffer.from(`${written(rows, ',', '\n', false)}\n`),
  'without a last line end': (rows) => Buffer.from(written(rows, ',', '\n', false)),
  'with quotes': (rows) => Buffer.from(`${written(rows, ',', '\n', true)}\n`),
  'by Excel as CSV UTF-8': (rows) => Buffer.from(`\ufeff${written(rows, ',', '\r\n', false)}\r\n`),
  'by Excel in Germany': (rows) => Buffer.from(`\ufeff${written(rows, ';', '\r\n', false)}\r\n`),
  'by Excel as Unicode text': (rows) =>
    Buffer.from(`\ufeff${written(rows, '\t', '\r\n', false)}\r\n`, 'utf16le'),
  'without the last zeros': (rows) =>
    Buffer.from(
      written(
        rows.map(([a, amount, c]) => [a, amount.replace(/\.?0+$/, ''), c]),
        ',',
        '\n',
        false,
      ),
    ),
};

async function idsIn(file: Buffer): Promise<Map<string, string>> {
  const reader = new RecordReader({ name: 'x', isTable: false }, { records: 'csv', headerRows: 0 });
  const idOf = contentIds();
  const found = new Map<string, string>();
  for await (const record of reader.records(textParts(Readable.from([file]), 'x'))) {
    found.set(idOf(record), normalizeRecord(record.bytes));
  }
  return found;
}

const row: fc.Arbitrary<Row> = fc.tuple(
  fc.constantFrom('Weber', 'Kaya', 'Müller, Söhne', 'say "hi"'),
  fc.integer({ min: 1, max: 3 }).map((amount) => `${amount}.50`),
  fc.constantFrom('two boxes', 'at the gate\nby nine', 'x'),
);

const edit = fc.oneof(
  row.map((added) => (rows: readonly Row[]) => [...rows, added]),
  fc.tuple(fc.nat(), row).map(
    ([at, mended]) =>
      (rows: readonly Row[]) =>
        rows.with(at % rows.length, mended),
  ),
  fc.tuple(fc.nat(), fc.nat()).map(([a, b]) => (rows: readonly Row[]) => {
    const [one, other] = [a % rows.length, b % rows.length];
    return rows.with(one, rows[other]!).with(other, rows[one]!);
  }),
  fc.constant((rows: readonly Row[]) => rows.toSorted()),
);

/** Counts the occurrences of each record. */
function countsOf(records: Iterable<string>): Map<string, number> {
  const counts = new Map<string, number>();
  for (const record of records) counts.set(record, (counts.get(record) ?? 0) + 1);
  return counts;
}

test('after any edits and re-imports, the ledger has as many copies of a record as the file had at its peak', async () => {
  const versions = fc.array(fc.tuple(edit, fc.constantFrom(...Object.values(saves))), {
    maxLength: 8,
  });
  await fc.assert(
    fc.property(fc.array(row, { minLength: 1, maxLength: 6 }), versions, async (first, later) => {
      const ledger = new Map(await idsIn(saves.plain!(first)));
      let rows: readonly Row[] = first;
      const most = countsOf(ledger.values());
      for (const [change, save] of later) {
        rows = change(rows);
        for (const [id, record] of await idsIn(save(rows))) ledger.set(id, record);
        for (const [record, count] of countsOf((await idsIn(saves.plain!(rows))).values()))
          most.set(record, Math.max(count, most.get(record) ?? 0));
      }
      expect(countsOf(ledger.values())).toEqual(most);
    }),
    { numRuns: 60 },
  );
});

describe('the content id', () => {
  test.each([
    ['17,two boxes', '"17";"two boxes"'],
    ['Weber;12,50;x', 'Weber,"12,50",x'],
    ['Weber,12.50,', 'Weber,12.5'],
    ['a,1.25E+01', 'a,12.5'],
    ['Nowak,1300.00', 'Nowak,"1,300.00"'],
    ['Nowak;1300,5', 'Nowak;1.300,50'],
    ['Nowak;1300000,5', 'Nowak;1\u00a0300\u00a0000,50'],
    ['Nowak,12.50', 'Nowak,\uff11\uff12.\uff15\uff10'],
    ['01067,+49301234,0.50', '1067;49301234;0.5'],
    ['2026-12-03,5', '12/3/2026,5'],
    ['2026-12-03,5', '03.12.2026;5'],
    ['2026-12-23,5', '23/12/2026,5'],
    ['2026-12-03,5', '2026/12/3,5'],
    ['2026-12-03,5', '3-12-2026;5'],
    ['2026-12-03 09:30:00,5', '12/3/2026 9:30,5'],
    ['2026-12-03 09:30:15,5', '03.12.2026 09:30:15;5'],
    ['Weber,true,False', 'Weber,TRUE,FALSE'],
    ['Weber,-4.75', 'Weber,\u22124.75'],
    ['Mu\u0308ller,5', 'M\u00fcller,5'],
    ['pay 5 to\u00a0bob ', 'pay 5 to bob'],
    ['{"to":"the gate"}', '{"to":" the\u00a0gate "}'],
    ['{"a":1.50,"b":"\\u00fc"}', '{ "b": "ü", "a": 1.5 }'],
  ])('is the same for %j and %j', (one, other) => {
    expect(normalizeRecord(Buffer.from(one))).toBe(normalizeRecord(Buffer.from(other)));
  });

  test.each([
    ['1,5;2', '1;5,2'],
    ['Nowak;1.000', 'Nowak;1'],
    ['Nowak;1.300', 'Nowak;1300'],
    ['Nowak;13 00,5', 'Nowak;1300,5'],
    ['a,,b', 'a,b'],
    ['12,5', '12,05'],
    ['2026-12-03,5', '2026-03-12,5'],
    ['2026-12-03 09:30:15,5', '2026-12-03 09:30:16,5'],
    ['1.2.3,5', '01.02.03,5'],
    ['pay 1 to bob', 'pay 10 to bob'],
    ['{"a":[1,2]}', '{"a":[2,1]}'],
    ['{"a":12345678901234567890}', '{"a":12345678901234567891}'],
    ['{"a":{"b":1},"c":2}', '{"a":{"b":1,"c":2}}'],
  ])('differs between %j and %j', (one, other) => {
    expect(normalizeRecord(Buffer.from(one))).not.toBe(normalizeRecord(Buffer.from(other)));
  });

  test('can be computed at any depth of JSON nesting', () => {
    const deep = Buffer.from('['.repeat(100_000));
    expect(normalizeRecord(deep)).toHaveLength(100_000);
  });
});

test('ids with a user-supplied prefix ascend with the line numbers', () => {
  const ids = [1, 2, 10, 99, 100, 12_345].map((line) => lineId('x', line));
  expect(ids.toSorted()).toEqual(ids);
});

test('ids stay valid however often a record repeats', () => {
  const idOf = contentIds();
  const record = { number: 1, bytes: Buffer.from('open') };
  const all = Array.from({ length: 5_000 }, () => idOf(record));
  for (let at = 0; at < 5_000; at++) idOf({ number: 1, bytes: Buffer.from(`other ${at}`) });
  expect(new Set(all).size).toBe(5_000);
  expect(all.at(-1)).toMatch(/^line-[\w-]{22}-5000$/);
});
